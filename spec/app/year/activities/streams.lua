-- Batches of casts, and calls that leave at once. checks/ledger.lua compares the logs of senders and targets.
local actor = require "phub.actor"
local thresholds = require "spec.app.year.thresholds"

local SLOW_CAST_MS = 50

local function sent(id, to) return ("%s to %d"):format(id, to) end

local function received(id) return ("%s from %s"):format(id, actor.name()) end

local function declare_streams(app)
  -- These casts change nothing unless they run after the next one.
  function app.Account:precede(entry, how, pause)
    if table.concat(self.log):find("<" .. entry .. ">", 1, true) then
      self:note(entry .. " impossible: a cast has run after a later one")
    elseif how == "raises" then
      assert(self:decline())
    elseif how == "refuses" then
      return self:decline()
    elseif how == "waits" then
      require "phub.process".sleep(pause)
    end
  end

  function app.Account.decline() return nil, "declined" end

  function app.Account:stream(id, to, manners, pause)
    local target = app.Account(to, { cast = true })
    for i, how in ipairs(manners) do
      local cast = id .. "." .. i
      self:note(sent(cast, to))
      target:precede(received(cast), how, pause)
      target:note(received(cast))
    end
    return self.log
  end
end

local function declare_fans(app)
  -- Calls go only to higher accounts, so that they form no cycle.
  function app.Account:fan_out(id, first, last)
    self:note(sent(id .. ".0", last))
    app.Account(last, { cast = true }):note(received(id .. ".0"))
    local calls = {}
    for to = first, last do
      self:note(sent(id .. "." .. to, to))
      table.insert(calls, { app.Account(to), "note", received(id .. "." .. to) })
    end
    local logs, errors = actor.all(calls)
    if errors then error(select(2, next(errors))) end
    for i, log in ipairs(logs) do
      if log[#log] ~= "<" .. calls[i][3] .. ">" then self:note(id .. " impossible: the result of another call") end
    end
    return self.log
  end
end

---@type year.entry[]
return {
  {
    name = "batches of casts",
    has_only_actors = true,
    passes = 2,
    aim_rarity = 2,
    aims_at = " from ",
    declare = declare_streams,
    draw = function(random, settings)
      local accounts = random:sample(2, settings.accounts)
      local pause = random:one_in(3) and SLOW_CAST_MS or thresholds.commit(settings) / 5 -- a write waits for another
      return { from = accounts[1], to = accounts[2], count = random:pick { 1, 2 }, length = random:pick { 2, 4, 12 },
        pause = pause }
    end,
    run = function(event, given)
      local manners = {}
      for i = 1, given.length do manners[i] = event.random:pick { "reads", "waits", "waits", "refuses", "raises" } end
      event:in_parallel(given.count, function(_, id)
        event.life.ledger:call(event, given.from, "stream", id, given.to, manners, given.pause)
      end)
    end,
  },
  {
    name = "calls at once",
    has_only_actors = true,
    passes = 6,
    declare = declare_fans,
    draw = function(random, settings)
      local from = random:between(1, math.max(settings.accounts - 2, 1))
      return { from = from, to = math.min(from + 4, settings.accounts), count = random:pick { 1, 2 } }
    end,
    run = function(event, given)
      for account = given.from, given.to do event.actors["account:" .. account] = true end
      event:in_parallel(given.count, function(_, id)
        event.life.ledger:call(event, given.from, "fan_out", id, given.from + 1, given.to)
      end)
    end,
  },
}
