-- The work of `distributor.children_terminate`, whose arguments have been checked.
--
-- A replica ends only on this node, and is replaced. A child with one place is stopped. A child that the calling
-- handle_migration has got departs instead.
local backoff = require "phub.internal.backoff"
local core = require "phub.core"
local departures = require "phub.strategy.departures"
local process = require "phub.process"
local rows = require "phub.hub.rows"

local terminate = {}

local PAUSES = backoff(1, 50)
local LATE = "node_receive_timeout"

---@class phub.termination
---@field hub phub.hub_or_id
---@field results table<string, any>  by id: "ok" so far, or the reason of a failure. nil: the child is not here
---@field pids table<string, phub.pid>  by id: processes that have yet to end
---@field ended string[]  the ids whose end the other nodes have to know

--- A child that sleeps in a database is on no node, so it counts where it would wake.
---@param hub phub.hub_or_id
---@param id string
---@return boolean
local function may_be_here(hub, id)
  if core.child_is_here(hub, id) then return true end
  return rows.exist(hub) and not core.child_lookup(hub, id) and core.child_belongs_here(hub, id)
end

---@param self phub.termination
---@param migration phub.migration_under_way
---@param ids string[]
---@param timeout number
local function let_depart(self, migration, ids, timeout)
  local pids, late = departures.part(migration, ids, timeout)
  self.pids = pids
  for _, id in ipairs(ids) do
    local is_held = migration.given[id] and (pids[id] or core.child_is_here(self.hub, id))
    self.results[id] = late[id] and LATE or is_held and "ok" or nil
  end
end

--- An earlier start from this node goes first, because it decides whether the child is here.
---@param self phub.termination
---@param ids string[]
---@param deadline number
local function await_placements(self, ids, deadline)
  local ms = PAUSES.first
  for _, id in ipairs(ids) do
    while core.child_is_being_placed(self.hub, id) and process.now() < deadline do
      process.sleep(ms)
      ms = PAUSES:after(ms)
    end
    if core.child_is_being_placed(self.hub, id) then self.results[id] = LATE end
  end
end

--- Ends the replicas, and returns the ids of the other children that are here.
---@param self phub.termination
---@param ids string[]
---@param departing table<string, boolean>
---@return string[]
local function end_replicas(self, ids, departing)
  local singles = {}
  for _, id in ipairs(ids) do
    if not departing[id] and not self.results[id] then
      local has_ended, pid = core.instance_end(self.hub, id)
      self.pids[id] = pid
      if has_ended or may_be_here(self.hub, id) then
        self.results[id] = "ok"
        table.insert(has_ended and self.ended or singles, id)
      end
    end
  end
  return singles
end

---@param self phub.termination
---@param ids string[]
---@param options phub.stop_options
---@return phub.error?
local function stop(self, ids, options)
  local future, err = core.stop_children(self.hub, ids, {
    awaitable = true, timeout = options.timeout, await_timeout = options.await_timeout,
  })
  if not future then return err end
  local result
  result, err = future:await(math.huge)
  if not result then return err end
  for _, entry in ipairs(result.stopped) do
    core.repeat_row(self.hub, entry.id) -- the arbiter's own news may be slower than this node's survey
    table.insert(self.ended, entry.id)
  end
  for _, entry in ipairs(result.errors) do self.results[entry.id] = entry.reason end
  departures.release(self.hub, ids)
end

---@param self phub.termination
---@param deadline number
local function await_exits(self, deadline)
  local ms = PAUSES.first
  for id, pid in pairs(self.pids) do
    while process.alive(pid) and process.now() < deadline do
      process.sleep(ms)
      ms = PAUSES:after(ms)
    end
    if process.alive(pid) then self.results[id] = LATE end
  end
end

--- A member that goes down meanwhile, like this node's own hub, has no registry to wait for.
---@param self phub.termination
---@param deadline number
local function await_registries(self, deadline)
  local survey = core.survey(self.hub, math.max(deadline - process.now(), 0))
  local is_late = false
  for _, answer in ipairs(survey and survey:await(math.huge) or {}) do
    is_late = is_late or answer.error == "timeout"
  end
  for _, id in ipairs(is_late and self.ended or {}) do self.results[id] = LATE end
end

---@param hub phub.hub_or_id
---@param ids string[]
---@param options phub.stop_options
---@param timeout number  ms
---@return table<string, any>?  by id: "ok", or why not. It lacks the children that are not here
---@return phub.error?
function terminate.here(hub, ids, options, timeout)
  local self = { hub = hub, results = {}, pids = {}, ended = {} }
  local migration = departures.current(hub)
  if migration then let_depart(self, migration, ids, timeout) end
  local deadline = process.now() + timeout
  if not migration then await_placements(self, ids, deadline) end
  local singles = end_replicas(self, ids, migration and migration.given or {})
  local err = singles[1] and stop(self, singles, options)
  if err then return nil, err end
  await_exits(self, deadline)
  if self.ended[1] then await_registries(self, deadline) end
  return self.results
end

return terminate
