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
local REPEAT_PAUSES = backoff(10, 1000) -- between calls that move nothing, and that cause the next call themselves
local REPEAT_MS = 100                   -- an offer that follows a call within this time counts as caused by it
local PAIR_FIELDS = { "spec", "metadata" }

---@type table<phub.hub_child_spec, { hub: string, id: string }>  the tables that strategies have got
local offered = setmetatable({}, { __mode = "k" })

--- True for a spec that a strategy has got from this hub's registry, under its present id. It has been altered and admitted.
---@param hub phub.hub_or_id
---@param spec any
---@return boolean
function departures.is_offered(hub, spec)
  local origin = offered[spec]
  local hub_id = type(hub) == "string" and hub or hub.hub_id
  return origin ~= nil and origin.hub == hub_id and origin.id == rawget(spec, "id")
end

-- Of those that are still here: some may have been stopped, or have gone, since the hub has named them.
local function data_of(hub, ids)
  local data = {}
  for _, id in ipairs(ids) do
    local spec, _, metadata = core.child_lookup(hub, id, { with_metadata = true })
    if spec and core.child_is_here(hub, id) then
      offered[spec] = { hub = hub.hub_id, id = id }
      data[#data + 1] = { spec = spec, metadata = metadata }
    end
  end
  return data
end

--- A copy of the list in which ProcessHub's pairs `{ spec, metadata }` have named fields. Nothing is validated.
---@param children any
---@return any
function departures.with_named_fields(children)
  if type(children) ~= "table" then return children end
  local named = {}
  for i, child in next, children do
    named[i] = child
    if type(child) == "table" and rawget(child, 1) ~= nil and rawget(child, "spec") == nil then
      named[i] = {}
      for key, value in next, child do named[i][PAIR_FIELDS[key] or key] = value end
    end
  end
  return named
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
  children = departures.with_named_fields(children)
  check_children(children)
  local how = assert(core.strategies_pack { strategy.name, strategy.version, strategy.options })
  local function has_yet_to_begin(child)
    local begun, err = core.move_child(hub, child.spec.id, how, strategy.options.handover == false)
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
--
-- A child is stopped only if the method has ended it, has returned normally, and has not even tried to start it.
-- A message with a spec and a restart count as such a try.
-- Every other child that the method has ended or has tried to start moves when the method ends.

---@class phub.migration_under_way
---@field hub phub.hub  not its id, because the method may outlive it, and must leave its successor alone
---@field handover boolean
---@field given table<string, boolean>  by id: the strategy has got these children
---@field begins table<string, boolean>  ... and is to have them started elsewhere,
---@field parted table<string, boolean>  ... or has ended them here
---@field starts table<string, integer?>  by parted id: the tag of the child's start, unless that had already ended
---@field give_back fun()  lets the hub move the children without the method
---@field has_returned? boolean  the method has ended without an error
---@field has_unreadable_start? boolean  it has tried to start children whose ids are unknown

local under_way = {} ---@type table<phub.pid, phub.migration_under_way>  by the process of handle_migration

--- What this process is about to move, if it runs handle_migration of that hub.
---@param hub phub.hub_or_id
---@return phub.migration_under_way?
function departures.current(hub)
  local migration = under_way[core.self()]
  if not migration then return nil end
  local id = type(hub) == "string" and hub or hub.hub_id
  return migration.hub.hub_id == id and migration or nil
end

--- True if this process runs handle_migration, and the child cannot get to `node` before that method has returned.
---@param hub phub.hub_or_id
---@param id string
---@param node? string
---@return boolean
function departures.holds(hub, id, node)
  local migration = departures.current(hub)
  if not migration or not migration.given[id] then return false end
  if migration.parted[id] then return true end
  local is_unmoved = core.child_is_here(hub, id) and not core.child_moves(hub, id)
  return is_unmoved and node ~= core.node_self()
end

--- True if this process runs handle_migration, and some child cannot leave this node before that method has returned.
---@param hub phub.hub_or_id
---@return boolean
function departures.holds_any(hub)
  local migration = departures.current(hub)
  for id in pairs(migration and migration.given or {}) do
    if departures.holds(hub, id) then return true end
  end
  return false
end

--- This process is about to wait for a stop. If it runs handle_migration, the stop must not wait for it in turn.
---@param hub? phub.hub_or_id  the hub that stops; nil: all of them
function departures.note_stop(hub)
  local migration = under_way[core.self()]
  if migration and (not hub or departures.current(hub)) then migration.give_back() end
end

---@param migration phub.migration_under_way
---@param id string
local function begin(migration, id)
  migration.begins[id] = true
  if migration.parted[id] then core.move_child(migration.hub, id) end
  migration.parted[id] = nil
end

---@param child any  a spec, or an entry with one
---@return string?
local function id_of(child)
  local spec = type(child) == "table" and (child.spec or child)
  local id = type(spec) == "table" and spec.id
  return type(id) == "string" and id or nil
end

--- Notes that children are meant to run, whatever becomes of the request. It may come from a strategy's worker process.
---@param hub any  not validated yet
---@param children any  likewise
function departures.note_start(hub, children)
  if not next(under_way) then return end
  local hub_id = core.is_hub(hub) and hub.hub_id or hub
  local mine = under_way[core.self()]
  if type(children) ~= "table" then children = { false } end
  for _, migration in pairs(under_way) do
    for _, child in next, children do
      local id = id_of(child)
      if migration.hub.hub_id == hub_id and migration.given[id] then begin(migration, id) end
      if migration == mine and not id then migration.has_unreadable_start = true end
    end
  end
end

--- Notes that a message with a spec, or a restart, needs the child. That only concerns one that a method has ended.
---@param hub phub.hub_or_id
---@param id string
function departures.note_need(hub, id)
  local hub_id = type(hub) == "string" and hub or hub.hub_id
  for _, migration in pairs(under_way) do
    if migration.hub.hub_id == hub_id and migration.parted[id] then begin(migration, id) end
  end
end

local function watch(hub, children, needed_id)
  if needed_id then return departures.note_need(hub, needed_id) end
  departures.note_start(hub, children)
end

--- True if the strategy has got all of these children.
---@param migration phub.migration_under_way
---@param children table
---@return boolean
function departures.has_all(migration, children)
  for _, child in ipairs(children) do
    if not migration.given[id_of(child)] then return false end
  end
  return true
end

--- Takes children out of all migrations, because a strategy's worker process may stop them for a later start.
---@param hub phub.hub_or_id
---@param ids string[]
function departures.release(hub, ids)
  local hub_id = type(hub) == "string" and hub or hub.hub_id
  for _, migration in pairs(under_way) do
    if migration.hub.hub_id == hub_id then
      for _, id in ipairs(ids) do migration.given[id] = nil end
    end
  end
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
      migration.starts[id] = core.spec_version(migration.hub, id)
    end
    return false
  end)
  return ending, late
