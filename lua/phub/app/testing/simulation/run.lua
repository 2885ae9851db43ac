-- Performs the steps of a script on a simulated cluster, and collects the problems. All clients use the first node.
local arguments = require "phub.app.testing.simulation.arguments"
local load_rules = require "phub.app.testing.simulation.rules"
local problems = require "phub.app.testing.simulation.problems"
local Record = require "phub.app.testing.simulation.record"
local rest = require "phub.app.testing.simulation.rest"
local scripts = require "phub.app.testing.simulation.scripts"
local Services = require "phub.app.testing.simulation.services"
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
---@field is_overlapping? boolean  the next request belongs to a group of overlapping ones
---@field is_check_due? boolean  such a group has ended, and the application has not been at rest since
---@field has_paused? true  between two steps, for a check of `at_rest`
---@field has_failed_early? boolean  `at_rest` has failed before the final check
---@field spare_rounds integer  how many more rounds of jumps an advancing task may get
---@field extra_rounds integer  how many rounds have followed a first one
---@field is_outlasted? true  a task was still advancing after the last round of jumps
---@field progress fun(detail: string)  is called during long work
---@field early_hubs? table<string, true>  those that start before the actors, if the program goes on after that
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
Run.REST_MS, Run.WAKE_MS = REST_MS, WAKE_MS
local MAX_IDLE_WORK = 2000000
local LAST_TIMER_TIME = FIRST_TIME + 50 * 365 * DAY -- a later timer is taken to mean "never"
local NO_HUB = "^([^\n]-)not_alive: no such hub: (%S+)"
local NO_HUB_FOR_CHILD = "^([^\n]-)invalid_argument: hub (%S+) does not run on this node" -- outside a step
local OVERRUNS = {
  work = "a loop, or a chain of messages, does not end",
  cpu = "a loop in this function does not end",
  memory = "the application needs over 256 MiB of memory",
}

-- ---- Events of the nodes

local EVENTS = {}

--- A missing hub is no mistake if the part of the program that does not run may start it.
---@param text string  of a problem
---@return string
local function excuse_late_hub(self, text)
  local subject, hub = text:match(NO_HUB)
  if not hub then subject, hub = text:match(NO_HUB_FOR_CHILD) end
  if not hub or not self.early_hubs or self.early_hubs[hub] then return text end
  return ("%sa hub that starts after the actors or in phub.run, such as %s, is not simulated"):format(subject, hub)
end

---@param kind string
---@param text string
function Run:add_problem(kind, text)
  local problem = problems.new(kind, excuse_late_hub(self, text))
  problem.invented = self.services.invented
  problem.step_count = self.step_count
  problem.is_after_edge = self.has_edge
  if not self:find(problem.cause) then table.insert(self.problems, problem) end
end

EVENTS.problem = Run.add_problem

function EVENTS.ran(self, ...) self.record:add_method(...) end

function EVENTS.saved(self, ...) self.record:add_state(...) end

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
  if not self.is_over then self:add_problem(kind, text) end
  self.is_over = true
end

function Run:ask(number, ...) return self.cluster.world:call(number, ...) end

---@return phub.simulation.activity
function Run:activity()
  local all = {}
  for number = 1, self.is_over and 0 or #self.cluster do
    for field, value in pairs(self:ask(number, "activity")) do all[field] = value end
  end
  return all
end

-- ---- Time

function Run:wall_ms() return FIRST_TIME + self.skipped_ms + (self.cluster and self.cluster:now() or 0) end

function Run:pass(ms)
  if self.is_over then return end
  local ok, err = pcall(self.cluster.sleep, self.cluster, ms)
  local _, _, overrun, file, line = self:ask(1, "read_meter")
  self.overrun = overrun
  if overrun then return give_up(self, "endless", ("%s:%d: %s"):format(file, line, OVERRUNS[overrun])) end
  if not ok then error(err, 0) end
  if self.services.invented then self.invented_at = self.invented_at or self.step_count end
  for number = 1, #self.cluster do
    for _, event in ipairs(self:ask(number, "take_events")) do
      EVENTS[event[1]](self, table.unpack(event, 2, event.n))
    end
  end
end

--- Lets time pass in growing slices. True if the condition holds before the time is up.
function Run:pass_until(ms, condition)
  local passed = 0
  while not (self.is_over or condition()) do
    if passed >= ms then return false end
    local slice = math.min(ms - passed, 10 + passed)
    self:pass(slice)
    passed = passed + slice
  end
  return true
end

--- Ends early if frequent timers make the wait expensive. Work without a pause continues, since it may be endless.
---@param ms number
---@param is_enough? fun(): boolean
function Run:idle(ms, is_enough)
  local _, first_total = self:ask(1, "read_meter")
  self:pass_until(ms, function()
    local unbroken, total = self:ask(1, "read_meter")
    local is_expensive = total - unbroken - first_total > MAX_IDLE_WORK
    return is_expensive or is_enough and is_enough()
  end)
end

function Run:run_job(number, name, argument)
  if self.is_over then return nil end
  self.results[name] = nil
  self:ask(number, "begin_job", name, name, scripts.source_of(argument))
  if not self:pass_until(UNANSWERED_MS, function() return self.results[name] end) then
    give_up(self, "endless", ("%s: the %s does not end"):format(self.script.app, name))
  end
  return self.results[name] and self.results[name].value
