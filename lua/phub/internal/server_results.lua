-- What unusual results of callbacks that may return a new state mean. lua/src/process/server.c and phub.app.once ask here.
local core = require "phub.core"
local errors = require "phub.internal.error"
local refusal = require "phub.internal.refusal"
local server_advice = require "phub.internal.server_advice"

local server_results = {}

local next = core.unordered_next

local TAG = "%s has returned the tag %q before its state. It returns only a new state, or nothing"
local LATE_REFUSAL = "%s has returned gen_server.refusing after a reply. Return it as the first result"
local UNRELATED = "%s has returned nil and a table that shares no key with the state, which it would replace. To " ..
  "refuse with that table, return gen_server.refusing(t). To replace the state, return a reply other than nil"
local ERROR_AS_STATE = "%s has returned an error as its new state, as `return phub.call(...)` does if the call " ..
  "fails. To pass it on, return gen_server.refusing(err): %s"

---@param module table
---@param callback string
---@param format string
---@param ... any
local function fail(module, callback, format, ...)
  error(server_advice.place_of_callback(module, callback) .. ": " .. format:format(callback, ...), 0)
end

---@param value any
---@return boolean
local function can_replace_table(value) return type(value) == "table" and not errors.is(value) end

---@param module table
---@param callback string
---@param keeps_table boolean
---@param is_saved boolean
---@param state any  the result in the place of the new state
---@return any  nil: the server keeps its state
local function new_state(module, callback, keeps_table, is_saved, state)
  if refusal.is(state) then
    server_advice.misplaces_refusal(module, callback)
    return nil
  end
  if keeps_table and not can_replace_table(state) then
    server_advice.ignores_result(module, callback, state)
    return nil
  end
  if is_saved and errors.is(state) then fail(module, callback, ERROR_AS_STATE, tostring(state)) end
  return state
end

--- True if both are tables with contents, and have no key in common.
---@param old any
---@param new any
---@return boolean
local function is_unrelated(old, new)
  if type(old) ~= "table" or type(new) ~= "table" then return false end
  for key in next, new do
    if rawget(old, key) ~= nil then return false end
  end
  return next(old) ~= nil and next(new) ~= nil
end

---@param first any
---@param second any
---@return string?  nil if the first result may be a value
local function tag_of(first, second)
  if first == "noreply" or rawequal(first, core.noreply) then return "noreply" end
  local may_be_count = math.type(second) == "integer" -- as from `return text:gsub(...)`
  if first == "ok" and not may_be_count then return "ok" end
end

--- The refusal that `return nil, second, details` from handle_call stands for.
---@param keeps_table boolean
---@param second any  not nil
---@param details? any
---@return phub.refusal?
function server_results.late_refusal(keeps_table, second, details)
  if refusal.is(second) then return second end
  if keeps_table and not can_replace_table(second) then return refusal.new(second, details) end
end

--- Raises if the results fail the callback.
---@param module table
---@param callback "handle_call"|"handle_cast"|"handle_info"|"alter_handover_state"
---@param keeps_table boolean  `init` has returned a table, and the state is one
---@param is_saved boolean  the server is a durable child
---@param state any  the present one; nil allows any table to replace it
---@param first any
---@param second any
---@param details any  of a refusal
---@return any first  the reply of handle_call, or the new state
---@return any second  the new state of handle_call
function server_results.interpret(module, callback, keeps_table, is_saved, state, first, second, details)
  if callback ~= "handle_call" then
    local tag = second ~= nil and tag_of(first, second)
    if tag then fail(module, callback, TAG, tag) end
    return new_state(module, callback, keeps_table, is_saved, first)
  end
  local refused = first == nil and server_results.late_refusal(keeps_table, second, details)
  if refused then return refused end
  if refusal.is(second) then fail(module, callback, LATE_REFUSAL) end
  if first == "reply" or first == "noreply" then server_advice.returns_tag(module, callback, first) end
  local new = new_state(module, callback, keeps_table, is_saved, second)
  if first == nil and is_unrelated(state, new) then fail(module, callback, UNRELATED) end
  return first, new
end

core.set_result_interpreter(server_results.interpret)

return server_results
