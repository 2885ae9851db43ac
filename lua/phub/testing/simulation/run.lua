-- Performs the steps of a script on a simulated cluster, and collects the problems. All clients use the first node.
local arguments = require "phub.testing.simulation.arguments"
local core = require "phub.core"
local load_rules = require "phub.testing.simulation.rules"
local problems = require "phub.testing.simulation.problems"
local Record = require "phub.testing.simulation.record"
local scripts = require "phub.testing.simulation.scripts"
local Services = require "phub.testing.simulation.services"
local sorted_keys = require "phub.internal.sorted_keys"
local testing = require "phub.testing"

---@class phub.simulation.run
---@field script phub.simulation.script
---@field rules phub.simulation.rules
---@field cluster table  a phub.testing.cluster, with its private fields
---@field services phub.simulation.services
---@field record phub.simulation.record
---@field problems phub.simulation.problem[]  one for each cause
---@field functions table<string, true>  the places of those that have run
---@field pending table<integer, phub.simulation.step>  the unanswered requests, by id
---@field results table<string, { value: any }>  of other jobs
---@field skipped_ms number  by which the clocks have jumped
---@field distant_timers number[]  when they are due; some may have been cancelled
---@field invented_at? integer  the step during or after which a service has first invented an answer
---@field step_count integer  that have begun
---@field has_edge? boolean  one of them has had an edge value
---@field is_over? true  a problem prevents further steps
---@field overrun? string  see OVERRUNS
---@field signatures? table<string, string>  of the methods and lists that a played script uses, by TYPE.METHOD
---@field survey? phub.simulation.survey
---@field actors? table<string, table<string, table>>  the states at the last moment of rest
local Run = {}
Run.__index = Run

Run.MAX_WORK = 200000000 -- instructions without an idle moment

local SECOND, MINUTE, HOUR, DAY = 1000, 60000, 3600000, 86400000
local FIRST_TIME = 1700000000000
local STEP_MS, SLOW_STEP_MS = 100, 500
local LONGEST_WAIT_MS = 2 * MINUTE -- a longer one moves the clocks
local WAKE_MS = 70 * SECOND -- within which sleeping actors notice that
local SLEEP_MS = 70 * SECOND -- within which idle actors fall asleep, by default
local REST_MS, SUSPENDED_MS, UNANSWERED_MS = 40 * SECOND, 100 * SECOND, 5 * MINUTE
local QUIET_MS, QUIET_ATTEMPTS = 300, 5
local MAX_IDLE_WORK = 2000000
local YEAR_JUMP_MS = 400 * DAY
local LAST_TIMER_TIME = FIRST_TIME + 50 * 365 * DAY -- a later timer is taken to mean "never"
local MAX_YEARS = 40
local MAX_ROUNDS = 10 -- of so many years, while the final rule fails
local FREQUENT_MS = 10 * SECOND -- timers this frequent make further years too expensive
local OVERRUNS = {
  work = "a loop, or a chain of messages, does not end",
  cpu = "a loop in this function does not end",
  memory = "the application needs over 256 MiB of memory",
}

-- ---- Events of the nodes

local EVENTS = {}

function EVENTS.problem(self, kind, text)
  local problem = problems.new(kind, text)
  problem.invented = self.services.invented
  problem.step_count = self.step_count
  problem.is_after_edge = self.has_edge
  if not self:find(problem.cause) then table.insert(self.problems, problem) end
end

function EVENTS.ran(self, ...) self.record:add_method(...) end

function EVENTS.saved(self, id, packed)
  local _, state = core.state_value(packed)
  self.record.states[id] = state
end

function EVENTS.distant_timer(self, due)
  if due <= LAST_TIMER_TIME then table.insert(self.distant_timers, due) end
end

function EVENTS.failed(_, text) error((text:gsub(": testing.cluster.*", ", so the application cannot start")), 0) end

function EVENTS.done(self, id, result)
  local step = self.pending[id]
  self.pending[id] = nil
  if step then self.record:add_reply(step, result.status, result.text) else self.results[id] = { value = result } end
end

---@param cause string
---@return phub.simulation.problem?
function Run:find(cause)
  for _, problem in ipairs(self.problems) do
    if problem.cause == cause then return problem end
  end
end

local function give_up(self, kind, text)
  if not self.is_over then EVENTS.problem(self, kind, text) end
  self.is_over = true
end

local function ask(self, number, ...) return self.cluster.world:call(number, ...) end

---@return phub.simulation.activity
local function activity_of(self)
  local all = {}
  for number = 1, self.is_over and 0 or #self.cluster do
    for field, value in pairs(ask(self, number, "activity")) do all[field] = value end
  end
  return all
end

-- ---- Time

local function wall_ms(self) return FIRST_TIME + self.skipped_ms + (self.cluster and self.cluster:now() or 0) end

