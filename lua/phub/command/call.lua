local command = require "phub.command"
local core = require "phub.core"
local out = require "phub.command.print"
local value = require "phub.command.value"

return {
  summary = "calls a child and prints its reply",
  notes = [[
The child receives MSG in handle_call, as a string. With --value, MSG is parsed as JSON:
  phub call visits reset
  phub call visits --value '["add", 2]']],
  arguments = "ID MSG",
  least = 2,
  asks = true,
  options = {
    hub = { value = "ID", help = "the child's hub, if several hubs have a child with this id" },
    key = { value = "KEY", help = "an idempotency key: the call takes effect once, however often it is repeated" },
    value = { help = "parse MSG as JSON" },
    timeout = { value = "SECONDS", help = "how long to wait for the reply (default: 5)" },
  },
  run = function(given, node)
    local seconds = tonumber(given.timeout or 5)
    if not seconds or seconds ~= seconds or seconds < 0 then return command.misused "--timeout: seconds expected" end
    local message, problem = value.all(given, 2, given.value)
    if not message then return command.misused(problem) end
    local ms = seconds * 1000
    local question = { given.key and "keyed_call" or "call", given[1], message[1], ms, given.hub, given.key }
    local reply, err = node:ask(question, ms + 5000)
    if err then return command.failed(err) end
    if given.json then return out.json(reply) end
    out.line(out.plain(type(reply) == "string" and reply or core.whole_text(reply)))
  end,
}
