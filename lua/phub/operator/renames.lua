-- Finds a stored actor type that the code of this node has renamed, for its trial (inspect/trial.lua).
local actor_names = require "phub.internal.actor_names"
local core = require "phub.core"
local sorted_keys = require "phub.internal.sorted_keys"
local undeclared_types = require "phub.operator.undeclared_types"

local renames = {}

local new_types ---@type string[]?

-- Without a node that has the previous code, a type counts as new if no actor of it is stored.
---@param own table<string, true>
---@return string[]?
local function find_new_types(own)
  local elders = core.hub_elders(actor_names.HUB)
  local known
  if elders[1] then known = undeclared_types.declared_by(elders) else known = undeclared_types.find({}, {}) end
  if not known then return nil end
  local names = {}
  for _, name in ipairs(sorted_keys(own)) do
    if not known[name] and not name:find "^_" then table.insert(names, name) end
  end
  return names
end

---@return phub.problem.finding|false|nil  nil: the cluster cannot tell now
function renames.find()
  local own = undeclared_types.declared_by { core.node_self() } or {}
  if not next(own) then return false end
  new_types = new_types or find_new_types(own)
  if not new_types then return nil end
  if not new_types[1] then return false end
  local lacked = undeclared_types.find(own, {})
  if not lacked then return nil end
  local name = sorted_keys(lacked)[1]
  if not name then return false end
  local text = "%s lacks the type %s, so stored actors such as %s cannot run, and declares the new type %s"
  return { text = text:format(core.node_self(), name, lacked[name], new_types[1]), child = lacked[name] }
end

return renames
