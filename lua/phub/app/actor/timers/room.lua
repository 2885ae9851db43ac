-- The totals of an actor's timers, and what happens to a timer whose method finds no room in the actor.
local core = require "phub.core"
local errors = require "phub.internal.error"
local once = require "phub.app.once"
local schedules = require "phub.app.actor.timers.schedules"
local slots = require "phub.app.actor.timers.slots"
local transactions = require "phub.app.rows.transaction"

local room = { MAX_TIMERS = 100000, MAX_BYTES = 32 << 20 }

local FULL =
  ("the actor is full: it can have %d timers and %d MiB in them"):format(room.MAX_TIMERS, room.MAX_BYTES >> 20)
local RETRY_MS = 30000

---@class phub.actor.timer_totals  up to which the running method may set timers
---@field count integer
---@field bytes integer
---@field free_count integer  up to this count, the bytes are not limited

-- An actor that is beyond a total may get back to where the method began. A single timer that has fired may set a
-- successor of any size, or the timers of a full actor could all wait for each other.
---@param instance phub.actor.instance
---@return phub.actor.timer_totals
local function allowed_totals(instance)
  if instance.timer_totals then return instance.timer_totals end
  local count, bytes = core.server_timer_totals()
  local fired = once.run().message.timer
  local has_successor = fired and not core.server_running_timer(fired)
  if has_successor then count = count + 1 end
  instance.timer_totals = { count = math.max(count, room.MAX_TIMERS), bytes = math.max(bytes, room.MAX_BYTES),
    free_count = has_successor and count or 0 }
  return instance.timer_totals
end

--- Precedes a method's cancel of a timer.
---@param instance phub.actor.instance
function room.note_cancel(instance) allowed_totals(instance) end

---@param instance phub.actor.instance
---@param name string
---@return boolean
local function fits(instance, name)
  local allowed = allowed_totals(instance)
  local count, bytes = core.server_timer_totals()
  if count < allowed.count and (bytes + #name <= allowed.bytes or count < allowed.free_count) then return true end
  return core.server_running_timer(name) ~= nil
end

--- Raises a refusal if the method must not set this timer. After an effect it may, so that the actor is not suspended.
---@param instance phub.actor.instance
---@param name string
function room.check(instance, name)
  local is_refused = not fits(instance, name) and once.may_refuse() and once.has_rule "limited_timers"
  if not once.recall_of_timers(is_refused) then return end
  error(errors.new("refused", FULL, { reason = "too_large", details = FULL }), 0)
end

--- True for the refusal of an actor that is full of rows or timers.
---@param refusal phub.error
---@return boolean
function room.is_lacking(refusal)
  return refusal.reason == "too_large" and (refusal.details == FULL or refusal.details == transactions.FULL)
end

--- Sets a timer again whose method has found no room. A schedule goes on, and gets a single timer beside it.
---@param name string
---@param note? string
function room.retry(name, note)
  name = slots.of_single(name)
  if core.server_running_timer(name) then return end
  core.server_noted_timer(name, RETRY_MS, nil, (schedules.read_note(note)))
end

return room
