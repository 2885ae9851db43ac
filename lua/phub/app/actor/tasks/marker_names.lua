-- Finds the markers of code that has not run yet, among the constants of its bytecode and the values that it can reach.
local code = require "phub.app.actor.base.code"
local core = require "phub.core"
local program = require "phub.internal.program"

local marker_names = {}

--- actor.changed, which a program may call by another name.
---@type function?
marker_names.changed = nil

local next = core.unordered_next

---@class phub.actor.reach  a method or task, with the helpers that it reaches through upvalues, globals and modules
---@field bytes string  their bytecode
---@field values table<string|function, true>  of the variables and fields that they use

local MAX_FIELDS, MAX_DEPTH = 1000, 8 -- a larger or deeper table is data, and no module

local reaches = setmetatable({}, { __mode = "k" }) ---@type table<function, phub.actor.reach>

-- Lua 5.4 and 5.5 write a string constant after its size, which counts a terminator and has seven bits in each byte.
---@param bytes string
---@param text string
---@return boolean
local function has_constant(bytes, text)
  local at = bytes:find(text, 2, true)
  while at do
    if bytes:byte(at - 1) & 0x7f == (#text + 1) & 0x7f then return true end
    at = bytes:find(text, at + 1, true)
  end
  return false
end

-- The fields that this bytecode names, and the class. If it names none, it may loop over the table or compute a key.
---@param module table
---@param bytes string
---@return any[]
local function used_fields(module, bytes)
  local is_namespace = rawequal(module, _G) or rawequal(module, package.loaded)
  local named, all = {}, {}
  for key, field in next, module do
    if #all == MAX_FIELDS and not is_namespace then return {} end
    table.insert(all, field)
    if type(key) == "string" and has_constant(bytes, key) then table.insert(named, field) end
  end
  local metatable = debug.getmetatable(module)
  named[#named + 1] = metatable and rawget(metatable, "__index")
  return (#named > 0 or is_namespace or metatable) and named or all
end

-- Methods are left out, since a task's calls of them are runs of their own.
---@param def phub.actor.definition
---@param root function
---@return phub.actor.reach
local function reach_of(def, root)
  if reaches[root] then return reaches[root] end
  local queue, values, dumps = { program.has_function(root) and root or nil }, { [root] = true }, {}
  for _, method in next, def.methods do values[method] = true end
  local function visit(value, bytes, depths, depth)
    local kind = type(value)
    if kind == "table" and depth < (depths[value] or MAX_DEPTH) then
      depths[value] = depth
      for _, field in ipairs(used_fields(value, bytes)) do visit(field, bytes, depths, depth + 1) end
    elseif (kind == "string" or kind == "function") and not values[value] then
      values[value] = true
      if program.has_function(value) then table.insert(queue, value) end
    end
  end
  for number, fn in ipairs(queue) do
    local bytes, depths = string.dump(fn, true), {}
    dumps[number] = bytes
    if has_constant(bytes, "require") then visit(package.loaded, bytes, depths, 0) end
    if has_constant(bytes, "tasks") then visit(def.members.tasks or def.tasks, bytes, depths, 0) end
    for i = 1, debug.getinfo(fn, "u").nups do visit(select(2, debug.getupvalue(fn, i)), bytes, depths, 0) end
  end
  reaches[root] = { bytes = table.concat(dumps), values = values }
  return reaches[root]
end

---@param reach phub.actor.reach
---@return boolean
local function has_markers(reach)
  return reach.values[marker_names.changed] or has_constant(reach.bytes, "changed")
end

--- True if a method or task of the type uses actor.changed.
---@param def phub.actor.definition
---@return boolean
function marker_names.has_any(def)
  for fn in next, code.functions_of(def) do
    if has_markers(reach_of(def, fn)) then return true end
  end
  return false
end

--- True if a method or task has this name as a constant, and uses actor.changed.
---@param def phub.actor.definition
---@param fn function
---@param name string
---@return boolean
function marker_names.is_in_function(def, fn, name)
  local reach = reach_of(def, fn)
  return has_markers(reach) and (reach.values[name] or has_constant(reach.bytes, name))
end

--- The same for any method or task of the type.
---@param def phub.actor.definition
---@param name string
---@return boolean
function marker_names.is_in_type(def, name)
  for fn in next, code.functions_of(def) do
    if marker_names.is_in_function(def, fn, name) then return true end
  end
  return false
end

--- True if a task has this marker, or the beginning of a name that is computed.
---@param def phub.actor.definition
---@param fn function
---@param name string
---@return boolean
function marker_names.may_ask(def, fn, name)
  if marker_names.is_in_type(def, name) then return marker_names.is_in_function(def, fn, name) end
  for length = 1, #name - 1 do
    if marker_names.is_in_function(def, fn, name:sub(1, length)) then return true end
  end
  return false
end

return marker_names
