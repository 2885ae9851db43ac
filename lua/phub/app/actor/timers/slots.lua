-- A call may have a schedule and a single timer at once. The schedule has the call's name. So has a single timer, unless
-- it has met a schedule: then it has the second name, until it fires.
local core = require "phub.core"
local once = require "phub.app.once"
local schedules = require "phub.app.actor.timers.schedules"
local timer_names = require "phub.app.actor.timers.timer_names"

local slots = {}

---@return boolean
local function allows_both() return once.has_rule "second_timers" end

--- The name under which a single timer of this call is set.
---@param name string
---@return string
function slots.of_single(name)
  local second = timer_names.second(name)
  local needs_second = core.server_running_timer(second) or schedules.is_set(name) and allows_both()
  return needs_second and second or name
end

--- The name that a new schedule of this call adds to the actor's timers, if a single timer has to make way for it.
---@param name string
---@return string?
function slots.displaced(name)
  local is_single = core.server_running_timer(name) and not schedules.is_set(name)
  return once.recall_of_timers(is_single and allows_both()) and timer_names.second(name) or nil
end

--- Copies the single timer with the call's name to the second name.
---@param name string
function slots.make_way(name)
  local _, note, due = core.server_running_timer(name)
  core.server_noted_timer(timer_names.second(name), math.max(0, (due or 0) - once.timer_time()), nil, note)
end

return slots
