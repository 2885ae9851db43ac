-- Tasks, with their maps, cancels and limits.
local actor = require "phub.actor"
local process = require "phub.process"
local work = require "spec.year.activities.work"

local PERMITS, PERMIT_MS = 2, 60000

local function draw_task(name)
  return function(random, settings)
    local given = work.draw(random, settings)
    given.task = name
    given.items = name ~= "errand" and random:between(1, 5) or nil
    return given
  end
end

local function check_items(event, id, count)
  for item = 1, id and count or 0 do
    event:check(event.life.service:has_done(id .. "." .. item), "safety: %s has ended without item %d", id, item)
  end
end

-- The manual allows more requests around a fault.
local function check_concurrency(event, id, given)
  if not event.faults:is_calm() or event.faults.changed_at > event.began - PERMIT_MS then return end
  local times = {}
  for item = 1, given.items do times[item] = event.life.service.effects[id .. "." .. item].at end
  table.sort(times)
  for i = PERMITS + 1, #times do
    event:check(times[i] - times[i - PERMITS] >= given.ms - 1, "safety: %s has exceeded its limit", id)
  end
end

---@type year.entry[]
return {
  {
    name = "tasks",
    declare = function(app)
      function app.Account:start_task(id, given)
        self["task of " .. id] = actor.task(given.task, id, given)
        return self:note(id .. " begun")
      end
      function app.Account.tasks.errand(account, id, given)
        local draw, time = math.random(1 << 30), actor.now()
        assert(account:note(("%s.%d.%d"):format(id, draw, time)))
        app.send(id .. " halfway")
        process.sleep(given.ms)
        assert(account:finish(id))
      end
    end,
    draw = draw_task "errand",
    run = function(event, given) work.await_end(event, work.begin(event, "start_task", given), given.ms, given.ms) end,
  },
  {
    name = "maps",
    declare = function(app)
      function app.Account.tasks.batch(account, id, given)
        local items = {}
        for i = 1, given.items do items[i] = { id = id .. "." .. i, ms = given.ms } end
        local results = actor.map(given.item_task or "item", items, { limit = 3 })
        for i, item in ipairs(items) do
          if results[i] ~= item.id then assert(account:note(item.id .. " impossible: a wrong result")) end
        end
        assert(account:finish(id))
      end
      function app.Account.tasks.item(account, item)
        assert(account:note(item.id))
        process.sleep(item.ms)
        app.send(item.id)
        return item.id
      end
    end,
    draw = draw_task "batch",
    run = function(event, given)
      local id = work.begin(event, "start_task", given)
      work.await_end(event, id, given.ms, 2 * given.ms)
      check_items(event, id, given.items)
    end,
  },
  {
    name = "cancels",
    declare = function(app)
      function app.Account:withdraw(id)
        local has_ended = table.concat(self.log):find("<" .. id .. " ended>", 1, true)
        actor.cancel("finish", id)
        actor.cancel_task(self["task of " .. id])
        if has_ended then return self:note(id .. " too late") end
        return self:note(id .. " ended")
      end
    end,
    draw = function(random, settings)
      local given = random:pick { work.draw, draw_task "errand", draw_task "batch" }(random, settings)
      given.after = random:around { 2, given.ms // 4, given.ms }
      return given
    end,
    run = function(event, given)
      local id = work.begin(event, given.task and "start_task" or "set_timer", given)
      event:sleep(given.after)
      local log = id and event.life.ledger:call(event, given.account, "withdraw", id)
      if log and log[#log]:find "ended" then event.life.service.forbidden[id] = "its cancel" end
    end,
  },
  {
    name = "limits",
    declare = function(app)
      local Mail = actor.limit("mail", { rate = 20, concurrent = PERMITS })
      function app.Account.tasks.mail(_, item)
        app.send(item.id, { delay = item.ms, limit = Mail(actor.name()) })
        return item.id
      end
    end,
    draw = function(random, settings)
      local given = draw_task "batch"(random, settings)
      given.item_task = "mail"
      given.ms = random:around { 50, 250, 1000 }
      return given
    end,
    run = function(event, given)
      local id = work.begin(event, "start_task", given)
      work.await_end(event, id, given.ms, PERMIT_MS)
      check_items(event, id, given.items)
      if id then check_concurrency(event, id, given) end
    end,
  },
}
