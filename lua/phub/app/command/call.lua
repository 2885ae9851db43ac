-- The help and the options of `phub call` for actors.
local FIELDS = {
  summary = "calls an actor or a child and prints its reply",
  notes = [[
For an actor, MSG is a method. Each ARG is read as JSON if it is JSON, and otherwise as text:
  phub call wallet:ann deposit 100
Any other child receives MSG in handle_call, as a string. With --value, MSG is parsed as JSON:
  phub call visits reset
  phub call visits --value '["add", 2]']],
  arguments = "ID MSG [ARG...]",
  most = math.maxinteger,
  options = {
    key = { value = "KEY", help = "an idempotency key: the call takes effect once, however often it is repeated" },
    value = { help = "parse MSG, or every ARG, as JSON" },
  },
}

---@type phub.command.addition
return function(_) return FIELDS end
