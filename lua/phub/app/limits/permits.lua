-- Takes and returns permits. Each permit has a process, its agent, which the limiter monitors. The agent monitors the
-- requester and the limiter, so no exit can leak a slot, and a new limiter learns of all permits.
local background = require "phub.internal.background"
local core = require "phub.core"
require "phub.future"

local permits = {}

local LOCATE_MS, RETRY_MS = 2000, 100
local POLL_MS = 15000 -- finds an agent or a message that a lack of memory has lost
local STALE_MS = 250 -- of a permit that has not been used yet
local DRIFT = 0.01 -- how fast a limiter's offset follows a network that has become slower

---@class phub.limits.contact  a limiter, as this node knows it
---@field pid phub.pid
---@field offset number  this node's core.now() minus the limiter's, by its fastest message
---@field measured_at number

---@class phub.limits.permit  for a <close> variable, which returns it
---@field limit phub.limit
---@field timeout number
---@field is_urgent? boolean
---@field requester phub.pid
---@field thread thread  of the requester
---@field asked_at number
---@field granted_at? number
---@field wake phub.future.object
---@field agent? phub.pid
---@field pause? number  ms. If the holder sets it, the whole limit pauses when the permit is returned
---@field is_closed? true
local Permit = {}
Permit.__index = Permit

-- ---- The agent

local function is_wanted(permit) return not permit.is_closed and core.alive(permit.requester) end

local function report_of(permit, number)
  local def = permit.limit.def
  local used = permit.granted_at and core.now() - permit.granted_at or 0
  return { pid = core.self(), number = number, interval = def.interval, concurrent = def.concurrent,
    key = permit.limit.key, timeout = permit.timeout - used, is_urgent = permit.is_urgent,
    is_held = permit.granted_at ~= nil }
end

-- The local time at which a grant would have arrived without a delay.
local function time_of_grant(limiter, sent_at)
  local now = core.now()
  limiter.offset = math.min(now - sent_at, limiter.offset + (now - limiter.measured_at) * DRIFT)
  limiter.measured_at = now
  return sent_at + limiter.offset
end

-- Returns when the permit is not wanted any more, or the limiter is lost. The monitor precedes the report, so the agent
-- notices every broken connection that makes the limiter drop that report.
local function attend(permit, limiter, number)
  local monitor = assert(core.monitor(limiter.pid))
  if not core.send(limiter.pid, { "report", report_of(permit, number) }) then return end
  while is_wanted(permit) do
    local message = core.receive(POLL_MS) or {}
    if message[1] == "DOWN" and message[2] == monitor then return end
    if message[1] == "grant" and message[2] == number then
      permit.granted_at = time_of_grant(limiter, message[3])
      permit.wake:resolve(true)
    end
  end
  if permit.pause then core.send(limiter.pid, { "pause", permit.pause }) end
end

-- One agent asks the hub, and the others wait for its answer, which keeps them in their order.
local function locate(def)
  if def.limiter then return def.limiter end
  local lookup = def.lookup
  if lookup and core.alive(lookup.agent) then
    lookup.done:await(LOCATE_MS)
    return def.limiter
  end
  lookup = { agent = core.self(), done = core.future_new() }
  def.lookup = lookup
  local found, err = core.hub_call(def.hub, def.spec, "locate", LOCATE_MS)
  def.problem = err
  if found then
    def.limiter = { pid = found.pid, offset = core.now() - found.now, measured_at = core.now() }
  else
    core.sleep(RETRY_MS)
  end
  def.lookup = nil
  lookup.done:resolve(true)
  return def.limiter
end

local function run_agent(permit)
  local def = permit.limit.def
  local number = 0
  assert(core.monitor(permit.requester))
  while is_wanted(permit) do
    local limiter = locate(def)
    if limiter and is_wanted(permit) then
      number = number + 1
      attend(permit, limiter, number)
      if is_wanted(permit) and def.limiter == limiter then def.limiter = nil end
    end
  end
end

-- ---- The requester

--- Returns the permit, or gives up its place in the queue.
function Permit:close()
  if self.is_closed then return end
  self.is_closed = true
  self.limit.def.permits[self.thread] = nil
  if not self.agent then return end
  local is_intercepted = core.once_is_intercepted()
  core.once_intercept(false) -- a callback's own sends wait for its commit
  pcall(core.send, self.agent, "closed")
  core.once_intercept(is_intercepted)
end
Permit.__close = Permit.close

--- Waits for the grant, or until the interruption.
---@param interruption? phub.interruption
function Permit:await(interruption)
  local _ <close> = interruption and interruption:watch(function() self.wake:resolve(true) end)
  while not self.granted_at do
    if interruption and interruption.error then return end
    local has_agent = self.agent and core.alive(self.agent)
    if not has_agent then self.agent = background(function() run_agent(self) end) end
    self.wake:await(POLL_MS)
  end
end

--- True if the permit should be exchanged before its use. When a network, a node or its commits have stalled, all
--- permits of that time would otherwise be used at once. Exchange it only once, so that a slow cluster makes progress.
---@return boolean
function Permit:is_stale() return self.granted_at ~= nil and core.now() - self.granted_at > STALE_MS end

--- A permit that has not been asked for yet.
---@param limit phub.limit
---@param timeout number  ms for which its work may last
---@param is_urgent? boolean  goes first among those of its key
---@return phub.limits.permit
function permits.new(limit, timeout, is_urgent)
  local permit = setmetatable({ limit = limit, timeout = timeout, is_urgent = is_urgent, requester = core.self(),
    thread = coroutine.running(), asked_at = core.now(), wake = core.future_new() }, Permit)
  limit.def.permits[permit.thread] = permit
  return permit
end

--- True if the calling code has a permit of this limit, and so could wait for its own slot.
---@param limit phub.limit
---@return boolean
function permits.is_nested(limit)
  local permit = limit.def.permits[coroutine.running()]
  return permit ~= nil and permit.requester == core.self()
end

--- How many permits this node waits for, and the ms of the longest of these waits.
---@param def phub.limits.definition
---@return integer
---@return number
function permits.count_waiting(def)
  local count, longest = 0, 0.0
  for _, permit in core.unordered_next, def.permits do
    if not permit.granted_at and is_wanted(permit) then
      count = count + 1
      longest = math.max(longest, core.now() - permit.asked_at)
    end
  end
  return count, longest
end

return permits
