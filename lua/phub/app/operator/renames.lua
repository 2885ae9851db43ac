-- Finds a stored actor type that the code of this node has renamed, for its trial (inspect/trial.lua).
local actor_names = require "phub.internal.actor_names"
local ask = require "phub.peer.ask"
local core = require "phub.core"
local replaced_types = require "phub.app.replaced_types"
local sorted_keys = require "phub.internal.sorted_keys"
local undeclared_types = require "phub.app.operator.undeclared_types"

local renames = {}

local ASK_MS = 1000

local old_types ---@type table<string, true>?  of the code before this node's

---@return string[]
local function all_nodes() return { core.node_self(), table.unpack(core.node_list()) } end

--- A node without actors has no record.
---@return table<string, true> lines  of all nodes
---@return boolean is_new  this node's record begins with its current code
local function read_records()
  local lines = {}
  local answers = ask.some(all_nodes(), { "type_record" }, ASK_MS)
  for _, answer in pairs(answers) do
    for line in pairs(answer.lines) do lines[line] = true end
  end
  local own = answers[core.node_self()]
  return lines, not own or own.is_new
end

-- If neither a running node nor the record knows the previous code, a type without stored actors counts as new.
---@param own table<string, true>
---@param is_record_new boolean
---@return table<string, any>?
local function find_old_types(own, is_record_new)
  local elders = core.hub_elders(actor_names.HUB)
  if elders[1] then return undeclared_types.declared_by(elders) end
  if not is_record_new then return own end
  local stored = undeclared_types.find({}, {}) --[[@as table<string, any>?]]
  for name in pairs(stored or {}) do stored[name] = own[name] end
  return stored
end

---@param lines table<string, true>
---@param new string
---@param old string
---@return boolean
local function is_rename(lines, new, old)
  if new:find "^_" or lines[replaced_types.accepted_line(new, old)] then return false end
  local earlier = assert(old_types)
  if earlier[new] and earlier[old] then return false end -- the cluster's nodes have different types
  if lines[replaced_types.line(new, old)] then return true end
  local is_rollback = lines[replaced_types.line(old, new)]
  return not is_rollback and not earlier[new]
end

---@return phub.problem.finding|false|nil  nil: the cluster cannot tell now
function renames.find()
  local own = undeclared_types.declared_by { core.node_self() } or {}
  if not next(own) then return false end
  local lines, is_record_new = read_records()
  old_types = old_types or find_old_types(own, is_record_new)
  if not old_types then return nil end
  local names = sorted_keys(own)
  local has_new_type = replaced_types.pending(lines, own)[1] ~= nil
  for _, name in ipairs(names) do has_new_type = has_new_type or not (old_types[name] or name:find "^_") end
  if not has_new_type then return false end
  local lacked = undeclared_types.find(core.copy(own), {})
  if not lacked then return nil end
  local text = "%s lacks the type %s, so stored actors such as %s cannot run, and declares the new type %s"
  for _, old in ipairs(sorted_keys(lacked)) do
    for _, new in ipairs(names) do
      if is_rename(lines, new, old) then
        return { text = text:format(core.node_self(), old, lacked[old], new), child = lacked[old] }
      end
    end
  end
  renames.accept()
  return false
end

--- Records on all nodes that this node's types are meant, so that no later start waits for the operator again.
function renames.accept()
  local own = undeclared_types.declared_by { core.node_self() } or {}
  if not next(own) then return end
  local accepted = {}
  for i, pair in ipairs(replaced_types.pending(read_records(), own)) do
    accepted[i] = replaced_types.accepted_line(pair.new, pair.old)
  end
  if accepted[1] then ask.some(all_nodes(), { "add_to_type_record", accepted }, ASK_MS) end
end

return renames