end

--- Lets the services recover, and waits until all requests are answered and nothing is suspended.
function Run:drain()
  local function is_drained() return not (next(self.pending) or self:activity().suspended) end
  if self:pass_until(REST_MS, is_drained) then return end
  self.services.faults = {}
  if self:pass_until(SUSPENDED_MS, is_drained) then return end
  if not self:activity().suspended and self:pass_until(UNANSWERED_MS, is_drained) then return end
  local activity = self:activity()
  if activity.suspended then return give_up(self, "suspended", activity.suspended) end
  local step = self.pending[sorted_keys(self.pending)[1]]
  give_up(self, "unanswered", activity.method or ("%s.%s: no answer"):format(step.type, step.method or "view"))
end

-- ---- Steps

local function send(self, step) self:ask(1, "begin_job", step.id, "send", scripts.source_of(step)) end

local function collect_functions(self, number)
  for _, place in pairs(self:ask(number, "functions_run")) do self.functions[place] = true end
end

local function restart(self, number)
  if self.is_over then return end
  collect_functions(self, number)
  self.cluster[number]:kill()
  self.cluster[number]:start()
  if self.skipped_ms > 0 then self:ask(number, "excuse_timers") end
  self:run_job(number, "start", self.script.app)
  for _, id in ipairs(number == 1 and sorted_keys(self.pending) or {}) do send(self, self.pending[id]) end
end

local function is_asleep(self)
  for number = 1, self.is_over and 0 or #self.cluster do
    if self:ask(number, "has_awake_actor") then return false end
  end
  return true
end

--- Fires the timers that become due. No request may span the jump, since its key would expire.
--- An actor or a task that is awake would take the jump for a correction of its clock, so its node restarts.
function Run:move_clocks(ms)
  self:idle(SLEEP_MS, function() return is_asleep(self) end)
  self:drain()
  for number, node in ipairs(self.cluster) do
    if self.skipped_ms == 0 then self:ask(number, "excuse_timers") end
    node:set_time(self:wall_ms() + ms)
  end
  self.skipped_ms = self.skipped_ms + ms
  for number = 1, is_asleep(self) and 0 or #self.cluster do restart(self, number) end
  self:idle(WAKE_MS)
end

local STEPS = {}

function STEPS.wait(self, step)
  if step.ms <= LONGEST_WAIT_MS then return self:idle(step.ms) end
  self:move_clocks(step.ms)
end

function STEPS.rest(self) self:finish() end

function STEPS.service(self, step) table.insert(self.services.faults, step.fault) end

function STEPS.allow(self) self.survey = self:run_job(1, "survey") end

function STEPS.crash(self, step)
  self:pass(step.ms or 0)
  restart(self, math.min(step.node or 1, #self.cluster))
end

local function request(self, given)
  self.has_edge = self.has_edge or arguments.has_edge(given, self.rules)
  local step = self.record:resolve(given)
  step.name = step.name and tostring(step.name)
  step.args = step.args or {}
  self.pending[step.id] = step
  send(self, step)
  self:pass(step.overlap or #self.cluster > 1 and SLOW_STEP_MS or STEP_MS)
end

---@param step phub.simulation.step
function Run:perform(step)
  local perform = STEPS[step[1]] or request
  if self.is_over then return end
  self.step_count = self.step_count + 1
  self.progress("step " .. self.step_count)
  perform(self, step)
  rest.check_after_step(self, step)
end

--- Checks the application at rest, and again over a year later.
function Run:finish()
  rest.check_early(self)
  for _, ms in ipairs { HOUR, DAY, 40 * DAY } do self:move_clocks(ms) end
  rest.check_finally(self)
  for number = 1, #self.cluster do collect_functions(self, number) end
end

local function start(self, max_work)
  local script, cluster = self.script, self.cluster
  local nodes = script.nodes or 1
  function cluster.prepare(node)
    self:ask(node.number, "install", "phub.app.testing.simulation.node", script.rules, self.rules.libraries, max_work,
      nodes)
  end
  for number = 1, nodes do
    cluster:add()
    self.early_hubs = self:run_job(number, "start", script.app)
  end
  self:pass(SECOND)
  cluster:slow(1, 30)
  if self.rules.setup then self:run_job(1, "setup") end
end

--- Starts the script's cluster, calls fn(run), and ends the cluster. Raises if a file does not load.
---@param script phub.simulation.script
---@param fn fun(run: phub.simulation.run)
---@param max_work? integer
---@return phub.simulation.run
function Run.with(script, fn, max_work)
  local self = setmetatable({ script = script, record = Record.new(), problems = {}, functions = {}, pending = {},
    results = {}, skipped_ms = 0, distant_timers = {}, step_count = 0, spare_rounds = rest.MAX_EXTRA_ROUNDS,
    extra_rounds = 0, progress = function() end }, Run)
  self.rules = load_rules(script.rules, { seed = script.seed or 1, wall_ms = function() return self:wall_ms() end })
  self.services = Services.new(self.rules, function(failure) self:add_problem("rule", failure) end)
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
        self.signatures[step.type .. "." .. step.method] = self:ask(1, "signature_of", step[1], step.type, step.method)
      end
    end
    for _, step in ipairs(script.steps) do self:perform(step) end
    self:finish()
  end, max_work)
end

return Run
