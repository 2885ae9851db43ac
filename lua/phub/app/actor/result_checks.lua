-- Compares results and views with their declared types, on a node that rehearses. Other nodes never load this module.
--
-- A mismatch is reported like a rehearsal's difference, and the value is passed on: an error could suspend the actor.
local core = require "phub.core"
local declared_objects = require "phub.internal.declared_objects"
local json = require "phub.json"
local messages = require "phub.app.actor.base.messages"
local once = require "phub.app.once"
local program = require "phub.internal.program"
local registry = require "phub.app.actor.base.registry"
local shapes = require "phub.internal.shapes"
local signature = require "phub.internal.signature"

local result_checks = {}

local MAX_DEPTH = 1000

local originals = {} ---@type table<function, function>  by wrapper

--- Checks a copy, as a client would decode it.
---@param slot phub.shape.slot
---@param value any
---@return string? problem
local function check(slot, value)
  if value == nil or value == json.null then
    if slot.is_optional or slot.type == "any" then return nil end
    return " is missing"
  end
  local mark_objects = declared_objects.marker(slot.shape)
  local text, err = core.json_encode_public(mark_objects and mark_objects(value) or value)
  if text then value, err = json.decode(text, { max_size = #text, max_values = #text, max_depth = MAX_DEPTH }) end
  if err then return " is not JSON: " .. err.message end
  local _, problem = shapes.convert(slot.shape, value, true)
  return problem
end

---@param fn function
---@param subject string  the report's text before the problem
---@param find_problem fun(...): string?  gets the results of fn
---@return function
local function wrap(fn, subject, find_problem)
  if originals[fn] then return fn end
  local last_problem -- a rehearsal, or the next watcher, would repeat it
  local function pass(...)
    local problem = find_problem(...)
    local is_new = problem and problem ~= last_problem
    last_problem = problem
    if is_new then once.report_mistake(("%s: %s%s"):format(program.place_of(fn), subject, problem), "type") end
    return ...
  end
  local function wrapper(...) return pass(fn(...)) end
  originals[wrapper] = fn
  return wrapper
end

---@param def phub.actor.definition
---@param method string
local function wrap_method(def, method)
  local slot = assert(signature.parse(def.public[method])).result
  if not slot then return end
  local plan = def.plans[method]
  plan.method = wrap(plan.method, ("%s:%s does not match its signature: result"):format(def.name, method), function(...)
    local reply = messages.reply(...)
    if reply.reason ~= nil then return nil end
    local problem = check(slot, reply[1])
    if problem and select("#", ...) == 0 then return problem .. " (a method that returns nothing gives true)" end
    return problem
  end)
end

--- The program's own function.
---@param fn function
---@return function
function result_checks.unwrap(fn) return originals[fn] or fn end

--- Call when the program has defined all its methods.
function result_checks.install()
  for _, def in ipairs(registry.all()) do
    for method in pairs(def.public or {}) do wrap_method(def, method) end
    if def.view_type then
      local slot = assert(signature.parse_view(def.view_type))
      local subject = ("%s does not match its view_type: view"):format(def.name)
      def.view = wrap(def.view, subject, function(view) return check(slot, view) end)
    end
  end
end

return result_checks
