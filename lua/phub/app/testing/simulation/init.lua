-- The search of `phub simulate`: surveys the application, makes random runs, and reports each cause once.
--
-- generator.lua draws steps from what model.lua has learnt, run.lua performs them with the help of node/, rest.lua checks
-- the outcome, and findings.lua shrinks the failures.
local core = require "phub.core"
local findings = require "phub.app.testing.simulation.findings"
local Generator = require "phub.app.testing.simulation.generator"
local Model = require "phub.app.testing.simulation.model"
local problems = require "phub.app.testing.simulation.problems"
local Random = require "phub.testing.random"
local rest = require "phub.app.testing.simulation.rest"
local Run = require "phub.app.testing.simulation.run"
local scripts = require "phub.app.testing.simulation.scripts"
local sorted_keys = require "phub.internal.sorted_keys"

---@class phub.simulation.options
---@field app string
---@field rules? string
---@field runs integer
---@field seed integer
---@field report fun(severity: phub.simulation.severity, kind: string, text: string, spec?: string)
---@field progress fun(text: string)

---@class phub.simulation.search
---@field options phub.simulation.options
---@field model phub.simulation.model
---@field shrunk table<string, true>  by severity before shrinking, and cause
---@field reported table<string, true>  by severity and cause
---@field spare_rounds integer  how many further rounds of jumps the next run may make for its tasks
---@field is_outlasted? true  a task has outlasted all rounds of jumps, so later runs get no spare ones
---@field stage string  for the display of progress
---@field has_error? true

local LENGTHS = { 10, 50, 200 }
local CLUSTER_EVERY = 8
local PAIRS_EVERY, PAIRED_STEPS = 2, 50
local GROWTH_STEPS, GROWTH_BYTES, GROWTH_FACTOR = 1200, 2000, 1.7
local SHOWN_REFUSALS = 5

local function new_script(search, seed)
  return { app = search.options.app, rules = search.options.rules, seed = seed, steps = {} }
end

local function tell(search, severity, kind, text, spec)
  search.options.report(severity, kind, problems.locate(text, search.options), spec)
end

local function enter_stage(search, stage)
  search.stage = stage
  search.options.progress(stage)
end

--- Makes a run in which fn adds the steps. Long tasks are expensive, so all runs share the rounds of jumps for them.
---@param fn fun(run: phub.simulation.run)
local function run_with(search, script, fn)
  local run = Run.with(script, function(run)
    run.spare_rounds = search.spare_rounds
    function run.progress(detail) search.options.progress(("%s: %s"):format(search.stage, detail)) end
    fn(run)
  end)
  search.is_outlasted = search.is_outlasted or run.is_outlasted
  search.spare_rounds = search.is_outlasted and 0 or math.min(run.spare_rounds + 1, rest.MAX_EXTRA_ROUNDS)
  return run
end

local function is_new(set, problem)
  local key = findings.severity_of(problem) .. " " .. problem.cause
  local was_absent = not set[key]
  set[key] = true
  return was_absent
end

---@param script? phub.simulation.script  that shows the problem
local function report(search, problem, script)
  if not is_new(search.reported, problem) then return end
  local severity, text, spec = findings.severity_of(problem), problem.text, nil
  if severity == "error" then search.has_error = true end
  local fails = severity == "error" or severity == "warning"
  if fails and script then
    spec = scripts.spec_of(script, "has no finding: " .. problem.cause)
  elseif fails then
    text = text .. " (the same steps did not repeat this, so there is no test)"
  elseif severity == "unchecked" and not findings.IS_GAP[problem.kind] then
    text = ("%s (after an invented answer of `%s`)"):format(text, problem.invented)
  end
  tell(search, severity, problem.kind, text, spec)
end

local function judge(search, run)
  for _, problem in ipairs(run.problems) do
    if findings.IS_GAP[problem.kind] or problem.kind == "advice" then
      report(search, problem)
    elseif is_new(search.shrunk, problem) then
      enter_stage(search, "shrinking a failure")
      report(search, findings.shrink(run, problem))
    end
  end
  if run.overrun then search.has_error = true end -- even an unchecked one would make each run slow
end

local function make_run(search, seed)
  local model, random, script = search.model, Random.new(seed), new_script(search, seed)
  if seed % CLUSTER_EVERY == 0 then script.nodes = 3 end
  local returns = model.runs >= Model.FIRST_RUNS and not random:one_in(3)
  local way = returns and model.phases:draw_way(random)
  if way then script.seed = way.script.seed end
  local run = run_with(search, script, function(run)
    local generator = Generator.varied(model, run, random)
    if way then generator:resume(way) end
    for _ = 1, random:pick(LENGTHS) do generator:add() end
    run:finish()
  end)
  model:learn(run)
  judge(search, run)
