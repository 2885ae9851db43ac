-- The repeating timers of actor.every.
--
-- An interval is a timer with `every`. A cron schedule is a timer that fires once, and is set again before its method
-- runs. Its note ends with "@DUE ZONE EXPRESSION", where DUE is in ms since 1970.
local core = require "phub.core"
local mistakes = require "phub.app.actor.base.mistakes"
local once = require "phub.app.once"
local schema = require "phub.internal.schema"

local schedules = {}

---@alias phub.actor.when number|{ cron: string, zone?: string }

local MAX_INTERVAL_MS, ROUNDING_MS = 1e12, 2
local MOST_EARLY_MS = 3 * 3600 * 1000 -- a clock that is further behind has been corrected, and runs are repeated
local EVERY = { every = true }

local function is_string(value) return type(value) ~= "string" and "a string" or nil end

local RULES = { cron = is_string, zone = is_string }

--- Raises unless `when` is a schedule.
---@param when phub.actor.when
---@return integer|phub.cron.schedule
function schedules.parse(when)
  if type(when) == "number" and when >= 1 and when <= MAX_INTERVAL_MS then return math.ceil(when) end
  if type(when) ~= "table" then
    mistakes.raise('actor.every: 1 to 1e12 ms, or a table such as { cron = "0 2 * * *" } expected, got %s',
      schema.describe(when))
  end
  mistakes.check_options("actor.every", when, RULES)
  if not when.cron then mistakes.raise "actor.every: cron: missing" end
  local schedule, problem = require "phub.app.cron".new(when.cron, when.zone or "UTC")
  if not schedule then mistakes.raise("actor.every: %s", problem) end
  return schedule --[[@as phub.cron.schedule]]
end

--- Splits a timer's note.
---@param note? string
---@return string? letters  for timer_names.decode
---@return integer? due  of a cron schedule
---@return string? text  of that schedule
function schedules.read_note(note)
  local letters, due, text = (note or ""):match "^([^@]*)@(%d+) (.*)$"
  if not letters then return note end
  return letters, math.tointeger(tonumber(due)), text
end

local function cron_note(letters, schedule, due) return ("%s@%d %s"):format(letters or "", due, schedule.text) end

-- `from` is the time at which the timer counts as set. In a replay, `due` may have passed since then.
local function set_cron(name, letters, schedule, from, due, keeps_due)
  local note = cron_note(letters, schedule, due)
  local fires_at = math.max(from, due + ROUNDING_MS)
  core.server_noted_timer(name, fires_at - from, nil, note, keeps_due, fires_at - core.wall())
end

--- Sets the timer, which keeps its due time if it has this schedule already.
---@param name string
---@param letters? string
---@param schedule integer|phub.cron.schedule
function schedules.set(name, letters, schedule)
  local interval, note = core.server_running_timer(name)
  if type(schedule) == "number" then
    core.server_noted_timer(name, schedule, EVERY, letters, interval == schedule)
    return
  end
  ---@cast schedule phub.cron.schedule
  local _, due, text = schedules.read_note(note)
  local now = once.timer_time()
  if text == schedule.text then return set_cron(name, letters, schedule, now, due, true) end
  set_cron(name, letters, schedule, now, require "phub.app.cron".next(schedule, now))
end

--- True if the timer with this name repeats.
---@param name string
---@return boolean
function schedules.is_set(name)
  local interval, note = core.server_running_timer(name)
  local _, due = schedules.read_note(note)
  return due ~= nil or (interval or 0) > 0
end

--- The due time and the note of a cron schedule's first run after `time`. Raises if this node lacks the zone.
---@param note string
---@param time integer
---@return integer
---@return string
function schedules.next_after(note, time)
  local letters, _, text = schedules.read_note(note)
  local cron, zone, fields = require "phub.app.cron", assert(text):match "^(%S+) (.*)$"
  local schedule, problem = cron.new(fields, zone)
  if not schedule then error(problem, 0) end
  local due = cron.next(schedule, time)
  return due + ROUNDING_MS, cron_note(letters, schedule, due)
end

--- Sets a timer that has fired again, if it has a cron schedule. Raises if this node lacks the zone.
---@param name string
---@param note? string
---@param fired_at? integer  of a replayed timer
function schedules.renew(name, note, fired_at)
  local letters, due, text = schedules.read_note(note)
  if not (due and text) then return end
  local cron, zone, fields = require "phub.app.cron", text:match "^(%S+) (.*)$"
  local schedule, problem = cron.new(fields, zone)
  if not schedule then error(("the schedule of %s: %s"):format(name:match "^[^(]*", problem), 0) end
  local now = fired_at or core.wall()
  local after = due - now < MOST_EARLY_MS and math.max(now, due) or now
  set_cron(name, letters, schedule, now, cron.next(schedule, after))
end

return schedules
