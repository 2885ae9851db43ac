-- The CPU time that actors use outside their own processes, as in readers and views, or in processes that soon end.
--
-- Such code is instrumented only during a measurement, and costs nothing otherwise.
local core = require "phub.core"

local cpu_shares = {}

---@class phub.cpu_share
---@field id string  of the actor
---@field pid phub.pid
---@field since number  the busy time of that process which is not to be counted

local switches = {} ---@type fun(is_on: boolean)[]
local measurements = 0
local spent = {} ---@type table<string, number>  ms by id
local open = {} ---@type table<phub.cpu_share, true>
local finished = {} ---@type table<phub.pid, { id: string, busy: number }>

---@param share phub.cpu_share
local function settle(share)
  local busy = core.busy(share.pid) or share.since
  spent[share.id] = (spent[share.id] or 0) + busy - share.since
  share.since = busy
end

local Share = { __close = function(share)
  if open[share] then settle(share) end
  open[share] = nil
end }

--- Calls `switch` when the first measurement begins, and when the last one ends.
---@param switch fun(is_on: boolean)
function cpu_shares.instrument(switch)
  table.insert(switches, switch)
  if measurements > 0 then switch(true) end
end

--- A function like fn, whose time counts for an actor.
---@generic F: function
---@param fn F
---@param id_of fun(...): string  gets fn's arguments
---@return F
function cpu_shares.counting(fn, id_of)
  return function(...)
    local pid = core.self()
    local share <close> = setmetatable({ id = id_of(...), pid = pid, since = core.busy(pid) }, Share)
    open[share] = true
    return fn(...)
  end
end

--- The calling process has finished a run for this actor, and may exit.
---@param id string
function cpu_shares.note_run(id) finished[core.self()] = { id = id, busy = core.busy(core.self()) } end

--- The actor for which a process works, if it is a task or a map, or has finished a run.
---@param pid phub.pid
---@return string?
function cpu_shares.owner_of(pid)
  if finished[pid] then return finished[pid].id end
  local instance = core.once_instance(pid)
  return instance and instance.host and instance.host.owner_of(instance.state)
end

local Measurement = { __close = function()
  measurements = measurements - 1
  if measurements > 0 then return end
  for _, switch in ipairs(switches) do switch(false) end
  spent, open, finished = {}, {}, {}
end }

---@return table  to be closed
function cpu_shares.begin()
  measurements = measurements + 1
  if measurements == 1 then
    for _, switch in ipairs(switches) do switch(true) end
  end
  return setmetatable({}, Measurement)
end

---@return table<string, number>  the ms in counting functions so far, by id
function cpu_shares.totals()
  for share in pairs(open) do settle(share) end
  return (core.copy(spent))
end

---@return table<phub.pid, { id: string, busy: number }>  the processes that have exited after a run, with all their ms
function cpu_shares.exited()
  local exited = {}
  for pid, run in pairs(finished) do
    if not core.busy(pid) then exited[pid] = run end
  end
  return exited
end

return cpu_shares
