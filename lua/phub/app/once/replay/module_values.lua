-- Tells the tables and variables of the program's modules from those of a run.
--
-- A step may keep a token or a connection in its module, which must neither reach the journal nor be overwritten by a
-- replay. Lua does not know who has made a table, so the modules own whatever can be reached from them.
local core = require "phub.core"
local program = require "phub.internal.program"

local module_values = {}

local next = core.unordered_next

---@class phub.once.module_values
---@field values table<any, true>  tables and functions
---@field variables table<lightuserdata, function>  by debug.upvalueid. The function keeps that id from being reused

local MOST_ENTRIES, MOST_ENTRIES_OF_TABLE = 100000, 2000 -- of data, which may be far larger than the code
local WEAK = { __mode = "k" }

local hosts = setmetatable({}, WEAK) ---@type table<table, phub.once.host>  by the module of a server
local known ---@type phub.once.module_values

-- The types of values that can hold others.
local IS_CONTAINER = { table = true, ["function"] = true }

---@param metatable table
---@return boolean
local function is_opaque(metatable)
  if core.once_pack(setmetatable({}, metatable), "table") then return false end
  local class = rawget(metatable, "__index")
  for _, functions in ipairs { metatable, type(class) == "table" and class or nil } do
    for _, fn in next, functions do
      if program.has_function(fn) then return false end
    end
  end
  return true
end

--- By metatable: true for objects whose methods are all phub's or in C, such as futures and references to actors.
---@type table<table, boolean>
module_values.opaque = setmetatable({}, { __mode = "k", __index = function(opaque, metatable)
  opaque[metatable] = is_opaque(metatable)
  return opaque[metatable]
end })

local function is_readable(container)
  local metatable = debug.getmetatable(container)
  return not (metatable and module_values.opaque[metatable])
end

--- Searches the modules again, since they may have made further tables and closures.
---@return phub.once.module_values
function module_values.refresh()
  local values, variables, queue = setmetatable({}, WEAK), {}, {}
  local function add(value)
    if not IS_CONTAINER[type(value)] or values[value] then return end
    values[value] = true
    queue[#queue + 1] = value
  end
  for name, module in next, package.loaded do
    if type(name) == "string" and name:find "^phub%f[.\0]" then values[module] = true end
  end
  for module, host in next, hosts do add(host.code_of(module)) end
  add(package.loaded)
  local budget = MOST_ENTRIES
  local function add_entries(container)
    local last = math.max(budget - MOST_ENTRIES_OF_TABLE, 0)
    for _, value in next, container do
      if budget == last then break end
      budget = budget - 1
      add(value)
    end
  end
  for _, container in ipairs(queue) do
    if program.has_function(container) then
      for index = 1, debug.getinfo(container, "u").nups do
        variables[debug.upvalueid(container, index)] = container
        add((select(2, debug.getupvalue(container, index))))
      end
    elseif type(container) == "table" and is_readable(container) then
      core.undisturbed(add_entries, container) -- `next` fails if another process changes the table meanwhile
    end
  end
  known = { values = values, variables = variables }
  return known
end

--- The result of the last search, which has included the module of this server.
---@param self phub.once.instance
---@return phub.once.module_values
function module_values.current(self)
  if hosts[self.module] then return known end
  hosts[self.module] = self.host
  return module_values.refresh()
end

return module_values
