-- One run of a route's handler, with the functions that it starts with future.async.
--
-- A function that the handler has not awaited outlives the handler. A keeper process then owns it until the deadline.
local core = require "phub.core"
local load = require "phub.app.actor.load"
local one_way = require "phub.app.gateway.limits.one_way"

---@class phub.gateway.attempt : phub.async.scope
---@field lease phub.gateway.lease  of the request
---@field pid phub.pid  of the request
---@field writes integer  its calls that may have changed an actor
---@field sender phub.gateway.sender
---@field config phub.gateway.config
---@field deadline number
---@field private jobs? table<phub.async.job, true>  that run
---@field private keeper? { pid: phub.pid, [1]?: phub.ref }  with the ref of its wait
local Attempt = { ending = "its request has reached the gateway's timeout" }
Attempt.__index = Attempt

--- For the process of the request.
---@param lease phub.gateway.lease
---@param sender phub.gateway.sender
---@param config phub.gateway.config
---@param timeout number
---@return phub.gateway.attempt
function Attempt.new(lease, sender, config, timeout)
  return setmetatable({
    lease = lease, pid = core.self(), writes = 0, sender = sender, config = config,
    deadline = core.now() + timeout,
  }, Attempt)
end

--- True if the attempt may have changed an actor, or may do so after its handler has ended.
---@return boolean
function Attempt:may_write()
  if self.writes > 0 or self.sender.has_spawned then return true end
  for job in core.unordered_next, self.jobs or {} do
    if not job.is_awaited_by_owner then return true end
  end
  return false
end

---@param job phub.async.job
function Attempt:add(job)
  self.jobs = self.jobs or {}
  self.jobs[job] = true
  load.groups[job.worker] = self.lease.flow
end

---@param job phub.async.job
function Attempt:remove(job)
  self.jobs[job] = nil
  load.groups[job.worker] = nil
  if self.keeper and not core.unordered_next(self.jobs) then core.wake(self.keeper[1]) end
end

local Keeping = { __close = function(self) one_way.finish(self.config) end }

---@private
function Attempt:keep()
  local keeper = assert(self.keeper)
  one_way.begin(self.config)
  local _ <close> = setmetatable({ config = self.config }, Keeping)
  while core.unordered_next(self.jobs) do
    keeper[1] = nil
    if not core.park(keeper, math.max(self.deadline - core.now(), 0)) then return end
  end
  self.keeper = nil
end

--- After the deadline, this is a keeper that has ended or is about to.
---@return phub.pid?
function Attempt:find_keeper()
  if self.keeper then return self.keeper.pid end
  local pid = core.spawn_unheld(function() self:keep() end)
  self.keeper = pid and { pid = pid }
  return pid
end

return Attempt
