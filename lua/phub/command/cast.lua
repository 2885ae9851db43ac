-- `phub cast`: sends a message that has no reply, for example one that `phub abandon` has discarded.
local command = require "phub.command"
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
The child receives MSG in handle_cast, as a string. With --value, MSG is parsed as JSON:
  phub cast visits --value '["add", 2]'
Success means that the hub has accepted the message. A crash can still lose it.]],
  arguments = "ID MSG",
  least = 2,
  asks = true,
  options = {
    hub = { value = "ID", help = "the child's hub, if several hubs have a child with this id" },
    value = { help = "parse MSG as JSON" },
  },
  run = function(given, node)
    local accepted, err = command.extension.send_method(given, node, { cast = true })
    if accepted == false then accepted, err = cast_to_child(given, node) end
    if type(err) == "string" then return command.misused(err) end
    if not accepted then return command.failed(err) end
    if given.json then out.json { id = given[1] } end
  end,
}
