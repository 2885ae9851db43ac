-- Checks a run at rest: after overlapping requests, after the last step, and when years have passed.
local core = require "phub.core"
local problems = require "phub.app.testing.simulation.problems"
local sorted_keys = require "phub.internal.sorted_keys"

local rest = {}

rest.MAX_EXTRA_ROUNDS = 9 -- of MAX_YEARS jumps, while the final rule fails

local QUIET_MS, QUIET_ATTEMPTS = 300, 5
local YEAR_JUMP_MS = 400 * 86400000
local MAX_YEARS = 40
local FREQUENT_MS = 10000 -- timers this frequent make further years too expensive

local function is_quiet(run)
  local activity = run:activity()
  return not (activity.method or activity.failing_cast or activity.suspended)
end

--- There are no transactions across actors, so only states between which no method has run belong together.
local function read_at_rest(run)
  for _ = 1, run.rules.at_rest and QUIET_ATTEMPTS or 1 do
    if not run:pass_until(run.REST_MS, function() return is_quiet(run) end) then return nil end
    local count = run.record.write_count
    local packed = run:run_job(1, "read", sorted_keys(run.record.touched))
    run:pass(QUIET_MS)
    local is_consistent = count == run.record.write_count and is_quiet(run)
    if packed and (is_consistent or not run.rules.at_rest) then return core.once_unpack(packed) end
  end
end

---@param world table  with `actors` and `rows`
---@return string? failure
local function try_rule(run, world, is_final)
  world.calls = core.copy(run.record.calls)
  world.requests = core.copy(run.services.requests)
  world.is_final = is_final
  return (problems.try("at_rest", run.rules.at_rest, world))
end

---@return string? failure  of `at_rest`
local function check(run, is_final)
  run:drain()
  run:run_job(1, "view", sorted_keys(run.record.touched))
  local world = read_at_rest(run)
  run.actors = world and world.actors
  if run.is_over or not (world and run.rules.at_rest) then return end
  return try_rule(run, core.copy(world), is_final)
end

--- Gives short timers and tasks time to end, and lets the services recover.
---@param run phub.simulation.run
function rest.check_early(run)
  run:idle(run.REST_MS)
  run.services.faults = {}
  local failure = check(run, false)
  if not failure then return end
  run.has_failed_early = true
  run:add_problem("rule", failure)
end

--- True if the rule fails on the states as last saved. That is no finding yet, since a cast may be under way.
--- No time passes unless the rule reads rows, so later steps still meet the timers and faults of earlier ones.
local function is_suspicious(run)
  local world = { actors = run:ask(1, "by_type") }
  run.record:copy_states(world.actors)
  setmetatable(world, { __index = function(_, field)
    local packed = field == "rows" and run:run_job(1, "read", sorted_keys(run.record.touched))
    world[field] = packed and core.once_unpack(packed).rows or nil
    return rawget(world, field)
  end })
  return try_rule(run, world, false) ~= nil
end

--- Checks the rule as soon as a group of overlapping requests has come to rest, since later steps may repair a state.
---@param run phub.simulation.run
---@param step phub.simulation.step  that has just been performed
function rest.check_after_step(run, step)
  if step[1] == "service" then return end -- it takes no time, so a group goes on
  if run.is_overlapping and not step.overlap then run.is_check_due = true end
  run.is_overlapping = step.overlap ~= nil
  local is_wanted = run.is_check_due and run.rules.at_rest and not (run.has_failed_early or run.script.never_pauses)
  local is_busy = run.is_over or run.is_overlapping or next(run.pending)
  if not is_wanted or is_busy or not is_quiet(run) then return end
  run.is_check_due = false
  if not is_suspicious(run) then return end
  run.has_paused = true
  rest.check_early(run)
end

-- ---- The end

---@return integer? ms
local function time_to_distant_timer(run)
  local now, earliest = run:wall_ms(), nil
  for _, due in ipairs(run.distant_timers) do
    if due > now then earliest = math.min(earliest or due, due) end
  end
  return earliest and math.ceil(earliest - now)
end

--- A jump fires only one timer of a chain, and ends only one sleep of a task. So years pass until nothing runs.
---@return boolean is_finished  false if timers or tasks still run
local function follow_timers(run)
  local jump_ms = YEAR_JUMP_MS
  for jump = 1, MAX_YEARS do
    run.progress(("jump %d of the clocks"):format(run.extra_rounds * MAX_YEARS + jump))
    local count = run.record.write_count
    local function has_run() return run.record.write_count > count end
    run:move_clocks(jump_ms)
    local is_active = has_run() or run:activity().task
    local gap_ms = is_active and 0 or time_to_distant_timer(run)
    if not gap_ms then return true end
    jump_ms = math.max(YEAR_JUMP_MS, gap_ms)
    count = run.record.write_count
    if run:pass_until(FREQUENT_MS, has_run) then break end
  end
  return false
end

local function task_progress(run)
  local sum = 0
  for number = 1, run.is_over and 0 or #run.cluster do sum = sum + run:ask(number, "task_progress") end
  return sum
end

--- The rule may only be waiting for the end of a long chain of timers, or of a task.
---@param run phub.simulation.run
function rest.check_finally(run)
  for round = 0, rest.MAX_EXTRA_ROUNDS do
    local former_progress = task_progress(run)
    local is_finished = follow_timers(run)
    if run.rules.at_rest then run:pass(run.WAKE_MS) end
    local failure = check(run, true)
    if not failure then return end
    if is_finished then return run:add_problem("rule", failure) end
    local is_last = run.has_failed_early or round == rest.MAX_EXTRA_ROUNDS
    local is_advancing = run:activity().task and task_progress(run) ~= former_progress
    if is_advancing and (is_last or run.spare_rounds == 0) then
      run.is_outlasted = true
      return run:add_problem("task", failure .. " (a task was still advancing)")
    end
    if is_last then return run:add_problem("rule", failure .. " (timers or tasks were still running)") end
    if is_advancing then run.spare_rounds = run.spare_rounds - 1 end
    run.extra_rounds = run.extra_rounds + 1
  end
end

return rest