end

-- A stop by id would also end a later child of that id, or drop the messages that wait for one.
---@param migration phub.migration_under_way
---@param parted string[]
---@return boolean is_requested
local function stop_parted(migration, parted)
  local ids, starts = {}, {}
  for _, id in ipairs(parted) do
    if migration.starts[id] then
      table.insert(ids, id)
      table.insert(starts, migration.starts[id])
    end
  end
  local binding = setmetatable({ starts = starts }, core.once_envelope)
  return ids[1] ~= nil and core.stop_children(migration.hub, ids, { journal = binding }) ~= nil
end

-- Settles what the method has left half done. It cannot wait, since the method's process may have been killed.
---@param migration phub.migration_under_way
---@param ids string[]
local function finish(migration, ids)
  local hub, parted = migration.hub, {}
  for _, id in ipairs(ids) do
    if migration.parted[id] then table.insert(parted, id) end
    if migration.given[id] and migration.begins[id] and core.part_child(hub, id, migration.handover) then
      core.move_child(hub, id)
    end
  end
  migration.parted = {}
  local means_stop = migration.has_returned and not migration.has_unreadable_start
  if means_stop and stop_parted(migration, parted) then return end -- a node that leaves can stop nothing
  for _, id in ipairs(parted) do core.move_child(hub, id) end
end

---@class phub.migration_call
---@field ids string[]
---@field repeats integer  how many calls in a row have got all children of the call before
---@field ended? number

---@param calls table<string, phub.migration_call>
local function forget_old(calls)
  for node, call in pairs(calls) do
    if call.ended and process.now() - call.ended > REPEAT_MS then calls[node] = nil end
  end
end

--- A method that moves nothing may cause its own next call, for example by a request about its children.
---@param last? phub.migration_call  the previous call for the same node
---@param ids string[]
---@return integer
local function count_repeats(last, ids)
  if not last then return 0 end
  local is_offered = {}
  for _, id in ipairs(ids) do is_offered[id] = true end
  for _, id in ipairs(last.ids) do
    if not is_offered[id] then return 0 end
  end
  return last.repeats + 1
end

--- A function that hands a child to the strategy: `depart(hub, id, node)`.
---@param strategy table
---@param synchronization phub.strategy
---@return fun(hub: phub.hub, id: string, node: string)
function departures.new(strategy, synchronization)
  local batches = {} -- by node: ids that the strategy has yet to hear of
  local target = {}  -- by id, while it has the child: the node that it has yet to hear of; false: none
  local calls = {}   -- by node: the last call
  local depart

  local function run(hub, node)
    forget_old(calls)
    local call = { ids = batches[node], repeats = count_repeats(calls[node], batches[node]) }
    if call.repeats > 1 then
      for _, id in ipairs(call.ids) do core.move_child(hub, id) end -- a node that leaves has no time for more calls
      process.sleep(REPEAT_PAUSES:nth(call.repeats - 1))
    end
    calls[node] = call
    local ids = batches[node]
    batches[node] = nil
    for _, id in ipairs(ids) do target[id] = target[id] ~= node and target[id] end
    local handover = own.has_handover(strategy)
    local migration = { hub = hub, handover = handover, given = {}, begins = {}, parted = {}, starts = {} }
    for _, id in ipairs(ids) do migration.given[id] = true end
    local reserved = ids -- no other call gets these
    function migration.give_back()
      finish(migration, ids)
      for _, id in ipairs(reserved) do
        local now = target[id]
        target[id] = nil
        if now then -- nodes have come or gone, say
          depart(hub, id, now)
        else
          core.move_child(hub, id) -- if it is still here and this node leaves
        end
      end
      reserved = {}
      call.ended = process.now()
    end
    under_way[core.self()] = migration
    core.watch_starts(watch)
    local _ <close> = setmetatable({}, { __close = function()
      under_way[core.self()] = nil
      if not next(under_way) then core.watch_starts(nil) end
      migration.give_back()
    end })
    local children = data_of(hub, ids)
    if not children[1] then return end
    migration.has_returned = own.call(strategy, "handle_migration", hub, children, node, synchronization)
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
