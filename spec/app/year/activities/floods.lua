-- Outboxes that fill, in lives whose limits are a few casts. A ring of pumps passes numbered drops on, while callers
-- add their own. Every drop has to arrive, once and in order, so each queue has to drain.
local actor = require "phub.actor"
local backlog = require "phub.app.once.delivery.backlog"
local process = require "phub.process"
local work = require "spec.app.year.activities.work"

local CALLERS, TICK_MS, DROPS_PER_TICK = 2, 5, 4
local CLOG_MS = 400 -- the first drop holds up the others, so that callers meet the full queue

-- How the drops begin, and how the second pump passes them on.
local SOURCES = { "burst", "burst", "timer" }
local HOPS = { "cast", "cast", "step", "call", "slow" }

-- A single pump that gets its drops back has to cast while its whole outbox is full.
local PUMPS, LAPS = { 1, 1, 2, 3 }, { 1, 2, 2 }

local function pump_name(id, given, hop) return ("%s.%d"):format(id, hop % given.pumps + 1) end

local function declare(app)
  backlog.share.casts = app.settings.outbox_casts or backlog.share.casts
  local Pump = actor("pump", { state = { poured = 0, arrived = 0 }, sleep_after = app.settings.sleep_after })

  local function pass_on(id, given, drop, hop, is_call)
    assert(Pump(pump_name(id, given, hop + 1), { cast = not is_call }):carry(id, given, drop, hop + 1))
  end

  function Pump:pour(id, given)
    for _ = 1, math.min(given.source == "timer" and DROPS_PER_TICK or given.drops, given.drops - self.poured) do
      self.poured = self.poured + 1
      pass_on(id, given, self.poured, 0)
    end
    if self.poured < given.drops then actor.after(TICK_MS, "pour", id, given) end
  end

  function Pump:arrive(id, given, drop)
    local account = app.Account(given.account, { cast = true })
    self.arrived = self.arrived + 1
    if drop ~= self.arrived then account:note(("%s impossible: drop %d came as %d"):format(id, drop, self.arrived)) end
    if drop == given.drops then account:finish(id) end
  end

  function Pump:carry(id, given, drop, hop)
    if drop % DROPS_PER_TICK == 0 then app.pass(id) end
    if drop == 1 and hop == 1 then process.sleep(CLOG_MS) end
    if hop == given.laps * given.pumps then return self:arrive(id, given, drop) end
    local how = hop % given.pumps == 1 and given.hop
    if how == "step" then actor.step("weigh", function() return drop end) end
    if how == "slow" then process.sleep(TICK_MS) end
    pass_on(id, given, drop, hop, how == "call" and given.pumps == 3)
  end

  function Pump.add(_, id, next_pump) Pump(next_pump, { cast = true }):drain(id) end

  function Pump.drain(_, id) app.send(id) end

  function app.Account:flood(id, given)
    Pump(pump_name(id, given, 0), { cast = true }):pour(id, given)
    return self:note(id .. " begun")
  end
end

---@type year.entry[]
return {
  {
    name = "full outboxes",
    passes = 6,
    aim_rarity = 3,
    has_only_actors = true,
    configure = function(settings, random) settings.outbox_casts = random:pick { 2, 3, 5 } end,
    declare = declare,
    draw = function(random, settings)
      return { account = random:between(1, settings.accounts), pumps = random:pick(PUMPS),
        laps = random:pick(LAPS), drops = random:between(2, 12) * (settings.outbox_casts or 1),
        source = random:pick(SOURCES), hop = random:pick(HOPS) }
    end,
    run = function(event, given)
      local id = work.begin(event, "flood", given)
      if not id then return end
      event:in_parallel(CALLERS, function(i, name)
        event:sleep((i - 1) * CLOG_MS // CALLERS)
        local is_added = event:call("pump:" .. pump_name(id, given, 0), name, "add", name, pump_name(id, given, 1))
        work.await_end(event, is_added and name, 0, 0)
      end)
      work.await_end(event, id, 0, 0)
    end,
  },
}
