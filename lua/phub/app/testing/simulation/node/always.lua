-- Runs the rule `always` of an actor's type after a method has saved.
local core = require "phub.core"
local once = require "phub.app.once"
local problems = require "phub.app.testing.simulation.problems"
local states = require "phub.app.actor.state.states"
local stores = require "phub.app.rows.store"
local transactions = require "phub.app.rows.transaction"

local always = {}

---@class phub.simulation.commit  a call, as the rule gets it
---@field method string
---@field args table<integer|string, any>  by position, and by the names of the method's parameters
---@field before table
---@field user? string
---@field result? any
---@field refusal? any

---@type table<phub.actor.call, { message: phub.actor.message, saved: string|false }>
local beginnings = setmetatable({}, { __mode = "k" })

--- Copies the message and the saved state before the method can change them.
---@param call phub.actor.call
function always.begin(call)
  beginnings[call] = { message = core.copy(call.message), saved = core.once_saved_state(core.self()) or false }
end

---@param call phub.actor.call
---@param name string  of the actor
---@return phub.simulation.commit
local function describe(call, name)
  local def, beginning = call.def, beginnings[call]
  local message, method = beginning.message, def.methods[call.method]
  local args = table.move(message, 2, message.n, 1, {})
  for index = 2, type(method) == "function" and message.n or 0 do
    local parameter = debug.getlocal(method, index)
    if parameter then args[parameter] = message[index] end
  end
  return {
    method = call.method,
    args = args,
    before = states.decode(def, name, beginning.saved) or states.adopt(def, core.copy(def.state)),
    user = message.caller,
    result = core.copy(call.result),
    refusal = core.copy(call.reason),
  }
end

--- The rule sees the rows as a reader does.
---@param call phub.actor.call
---@param name string  of the actor
---@param rule function
---@return string? failure
function always.check(call, name, rule)
  local def = call.def
  local state = states.decode(def, name, core.once_saved_state(core.self()) or false)
  if not state then return nil end
  local store = def.rows and stores.new(core.self())
  local transaction = store and transactions.new(store, def --[[@as phub.rows.rules]], once.may_refuse)
  local reader = { def = def, name = name, caller = call.message.caller, transaction = transaction }
  local _ <close> = once.enter { kind = "reader", subject = reader }
  return (problems.try(("after %s.%s"):format(call.type, call.method), rule, state, name, describe(call, name)))
end

return always
