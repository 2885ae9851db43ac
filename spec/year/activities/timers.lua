-- Timers and schedules.
local actor = require "phub.actor"
local work = require "spec.year.activities.work"

local MINUTE, TICKS = 60000, 3

---@type year.entry[]
return {
  {
    name = "timers",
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
}
