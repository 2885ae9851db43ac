-- Random histories in which the main chunk, processes and servers resume, close and drop the same coroutines, and are
-- killed meanwhile. The coroutines wait, yield, compute, raise and exit, also inside iterators. A ledger checks the rule:
-- a value goes to whoever has continued the coroutine, and the event loop gets one only after a plain resume, which
-- is logged. Checked builds also assert each transition of a task, and ASan finds any use of a freed one.
local lua_resume, lua_close = coroutine.resume, coroutine.close -- as a library keeps them that was loaded before phub

local phub = require "phub"
local inside = require "spec.support.inside"
local SLOWER = require "spec.support.slower"
local future, gen_server, process = phub.future, phub.gen_server, phub.process

local random = math.random

local FIRST = require "spec.support.seed"
local HISTORIES = os.getenv "PHUB_SPEC_FULL" and 5000 or math.max(40, 200 // SLOWER)
local SLOTS, DRIVERS, ACTIONS = 4, 3, 25
local LOST = "cannot resume with arguments: the coroutine waits in phub, and they would be lost"
local REFUSALS = { ["cannot resume non-suspended coroutine"] = true, ["cannot resume dead coroutine"] = true }
local ORPHANED = "cannot continue a wait whose process has ended"

local History = {}
History.__index = History

function History:check(holds, text, ...)
  if not holds then table.insert(self.faults, text:format(...)) end
end

local function pick(list) return list[random(#list)] end

-- ---- What the coroutines do

local WAITS = {
  function(_, value) return value, process.sleep(0) end,
  function(_, value) return value, process.sleep(1) end,
  function(self, value) return gen_server.call(self.echo, value, math.huge) end,
  function(_, value)
    local answer = future.new()
    process.spawn(function() answer:resolve(value) end)
    return answer:await()
  end,
  function(_, value) return select(2, future.new():await(1)).code == "timeout" and value end,
}

local steps = {}

function steps.wait(self, job)
  local value = random(1000)
  local got = pick(WAITS)(self, value)
  self:check(got == value, "a wait returned %s instead of %d", got, value)
  self:check(not job.is_closed, "a coroutine continued after its close")
end

function steps.compute()
  local over = os.clock() + 0.007
  while os.clock() < over do end
end

function steps.yield(self, job, depth)
  if depth > 0 then return coroutine.yield "item" end
  local argument = coroutine.yield(self:offer(job))
  self:check(argument == nil or argument == job.id or job.is_wild, "a yield returned %s", argument)
end

function steps.iterate(self, job, depth)
  if depth == 2 then return end
  local next_item = coroutine.wrap(function()
    if job.is_wild then table.insert(self.inner, (coroutine.running())) end
    self:work(job, depth + 1)
  end)
  for _ = 1, random(0, 20) do
    local inner = next_item
    next_item = random(2) == 1 and function() return inner() end or function() return (inner()) end
  end
  for item in next_item do self:check(item == "item" or job.is_wild, "a loop got %s", item) end
end

function steps.raise(self, job, depth)
  if depth == 0 then error(self:offer(job), 0) end
end

local EXITS = {
  function() process.exit "shutdown" end,
  function() pcall(process.exit, "shutdown") end,
  function() xpcall(process.exit, tostring, "shutdown") end,
}

function steps.exit(self, job)
  if process.self() == self.main then return end
  job.may_lose = true
  pick(EXITS)()
  self:check(job.is_wild, "a coroutine continued after its exit")
end

local STEPS = { "wait", "wait", "wait", "wait", "wait", "wait", "yield", "yield", "yield", "iterate", "iterate" }
local RARE_STEPS = { "compute", "raise", "raise", "exit" }

-- A cleanup may begin a wait of its own, which the end of its process leaves behind.
function History:guard(job)
  local is_closed, has_cleanup = false, random(8) == 1
  job.guards = job.guards + 1
  return setmetatable({}, { __close = function()
    self:check(not is_closed, "a <close> variable was closed twice")
    is_closed = true
    job.guards = job.guards - 1
    if not has_cleanup then return end
    local cleanup = coroutine.create(process.sleep)
    table.insert(self.cleanups, cleanup)
    coroutine.resume(cleanup, 1)
  end })
end

function History:work(job, depth)
  local _ <close> = self:guard(job)
  for _ = 1, random(depth == 0 and 8 or 3) do
    local name = pick(random(20) == 1 and RARE_STEPS or STEPS)
    steps[name](self, job, depth)
  end
end

-- ---- The ledger

function History:offer(job)
  job.offered = job.offered + 1
  local value = { job = job, number = job.offered }
  self:check(job.callers > 0 or job.is_plain or job.is_wild, "the event loop has continued a stepped coroutine")
  if job.callers == 0 and not job.is_wild then job.was_dropped = true end
  return value
end

function History:receive(job, manner, ok, value)
  if job.is_wild then return end
  if value == future.waiting then
    local is_along = manner == "along" or manner == "loop"
    return self:check(ok and not is_along, "a caller that waits along got `waiting`")
  end
  if type(value) == "table" and value.job == job then
    self:check(not job.received[value.number], "a value came twice")
    job.received[value.number] = true
    return
  end
  local is_refusal = REFUSALS[value] or value == LOST and manner == "plain_with_argument"
  is_refusal = is_refusal or tostring(value):find(ORPHANED, 1, true)
  self:check(not ok and is_refusal, "%s returned %s, %s", manner, ok, value)
end

function History:new_job()
  local job = { id = #self.jobs + 1, offered = 0, received = {}, callers = 0, guards = 0, is_wild = random(6) == 1 }
  job.co = coroutine.create(function()
    self:work(job, 0)
    return self:offer(job)
  end)
  table.insert(self.jobs, job)
  return job
end

-- ---- What their callers do

local RESUMES = {
  plain = function(co) return coroutine.resume(co) end,
  plain_with_argument = coroutine.resume,
  step = future.resume,
  along = phub.coroutine.resume,
  loop = function(co)
    for ok, value in function() return coroutine.resume(co) end do
      if ok ~= nil then return ok, value end
    end
  end,
}

-- A history without plain resumes shows that the event loop keeps out. The others mix all manners.
local MANNERS = {
  { "step" },
  { "step", "step", "along", "loop" },
  { "plain", "plain", "plain_with_argument" },
  { "plain", "plain_with_argument", "step", "along", "loop" },
}

local actions = {}

function actions.resume(self, job, co)
  local manner = pick(self.manners)
  process.undisturbed(function()
    job.is_plain = job.is_plain or manner:find "plain" ~= nil
    job.callers = job.callers + 1
    job.unanswered = (job.unanswered or 0) + 1
  end)
  local _ <close> = setmetatable({}, { __close = function() job.callers = job.callers - 1 end })
  self:receive(job, manner, RESUMES[manner](co, job.id))
  process.undisturbed(function() job.unanswered = job.unanswered - 1 end)
end

function actions.close(self, job, co)
  process.undisturbed(function()
    local is_in_use = coroutine.status(co) == "normal"
    local has_closed = pcall(coroutine.close, co)
    self:check(has_closed ~= is_in_use, "close and status disagree")
    job.is_closed = has_closed and not job.is_wild
    self:check(not job.is_closed or job.guards == 0, "a close has left %d <close> variables", job.guards)
  end)
end

function actions.drop(_, job)
  job.co = nil
  if random(4) == 1 then collectgarbage() end
end

function actions.pause() process.sleep(random(0, 1)) end

function actions.kill(self)
  local pid = pick(self.drivers)
  if pid ~= process.self() then process.kill(pid, "kill") end
end

-- The caller of a coroutine may be a coroutine itself, which waits with it.
function actions.nest(self, job, co)
  local outer = coroutine.create(actions.resume)
  future.resume(outer, self, job, co)
  for _ = 1, random(3) do
    process.sleep(0)
    future.resume(outer)
  end
  coroutine.close(outer)
end

-- With Lua's own functions nothing is promised, except that the node stays intact.
function actions.meddle(self, job, co)
  if not job.is_wild then return end
  local target = #self.inner > 0 and random(2) == 1 and pick(self.inner) or co
  pcall(pick { lua_resume, lua_resume, lua_close }, target, "surprise")
end

local FREQUENT_ACTIONS = { "resume", "resume", "resume", "resume", "pause", "pause", "meddle" }
local RARE_ACTIONS = { "close", "close", "drop", "drop", "nest", "nest", "kill" }

function History:act()
  local slot = random(SLOTS)
  local job = self.slots[slot]
  local co = job and job.co
  if not co or coroutine.status(co) == "dead" and random(3) > 1 then
    job = self:new_job()
    co = job.co
    self.slots[slot] = job
  end
  actions[pick(random(6) == 1 and RARE_ACTIONS or FREQUENT_ACTIONS)](self, job, co)
end

function History:drive(count)
  for _ = 1, count do self:act() end
end

-- A server acts in several callbacks, so its coroutines wait while it is idle.
function History:start_driver()
  if random(2) == 1 then return process.spawn(function() self:drive(ACTIONS) end) end
  local server = assert(gen_server.start {
    init = function() return { left = ACTIONS } end,
    handle_info = function(state)
      self:drive(5)
      state.left = state.left - 5
      if state.left == 0 then process.exit "shutdown" end
      process.send_after(random(0, 1), process.self(), "act")
    end,
  })
  process.send(server, "act")
  return server
end

-- ---- A history

function History:finish()
  for _, pid in ipairs(self.drivers) do
    inside.ended(pid)
  end
  for _, job in ipairs(self.jobs) do
    if job.co and not job.is_wild then
      inside.soon(function() return pcall(coroutine.close, job.co) end)
      self:check(job.guards == 0, "%d <close> variables were never closed", job.guards)
    end
  end
  for _, co in ipairs(self.cleanups) do future.resume(co) end
  for _, co in ipairs(self.inner) do lua_resume(co) end
end

function History:check_values()
  for _, job in ipairs(self.jobs) do
    local may_lose = job.is_plain or job.is_wild or job.may_lose or job.unanswered ~= 0
    for number = 1, job.offered do
      self:check(job.received[number] or may_lose, "value %d of coroutine %d was lost", number, job.id)
    end
  end
end

local function play(seed, echo)
  math.randomseed(seed)
  local self = setmetatable({ echo = echo, main = process.self(), faults = {}, jobs = {},
    slots = {}, drivers = {}, inner = {}, cleanups = {} }, History)
  self.manners = pick(MANNERS)
  process.undisturbed(function()
    for i = 1, DRIVERS do self.drivers[i] = self:start_driver() end
  end)
  self:drive(ACTIONS)
  self:finish()
  self:check_values()
  return self
end

describe("coroutines that several processes resume, close and drop", function()
  it("give each value once, to whoever has continued them", function()
    local warnings, errors, drops, values = 0, 0, 0, 0
    phub.log_to(function(line)
      if line.message:find "has returned values to the event loop" then warnings = warnings + 1 end
      if line.message:find "has yielded a value to the event loop" then errors = errors + 1 end
    end)
    finally(function() phub.log_to(nil) end)
    local echo = assert(gen_server.start { init = function() return {} end, handle_call = function(_, n) return n end })
    for seed = FIRST, FIRST + HISTORIES - 1 do
      local history = play(seed, echo)
      assert.same({}, history.faults, "seed " .. seed)
      for _, job in ipairs(history.jobs) do
        if job.was_dropped then drops = drops + 1 end
        if next(job.received) then values = values + 1 end
      end
    end
    gen_server.stop(echo)
    assert.is_true(values > HISTORIES and drops > 0 and errors > 0)
    assert.is_true(warnings > 0 and warnings <= #WAITS + 3, warnings .. " warnings") -- once for each place
  end)
end)
