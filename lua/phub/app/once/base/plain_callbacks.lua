-- Calls the callbacks of a program's own module, and reads their results as gen_server does.
local core = require "phub.app.core"
local server_advice = require "phub.internal.server_advice"
local server_results = require "phub.internal.server_results"
local values = require "phub.app.once.base.values"

local plain_callbacks = {}

-- The commit still needs the original.
local function copy_of(from)
  if type(from) ~= "table" then return from end
  return { hub = from.hub, child = from.child, call = from.call, key = from.key, exactly_once = from.exactly_once }
end

local function interpret(self, name, ...)
  local keeps_table = core.server_began_table() and type(self.state) == "table"
  local state = self.run.rules.related_states and self.state or nil
  return server_results.interpret(self.module, name, keeps_table, true, state, ...)
end

local function call(self, message, value)
  local name = message.callback
  local fn = self.module[name]
  if not fn then
    if name ~= "handle_info" then error("the module has no function " .. name, 0) end
    if type(value) ~= "table" or value[1] ~= "EXIT" and value[1] ~= "DOWN" then server_advice.drops(self.module) end
    return core.noreply
  end
  if name ~= "handle_call" then
    local state, extra = fn(self.state, value)
    if state ~= nil then state = interpret(self, name, state, extra) end
    return core.noreply, state
  end
  local reply, state, details = fn(self.state, value, copy_of(message.from))
  if state == nil then return reply, nil end
  return interpret(self, name, reply, state, details)
end

---@param self phub.once.instance
---@param message phub.once.input
---@param value any  its body
---@return any reply  or core.noreply
---@return any state  nil: it stays
---@return table? stopping  the result of gen_server.stopping
function plain_callbacks.call(self, message, value)
  local reply, state = call(self, message, value)
  if values.is_stopping(reply) then
    if reply[3] then return reply[2], nil, reply end
    return core.noreply, nil, reply
  end
  if state ~= nil and values.is_stopping(state) then return reply, nil, state end
  return reply, state
end

return plain_callbacks
