-- Judges a problem, and shortens the script that shows it.
local arguments = require "phub.testing.simulation.arguments"
local Run = require "phub.testing.simulation.run"
local scripts = require "phub.testing.simulation.scripts"
local shrink = require "phub.testing.shrink"

local findings = {}

---@alias phub.simulation.severity "error"|"warning"|"note"|"unchecked"

local IS_WARNING = { dropped = true, logged = true }
local IGNORES_ANSWERS = { replay = true, circular = true, logged = true }
local BUDGET = 300 -- in short runs
local STEPS_OF_SHORT_RUN = 50
local OVERRUN_COSTS = { work = 10, memory = 20, cpu = BUDGET }

local function has_edge(script)
  local is_found = false
  for _, step in ipairs(script.steps) do
    arguments.each(step, function(value, _, _, key)
      is_found = is_found or arguments.IS_EDGE[value] or arguments.IS_EDGE[key]
    end)
  end
  return is_found
end

-- The rules' own values stay, since others may be invalid.
local function simplify_arguments(step, rules, try)
  arguments.each(step, function(value, field, container, key)
    if arguments.given(rules, step, field) or value == 1 then return end
    if type(value) == "number" then return try(container, key, 1) or try(container, key, 2) end
    if arguments.IS_EDGE[value] then return try(container, key, rules.users[1]) end
  end)
end

---@param script phub.simulation.script
---@param problem phub.simulation.problem
---@return phub.simulation.severity
function findings.severity_of(script, problem)
  if problem.kind == "advice" then return "note" end
  if problem.kind == "effect" or problem.invented and not IGNORES_ANSWERS[problem.kind] then return "unchecked" end
  local is_warning = IS_WARNING[problem.kind] or problem.kind == "raised" and has_edge(script)
  return is_warning and "warning" or "error"
end

--- Returns a short script with the same problem, and that problem as the script shows it.
---@param run phub.simulation.run
---@param original phub.simulation.problem
---@return phub.simulation.script
---@return phub.simulation.problem
function findings.shrink(run, original)
  local script = assert(load("return " .. scripts.source_of(run.script)))() -- a copy without shared tables
  local problem = original
  local budget = BUDGET
  local max_work = original.kind == "endless" and run.overrun == "work" and Run.MAX_WORK // 20 or nil

  -- Keeps the change if the problem stays.
  local function try(container, key, value)
    local former = container[key]
    if budget <= 0 or former == value then return false end
    container[key] = value
    local attempt = Run.play(script, max_work)
    budget = budget - (OVERRUN_COSTS[attempt.overrun] or 1) - #script.steps // STEPS_OF_SHORT_RUN
    local found = attempt:find(problem.cause)
    if found and (problem.invented or not found.invented) then problem = found else container[key] = former end
    return problem == found
  end

  local function try_steps(steps) return try(script, "steps", steps) end

  try(script, "nodes", nil)
  shrink(script.steps, try_steps)
  for _, step in ipairs(script.steps) do
    try(step, "overlap", nil)
    simplify_arguments(step, run.rules, try)
  end
  shrink(script.steps, try_steps)
  if not max_work then return script, problem end
  local confirmed = Run.play(script):find(problem.cause)
  if confirmed then return script, confirmed end
  return run.script, original
end

--- The errors and warnings of a script, one on each line.
---@param script phub.simulation.script
---@return string?
function findings.replay(script)
  local lines = {}
  for _, problem in ipairs(Run.play(script).problems) do
    local severity = findings.severity_of(script, problem)
    local fails = severity == "error" or severity == "warning"
    if fails then table.insert(lines, ("%s: %s: %s"):format(severity, problem.kind, problem.text)) end
  end
  return lines[1] and table.concat(lines, "\n")
end

return findings
