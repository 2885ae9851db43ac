-- Timers and schedules.
local actor = require "phub.actor"
local clocks = require "spec.year.incidents.clocks"
local work = require "spec.year.activities.work"

local MINUTE, TICKS = 60000, 3
local CORRECTION_MS = 3600000 -- a cron time may be repeated if two clocks differ by three hours
local SETTING_MS, MONTHS_MS = 3000, 300 * 86400000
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
