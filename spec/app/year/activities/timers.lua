-- Timers and schedules.
local actor = require "phub.actor"
local clocks = require "spec.app.year.incidents.clocks"
local core = require "phub.core"
local http = require "phub.http"
local work = require "spec.app.year.activities.work"

local MINUTE, TICKS = 60000, 3
local CORRECTION_MS = 3600000 -- a cron time may be repeated if two clocks differ by three hours
local SETTING_MS, MONTHS_MS = 3000, 300 * 86400000
local ROUNDING_MS, LATE_MS, MESSAGES = 25, 5000, 100 -- a timer may wait for a suspended method
local PADDING = ("x"):rep(2000)
local ALARMS = { "alarm", "sleepy_alarm" }

-- An alarm's cron time is the next full minute, and comes once a year.
local function declare_alarms(app)
  for i, sleep_after in ipairs { MONTHS_MS, 1000 } do
    local Alarm = actor(ALARMS[i], { state = { rings = 0 }, reads = { "count" }, sleep_after = sleep_after })
    function Alarm.set()
      local due = ((actor.now() + SETTING_MS) // MINUTE + 1) * MINUTE
      actor.every({ cron = os.date("!%M %H %d %m *", due // 1000) }, "ring")
      return due
    end
    function Alarm:ring()
      app.pass(actor.name())
      self.rings = self.rings + 1
    end
    function Alarm:count() return self.rings end
  end
end

-- All clocks step back before the alarm rings, so that its time seems to lie ahead afterwards.
local function step_back(event, given, due)
  event:sleep(math.min(due - event.site.FIRST_TIME - event:now(), MINUTE) - given.lead)
  event:in_parallel(event.settings.nodes, function(node)
    if not event.faults.is_reserved then clocks.step(event, node, -given.step, given.lead + given.stay) end
  end)
end

local function check_alarm(event, given, id)
  local due = event:call(id, "set", "set")
  if not due then return end
  step_back(event, given, due)
  event:poll("the cron job of " .. id, function() return event:call(id, nil, "count") > 0 end)
  event:sleep(given.step + SETTING_MS)
  local rings = event:call(id, nil, "count")
  local may_repeat = event:now() - event.began > MONTHS_MS or not event:has_right_clocks(nil, CORRECTION_MS)
  event:check(rings == 1 or may_repeat, "safety: the cron job of %s has run %d times", id, rings)
end

-- The first attempt of this request fails, so its method is suspended and replayed.
local function stumble(app, name)
  app.pass(name)
  assert(http.request { url = "https://service.test/", json = { name = name, failures = 1 } })
end

local function due_time(name) return (select(3, core.server_running_timer(name))) end

-- A clock records the times that its methods read, and those for which its timers are set then.
local function declare_clock(app)
  local Clock = actor("clock", { state = { ticks = {} }, reads = { "get" }, sleep_after = app.settings.sleep_after })
  function Clock:get() return self end
  function Clock:begin(given)
    self.began = actor.now()
    actor.after(given.ms, "ring")
    actor.after(given.ms, "discard", PADDING)
    actor.every(given.is_cron and { cron = "* * * * *" } or given.period, "tick")
    self.ring_due, self.tick_due = due_time "ring()", due_time "tick()"
    stumble(app, actor.name() .. " set")
  end
  function Clock:ring() self.rang_at = actor.now() end
  function Clock:discard() self.has_discarded = true end
  function Clock:tick()
    table.insert(self.ticks, { at = actor.now(), next_due = due_time "tick()" })
    if #self.ticks == 1 then stumble(app, actor.name() .. " tick") end
    if #self.ticks == TICKS then actor.cancel "tick" end
  end
end

local function check_due_times(event, id, given, clock)
  local function check(what, time, least, most)
    local is_right = time >= least - ROUNDING_MS and time <= most + ROUNDING_MS
    event:check(is_right, "safety: %s of %s is off by %d ms", what, id, time - (time < least and least or most))
  end
  local lateness = event:is_undisturbed() and event.faults:allow(LATE_MS, MESSAGES) or math.huge
  check("the due time of the timer", clock.ring_due, clock.began + given.ms, clock.began + given.ms)
  check("the timer", clock.rang_at, clock.ring_due, clock.ring_due + lateness)
  local previous, due = clock.began, clock.tick_due
  for _, tick in ipairs(clock.ticks) do
    check("the due time of a tick", due, previous, previous + given.period)
    check("a tick", tick.at, due, due + lateness)
    previous, due = tick.at, tick.next_due
  end
end

local function stored_bytes(id, timeout)
  local packed, err = require "phub.hub.states".read_one("actors", id, timeout)
  return packed and #packed, err
end

local function check_clock(event, given)
  local id = "clock:" .. event.number
  event = event:with_actor(id)
  if not event:call(id, "begin", "begin", given) then return end
  event:sleep(math.max(given.ms, TICKS * given.period))
  local clock = event:poll("the last timer of " .. id, function()
    local state = event:call(id, nil, "get")
    event:check(state.began, "safety: %s has lost its state", id)
    return state.rang_at and state.has_discarded and #state.ticks >= TICKS and state
  end)
  if event:has_right_clocks() then check_due_times(event, id, given, clock) end
  local bytes = event:persist("a read of " .. id, function(node)
    return event:request(node, stored_bytes, id, event:call_timeout())
  end)
  event:check(bytes < #PADDING, "leak: %s stores %d bytes after its last timer", id, bytes)
end

---@type year.entry[]
return {
  {
    name = "timers",
    has_only_actors = true,
    passes = 3,
    declare = function(app)
      function app.Account:set_timer(id, given)
        actor.after(given.ms, "finish", id)
        return self:note(id .. " begun")
      end
    end,
    draw = work.draw,
    run = function(event, given) work.await_end(event, work.begin(event, "set_timer", given), given.ms, given.ms) end,
  },
  {
    name = "schedules",
    has_only_actors = true,
    passes = 3,
    declare = function(app)
      function app.Account:schedule(id, given)
        actor.every(given.is_cron and { cron = "* * * * *" } or given.ms + 1, "tick", id)
        self["ticks of " .. id] = 0
        return self:note(id .. " begun")
      end
      function app.Account:tick(id)
        local ticks = self["ticks of " .. id] + 1
        self["ticks of " .. id] = ticks
        if ticks < TICKS then return end
        actor.cancel("tick", id)
        self:finish(id)
      end
    end,
    draw = function(random, settings)
      local given = work.draw(random, settings)
      given.is_cron = random:one_in(4)
      return given
    end,
    run = function(event, given)
      local id = work.begin(event, "schedule", given)
      if given.is_cron then return work.await_end(event, id, (TICKS - 1) * MINUTE, TICKS * MINUTE) end
      work.await_end(event, id, TICKS * given.ms, TICKS * given.ms)
    end,
  },
  {
    name = "due times",
    has_only_actors = true,
    passes = 4,
    declare = declare_clock,
    draw = function(random, settings)
      local is_cron = random:one_in(4)
      local period = is_cron and MINUTE or random:around { 200, 1000, 5000 }
      return { ms = work.draw(random, settings).ms, is_cron = is_cron, period = period }
    end,
    run = check_clock,
  },
  {
    name = "cron with clock steps",
    rarity = 3,
    has_only_actors = true,
    declare = declare_alarms,
    draw = function(random)
      return { step = random:around { 500, 5000, MINUTE }, lead = random:around { 100, 1500 },
        stay = random:around { 200, 5000 } }
    end,
    run = function(event, given)
      event:in_parallel(#ALARMS, function(i) check_alarm(event, given, ALARMS[i] .. ":" .. event.number) end)
    end,
  },
}
