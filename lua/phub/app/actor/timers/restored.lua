-- Which timers of a backup an actor gets in `phub restore --only`. One that the actor has lost or changed since may have
-- had its effect, so it comes back only on request.
local core = require "phub.core"
local schedules = require "phub.app.actor.timers.schedules"

-- A verdict is one byte, so that those of many timers fit into a message.
local restored = { ACCEPTED = "a", LOST = "l", CHANGED = "c", NO_METHOD = "m" }

---@class phub.actor.restored_timer: phub.once.timer
---@field may_be_overdue? boolean

local EVERY, DUE, NOTE = 2, 3, 5 -- the fields of a saved timer (lua/src/process/timer.c)
local DRIFT_MS = 1000            -- moves, restores and corrections of the clock shift a due time

local DECIDE = "add --timers restore to set it as in the backup, or --timers skip to leave it as it is"
local OBJECTIONS = {
  [restored.LOST] = "has fired or was cancelled since the backup: " .. DECIDE,
  [restored.CHANGED] = "has changed since the backup: " .. DECIDE,
  [restored.NO_METHOD] = "calls a method that does not exist: add --timers skip to leave it out",
}

local function new_timer(name, interval, note, due)
  return { name = name, every = interval ~= 0 and interval or nil, note = note, due = due }
end

---@param name string
---@param record any[]  as it is saved
---@return phub.actor.restored_timer
function restored.timer_of(name, record) return new_timer(name, record[EVERY], record[NOTE], record[DUE]) end

--- The interval or the cron expression; nil if the timer fires once.
---@param timer phub.once.timer
---@return number|string|nil
function restored.schedule_of(timer)
  local _, _, cron = schedules.read_note(timer.note)
  return timer.every or cron
end

---@param timer phub.once.timer
---@return boolean
function restored.is_overdue(timer) return not restored.schedule_of(timer) and timer.due <= core.wall() end

--- Why the timer keeps its actor from being restored.
---@param name string
---@param verdict string
---@param choice? "restore"|"skip"
---@return string?
function restored.objection(name, verdict, choice)
  if verdict == restored.ACCEPTED or choice == "skip" then return nil end
  if choice == "restore" and verdict ~= restored.NO_METHOD then return nil end
  return ("the timer %s %s"):format(name, OBJECTIONS[verdict])
end

-- ---- In the actor's process

local function present_timer(name)
  local interval, note, due = core.server_running_timer(name)
  return interval and new_timer(name, interval, note, due)
end

--- A schedule's next due time makes no difference.
---@param timer phub.once.timer
---@param present phub.once.timer
---@return boolean
function restored.is_same(timer, present)
  local schedule = restored.schedule_of(timer)
  if schedule ~= restored.schedule_of(present) then return false end
  if schedule or timer.due == present.due then return true end -- both may be infinite
  return math.abs(timer.due - present.due) <= DRIFT_MS
end

---@param timer phub.actor.restored_timer
---@param request phub.once.restore_request
---@return string verdict
function restored.compare(timer, request)
  if restored.is_overdue(timer) then
    if timer.may_be_overdue then return restored.ACCEPTED end
    error(("the timer %s has become overdue meanwhile, so run the command again"):format(timer.name), 0)
  end
  if not request.replaces and request.timers ~= "skip" then return restored.ACCEPTED end
  local present = present_timer(timer.name)
  if not present then return restored.LOST end
  return restored.is_same(timer, present) and restored.ACCEPTED or restored.CHANGED
end

-- A schedule leaves out what it has missed, and an interval keeps its phase.
local function resume(timer)
  local now = core.wall()
  if timer.due > now or not restored.schedule_of(timer) then return timer end
  if timer.every then
    timer.due = now + timer.every - (now - timer.due) % timer.every
  else
    timer.due, timer.note = schedules.next_after(timer.note, now)
  end
  return timer
end

--- The timer of that name after the restore.
---@param timer phub.actor.restored_timer
---@param verdict string
---@param choice? "restore"|"skip"
---@return phub.once.timer?
function restored.choose(timer, verdict, choice)
  if verdict == restored.NO_METHOD then return nil end
  if verdict == restored.ACCEPTED or choice == "restore" then return resume(timer) end
  return present_timer(timer.name)
end

return restored
