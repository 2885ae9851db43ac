-- Work whose code differs between the releases that are deployed while it runs.
local actor = require "phub.actor"
local http = require "phub.http"
local process = require "phub.process"
local work = require "spec.year.activities.work"

local INTERVALS = { 2000, 10000, 50000 }

-- The ways in which a task may end with a call to its owner.
local ENDINGS = {
  asserts = function(order, ...) assert(order:close(...)) end,
  ignores = function(order, ...) order:close(...) end,
  returns = function(order, ...) return order:close(...) end,
}

---@type year.entry[]
return {
  {
    name = "work that meets a bug",
    passes = 3,
    configure = function(settings, random) settings.has_bug = random:one_in(3) end,
    declare = function(app)
      local Order = actor("order", { sleep_after = app.settings.sleep_after })
      function app.Account:order(id, given)
        Order(id, { cast = true }):place(id, given)
        return self:note(id .. " begun")
      end
      function Order:place(id, given)
        if given.form == "timer" then return actor.after(given.ms, "close", id, given.account) end
        if ENDINGS[given.form] then return actor.task("ship", id, given) end
        if given.form == "step" then app.send(id .. " payment") end
        self:close(id, given.account)
      end
      function Order.tasks.ship(order, id, given)
        app.send(id .. " payment")
        process.sleep(given.ms)
        return ENDINGS[given.form](order, id, given.account)
      end
      function Order.close(_, id, account)
        assert(not app.code.has_bug, "a bug")
        assert(app.Account(account):finish(id))
      end
    end,
    draw = function(random, settings)
      local given = work.draw(random, settings)
      given.form = random:pick { "cast", "step", "timer", "asserts", "ignores", "returns" }
      return given
    end,
    run = function(event, given)
      local id = work.begin(event, "order", given)
      work.await_final_code(event, given.ms)
      work.await_end(event, id, 0, given.ms)
    end,
  },
  {
    name = "polling",
    passes = 3,
    declare = function(app)
      function app.Account.tasks.poll(account, id, given)
        while assert(http.request { url = ("https://export%s.test/"):format(id), retry_for = math.huge }).body == "" do
          process.sleep(INTERVALS[(given.interval + app.code.variant) % #INTERVALS + 1])
        end
        assert(account:finish(id))
      end
    end,
    draw = function(random, settings)
      return { account = random:between(1, settings.accounts), task = "poll", ms = random:around { 20000, 60000 },
        interval = random:between(1, #INTERVALS) }
    end,
    run = function(event, given)
      event.life.service.routes[("export%d.test"):format(event.number)] = function()
        return { body = event:now() > event.began + given.ms and "ready" or "" }
      end
      work.await_end(event, work.begin(event, "start_task", given), given.ms, given.ms + INTERVALS[#INTERVALS])
    end,
  },
}
