-- The outcome of an `allow` that cannot decide, and the watchdog that kills one that outlasts its time.
--
-- `allow` runs in the process of its request, since a process of its own would add 7 % to the cost of a user's call. The
-- owner of a killed process answers for it, in a <close> variable that finds `overdue` in the asker.
local core = require "phub.core"
local failure = require "phub.gateway.base.failure"

local undecided = {}

local MESSAGE = "access cannot be checked at the moment, and this attempt did not run"
local WARNING_MS = 10000
local POLL_MS = 50

---@class phub.gateway.asker
---@field user? phub.gateway.user  nil for a backend
---@field overdue? phub.gateway.failure  the answer, once the watchdog has killed the asker's process

local warned_at = {} ---@type table<phub.actor.definition, number>

---@param def phub.actor.definition
---@param cause any
local function log(def, cause)
  if core.now() < (warned_at[def] or -math.huge) + WARNING_MS then return end -- an outage fails every check
  warned_at[def] = core.now()
  core.log("warn", ("gateway: allow of %s cannot decide: %s"):format(def.name, core.text(cause)))
end

---@param def phub.actor.definition
---@param cause phub.error
---@return phub.gateway.failure
function undecided.because_of(def, cause)
  log(def, cause)
  return failure.new(503, cause.code, MESSAGE, cause)
end

---@param def phub.actor.definition
---@return phub.gateway.failure
function undecided.overdue(def)
  log(def, "it has not returned in time")
  return failure.new(503, "timeout", MESSAGE)
end

-- ---- the watchdog --------------------------------------------------------------------------------

local checks = {} ---@type table<phub.pid, { asker: phub.gateway.asker, def: phub.actor.definition, deadline: number }>
local has_watchdog = false

local WATCHING = setmetatable({}, { __close = function() has_watchdog = false end })

local function kill_overdue()
  local now, late = core.now(), {}
  for pid, check in next, checks do
    if not core.alive(pid) then
      checks[pid] = nil
    elseif check.deadline <= now then
      checks[pid] = nil
      check.asker.overdue = undecided.overdue(check.def)
      table.insert(late, pid)
    end
  end
  for _, pid in ipairs(late) do core.kill(pid, "kill") end
end

local function watch()
  local _ <close> = WATCHING
  repeat
    core.sleep(POLL_MS)
    kill_overdue()
  until not next(checks)
end

--- Has the calling process killed after the timeout, unless `end_limit` comes first.
---@param asker phub.gateway.asker
---@param timeout number
---@param def phub.actor.definition
---@return phub.pid
function undecided.begin_limit(asker, timeout, def)
  local pid = core.self()
  checks[pid] = { asker = asker, def = def, deadline = core.now() + timeout }
  if not has_watchdog then has_watchdog = core.spawn(watch) ~= nil end
  return pid
end

---@param pid phub.pid
function undecided.end_limit(pid) checks[pid] = nil end

return undecided
