-- What the bytecode of a type shows: whether a deploy has changed it, and which markers it names.
local core = require "phub.core"
local once = require "phub.once"
local program = require "phub.internal.program"

local code = {}

local next = core.unordered_next

---@class phub.actor.code  a method or task, with the helpers that it reaches through upvalues, globals and modules
---@field digest integer
---@field bytes string  their bytecode
---@field strings table<string, true>  the values of the variables and fields that they use

local of_function = setmetatable({}, { __mode = "k" }) ---@type table<function, phub.actor.code>

--- The methods and tasks of a type.
---@param def phub.actor.definition
---@return table<function, true>
local function functions_of(def)
  local set, tasks = {}, def.members.tasks or def.tasks
  for _, group in ipairs { def.methods, type(tasks) == "table" and tasks or nil } do
    for _, fn in next, group do
      if program.has_function(fn) then set[fn] = true end
    end
  end
  return set
end

--- A digest of the type's methods and tasks, and of the code that has declared it.
---@param def phub.actor.definition
---@return integer
function code.digest(def)
  if def.code_digest then return def.code_digest end
  local sum = def.declarer and once.digest_of(def.declarer) or 0
  for fn in next, functions_of(def) do sum = sum + once.digest_of(fn) end
  def.code_digest = sum
  return sum
end

-- Lua writes a string constant after its size, which counts a terminator and has seven bits in each byte.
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

local MAX_FIELDS = 1000 -- a larger table is data, and no module

-- The fields of a table that this bytecode names.
---@param module table
---@param bytes string
---@return any[]
local function named_fields(module, bytes)
  local list, count = {}, 0
  for key, field in next, module do
    count = count + 1
    if count > MAX_FIELDS then return {} end
    if type(key) == "string" and has_constant(bytes, key) then table.insert(list, field) end
  end
  return list
end

--- Other methods and tasks of the type are left out, since they have runs of their own.
---@param def phub.actor.definition
---@param root function
---@return phub.actor.code
function code.of(def, root)
  if of_function[root] then return of_function[root] end
  local seen, queue, strings = functions_of(def), {}, {}
  local function visit(value)
    if type(value) == "string" then strings[value] = true end
    if seen[value] or not program.has_function(value) then return end
    seen[value] = true
    table.insert(queue, value)
  end
  seen[root] = nil
  visit(root)
  local dumps, digest = {}, 0
  for number, fn in ipairs(queue) do
    dumps[number] = string.dump(fn, true)
    digest = digest + once.digest_of(fn)
    for i = 1, debug.getinfo(fn, "u").nups do
      local _, value = debug.getupvalue(fn, i)
      local used = type(value) == "table" and named_fields(value, dumps[number]) or { value }
      for _, field in ipairs(used) do visit(field) end
    end
  end
  of_function[root] = { digest = digest, bytes = table.concat(dumps), strings = strings }
  return of_function[root]
end

--- True if a method or task has this name as a constant, and uses actor.changed. Computed names are not found.
---@param def phub.actor.definition
---@param fn function
---@param name string
---@return boolean
function code.has_marker(def, fn, name)
  local found = code.of(def, fn)
  return has_constant(found.bytes, "changed") and (found.strings[name] or has_constant(found.bytes, name))
end

--- The same for any method or task of the type.
---@param def phub.actor.definition
---@param name string
---@return boolean
function code.has_marker_anywhere(def, name)
  for fn in next, functions_of(def) do
    if code.has_marker(def, fn, name) then return true end
  end
  return false
end

return code
