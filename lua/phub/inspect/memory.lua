-- What takes this node's memory. All sizes are estimates in bytes, which are worked out on request.
local actor_names = require "phub.internal.actor_names"
local census = require "phub.inspect.census"
local core = require "phub.core"
local extension = require "phub.inspect.extension"
local sizes = require "phub.inspect.processes.sizes"
local metrics = require "phub.inspect.metrics"
local sorted_keys = require "phub.internal.sorted_keys"

local memory = {}

local SLICE_MS = 1 -- after which others have their turn
local PARTS = { "states", "rows", "keys", "journals" }

---@class phub.memory.child
---@field id string
---@field pid? phub.pid  if it runs here
---@field owner? string  of a task or map that runs here
---@field states integer
---@field rows integer
---@field keys integer
---@field journals integer

---@class phub.memory.contents  of a process
---@field shared? table  belongs to no single process
---@field rows? table[]
---@field journals? table[]
---@field owner? string

---@class phub.memory.group
---@field hub string
---@field type? string  of actors
---@field total integer
---@field states integer
---@field rows integer
---@field keys integer
---@field journals integer
---@field tasks integer

---@class phub.memory.node
---@field node string
---@field total integer  resident
---@field types phub.memory.group[]  the largest first
---@field connections integer  of gateways
---@field rest integer

-- Moves the bytes of some of the process's tables from `states` to another part.
local function split_off(child, part, tables, shared)
  local before = sizes.of(child.pid, shared) or 0
  for _, value in ipairs(tables) do shared[value] = true end
  local bytes = math.max(before - (sizes.of(child.pid, shared) or 0), 0)
  for _, value in ipairs(tables) do shared[value] = nil end
  bytes = math.min(bytes, child.states)
  child.states = child.states - bytes
  child[part] = child[part] + bytes
end

---@param child phub.memory.child
---@param hub_id string
---@param shared table<table, true>  not counted
local function add_process(child, hub_id, shared)
  local contents = extension.contents_of(child.pid, hub_id) or {}
  if contents.shared then shared[contents.shared] = true end
  child.states = child.states + (sizes.of(child.pid, shared) or 0) + #(core.once_saved_state(child.pid) or "")
  if contents.rows then split_off(child, "rows", contents.rows, shared) end
  if contents.journals then split_off(child, "journals", contents.journals, shared) end
  child.owner = contents.owner
end

--- Calls fn for each child of which this node has a process or a copy.
---@param hub phub.hub
---@param tag? string
---@param fn fun(child: phub.memory.child, total: integer)
function memory.each_child(hub, tag, fn)
  local shared, since = core.modules(), core.now()
  census.in_pages(function(part)
    local children = {}
    local next_part = core.memory_page(hub, part, children, nil, tag)
    for _, child in ipairs(children) do
      if child.pid then add_process(child, hub.hub_id, shared) end
      fn(child, child.states + child.rows + child.keys + child.journals)
      if core.now() - since > SLICE_MS then
        core.yield()
        since = core.now()
      end
    end
    return next_part
  end)
end

---@param hub phub.hub
---@param groups phub.memory.group[]
local function add_groups(hub, groups)
  local by_type = {}
  memory.each_child(hub, nil, function(child, total)
    local name = hub.hub_id == actor_names.HUB and child.id:match "^([^:]*):" or false
    local owner = name and (name:match "^_task%.(.*)" or name:match "^_map$")
    name = owner or name
    local group = by_type[name]
    if not group then
      group = { hub = hub.hub_id, type = name or nil, total = 0,
        states = 0, rows = 0, keys = 0, journals = 0, tasks = 0 }
      by_type[name] = group
      table.insert(groups, group)
    end
    group.total = group.total + total
    if owner then
      group.tasks = group.tasks + total
    else
      for _, part in ipairs(PARTS) do group[part] = group[part] + child[part] end
    end
  end)
end

---@return phub.memory.node
function memory.here()
  local groups = {}
  for _, hub in ipairs(core.hubs()) do add_groups(hub, groups) end
  table.sort(groups, function(a, b) return a.total > b.total end)
  local connections = extension.connection_bytes()
  local known = connections
  for _, group in ipairs(groups) do known = known + group.total end
  local total = math.max(metrics.read().memory_bytes, known)
  return { node = core.node_self(), total = total, types = groups, connections = connections, rest = total - known }
end

---@param timeout number  ms
---@return { nodes: phub.memory.node[], silent: string[] }
function memory.all(timeout)
  local answers, failed = require "phub.peer.ask".all({ "memory_here" }, timeout)
  local nodes = {}
  for _, answer in pairs(answers) do table.insert(nodes, answer) end
  table.sort(nodes, function(a, b) return a.node < b.node end)
  return { nodes = nodes, silent = sorted_keys(failed) }
end

return memory