local function pass(self, ms)
  if self.is_over then return end
  local ok, err = pcall(self.cluster.sleep, self.cluster, ms)
  local _, _, overrun, file, line = ask(self, 1, "read_meter")
  self.overrun = overrun
  if overrun then return give_up(self, "endless", ("%s:%d: %s"):format(file, line, OVERRUNS[overrun])) end
  if not ok then error(err, 0) end
  if self.services.invented then self.invented_at = self.invented_at or self.step_count end
  for number = 1, #self.cluster do
    for _, event in ipairs(ask(self, number, "take_events")) do
      EVENTS[event[1]](self, table.unpack(event, 2, event.n))
    end
  end
end

--- Lets time pass in growing slices. True if the condition holds before the time is up.
local function pass_until(self, ms, condition)
  local passed = 0
  while not (self.is_over or condition()) do
    if passed >= ms then return false end
    local slice = math.min(ms - passed, 10 + passed)
    pass(self, slice)
    passed = passed + slice
  end
  return true
end

--- Ends early if frequent timers make the wait expensive. Work without a pause continues, since it may be endless.
---@param is_enough? fun(): boolean
local function idle(self, ms, is_enough)
  local _, first_total = ask(self, 1, "read_meter")
  pass_until(self, ms, function()
    local unbroken, total = ask(self, 1, "read_meter")
    local is_expensive = total - unbroken - first_total > MAX_IDLE_WORK
    return is_expensive or is_enough and is_enough()
  end)
end

local function run_job(self, number, name, argument)
  if self.is_over then return nil end
  self.results[name] = nil
  ask(self, number, "begin_job", name, name, scripts.source_of(argument))
  if not pass_until(self, UNANSWERED_MS, function() return self.results[name] end) then
    give_up(self, "endless", ("%s: the %s does not end"):format(self.script.app, name))
  end
  return self.results[name] and self.results[name].value
end

--- Lets the services recover, and waits until all requests are answered and nothing is suspended.
local function drain(self)
  local function is_drained() return not (next(self.pending) or activity_of(self).suspended) end
  if pass_until(self, REST_MS, is_drained) then return end
  self.services.faults = {}
  if pass_until(self, SUSPENDED_MS, is_drained) then return end
  if not activity_of(self).suspended and pass_until(self, UNANSWERED_MS, is_drained) then return end
  local activity = activity_of(self)
  if activity.suspended then return give_up(self, "suspended", activity.suspended) end
  local step = self.pending[sorted_keys(self.pending)[1]]
  give_up(self, "unanswered", activity.method or ("%s.%s: no answer"):format(step.type, step.method or "view"))
end

-- ---- Steps

local function send(self, step) ask(self, 1, "begin_job", step.id, "send", scripts.source_of(step)) end

local function collect_functions(self, number)
  for _, place in pairs(ask(self, number, "functions_run")) do self.functions[place] = true end
end

local function restart(self, number)
  if self.is_over then return end
  collect_functions(self, number)
  self.cluster[number]:kill()
  self.cluster[number]:start()
  if self.skipped_ms > 0 then ask(self, number, "excuse_timers") end
  run_job(self, number, "start", self.script.app)
  for _, id in ipairs(number == 1 and sorted_keys(self.pending) or {}) do send(self, self.pending[id]) end
end

local function is_asleep(self)
  for number = 1, self.is_over and 0 or #self.cluster do
    if ask(self, number, "has_awake_actor") then return false end
  end
  return true
end

--- Fires the timers that become due. No request may span the jump, since its key would expire.
--- An actor or a task that is awake would take the jump for a correction of its clock, so its node restarts.
local function move_clocks(self, ms)
  idle(self, SLEEP_MS, function() return is_asleep(self) end)
  drain(self)
  for number, node in ipairs(self.cluster) do
    if self.skipped_ms == 0 then ask(self, number, "excuse_timers") end
    node:set_time(wall_ms(self) + ms)
  end
  self.skipped_ms = self.skipped_ms + ms
  for number = 1, is_asleep(self) and 0 or #self.cluster do restart(self, number) end
  idle(self, WAKE_MS)
end

local STEPS = {}

function STEPS.wait(self, step)
  if step.ms <= LONGEST_WAIT_MS then return idle(self, step.ms) end
  move_clocks(self, step.ms)
end

function STEPS.rest(self) self:finish() end

function STEPS.service(self, step) table.insert(self.services.faults, step.fault) end

function STEPS.allow(self) self.survey = run_job(self, 1, "survey") end

