-- Tasks, with their maps, cancels and limits.
local actor = require "phub.actor"
local process = require "phub.process"
local work = require "spec.app.year.activities.work"

local PERMITS, PERMIT_MS = 2, 60000
local SPACING_MS, BUNCHING_MS = 500, 260
local MAP_LIMIT, CANCEL_MS = 3, 1000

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
local function check_limit(event, id, given)
  if not event:is_undisturbed() then return end
  local times = {}
  for item = 1, given.items do times[item] = event.life.service.effects[id .. "." .. item].at end
  table.sort(times)
  for last = 2, #times do
    for first = 1, last - 1 do
      local least = math.max((last - first) // PERMITS * given.ms - 1, (last - first) * SPACING_MS - BUNCHING_MS)
      event:check(times[last] - times[first] >= least, "safety: %s has exceeded its limit", id)
    end
  end
end

-- The fence holds from the cancel's commit on. The sleeps of the items end once the cancel has reached them.
local function check_cancel(event, id, given, log)
  local service, cancelled_at = event.life.service, event:now()
  service.forbidden[id] = "its cancel"
  event:sleep(CANCEL_MS)
  while not event:is_undisturbed() and event:steady_since(cancelled_at) < event:patience() do
    event:await_change(event:must_serve() and event:patience() or nil)
  end
  for item = 1, given.items or 0 do
    local name = id .. "." .. item
    if not service.effects[name] then service.forbidden[name] = "the cancel of its map" end
  end
  local later = table.concat(event.life.ledger:call(event, given.account, "read"), "", #log + 1)
  event:check(not later:find("<" .. id .. "[. ]"), "safety: %s has called its owner after its cancel", id)
end

---@type year.entry[]
return {
  {
    name = "tasks",
    passes = 5,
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
    passes = 5,
    declare = function(app)
      function app.Account.tasks.batch(account, id, given)
        local items = {}
        for i = 1, given.items do items[i] = { id = id .. "." .. i, ms = given.ms } end
        local results = actor.map(given.item_task or "item", items, { limit = MAP_LIMIT })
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
      work.await_end(event, id, math.ceil(given.items / MAP_LIMIT) * given.ms, 2 * given.ms)
      check_items(event, id, given.items)
    end,
  },
  {
    name = "cancels",
    passes = 2,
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
      if log and log[#log]:find "ended" then check_cancel(event, id, given, log) end
    end,
  },
  {
    name = "limits",
    passes = 5,
    declare = function(app)
      local Mail = actor.limit("mail", { rate = 1, per = SPACING_MS, concurrent = PERMITS })
      function app.Account.tasks.mail(_, item)
        app.send(item.id, { delay = item.ms, limit = Mail(actor.name()) })
        return item.id
      end
    end,
    draw = function(random, settings)
      local given = draw_task "batch"(random, settings)
      given.item_task = "mail"
      given.ms = random:around { 50, 1000, 2000 }
      return given
    end,
    run = function(event, given)
      local id = work.begin(event, "start_task", given)
      work.await_end(event, id, given.ms, PERMIT_MS)
      check_items(event, id, given.items)
      if id then check_limit(event, id, given) end
    end,
  },
}
