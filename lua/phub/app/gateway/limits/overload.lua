-- Decides whether a request would queue for too long for a CPU.
--
-- A flow is the requests of one method, one type's view or one route. By Little's law, a request waits for about as long
-- as its flow needs to answer the requests before it. That wait is overload only as far as a node confirms that so much
-- work has been queueing for its CPU (phub.app.actor.load). Calls that wait for a service, a stuck actor or a failover are in
-- no such queue. Each flow has its own rate, so cheap requests still pass during a rush of costly ones.
local core = require "phub.core"
local load = require "phub.app.actor.load"

--- A flow may always have so many requests waiting for a CPU.
local overload = { MIN_QUEUE = 8 }

local TARGET_SHARE, MIN_TARGET_MS = 0.15, 500 -- the tolerated delay, as a share of the gateway's timeout
local MAX_SHARE = 0.5                         -- the same on a machine that gives the node little CPU time
local FIRST_REQUEST_FACTOR = 1.25             -- so that users with many requests cannot keep the others out
local MIN_DELAY_MS = 100
local ASSESS_MS = 50

---@class phub.gateway.flow
---@field in_progress integer
---@field served integer  requests that have run since the last assessment
---@field queue phub.actor.queue|false  for the CPU, if the flow is slow and the queue has lasted
---@field package queued_since number  when the queue was first seen
---@field package queued_until number  a queue that is seen later is a new one
---@field package refusing_until number
---@field assess_at number
---@field package rate number  of such requests, per ms
---@field package target number  ms of CPU time
---@field package max_delay number  ms

---@param timeout number  of the gateway
---@return phub.gateway.flow
function overload.new_flow(timeout)
  return {
    in_progress = 0, served = 0, rate = 0, queue = false, assess_at = core.now(),
    queued_since = 0, queued_until = 0, refusing_until = 0,
    target = math.max(TARGET_SHARE * timeout, MIN_TARGET_MS),
    max_delay = math.max(MAX_SHARE * timeout, MIN_TARGET_MS),
  }
end

--- Is due at `flow.assess_at`. The nodes are asked only while the flow is slow, whatever its requests wait for.
---@param flow phub.gateway.flow
function overload.assess(flow)
  local now = core.now()
  local elapsed = now - flow.assess_at + ASSESS_MS
  local weight = elapsed / (elapsed + flow.target) -- for a moving average over about the target delay
  flow.rate = (1 - weight) * flow.rate + weight * flow.served / elapsed
  flow.served = 0
  flow.assess_at = now + ASSESS_MS
  local is_slow = flow.in_progress > flow.rate * flow.target / 8
  local queue = (is_slow or flow.queue) and load.queue(flow, MIN_DELAY_MS)
  flow.queue = false
  if not queue then return end
  if now > flow.queued_until then flow.queued_since = now end
  flow.queued_until = now + 2 * flow.max_delay
  local is_burst = now - flow.queued_since < flow.target / 2
  if not is_burst then flow.queue = queue end
end

--- Processes take turns, so each call before this one costs a turn of all of them.
---@param flow phub.gateway.flow
---@param at_actor integer  unanswered calls to the request's actor
---@param in_lane integer  calls to that actor that the request's socket will send first
---@param is_first boolean  the request's user has no other in progress
---@return boolean
function overload.is_full(flow, at_actor, in_lane, is_first)
  local rounds = in_lane + 1
  local queue = flow.queue
  if not queue then return false end
  local tolerated_ms = math.min(flow.target / queue.cpu_share, flow.max_delay)
  local measured_ms = rounds * queue.delay / queue.cpu_share
  local is_long = measured_ms >= math.min(tolerated_ms / 2, flow.target)
  local is_kept_short = flow.assess_at < flow.refusing_until -- by refusals, without which it would grow again
  if not (is_long or is_kept_short) then return false end
  local ahead = math.min(flow.in_progress, queue.messages * rounds, queue.processes * (at_actor + rounds))
  -- If every turn is late, a request also waits that long to be read, and again for its response to be written.
  if queue.processes == math.huge then tolerated_ms = tolerated_ms / 3 end
  local tolerated = math.max(flow.rate * tolerated_ms, overload.MIN_QUEUE)
  if is_first then tolerated = tolerated * FIRST_REQUEST_FACTOR end
  if ahead < tolerated then return false end
  flow.refusing_until = flow.assess_at + flow.target
  return true
end

return overload