function STEPS.crash(self, step)
  pass(self, step.ms or 0)
  restart(self, math.min(step.node or 1, #self.cluster))
end

local function request(self, given)
  self.has_edge = self.has_edge or arguments.has_edge(given, self.rules)
  local step = self.record:resolve(given)
  step.name = step.name and tostring(step.name)
  step.args = step.args or {}
  self.pending[step.id] = step
  send(self, step)
  pass(self, step.overlap or #self.cluster > 1 and SLOW_STEP_MS or STEP_MS)
end

---@param step phub.simulation.step
function Run:perform(step)
  local perform = STEPS[step[1]] or request
  if self.is_over then return end
  self.step_count = self.step_count + 1
  perform(self, step)
end

-- ---- The end

--- There are no transactions across actors, so only states between which no method has run belong together.
local function read_at_rest(self)
  local function is_quiet()
    local activity = activity_of(self)
    return not (activity.method or activity.failing_cast or activity.suspended)
  end
  for _ = 1, self.rules.at_rest and QUIET_ATTEMPTS or 1 do
    if not pass_until(self, REST_MS, is_quiet) then return nil end
    local count = self.record.write_count
    local packed = run_job(self, 1, "read", sorted_keys(self.record.touched))
    pass(self, QUIET_MS)
    local is_consistent = count == self.record.write_count and is_quiet()
    if packed and (is_consistent or not self.rules.at_rest) then return core.once_unpack(packed) end
  end
end

---@return string? failure  of `at_rest`
local function rest(self, is_final)
  drain(self)
  run_job(self, 1, "view", sorted_keys(self.record.touched))
  self.actors = read_at_rest(self)
  if self.is_over or not (self.actors and self.rules.at_rest) then return end
  local world = { actors = self.actors, calls = self.record.calls, requests = self.services.requests }
  world.is_final = is_final
  return (problems.try("at_rest", self.rules.at_rest, core.copy(world)))
end

---@return integer? ms
local function time_to_distant_timer(self)
  local now, earliest = wall_ms(self), nil
  for _, due in ipairs(self.distant_timers) do
    if due > now then earliest = math.min(earliest or due, due) end
  end
  return earliest and math.ceil(earliest - now)
end

--- A jump fires only one timer of a chain, and ends only one sleep of a task. So years pass until nothing runs.
---@return boolean is_finished  false if timers or tasks still run
local function follow_timers(self)
  local jump_ms = YEAR_JUMP_MS
  for _ = 1, MAX_YEARS do
    local count = self.record.write_count
    local function has_run() return self.record.write_count > count end
    move_clocks(self, jump_ms)
    local is_active = has_run() or activity_of(self).task
    local gap_ms = is_active and 0 or time_to_distant_timer(self)
    if not gap_ms then return true end
    jump_ms = math.max(YEAR_JUMP_MS, gap_ms)
    count = self.record.write_count
    if pass_until(self, FREQUENT_MS, has_run) then break end
  end
  return false
end

--- The rule may only be waiting for the end of a long chain of timers.
---@return string? failure
local function rest_finally(self, rounds)
  local failure
  for _ = 1, rounds do
    local is_finished = follow_timers(self)
    if self.rules.at_rest then pass(self, WAKE_MS) end
    failure = rest(self, true)
    if is_finished or not failure then return failure end
  end
  return failure .. " (timers or tasks were still running)"
end

--- Checks the application at rest, and again over a year later.
function Run:finish()
  idle(self, REST_MS)
  self.services.faults = {}
  local early_failure = rest(self, false)
  if early_failure then EVENTS.problem(self, "rule", early_failure) end
  for _, ms in ipairs { HOUR, DAY, 40 * DAY } do move_clocks(self, ms) end
  local failure = rest_finally(self, early_failure and 1 or MAX_ROUNDS)
  if failure then EVENTS.problem(self, "rule", failure) end
  for number = 1, #self.cluster do collect_functions(self, number) end
end

local function start(self, max_work)
  local script, cluster = self.script, self.cluster
  function cluster.prepare(node)
    ask(self, node.number, "install", "phub.testing.simulation.node", script.rules, self.rules.libraries, max_work)
  end
  for number = 1, script.nodes or 1 do
    cluster:add()
    run_job(self, number, "start", script.app)
  end
  pass(self, SECOND)
  cluster:slow(1, 30)
  if self.rules.setup then run_job(self, 1, "setup") end
end

--- Starts the script's cluster, calls fn(run), and ends the cluster. Raises if a file does not load.
---@param script phub.simulation.script
---@param fn fun(run: phub.simulation.run)
---@param max_work? integer
---@return phub.simulation.run
function Run.with(script, fn, max_work)
  local self = setmetatable({ script = script, record = Record.new(), problems = {}, functions = {}, pending = {},
    results = {}, skipped_ms = 0, distant_timers = {}, step_count = 0 }, Run)
  self.rules = load_rules(script.rules, { seed = script.seed or 1, wall_ms = function() return wall_ms(self) end })
  self.services = Services.new(self.rules, function(failure) EVENTS.problem(self, "rule", failure) end)
  self.cluster = testing.cluster {
    nodes = 0, seed = script.seed or 1, time = FIRST_TIME,
    http = function(...) return self.services:http(...) end,
    sql = function(...) return self.services:sql(...) end,
  }
  local _ <close> = setmetatable({}, { __close = function() self.cluster:close() end }) -- without its log
  start(self, max_work or Run.MAX_WORK)
  fn(self)
  return self
end

---@param script phub.simulation.script
---@param max_work? integer
---@return phub.simulation.run  finished
function Run.play(script, max_work)
  return Run.with(script, function(self)
    self.signatures = {}
    for _, step in ipairs(self.is_over and {} or script.steps) do
      if step.method then
        self.signatures[step.type .. "." .. step.method] = ask(self, 1, "signature_of", step[1], step.type, step.method)
      end
    end
    for _, step in ipairs(script.steps) do self:perform(step) end
    self:finish()
  end, max_work)
end

return Run