end

--- Makes a short run of paired calls. They seldom advance an actor, so most such runs first replay the way to a rare phase.
local function try_pairs(search, seed)
  local random = Random.new(~seed)
  local way = not random:one_in(4) and search.model.phases:draw_way(random)
  local script = new_script(search, way and way.script.seed or seed)
  judge(search, run_with(search, script, function(run)
    local generator = Generator.paired(search.model, run, random)
    if way then generator:resume(way) end
    for _ = 1, PAIRED_STEPS do generator:add() end
    run:finish()
  end))
end

--- The largest size of each field, by TYPE.FIELD.
local function sizes_of(actors)
  local sizes = {}
  for type_name, states in pairs(actors or {}) do
    for _, state in pairs(states) do
      for field, value in pairs(state) do
        local key = ("%s.%s"):format(type_name, field)
        sizes[key] = math.max(sizes[key] or 0, #core.once_pack(value, "field"))
      end
    end
  end
  return sizes
end

--- Reports the fields that grow through both halves of a long run, and that no timer empties.
local function find_growth(search)
  local random, sizes = Random.new(search.options.seed), {}
  local run = run_with(search, new_script(search, search.options.seed), function(run)
    local generator = Generator.steady(search.model, run, random)
    local judged
    for half = 1, 2 do
      for _ = 1, GROWTH_STEPS // 2 do
        generator:add()
        local latest = run.problems[#run.problems]
        if latest and latest ~= judged and findings.severity_of(latest) == "error" then return end
        judged = latest
      end
      generator:add { "rest" }
      sizes[half] = sizes_of(run.actors)
    end
  end)
  search.model:learn(run)
  judge(search, run)
  for _, field in ipairs(sorted_keys(sizes[2] or {})) do
    local size = sizes[2][field]
    if size > GROWTH_BYTES and size > GROWTH_FACTOR * (sizes[1][field] or size) then
      local place = search.model.survey.places[field:match "^[^.]*"]
      local text = ("it still grows after %d calls: limit it, or use rows"):format(GROWTH_STEPS)
      tell(search, "warning", "growth", problems.describe(place, field, text))
    end
  end
end

local function report_gaps(search)
  local model, is_listed = search.model, {}
  local function unchecked(kind, text) tell(search, "unchecked", kind, text) end
  for _, method in ipairs(sorted_keys(model.outcomes)) do
    local refusals, place = sorted_keys(model.outcomes[method]), model.survey.places[method]
    if not model.outcomes[method].ok then
      local shown = table.concat(refusals, ", ", 1, math.min(#refusals, SHOWN_REFUSALS))
      unchecked("unreached", problems.describe(place, method, ("it never succeeded (%s)"):format(shown)))
      is_listed[place or method] = true
    end
  end
  for _, fn in ipairs(model.survey.functions) do
    local is_missing = not (model.functions[fn.place] or is_listed[fn.place])
    if is_missing then unchecked("unreached", problems.describe(fn.place, fn.line, "it never ran")) end
  end
  if not model.has_success then
    local text = "%s: no call that writes has succeeded: give `values`, `users` or `setup` in a rules file"
    tell(search, "warning", "unreached", text:format(search.options.app))
  end
  if model.invented then
    unchecked("service", ("its answers were invented: give `%s` in the rules file"):format(model.invented))
  end
  if not model.has_rested then unchecked("rule", "at_rest: the application never came to rest") end
end

local function has_calls(survey)
  for _, action in ipairs(survey.actions) do
    if action.kind == "call" or action.kind == "private" then return true end
  end
  return false
end

--- Raises if a file does not load, or if there is nothing to call.
---@param options phub.simulation.options
---@return integer  the number of runs
return function(options)
  local search = { options = options, shrunk = {}, reported = {}, spare_rounds = rest.MAX_EXTRA_ROUNDS, stage = "" }
  local script = new_script(search, options.seed)
  script.steps[1] = { "allow" }
  local first = Run.play(script)
  judge(search, first)
  if search.has_error or not first.survey then return 0 end
  if not has_calls(first.survey) then
    error(options.app .. " has no public method: list the methods to call in `calls` of a rules file", 0)
  end
  search.model = Model.new(first.survey)
  for number = 1, options.runs do
    enter_stage(search, ("run %d of %d"):format(number, options.runs))
    make_run(search, options.seed + number - 1)
    local has_pairs = number >= Model.FIRST_RUNS and number % PAIRS_EVERY == 0
    if has_pairs and not search.has_error then try_pairs(search, options.seed + number - 1) end
    if search.has_error then return number end
  end
  enter_stage(search, "looking for growing fields")
  find_growth(search)
  report_gaps(search)
  return options.runs
end
