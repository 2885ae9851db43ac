-- Judges a problem, and shortens the script that shows it.
local arguments = require "phub.app.testing.simulation.arguments"
local fit = require "phub.app.testing.simulation.fit"
local problems = require "phub.app.testing.simulation.problems"
local Run = require "phub.app.testing.simulation.run"
local scripts = require "phub.app.testing.simulation.scripts"
local shrink = require "phub.app.testing.shrink"

local findings = {}

---@alias phub.simulation.severity "error"|"warning"|"note"|"unchecked"

--- The kinds that say what the simulation could not do. They have no test.
findings.IS_GAP = { effect = true, task = true }

local IS_WARNING = { dropped = true, logged = true }
local IGNORES_ANSWERS = { replay = true, circular = true, logged = true }
local EXCUSED = "unchecked: %s (after an invented answer: give `%s` in the rules file)"
local BUDGET = 300 -- in short runs
local STEPS_OF_SHORT_RUN = 50
local ROUND_COST = 3 -- of each further round of jumps
local OVERRUN_COSTS = { work = 10, memory = 20, cpu = BUDGET }

-- The rules' own values stay, since others may be invalid.
local function simplify_arguments(step, rules, try)
  arguments.each(step, function(value, _, container, key, path)
    if arguments.is_given(rules, step, value, path) or value == 1 then return end
    if type(value) == "number" then return try(container, key, 1) or try(container, key, 2) end
    if arguments.IS_EDGE[value] then return try(container, key, rules.users[1]) end
  end)
end

---@param problem phub.simulation.problem
---@return phub.simulation.severity
function findings.severity_of(problem)
  if problem.kind == "advice" then return "note" end
  if findings.IS_GAP[problem.kind] or problem.invented and not IGNORES_ANSWERS[problem.kind] then return "unchecked" end
  local is_warning = IS_WARNING[problem.kind] or problem.kind == "raised" and problem.is_after_edge
  return is_warning and "warning" or "error"
end

local function copy_of(script) return assert(load("return " .. scripts.source_of(script)))() end -- without shared tables

--- The steps up to the problem, without the requests that were refused before.
local function effective_steps(run, problem, steps)
  local effective = {}
  for i = 1, problem.step_count do
    local status = run.record.statuses[steps[i].id] or 200
    if status == 200 or i == problem.step_count then table.insert(effective, steps[i]) end
  end
  return effective
end

---@param run phub.simulation.run
---@param problem phub.simulation.problem
---@return phub.simulation.script
---@return phub.simulation.run?  that has played this script with the usual bounds
local function shorten(run, problem)
  local script, budget = copy_of(run.script), BUDGET
  local max_work = problem.kind == "endless" and run.overrun == "work" and Run.MAX_WORK // 20 or nil
  local invented, played = problem.invented, nil

  -- Keeps the change if the problem stays.
  local function try(container, key, value)
    local former = container[key]
    if budget <= 0 or former == value then return false end
    container[key] = value
    run.progress(("%d steps"):format(#script.steps))
    local attempt = Run.play(script, max_work)
    budget = budget - ROUND_COST * attempt.extra_rounds
    budget = budget - (OVERRUN_COSTS[attempt.overrun] or 1) - #script.steps // STEPS_OF_SHORT_RUN
    local found = attempt:find(problem.cause)
    if not found or found.invented and not invented then
      container[key] = former
      return false
    end
    invented = found.invented
    played = not max_work and attempt or nil
    return true
  end

  local function try_steps(steps) return try(script, "steps", steps) end

  if not try_steps(effective_steps(run, problem, script.steps)) then
    try_steps { table.unpack(script.steps, 1, problem.step_count) }
  end
  try(script, "nodes", nil)
  shrink(script.steps, try_steps)
  for _, step in ipairs(script.steps) do
    try(step, "overlap", nil)
    simplify_arguments(step, run.rules, try)
  end
  shrink(script.steps, try_steps)
  return script, played
end

--- Returns the problem as a short script shows it, and that script. Without a script, the problem has not repeated.
---@param run phub.simulation.run
---@param original phub.simulation.problem
---@return phub.simulation.problem
---@return phub.simulation.script?
function findings.shrink(run, original)
  local script, played = shorten(run, original)
  played = played or Run.play(script)
  if not played:find(original.cause) then played = Run.play(copy_of(run.script)) end
  local problem = played:find(original.cause)
  if not problem then return original end
  fit.record(played)
  return problem, played.script
end

--- Also prints the failures that a task has excused.
---@param run phub.simulation.run  of Run.play
---@return string?
local function describe_failures(run)
  local script = run.script
  local lines = { fit.check(run) }
  for _, problem in ipairs(run.problems) do
    local severity = findings.severity_of(problem)
    local fails = severity == "error" or severity == "warning"
    local text = problems.locate(problem.text, script)
    if fails then table.insert(lines, ("%s: %s: %s"):format(severity, problem.kind, text)) end
    if problem.kind == "task" then io.stderr:write("unchecked: task: ", text, "\n") end -- it may hide the mistake
    local is_excused = severity == "unchecked" and not findings.IS_GAP[problem.kind]
    if is_excused and script.params then table.insert(lines, EXCUSED:format(text, problem.invented)) end
  end
  return lines[1] and table.concat(lines, "\n")
end

--- The errors and warnings of a script, one on each line, after the reason why it no longer fits.
--- A pause for `at_rest` delays the later steps, which may then miss their mistake. So they also run without pauses.
---@param script phub.simulation.script
---@return string?
function findings.replay(script)
  local run = Run.play(script)
  local failures = describe_failures(run)
  if failures or not run.has_paused then return failures end
  local unpaused = copy_of(script)
  unpaused.never_pauses = true
  return describe_failures(Run.play(unpaused))
end

return findings
