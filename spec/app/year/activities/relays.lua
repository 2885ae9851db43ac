-- Methods that leave their state as it is, and do one other thing. Each still needs a receipt, or it runs again when its
-- sender repeats the message after a fault.
local actor = require "phub.actor"
local thresholds = require "spec.app.year.thresholds"
local work = require "spec.app.year.activities.work"

local MESSAGES = 3
local FORMS = { "call", "timer", "task", "step", "row" }

local function declare_relay(app)
  local Relay = actor("relay", { rows = { ids = {} }, sleep_after = app.settings.sleep_after })
  local effects = {
    cast = function(id, account) app.Account(account, { cast = true }):note(id .. " ended") end,
    call = function(id, account) assert(app.Account(account):note(id .. " ended")) end,
    timer = function(id, account) actor.after(0, "forward", id, "cast", account, 0) end,
    task = function(id, account) actor.task("carry", id, account) end,
    step = function(id) app.send(id) end,
    row = function(id) actor.rows "ids":append(id) end,
  }
  function Relay.tasks.carry(_, id, account) effects.call(id, account) end
  function Relay:open() self.is_open = true end
  function Relay.count() return actor.rows "ids":count() end
  function Relay.forward(_, id, form, account, size)
    app.pass(id .. " received")
    effects[form](id, account)
    return id .. ("r"):rep(size)
  end
  return Relay
end

local function declare(app)
  local Relay = declare_relay(app)
  local Broker = actor("broker", { sleep_after = app.settings.sleep_after })

  function Broker.distribute(_, name, form, given)
    local account, relay = app.Account(given.account, { cast = true }), Relay(name, { cast = given.is_cast })
    assert(Relay(name):open())
    for i = 1, MESSAGES do
      local id = name .. "." .. i
      app.pass(id .. " sent")
      local reply = assert(relay:forward(id, form, given.account, given.size))
      local is_right = given.is_cast or reply == id .. ("r"):rep(given.size)
      if not is_right then account:note(id .. " impossible: its reply") end
    end
    local rows = Relay(name):count()
    if rows ~= (form == "row" and MESSAGES or 0) then account:note(("%s impossible: %s rows"):format(name, rows)) end
    local reaches_account = form ~= "row" and form ~= "step"
    for i = 1, reaches_account and MESSAGES or 0 do account:note(("%s.%d begun"):format(name, i)) end
    account:finish(name)
  end

  function app.Account:distribute(name, form, given)
    Broker(name, { cast = true }):distribute(name, form, given)
    return self:note(name .. " begun")
  end
end

---@type year.entry[]
return {
  {
    name = "relays",
    passes = 4,
    aim_rarity = 1,
    loses_replies = true,
    declare = declare,
    draw = function(random, settings)
      return { account = random:between(1, settings.accounts), size = thresholds.size(random),
        is_cast = random:one_in(3), forms = { "cast", random:pick(FORMS), "cast", random:pick(FORMS) } }
    end,
    run = function(event, given)
      event:in_parallel(#given.forms, function(i, name)
        local has_begun = event.life.ledger:call(event, given.account, "distribute", name, given.forms[i], given)
        work.await_end(event, has_begun and name, 0, 0)
      end)
      event.life.ledger:call(event, given.account, "read")
    end,
  },
}
