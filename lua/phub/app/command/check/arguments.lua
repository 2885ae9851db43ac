-- Compares the stored arguments of a timer, a cast or a task with the parameters of its function.
local actor_names = require "phub.internal.actor_names"
local program = require "phub.internal.program"
local signature = require "phub.internal.signature"

local arguments = {}

local LUA_TYPES = { string = "string", integer = "number", number = "number", boolean = "boolean" }
local ADVICE = "If the parameters have changed, keep the old function for these calls, and rename the new one."

---@type table<string, phub.gateway.signature?>  by their text
local signatures = {}

---@class phub.check.call
---@field title string  such as "timers call the method remind"
---@field fn function  its first parameter is the actor
---@field signature? string  of a public method
---@field values table  a list with `n`

---@param call phub.check.call
---@return table[]
local function declared_params(call)
  local text = call.signature
  if not text then return {} end
  signatures[text] = signatures[text] or signature.parse(text)
  return signatures[text] or {}
end

-- Only a signature says whether a parameter is optional.
---@param call phub.check.call
---@return phub.check.severity?
---@return string? mismatch
local function compare(call)
  local info, params, values = debug.getinfo(call.fn, "u"), declared_params(call), call.values
  local expected = math.max(info.nparams - 1, 0)
  for i, param in ipairs(params) do
    local value, lua_type = values[i], LUA_TYPES[param.type]
    if value == nil and not param.is_optional then return "warning", "without the argument " .. param.name end
    if value ~= nil and param.type == "name" and not actor_names.parse(value) then
      return "warning", "with an invalid name as the argument " .. param.name
    end
    if value ~= nil and lua_type and type(value) ~= lua_type then
      return "warning", ("with a %s as the argument %s"):format(type(value), param.name)
    end
  end
  if values.n > expected and not info.isvararg then return "warning", "with more arguments than it has parameters" end
  local covered = math.max(values.n, #params)
  if covered >= expected then return nil end
  return "unchecked", ("without the argument %s, which must be optional"):format(debug.getlocal(call.fn, covered + 2))
end

---@param def phub.actor.definition
---@param call phub.check.call
---@return phub.check.finding?
local function check(def, call)
  local severity, mismatch = compare(call)
  if not severity then return nil end
  return {
    severity = severity, kind = "arguments", type = def.name, place = program.place_of(call.fn),
    text = call.title .. " " .. mismatch, advice = ADVICE,
  }
end

---@param def phub.actor.definition
---@param message phub.actor.message
---@param senders string  such as "casts"
---@return phub.check.finding?
function arguments.check_message(def, message, senders)
  local method = message[1]
  if not def.methods[method] then return nil end
  return check(def, {
    title = ("%s call the method %s"):format(senders, method),
    fn = def.methods[method],
    signature = def.public and def.public[method],
    values = table.move(message, 2, message.n, 1, { n = message.n - 1 }),
  })
end

--- The function of an item may ignore the item.
---@param def phub.actor.definition
---@param job phub.actor.job
---@param fn function
---@return phub.check.finding?
function arguments.check_job(def, job, fn)
  local ignores_item = job.map and debug.getinfo(fn, "u").nparams < 2
  if ignores_item or not job.arguments then return nil end
  return check(def, { title = "tasks run the function " .. job.name, fn = fn, values = job.arguments })
end

return arguments
