-- Work whose code differs between the releases that are deployed while it runs.
local actor = require "phub.actor"
local http = require "phub.http"
local core = require "phub.core"
local process = require "phub.process"
local work = require "spec.app.year.activities.work"

local INTERVALS = { 2000, 10000, 50000 }
local SEATS, SEAT_MS = 3, 8000 -- longer than a move waits

-- Deploys seldom fall between two failures of a call. So some trips switch to calls in turn after this time.
local SWITCH_MS, FLAKY_ATTEMPTS = 500, 2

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
    name = "calls at once or in turn",
    passes = 3,
    followed_by = "deploys",
    has_only_actors = true,
    configure = function(settings, random) settings.has_bug = settings.has_bug or random:one_in(2) end,
    declare = function(app)
      local Seat = actor("seat", { state = { taken = 0 }, sleep_after = app.settings.sleep_after })
      local Trip = actor("trip", { sleep_after = app.settings.sleep_after })
      local started_at = core.now()
      local attempts = {} -- on this node, by the seat's name
      function Seat:take(kind, ms, given)
        app.pass(actor.name())
        process.sleep(ms)
        attempts[actor.name()] = (attempts[actor.name()] or 0) + 1
        local is_warming_up = core.now() < started_at + given.warm_up_ms -- so the callers' new code meets the bug too
        local is_flaky = given.switches and not app.code.is_edited and attempts[actor.name()] <= FLAKY_ATTEMPTS
        assert(not (kind == "buggy" and (app.code.has_bug or is_warming_up or is_flaky)), "a bug")
        self.taken = self.taken + 1
        return self.taken
      end
      local function take_seats(id, given, form)
        local calls, results = {}, {}
        for i = 1, SEATS do
          calls[i] = { Seat(id .. "." .. i), "take", given.kinds[i], given.waits[i], given }
        end
        local is_at_once = (app.code.variant + form) % 2 == 0
        if given.switches then is_at_once = core.now() < given.switches_at end
        if is_at_once then
          local all, errors = actor.all(calls)
          assert(not errors, "a seat has failed")
          return all
        end
        for i, call in ipairs(calls) do results[i] = assert(call[1]:take(table.unpack(call, 3))) end
        return results
      end
      function Trip.book(_, id, given, form)
        local account = app.Account(given.account, { cast = true })
        local taken = table.concat(take_seats(id, given, form))
        if taken ~= ("1"):rep(SEATS) then account:note(("%s impossible: seats taken %s times"):format(id, taken)) end
        account:finish(id)
      end
      function app.Account:travel(id, given, form)
        given.switches_at = core.now() + SWITCH_MS
        Trip(id, { cast = true }):book(id, given, form)
        return self:note(id .. " begun")
      end
    end,
    draw = function(random, settings)
      local waits, kinds = {}, {}
      for i = 1, SEATS do
        waits[i] = random:pick { 0, 0, 200, SEAT_MS }
        kinds[i] = random:pick { "sound", "buggy" }
      end
      local switches = random:one_in(3)
      if switches then kinds[1], kinds[SEATS] = "buggy", "sound" end
      return { account = random:between(1, settings.accounts), warm_up_ms = random:between(0, 1) * SEAT_MS,
        waits = waits, kinds = kinds, switches = switches }
    end,
    run = function(event, given)
      event:in_parallel(2, function(form, id) -- so a deploy changes the calls in both directions
        local has_begun = event.life.ledger:call(event, given.account, "travel", id, given, form)
        work.await_final_code(event, SEATS * SEAT_MS)
        work.await_end(event, has_begun and id, 0, SEATS * SEAT_MS)
      end)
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
