-- What the strategies that come with phub answer when a strategy of the user's own asks them: the methods of their kind,
-- as doc/api/own_strategies.md has them. The core works the answers out (core/hub/strategies/consult.c).
--
-- builtin.lua makes methods of these functions. They get a right strategy, { kind=, name=, version=, options= }, and a
-- hub that runs.
local core = require "phub.core"
local departures = require "phub.strategy.departures"
local schema = require "phub.internal.schema"

local methods = {}

local function packed(strategy)
  return assert(core.strategies_pack { strategy.name, strategy.version, strategy.options })
end

-- What the strategy needs besides its options it gathers from now on.
local function init(strategy, hub) assert(core.consult(hub, strategy.kind, packed(strategy))) end

-- Raises for a hub that does not know what the strategy rests on.
local function check_hub(strategy, name, hub)
  local knows, could, now = core.knows(hub, strategy.kind, strategy.name)
  if knows then return end
  local wanted = could and "hub that %s:init was called with expected, got another one"
    or "hub that goes by %s expected, got one that goes by " .. now
  error(("bad argument #1 to '%s' (%s)"):format(name, wanted:format(strategy.name)), 3)
end

-- ---- Distribution

local count = schema.integer(0)

-- A strategy of the user's own may ask about many lists of nodes. One ring with all their names serves them all, because
-- the points of other nodes do not change the order of a list's own.
local MIN_KEPT_NAMES = 256 -- a ring takes 10 KiB for each
local ring, names, is_on_ring = nil, {}, {}

local function ring_with(nodes)
  local lacks_name = not ring
  for _, node in ipairs(nodes) do lacks_name = lacks_name or not is_on_ring[node] end
  if not lacks_name then return ring end
  local members = core.node_started() and #core.node_list() or 0
  local keeps_names = #names < math.max(MIN_KEPT_NAMES, 2 * members)
  local wanted, is_wanted = {}, {}
  for _, list in ipairs { nodes, keeps_names and names or nil } do
    for _, name in ipairs(list) do
      if not is_wanted[name] then table.insert(wanted, name) end
      is_wanted[name] = true
    end
  end
  ring = assert(core.ring(wanted, ring))
  names = wanted
  is_on_ring = is_wanted
  return ring
end

-- The nodes of each child among these: as many as it has instances, and some more.
local function belongs_to(strategy, hub, ids, instances, nodes)
  schema.strings(2, "belongs_to", ids)
  schema.strings(4, "belongs_to", nodes)
  if instances == "cluster_size" then instances = #nodes end
  local expected = count(instances)
  if expected then schema.argerror(3, "belongs_to", expected, instances) end
  local hashes = strategy.name == "consistent_hashing"
  if hashes and not strategy.options.max_load then
    return core.ring_places(ring_with(nodes), ids, instances, nodes)
  end
  if not hashes then check_hub(strategy, "belongs_to", hub) end
  local among = {}
  for _, node in ipairs(nodes) do among[node] = true end
  return core.places(hub, packed(strategy), ids, instances, among)
end

local function children_init(strategy, hub, specs, options)
  if type(specs) ~= "table" then schema.argerror(2, "children_init", "list of child specs", specs) end
  if options ~= nil and type(options) ~= "table" then schema.argerror(3, "children_init", "table", options) end
  if strategy.name ~= "guided" then return true end
  check_hub(strategy, "children_init", hub)
  return core.mapping_check(hub, specs, { child_mapping = options and options.child_mapping })
end

methods.distribution = { init = init, belongs_to = belongs_to, children_init = children_init }

-- ---- Redundancy

local function replication_factor(strategy) return core.copies(packed(strategy)) end

local function master_node(_, hub, id, nodes)
  if type(id) ~= "string" then schema.argerror(2, "master_node", "string", id) end
  schema.strings(3, "master_node", nodes)
  if #nodes == 0 then schema.argerror(3, "master_node", "list of at least one node", nodes) end
  return core.active(hub, id, nodes)
end

methods.redundancy = { init = init, replication_factor = replication_factor, master_node = master_node }

-- ---- Migration

methods.migration = { init = init, handle_migration = departures.by }

-- ---- Synchronisation

-- `pubsub` has no `recipients`: it tells all.
local function propagate(strategy, hub, changes)
  if type(changes) ~= "string" then schema.argerror(2, "propagate", "string", changes) end
  return core.sync_spread(hub, changes, strategy.options.recipients or math.maxinteger)
end

local function handle_synchronization(_, hub, changes)
  if type(changes) ~= "string" then schema.argerror(2, "handle_synchronization", "string", changes) end
  return core.sync_apply(hub, changes)
end

-- Each hub compares its registry with others by itself, whatever its strategy.
local function init_sync() end

methods.synchronization = { init = init, init_sync = init_sync, propagate = propagate,
  handle_synchronization = handle_synchronization }

-- ---- Partition tolerance

local function toggle(name, locks)
  return function(strategy, hub, node)
    if type(node) ~= "string" then schema.argerror(2, name, "string", node) end
    local enough = core.enough(hub, packed(strategy))
    if enough == nil then check_hub(strategy, name, hub) end
    return enough ~= locks
  end
end

methods.partition_tolerance = { init = init, toggle_lock = toggle("toggle_lock", true),
  toggle_unlock = toggle("toggle_unlock", false) }

return methods
