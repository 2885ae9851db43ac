-- Tells whether a deploy has changed the code of a type.
local core = require "phub.core"
local once = require "phub.app.once"
local program = require "phub.internal.program"
local registry = require "phub.app.actor.base.registry"
local sources = require "phub.internal.sources"

local code = {}

local next = core.unordered_next

--- The methods and tasks of a type.
---@param def phub.actor.definition
---@return table<function, true>
function code.functions_of(def)
  local set, tasks = {}, def.members.tasks or def.tasks
  for _, group in ipairs { def.methods, type(tasks) == "table" and tasks or nil } do
    for _, fn in next, group do
      if program.has_function(fn) then set[fn] = true end
    end
  end
  return set
end

--- The methods, tasks and other members of all types.
---@return table[]
function code.of_all_types()
  local groups = {}
  for _, def in ipairs(registry.all()) do table.insert(groups, { def.methods, def.members, def.tasks }) end
  return groups
end

--- A digest of the type's source files. A file that was not read at the declaration may have been replaced since, so the
--- bytecode of its methods counts too.
---@param def phub.actor.definition
---@return integer
function code.digest(def)
  if def.code_digest then return def.code_digest end
  local declared, functions = def.sources or {}, code.functions_of(def)
  if def.declarer then functions[def.declarer] = true end
  local sum, files = 0, {}
  for chunk, file in next, declared do files[chunk] = file end
  for fn in next, functions do
    if not declared[debug.getinfo(fn, "S").source] then
      sum = sum + once.digest_of(fn)
      sources.read(fn, files)
    end
  end
  for _, file in next, files do sum = sum + file.digest end
  def.code_digest = sum
  return sum
end

return code
