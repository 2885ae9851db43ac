-- `phub cast`: sends a message that has no reply, for example one that `phub abandon` has discarded.
local command = require "phub.command"
local method = require "phub.command.base.method"
local out = require "phub.command.base.print"
local value = require "phub.command.base.value"

local function cast_to_child(given, node)
  local message, problem = value.all(given, 2, given.value)
  if not message then return nil, problem end
  return node:ask { "cast", given[1], message[1], given.hub }
end

return {
  summary = "sends a message to a child without waiting for it to be handled",
  notes = [[
For an actor, MSG is a method with its arguments, as for phub call.
Any other child receives MSG in handle_cast, as a string. With --value, MSG is parsed as JSON:
  phub cast visits --value '["add", 2]'
Success means that the hub has accepted the message. A crash can still lose it.]],
  arguments = "ID MSG [ARG...]",
  least = 2,
  most = math.maxinteger,
  asks = true,
  options = {
    hub = { value = "ID", help = "the child's hub, if several hubs have a child with this id" },
    value = { help = "parse MSG as JSON" },
  },
  run = function(given, node)
    local accepted, err = method.send(given, node, { cast = true })
    if accepted == false then accepted, err = cast_to_child(given, node) end
    if type(err) == "string" then return command.misused(err) end
    if not accepted then return command.failed(err) end
    if given.json then out.json { id = given[1] } end
  end,
}
