-- The classes of the objects that a step makes. A class cannot be saved, but a replay has it too. So a patch stores
-- the object's fields, and the path by which the step's function reaches the class.
local core = require "phub.core"
local module_values = require "phub.app.once.replay.module_values"
local program = require "phub.internal.program"

local classes = {}

local next = core.unordered_next

local MOST_ENTRIES = 5000

---@class phub.once.path
---@field value table|function
---@field parent? phub.once.path  nil for the step's function
---@field key? string|integer  in a closure, the index of the variable

---@param value table|function
---@return table  a table's fields, or a closure's variables by index
local function entries_of(value)
  if type(value) == "table" then return value end
  local variables = {}
  for index = 1, program.has_function(value) and debug.getinfo(value, "u").nups or 0 do
    variables[index] = select(2, debug.getupvalue(value, index))
  end
  return variables
end

-- The tables of the run are left out, since the step may have changed them. The globals come last, since they are many.
local function search(fn, class, of_modules)
  local queue, seen, budget = { { value = fn } }, { [fn] = true }, MOST_ENTRIES
  local globals
  for number, path in ipairs(queue) do
    for key, value in next, entries_of(path.value) do
      local has_name = type(key) == "string" or type(path.value) == "function"
      local is_code = type(value) == "function" or of_modules.values[value]
      if has_name and is_code and not seen[value] then
        seen[value] = true
        local found = { value = value, parent = path, key = key }
        if rawequal(value, class) then return found end
        if rawequal(value, _G) then globals = found else table.insert(queue, found) end
      end
      budget = budget - 1
      if budget == 0 then return nil end
    end
    if number == #queue then queue[number + 1], globals = globals, nil end
  end
end

--- nil if a replay must not make such objects, as for those that release something, or cannot find the class.
---@param fn function  of the step
---@param class table  a metatable
---@param of_modules phub.once.module_values
---@return phub.once.path?
function classes.find(fn, class, of_modules)
  if module_values.opaque[class] or rawget(class, "__gc") or rawget(class, "__close") then return nil end
  return core.undisturbed(search, fn, class, of_modules)
end

return classes
