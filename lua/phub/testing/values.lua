-- Values on their way between a test and its nodes: copied as messages are, and functions too.
--
-- A function keeps what it sees. Data is copied, loaded modules and their functions become those of the other side, and
-- other functions go along. Tables are filled in the order of their keys, so that a seed repeats a run exactly.
local builtin = require "phub.strategy.builtin"
local core = require "phub.core"
local errors = require "phub.testing.errors"
local extension = require "phub.testing.extension"

local values = {}

---@class phub.testing.packed  plain data
---@field n integer
---@field objects table[]  tables and functions, which other values name by their place here
---@field cells table[]  upvalues, which functions may share

-- ---- from here -------------------------------------------------------------------------------------------------------

local function sorted_keys(t)
  local keys, text = {}, {}
  for k in next, t do
    keys[#keys + 1] = k
    text[k] = type(k) == "number" and ("%.17g"):format(k) or tostring(k)
  end
  table.sort(keys, function(a, b)
    local x, y = type(a), type(b)
    if x ~= y then return x < y end
    if x == "number" then return a < b end
    return text[a] < text[b]
  end)
  return keys
end

-- A table of functions, as string: other tables are data.
local function is_library(t)
  for _, value in next, t do
    if type(value) ~= "function" then return false end
  end
  return next(t) ~= nil
end

-- Can the other side find it in the module, too? It has not the globals of this one.
local function is_part(module, field, value)
  if type(field) ~= "string" then return false end
  if type(value) == "table" then return module ~= "_G" and is_library(value) end
  return type(value) == "function" and (module ~= "_G" or debug.getinfo(value, "S").what == "C")
end

-- Loaded modules, and their functions and libraries: { module } or { module, field }.
local function find_modules()
  local found = setmetatable({}, { __mode = "k" })
  local names = sorted_keys(package.loaded)
  for _, name in ipairs(names) do
    local module = package.loaded[name]
    if type(module) == "table" or type(module) == "function" then found[module] = found[module] or { name } end
  end
  for _, name in ipairs(names) do
    local module = package.loaded[name]
    for field, value in next, type(module) == "table" and module or {} do
      if not found[value] and is_part(name, field, value) then found[value] = { name, field } end
    end
  end
  return found
end

local modules -- what was found
local searched, searched_count = {}, 0 -- the contents of package.loaded at that time

local function has_same_modules()
  local count = 0
  for name, module in core.unordered_next, package.loaded do
    if not rawequal(searched[name], module) then return false end
    count = count + 1
  end
  return count == searched_count
end

local function known_modules()
  if modules and has_same_modules() then return modules end
  modules = find_modules()
  searched, searched_count = setmetatable({}, { __mode = "v" }), 0
  for name, module in core.unordered_next, package.loaded do
    searched[name] = module
    searched_count = searched_count + 1
  end
  return modules
end

--- Searches the modules again at the next `pack`, because an earlier test may have replaced their functions.
function values.forget_modules() modules = nil end

local Packer = {}
Packer.__index = Packer

local function refuse(where, what)
  errors.raise { error = ("%s: %s cannot travel between a test and a node"):format(where, what) }
end

function Packer:upvalue(fn, i, name, value, where)
  local id = debug.upvalueid(fn, i)
  if not self.cell_of[id] then
    self.cells[#self.cells + 1] = {}
    self.cell_of[id] = #self.cells
    local cell = self.cells[#self.cells]
    cell[1] = name == "_ENV" and { "env" } or self:value(value, ("%s, which uses '%s'"):format(where, name))
  end
  return self.cell_of[id]
end

function Packer:fill_function(object, fn, where)
  if debug.getinfo(fn, "S").what == "C" then refuse(where, "a C function") end
  object.code, object.up = string.dump(fn), {}
  for i = 1, math.huge do
    local name, value = debug.getupvalue(fn, i)
    if not name then return end
    object.up[i] = self:upvalue(fn, i, name, value, where)
  end
end

function Packer:fill_table(object, t, where)
  object.keys, object.values = {}, {}
  for i, k in ipairs(sorted_keys(t)) do
    object.keys[i] = self:value(k, where)
    object.values[i] = self:value(rawget(t, k), ("%s, its field %s"):format(where, core.text(k)))
  end
end

-- Pids, numbers and the like stand for themselves, all else is a table that says what it is.
function Packer:value(value, where)
  local kind = type(value)
  if value == nil then return { "nil" } end
  if kind == "userdata" and not core.copy(value) or kind == "thread" then refuse(where, "a " .. kind) end
  if kind ~= "table" and kind ~= "function" then return value end
  if self.seen[value] then return { "object", self.seen[value] } end
  local metatable = kind == "table" and debug.getmetatable(value)
  local name = metatable and extension.name_of(value, metatable)
  if name then return { "named", name } end
  self.modules = self.modules or known_modules()
  local module = self.modules[value]
  if module then return { "module", module[1], module[2] } end
  local strategy = builtin.definition(value)
  if metatable and not strategy then
    if not core.copy(value) then refuse(where, "a table with a metatable") end
    return { "copy", value } -- an error of phub's, say
  end
  local object = { strategy = strategy and { kind = strategy.kind, name = strategy.name } }
  self.objects[#self.objects + 1] = object
  self.seen[value] = #self.objects
  self[kind == "table" and "fill_table" or "fill_function"](self, object, value, where)
  return { "object", self.seen[value] }
end

--- Raises where a value cannot travel.
---@param what string  as "argument"
---@return phub.testing.packed
function values.pack(what, ...)
  local packer = setmetatable({ objects = {}, cells = {}, seen = {}, cell_of = {} }, Packer)
  local packed = { n = select("#", ...), objects = packer.objects, cells = packer.cells }
  for i = 1, packed.n do
    packed[i] = packer:value((select(i, ...)), ("%s %d"):format(what, i))
  end
  return packed
end

-- ---- and back --------------------------------------------------------------------------------------------------------

local function find(module, field)
  local value = require(module)
  if field then value = value[field] end
  return value
end

-- Without its fields or upvalues, which may refer to other objects.
local function make(object, env)
  if object.code then return assert(load(object.code, "=test", "b", env)) end
  if object.strategy then return require "phub.strategy"[object.strategy.kind][object.strategy.name]() end
  return {}
end

--- The values, for functions whose globals are `env`.
---@param packed phub.testing.packed
---@param env table
function values.unpack(packed, env)
  local made, owners = {}, {}
  local function value(v)
    if type(v) ~= "table" then return v end
    if v[1] == "object" then return made[v[2]] end
    if v[1] == "module" then return find(v[2], v[3]) end
    if v[1] == "named" then return extension.find(v[2]) end
    if v[1] == "env" then return env end
    return v[2] -- of "copy"; nil
  end
  for i, object in ipairs(packed.objects) do made[i] = make(object, env) end
  for i, object in ipairs(packed.objects) do
    for k, key in ipairs(object.keys or {}) do
      rawset(made[i], value(key), value(object.values[k]))
    end
    for k, cell in ipairs(object.up or {}) do
      if owners[cell] then
        debug.upvaluejoin(made[i], k, table.unpack(owners[cell]))
      else
        owners[cell] = { made[i], k }
        debug.setupvalue(made[i], k, value(packed.cells[cell][1]))
      end
    end
  end
  local results = {}
  for i = 1, packed.n do results[i] = value(packed[i]) end
  return table.unpack(results, 1, packed.n)
end

return values
