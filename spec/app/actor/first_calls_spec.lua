-- The first call to a sleeping or new actor: it takes few round trips, and is linearizable under cuts, pauses and kills.
local core = require "phub.app.core"
local folders = require "spec.support.folders"
local history = require "spec.support.history"
local size = require "spec.support.size"
local testing = require "phub.testing"

local DATABASE = "postgresql://db/app"
local FAULTS, GENERATION_MS, ACTORS = 5, 8000, 6

-- Both methods return the count that they have found, and its writer.
local APP = [[
local Tally = require "phub.actor"("tally", { state = { count = 0, writer = "-" }, sleep_after = 1000 })
function Tally:read() return self.count .. " " .. self.writer end
function Tally:increment(token)
  local found = self.count .. " " .. self.writer
  self.count, self.writer = self.count + 1, token
  return found
end]]

-- Runs on a node. Each generation has a new actor, and each actor is called so rarely that it mostly sleeps.
local function begin_load(name, cluster_ms)
  local offset, serial = cluster_ms - core.now(), 0
  local function now() return math.floor((core.now() + offset) * 1000) end
  local function note(...) table.insert(_G.JOURNAL, table.concat({ ... }, " ") .. "\n") end
  local function call(kind, id)
    serial = serial + 1
    local token = name .. "-" .. serial
    note(kind, token, now(), id)
    local tally = require "phub.actor" "tally"(id, { key = kind == "increment" and token or nil })
    local found = tally[kind](tally, token)
    if found then note("reply", token, now(), found) end
  end
  local function oldest() return now() // 1000 // GENERATION_MS end
  _G.JOURNAL = {}
  _G.READ_ALL = function()
    for id = oldest(), oldest() + ACTORS do core.spawn(function() call("read", id) end) end
  end
  core.spawn(function()
    while true do
      core.spawn(function() call(math.random(2) == 1 and "read" or "increment", oldest() + math.random(ACTORS)) end)
      core.sleep(math.random(1200))
    end
  end)
end

-- The breakage: the reply to a read leaves at once, without its check of the fence.
local function skip_checks()
  local reply = core.server_reply
  function core.server_reply(caller, answer)
    local is_keyed = type(answer) == "table" and answer.outcome
    return (is_keyed and reply or core.once_answer)(caller, answer)
  end
end

describe("the first call to a sleeping or new actor", function()
  local file

  before_each(function()
    file = folders.new() .. "/tally.lua"
    folders.write(file, APP)
  end)
  after_each(folders.remove)

  local function record_history(seed, storage, setup)
    local cluster <close> = testing.cluster { seed = seed, actors = { file, storage = storage }, setup = setup,
      node = { heartbeat_timeout = 2000 }, delays = { network = 5, sync = 1 } }
    local random, journals = require "phub.testing.random".new(seed), {}
    local function begin(node, life) node:run(begin_load, node.number .. "." .. life, cluster:now()) end
    local function collect(node) table.insert(journals, node:run(function() return table.concat(_G.JOURNAL) end)) end
    for _, node in ipairs(cluster) do begin(node, 0) end
    for round = 1, FAULTS do
      cluster:sleep(5000)
      local number, kind = random:between(1, 3), random:pick { "cut", "kill", "pause", "pause" }
      local node = cluster[number]
      cluster:cut({ number }, { number % 3 + 1, (number + 1) % 3 + 1, storage and "database" })
      if kind == "kill" then
        collect(node)
        node:kill()
        cluster:sleep(3000)
        cluster:heal()
        node:start()
        begin(node, round)
      elseif kind == "pause" then -- The node then wakes sleepers that others have taken over.
        node:pause()
        cluster:sleep(8000)
        node:resume()
        node:run(function() _G.READ_ALL() end)
        cluster:sleep(2000)
      else
        cluster:sleep(random:between(1000, 8000))
      end
      cluster:heal()
    end
    cluster:sleep(4000)
    for _, node in ipairs(cluster) do collect(node) end
    local counters = {}
    for _, journal in ipairs(journals) do history.parse(counters, journal:gmatch "[^\n]*\n") end
    return counters
  end

  for _, storage in ipairs { false, DATABASE } do
    local name = storage and "PostgreSQL" or "directories"

    it("is linearizable with " .. name, function()
      testing.seeds(size(3, 40), function(seed)
        assert(history.check(record_history(seed, storage or nil)) > 100)
      end)
    end)

    it("shows a stale read with " .. name .. " if replies skip the check of the fence", function()
      local problem
      for seed = 1, 5 do
        local ok, err = pcall(history.check, record_history(seed, storage or nil, skip_checks))
        problem = not ok and err
        if problem then break end
      end
      assert.matches("has to follow read", problem)
    end)
  end

  it("takes few round trips with directories", function()
    local one_way_ms, actors = 5, 60
    local cluster <close> = testing.cluster { actors = file, delays = { network = one_way_ms } }
    local function count_round_trips(token)
      return cluster[1]:run(function()
        local ms = 0
        for id = 1, actors do
          local began = core.now()
          assert(require "phub.actor" "tally"(id, { key = token }):increment(token))
          ms = ms + core.now() - began
          core.sleep(50)
        end
        return ms / actors / (2 * one_way_ms)
      end)
    end
    local new = count_round_trips "first"
    cluster:sleep(150000)
    local asleep = count_round_trips "second"
    assert(new < 3.6 and asleep < 2.55, ("%.2f for a new actor, %.2f for a sleeper"):format(new, asleep))
  end)
end)
