-- Tasks and items that ignore their cancel, and try each way to their owner. The fence has to stop all of them.
local actor = require "phub.actor"
local process = require "phub.process"
local work = require "spec.app.year.activities.work"

local DAY = 86400000
local DELIVERY_MS = 1000
local CALLS = { "call", "read", "all", "step" }

-- ---- On a node

local function report(app, account, what)
  app.Account(account, { cast = true }):note(("%s impossible: %s has passed the fence"):format(actor.name(), what))
end

local function declare_tasks(app, Venue)
  local calls = {
    call = function(venue, ...) return venue:visit(...) end,
    read = function(venue) return venue:look() end,
    all = function(venue, ...) return actor.all { { venue, "visit", ... } } end,
    step = function(_, account, what)
      return actor.step("visit", function(key)
        return Venue(actor.name(), { key = key, key_lifetime = app.settings.key_lifetime }):visit(account, what)
      end)
    end,
  }

  -- A single cast leaves before a call, and a batch leaves at the end.
  local function intrude(venue, given, is_cancelled, who)
    local function cast(what) Venue(actor.name(), { cast = true }):visit(given.account, what .. who) end
    cast "the first cast"
    for _, form in ipairs(given.calls) do
      local what = ("the %s%s"):format(form, who)
      local has_returned, result = pcall(calls[form], venue, given.account, what)
      if is_cancelled and has_returned and result then report(app, given.account, what) end
    end
    cast "the second cast"
    cast "the last cast"
  end

  function Venue.tasks.guest(venue, given)
    local has_slept = pcall(process.sleep, given.sleep)
    intrude(venue, given, not has_slept, " of an item")
  end

  function Venue.tasks.host(venue, given)
    local has_waited
    if given.has_item then
      has_waited = pcall(actor.map, "guest", { given })
    else
      has_waited = pcall(process.sleep, given.sleep)
    end
    intrude(venue, given, not has_waited, " of a task")
    app.send(actor.name())
  end
end

local function declare(app)
  local Venue = actor("venue", { reads = { "look" }, sleep_after = app.settings.sleep_after })

  function Venue:open(given) self.task = actor.task("host", given) end

  function Venue:close(how)
    app.pass(actor.name())
    if how == "cancels" then actor.cancel_task(self.task) else actor.delete() end
    self.task = nil
  end

  function Venue:reopen() self.is_new = true end

  function Venue:visit(account, what)
    app.pass(actor.name())
    if not self.task then report(app, account, what) end
  end

  function Venue.look() return true end

  declare_tasks(app, Venue)
end

-- ---- In the test

-- A task that sleeps for a day ends in time only if its cancel arrives. Other tasks race with their cancels.
local function draw(random, settings)
  local given = work.draw(random, settings)
  given.sleep = random:one_in(3) and given.ms or DAY
  given.how = random:pick { "cancels", "cancels", "deletes", "replaces" }
  given.has_item = random:one_in(2)
  given.calls = {}
  for i, index in ipairs(random:sample(#CALLS, #CALLS)) do given.calls[i] = CALLS[index] end
  return given
end

local function run(event, given)
  local name = tostring(event.number)
  local id = "venue:" .. name
  if not event:call(id, "open", "open", given) then return end
  event:sleep(given.ms)
  if not event:call(id, "close", "close", given.how) then return end
  if given.how == "replaces" then event:call(id, nil, "reopen") end
  work.await_end(event, name, 0, 0)
  event:sleep(DELIVERY_MS)
  event.life.ledger:call(event, given.account, "read")
end

---@type year.entry[]
return {
  { name = "fences", declare = declare, draw = draw, run = run },
}
