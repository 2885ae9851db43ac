-- Tasks that wait for a decision of their account, which comes early, late or never.
local actor = require "phub.actor"
local thresholds = require "spec.app.year.thresholds"
local work = require "spec.app.year.activities.work"

local function declare(app)
  -- An attempt that is not committed draws another number.
  function app.Account:decide(id)
    app.pass(id)
    self["decision on " .. id] = self["decision on " .. id] or math.random(1 << 30)
    return self.log
  end
  function app.Account:decision(id) return self["decision on " .. id] end
  function app.Account:conclude(id, decision)
    if decision and decision ~= self:decision(id) then self:note(id .. " impossible: an uncommitted decision") end
    self:finish(id)
  end
  -- A replay with another outcome would differ from the request, or would make the other one too.
  function app.Account.tasks.await_decision(account, id, given)
    actor "account"(actor.name(), { cast = true }):note(id .. " asked")
    local decision = actor.wait(given.ms, "decision", id)
    app.send(id .. (decision and " decided" or " timed out"))
    assert(account:conclude(id, decision))
  end
end

local function decide(event, given, id)
  local account = "account:" .. given.account
  event.life.ledger:observe(event, given.account, function() return event:call(account, nil, "decide", id) end)
  return event:now()
end

local function run(event, given)
  local effects, id = event.life.service.effects, tostring(event.number)
  local decided_at = given.is_early and decide(event, given, id)
  if not work.begin(event, "start_task", given) then return end
  if given.after then
    event:sleep(given.after)
    decided_at = decide(event, given, id)
  end
  work.await_end(event, id, 0, decided_at and 0 or given.ms)
  local decided, timed_out = effects[id .. " decided"], effects[id .. " timed out"]
  event:check(not (decided and timed_out), "safety: the wait of %s has had two outcomes", id)
  event:check(decided_at or not decided, "safety: the wait of %s has got a decision that nobody made", id)
  if timed_out and event:has_right_clocks() then
    local deadline = event.began + given.ms
    event:check(timed_out.at >= deadline, "safety: the wait of %s has timed out early", id)
    event:check(not decided_at or decided_at >= deadline, "safety: the wait of %s has missed its decision", id)
  end
end

---@type year.entry[]
return {
  {
    name = "waits",
    passes = 5,
    declare = declare,
    draw = function(random, settings)
      local given = work.draw(random, settings)
      local when = random:pick { "early", "in time", "in time", "around the deadline", "never" }
      given.task = "await_decision"
      given.is_early = when == "early"
      if when == "around the deadline" then given.after = random:around { given.ms } end
      if when == "in time" then -- a lost notice then takes longer than the patience
        given.after = given.ms // 4
        given.ms = thresholds.LONGEST_DELAY
      end
      return given
    end,
    run = run,
  },
}
