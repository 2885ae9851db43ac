-- Counts the time of readers, views and tasks for their actors, during `phub ps --busy`.
local actor_names = require "phub.internal.actor_names"
local core = require "phub.core"
local cpu_shares = require "phub.app.operator.cpu_shares"

local HUB = actor_names.HUB

local Meter = {}
Meter.__index = Meter

function Meter:__close() local _ <close> = self.measurement end

-- The ms of actors outside their living processes, by id.
local function shares_since(totals, exited, before)
  local shares = cpu_shares.totals()
  for id, ms in pairs(totals) do shares[id] = shares[id] - ms end
  for pid, run in pairs(cpu_shares.exited()) do
    if not exited[pid] then shares[run.id] = (shares[run.id] or 0) + math.max(run.busy - (before[pid] or 0), 0) end
  end
  return shares
end

---@param id string
---@return phub.measure.subject
function Meter:subject_of(id)
  local pid = core.get_pid(HUB, id)
  if pid and core.busy(pid) then return pid end
  self.absent[id] = self.absent[id] or { hub = HUB, id = id }
  return self.absent[id]
end

function Meter:begin_sample()
  local totals, exited = cpu_shares.totals(), cpu_shares.exited()
  return function(before)
    local used = {}
    for id, ms in pairs(shares_since(totals, exited, before)) do used[self:subject_of(id)] = ms end
    return used
  end
end

function Meter:owner_of(pid)
  local owner = cpu_shares.owner_of(pid)
  return owner and self:subject_of(owner)
end

---@param filter phub.inspect.filter
---@return phub.measure.meter?  nil if the filter selects no actors
local function open(filter)
  local has_actors = not filter.tag and (filter.hub or HUB) == HUB and core.is_alive(HUB)
  if not has_actors then return nil end
  return setmetatable({ measurement = cpu_shares.begin(), absent = {} }, Meter)
end

return { open = open }
