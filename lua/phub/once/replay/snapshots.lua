-- A snapshot of all that the function of a step can change for its callback: the state, the variables that the function
-- shares with the callback, and the tables and closures in those. Each table is copied by itself, so a snapshot tells a
-- table that was changed from one that was replaced.
local core = require "phub.core"
local module_values = require "phub.once.replay.module_values"
local program = require "phub.internal.program"

local snapshots = {}

local next = core.unordered_next
local IS_CONTAINER = module_values.IS_CONTAINER

---@class phub.once.snapshot
---@field state? table
---@field fn function
---@field copies table<table|function, table>  a table's entries, or a closure's variables by index, each in a list

---@class phub.once.change
---@field container any  a table or a closure
---@field key any  of a closure: the index of the variable
---@field value any

local function copy_table(container, queue)
  local copy = {}
  for key, value in next, container do
    copy[key] = value
    if IS_CONTAINER[type(value)] then queue[#queue + 1] = value end
  end
  return copy
end

local function copy_variables(fn, queue, of_modules)
  local copy = {}
  for index = 1, debug.getinfo(fn, "u").nups do
    if not of_modules.variables[debug.upvalueid(fn, index)] then
      local _, value = debug.getupvalue(fn, index)
      copy[index] = { value }
      if IS_CONTAINER[type(value)] then queue[#queue + 1] = value end
    end
  end
  return copy
end

-- The state counts whole, even if a module refers to it.
local function copy_state(state, copies)
  local queue = {}
  copies[state] = copy_table(state, queue)
  for _, container in ipairs(queue) do
    local is_new = type(container) == "table" and not copies[container]
    if is_new and not module_values.is_opaque(container) then copies[container] = copy_table(container, queue) end
  end
end

---@param self phub.once.instance
---@param fn function
---@return phub.once.snapshot
function snapshots.take(self, fn)
  local state = self.host.fields_of(self.state, self.module) or nil
  local copies, of_modules = {}, module_values.current(self)
  local queue = { fn } ---@type any[]
  if state then copy_state(state, copies) end
  for _, container in ipairs(queue) do
    -- A server with prepare_handover_state may have secrets in the part of its state that it does not save.
    local is_skipped = copies[container] or of_modules.values[container] or rawequal(container, self.state)
    if not is_skipped and type(container) == "function" then
      copies[container] = program.has_function(container) and copy_variables(container, queue, of_modules) or nil
    elseif not (is_skipped or module_values.is_opaque(container)) then
      copies[container] = copy_table(container, queue)
    end
  end
  return { state = state, fn = fn, copies = copies }
end

local function is_same(a, b)
  if rawequal(a, b) then return math.type(a) == math.type(b) end
  return a ~= a and b ~= b
end

local function compare_table(container, copy, list)
  for key, value in next, container do
    if not is_same(copy[key], value) then table.insert(list, { container = container, key = key, value = value }) end
  end
  for key in next, copy do
    if rawget(container, key) == nil then table.insert(list, { container = container, key = key }) end
  end
end

local function compare_variables(fn, copy, list)
  for index, before in next, copy do
    local _, value = debug.getupvalue(fn, index)
    if not is_same(before[1], value) then table.insert(list, { container = fn, key = index, value = value }) end
  end
end

--- The entries and variables that have another value now.
---@param snapshot phub.once.snapshot
---@return phub.once.change[]
function snapshots.changes(snapshot)
  local list = {}
  for container, copy in next, snapshot.copies do
    local compare = type(container) == "table" and compare_table or compare_variables
    compare(container, copy, list)
  end
  return list
end

return snapshots
