local command = require "phub.command"
local core = require "phub.core"
local out = require "phub.command.base.print"
local value = require "phub.command.base.value"

local LATE_MS = 5000

-- Returns as `send_method` of phub.command.extension does.
local function call_child(given, node, ms)
  local message, problem = value.all(given, 2, given.value)
  if not message then return nil, problem end
  local question = { "call", given[1], message[1], ms, given.hub, given.key }
  local reply, err = node:ask(question, ms + LATE_MS)
  return { reply }, err
end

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
    value = { help = "parse MSG as JSON" },
    timeout = { value = "SECONDS", help = "how long to wait for the reply (default: 5)" },
  },
  run = function(given, node)
    local seconds = tonumber(given.timeout or 5)
    if not seconds or seconds ~= seconds or seconds < 0 then return command.misused "--timeout: seconds expected" end
    local answer, err = command.extension.send_method(given, node, { timeout = seconds * 1000, key = given.key })
    if answer == false then answer, err = call_child(given, node, seconds * 1000) end
    if type(err) == "string" then return command.misused(err) end
    if err then return command.failed(err) end
    local reply = answer[1]
    if given.json then return out.json(reply) end
    out.line(out.plain(type(reply) == "string" and reply or core.whole_text(reply)))
  end,
}
