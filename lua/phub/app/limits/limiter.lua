-- The child that grants the permits of one limit. Stored specs name this module.
--
-- It saves nothing. Each permit is a process (permits.lua), which reports to every new limiter, and whose exit frees its
-- slot. So the limiter simply crashes if a send, monitor or timer fails.
local core = require "phub.core"
local gen_server = require "phub.gen_server"
local queues = require "phub.app.limits.queue"
local Reservation = require "phub.app.limits.reservation"

local limiter = {}

local GRACE_MS = 1000 -- for the holders of an earlier limiter's permits to report
local TICK_MS = 500 -- a limiter in use wakes this often, so that a late timer reveals a stall
local UNBOUNDED_LEASE_MS = 60000 -- for a lost permit whose work has no timeout
local START_MS = 300 -- from a grant until its work has begun
local UNUSED_MS = 24 * 3600 * 1000 -- after which the child ends
local SHORT_INTERVAL_MS, TIMER_LAG_MS = 10, 2
local IS_RETURNED = { normal = true, noproc = true } -- by the exit reason of a permit

---@class phub.limits.report  of a permit. It carries the limit's numbers, since this node may have older code
---@field pid phub.pid
---@field number integer  counts the permit's reports. A grant answers only one of them
---@field interval number  ms between two grants
---@field concurrent number
---@field key string
---@field timeout number  ms for which the permit's work may last
---@field is_urgent? boolean
---@field is_held? boolean

---@class phub.limits.claim  is either queued, or has a slot
---@field report phub.limits.report
---@field monitor phub.ref
---@field link? phub.limits.link  while it is queued
---@field taken_at? number  once it has a slot

---@class phub.limits.limiter
---@field claims table<phub.pid, phub.limits.claim>
---@field queue phub.limits.queue
---@field reservation phub.limits.reservation
---@field taken integer  slots
---@field interval number
---@field concurrent number
---@field granted_at number  of the last grant
---@field paused_until number
---@field timer? phub.ref
---@field timer_at? number
local server = {}

local function send_at(time, message)
  return assert(core.send_after(math.max(time - core.now(), 0), core.self(), message))
end

local function wake_at(self, time)
  if self.timer and self.timer_at <= time then return end
  if self.timer and not core.cancel_timer(self.timer) then return end -- its message is in the mailbox
  self.timer = send_at(time, { "wake" })
  self.timer_at = time
end

local function take_slot(self, claim)
  claim.link = nil
  claim.taken_at = core.now()
  self.taken = self.taken + 1
  self.queue:count_slot(claim.report.key, 1)
end

local function drop(self, claim)
  self.claims[claim.report.pid] = nil
  core.demonitor(claim.monitor)
  if claim.link then return self.queue:remove(claim.link) end
  self.taken = self.taken - 1
  self.queue:count_slot(claim.report.key, -1)
end

local function return_slot(self, claim)
  drop(self, claim)
  local key = claim.report.key
  local now = core.now()
  self.reservation:record(key, now - claim.taken_at)
  if not self.queue:has_slots(key) then self.reservation:begin(now - claim.taken_at, now) end
end

---@return phub.limits.claim?
---@return number? retry_at  if the slot is reserved
local function next_claim(self, now)
  if self.taken + 1 < self.concurrent then return self.queue:pop(self.concurrent) end
  local retry_at = math.huge
  local claim = self.queue:pop(self.concurrent, function(key)
    local time = self.reservation:defer(key, self.queue:has_slots(key), now)
    retry_at = math.min(retry_at, time or math.huge)
    return time ~= nil
  end)
  if not claim then return nil, retry_at end
  self.reservation:finish()
  return claim
end

local function grant_due(self)
  while self.taken < self.concurrent and not self.queue:is_empty() do
    local due = math.max(self.granted_at + self.interval, self.paused_until)
    local now = core.now()
    if now < due then return wake_at(self, due) end
    local claim, retry_at = next_claim(self, now)
    if not claim then return wake_at(self, retry_at) end
    -- Timers count whole milliseconds, so a high rate is reached only by making up for their lag.
    local lag = self.interval < SHORT_INTERVAL_MS and TIMER_LAG_MS or 0
    self.granted_at = math.max(due, now - lag)
    take_slot(self, claim)
    local _, err = core.send(claim.report.pid, { "grant", claim.report.number, now })
    if err and err.code ~= "noconnection" then error(err) end -- the monitor reports a lost connection
  end
end

-- ---- Messages

local HANDLERS = {}

function HANDLERS.report(self, report)
  local earlier = self.claims[report.pid]
  if earlier then drop(self, earlier) end
  local claim = { report = report, monitor = assert(core.monitor(report.pid)) }
  self.claims[report.pid] = claim
  self.interval = report.interval
  self.concurrent = report.concurrent
  if report.is_held then return take_slot(self, claim) end
  claim.link = self.queue:push(report.key, claim, report.is_urgent)
end

function HANDLERS.pause(self, ms) self.paused_until = math.max(self.paused_until, core.now() + ms) end

function HANDLERS.wake(self) self.timer = nil end

-- The service may still be working for a permit that was lost, so its slot stays taken.
function HANDLERS.DOWN(self, monitor, pid, reason)
  local claim = self.claims[pid]
  if not claim or claim.monitor ~= monitor then return end
  if claim.link then return drop(self, claim) end
  if IS_RETURNED[reason] then return return_slot(self, claim) end
  local ends_at = claim.taken_at + claim.report.timeout + START_MS
  if ends_at == math.huge then ends_at = core.now() + UNBOUNDED_LEASE_MS end
  send_at(ends_at, { "DOWN", monitor, pid, "normal" })
end

---@return phub.limits.limiter
function server.init()
  send_at(core.now() + UNUSED_MS, { "check_use" })
  return { claims = {}, queue = queues.new(), taken = 0, interval = 0, concurrent = 0, granted_at = -math.huge,
    paused_until = core.now() + GRACE_MS, reservation = Reservation.new() }
end

function server.handle_call() return { pid = core.self(), now = core.now() } end

local function check_use(self)
  local is_used = next(self.claims) or core.now() < self.granted_at + UNUSED_MS
  if not is_used then return gen_server.stopping "normal" end
  send_at(core.now() + UNUSED_MS, { "check_use" })
end

-- Another limiter may have granted permits during a stall.
-- A stall does not count while grants are suspended, so that a slow node makes progress.
local function has_stalled(self)
  if not self.timer or self.timer_at <= self.paused_until then return false end
  return core.now() > self.timer_at + GRACE_MS
end

function server.handle_info(self, message)
  if message[1] == "check_use" then return check_use(self) end
  if has_stalled(self) then HANDLERS.pause(self, GRACE_MS) end
  local handler = HANDLERS[message[1]]
  if handler then handler(self, table.unpack(message, 2)) end
  grant_due(self)
  if self.taken > 0 or not self.queue:is_empty() then wake_at(self, core.now() + TICK_MS) end
end

-- Monitors do not move, so the claims must not either, even if the hub hands states over.
server._implies_handover = false
function server.prepare_handover_state() return true end

function server.alter_handover_state(self)
  HANDLERS.pause(self, GRACE_MS)
  return self
end

---@return phub.pid?
---@return any
function limiter.start() return gen_server.start_link(server) end

return limiter
