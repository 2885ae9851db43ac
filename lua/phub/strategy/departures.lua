-- Children that are to leave this node, on their way to a migration strategy of the user's own.
--
-- The hub names them one by one, and must not be held up. Those for one node go to the strategy together, in a
-- process of its own.
local backoff = require "phub.internal.backoff"
local core = require "phub.core"
local process = require "phub.process"
local own = require "phub.strategy.own"
local schema = require "phub.internal.schema"

local departures = {}

local PAUSES = backoff(1, 50)

-- Of those that are still here: some may have been stopped, or have gone, since the hub has named them.
local function data_of(hub, ids)
  local data = {}
  for _, id in ipairs(ids) do
    local spec, _, metadata = core.child_lookup(hub, id, { with_metadata = true })
    if spec and core.child_is_here(hub, id) then data[#data + 1] = { spec = spec, metadata = metadata } end
  end
  return data
end

local function check_children(children)
  local function refuse(wanted, value) schema.argerror(2, "handle_migration", wanted, value, 5) end
  if type(children) ~= "table" then refuse("list of children", children) end
  for i = 1, #children do
    local child = children[i]
    if type(child) ~= "table" then refuse(("{ spec = } in place %d"):format(i), child) end
    if type(child.spec) ~= "table" then refuse(("child spec in place %d"):format(i), child.spec) end
    if type(child.spec.id) ~= "string" then refuse(("child id in place %d"):format(i), child.spec.id) end
  end
end

--- Calls `is_pending` for the items in turn, until it has returned false for each.
---@generic T
---@param items T[]
---@param is_pending fun(item: T): boolean
local function poll(items, is_pending)
  local ms = PAUSES.first
  while true do
    local pending = {}
    for _, item in ipairs(items) do
      if is_pending(item) then pending[#pending + 1] = item end
    end
    if #pending == 0 then return end
    items = pending
    process.sleep(ms)
    ms = PAUSES:after(ms)
  end
end

--- Moves children of this node as a strategy of phub's does it, and waits until they have gone. One whose move fails
--- stays, and is tried again later.
---@param strategy phub.strategy
---@param hub phub.hub_or_id
---@param children { spec: phub.hub_child_spec }[]
function departures.by(strategy, hub, children)
  check_children(children)
  local how = assert(core.strategies_pack { strategy.name, strategy.version, strategy.options })
  local function has_yet_to_begin(child)
    local begun, err = core.move_child(hub, child.spec.id, how)
    if begun == nil and err.code ~= "not_alive" then error(err) end -- else the hub has ended meanwhile
    return begun == false
  end
  poll(children, has_yet_to_begin)
  poll(children, function(child) return core.child_moves(hub, child.spec.id) end)
end

-- ---- phub.distributor inside handle_migration ---------------------------------------------------
--
-- ProcessHub's strategies start children elsewhere with it and end them here, in either order. A child for which both
-- is asked moves: its messages wait meanwhile, and its state goes along if the strategy says so.

---@class phub.migration_under_way
---@field hub string
---@field handover boolean
---@field given table<string, boolean>  by id: the strategy has got these children
---@field begins table<string, boolean>  ... and is to have them started elsewhere,
---@field parted table<string, boolean>  ... or has ended them here

local under_way = {} ---@type table<phub.pid, phub.migration_under_way>  by the process of handle_migration

--- What this process is about to move, if it runs handle_migration of that hub.
---@param hub phub.hub_or_id
---@return phub.migration_under_way?
function departures.current(hub)
  local migration = under_way[core.self()]
  if not migration then return nil end
  local id = type(hub) == "string" and hub or hub.hub_id
  return migration.hub == id and migration or nil
end

--- Those among them that it has got are to begin elsewhere. Are they all?
---@param migration phub.migration_under_way
---@param ids string[]
function departures.begin(migration, ids)
  local all = true
  for _, id in ipairs(ids) do
    if migration.given[id] then
      migration.begins[id] = true
      if migration.parted[id] then core.move_child(migration.hub, id) end
      migration.parted[id] = nil
    else
      all = false
    end
  end
  return all
end

--- Takes children out of all migrations, because a strategy's worker process may stop them for a later start.
---@param hub phub.hub_or_id
---@param ids string[]
function departures.release(hub, ids)
  local hub_id = type(hub) == "string" and hub or hub.hub_id
  for _, migration in pairs(under_way) do
    if migration.hub == hub_id then
      for _, id in ipairs(ids) do migration.given[id] = nil end
    end
  end
end

local MOVES = { __moves = true } -- read by core.children_redist

--- Marks the entries that the strategy has got, so that they cannot start a child that has ended meanwhile.
---@param migration phub.migration_under_way
---@param children table  not validated yet
---@return table copy
function departures.mark(migration, children)
  local marked = {}
  for i, child in next, children do
    marked[i] = child
    local id = type(child) == "table" and type(child.spec) == "table" and child.spec.id
    if migration.given[id] then
      marked[i] = setmetatable({}, MOVES)
      for key, value in next, child do marked[i][key] = value end
    end
  end
  return marked
end

--- Ends those of the children that the strategy has got, so that they can begin elsewhere.
--- A child that cannot move stays, until `finish` knows whether the strategy meant to stop it.
---@param migration phub.migration_under_way
---@param ids string[]
---@param timeout number  ms; ignored while the hub stops, because an unmoved child would lose its state
---@return table<string, phub.pid> ending  by id
---@return table<string, true> late  by id: it could not begin to move in time
function departures.part(migration, ids, timeout)
  local ending, late, deadline = {}, {}, process.now() + timeout
  poll(ids, function(id)
    if not migration.given[id] or ending[id] then return false end
    local pid, is_replica, is_stopping = core.part_child(migration.hub, id, migration.handover)
    late[id] = pid == false or nil
    if late[id] then return is_stopping or process.now() < deadline end
    ending[id] = pid
    if is_replica or not (pid or core.child_is_here(migration.hub, id)) then return false end
    if migration.begins[id] then
      core.move_child(migration.hub, id)
    else
      migration.parted[id] = true
    end
    return false
  end)
  return ending, late
end

-- Those that it has ended, and that are to begin nowhere, have ended for good. A node that leaves can stop nothing.
local function finish(migration)
  local ids = {}
  for id in pairs(migration.parted) do ids[#ids + 1] = id end
  if ids[1] and not core.stop_children(migration.hub, ids) then
    for _, id in ipairs(ids) do core.move_child(migration.hub, id) end
  end
end

--- A function that hands a child to the strategy: `depart(hub, id, node)`.
---@param strategy table
---@param synchronization phub.strategy
---@return fun(hub: phub.hub, id: string, node: string)
function departures.new(strategy, synchronization)
  local batches = {} -- by node: ids that the strategy has yet to hear of
  local target = {}  -- by id, while it has the child: the node that it has yet to hear of; false: none
  local depart

  local function run(hub, node)
    local ids = batches[node]
    batches[node] = nil
    for _, id in ipairs(ids) do target[id] = target[id] ~= node and target[id] end
    local migration = { hub = hub.hub_id, handover = strategy.handover == true, given = {}, begins = {}, parted = {} }
    for _, id in ipairs(ids) do migration.given[id] = true end
    under_way[core.self()] = migration
    local _ <close> = setmetatable({}, { __close = function()
      under_way[core.self()] = nil
      finish(migration)
      for _, id in ipairs(ids) do
        local now = target[id]
        target[id] = nil
        if now then -- nodes have come or gone, say
          depart(hub, id, now)
        else
          core.move_child(hub, id) -- if it is still here and this node leaves
        end
      end
    end })
    local children = data_of(hub, ids)
    if children[1] then own.call(strategy, "handle_migration", hub, children, node, synchronization) end
  end

  function depart(hub, id, node)
    if target[id] == nil then
      if not batches[node] then
        assert(process.spawn(function() run(hub, node) end)) -- runs later
        batches[node] = {}
      end
      table.insert(batches[node], id)
    end
    target[id] = node
  end

  return depart
end

return departures
