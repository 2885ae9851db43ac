-- extra: a random suite
-- Durable children in simulated clusters: no answer is ever behind an earlier one, whatever happens to one node at a time.
-- PHUB_SPEC_FULL=1: with 500 seeds.
local testing = require "phub.testing"
local phub = require "phub"
local folders = require "spec.support.folders"

local SEEDS = os.getenv "PHUB_SPEC_FULL" and 500 or 10
local PLAYERS = 5

-- Adds points to each player again and again, until `over`. What was answered may never fall back.
local function play(players)
  local told = { calls = 0, wrong = {} }
  package.loaded.told = told
  for i = 1, players do
    local player = { id = "p" .. i, start = { "spec.support.scores", "start_player", { "p" .. i } }, durable = true }
    phub.process.spawn(function()
      local last = 0
      while not told.over do
        local answer = phub.call("scores", player, 1, 1000)
        if answer and answer.points <= last then
          table.insert(told.wrong, ("%s: %d after %d"):format(player.id, answer.points, last))
        end
        last = answer and answer.points or last
        told.calls = told.calls + (answer and 1 or 0)
        phub.process.sleep(math.random(200))
      end
    end)
  end
end

local function stop()
  local told = package.loaded.told
  told.over = true
  return told.wrong, told.calls
end

describe("a durable child", function()
  for _, kinds in ipairs { { "kill" }, { "kill", "stop", "slow" } } do
    it("never falls back behind what it has answered: " .. table.concat(kinds, ", "), function()
      testing.seeds(SEEDS, function()
        local cluster <close> = testing.cluster { nodes = 3, setup = { "spec.support.scores", "start" } }
        cluster[1]:run(play, PLAYERS)
        cluster:faults { n = 10, kinds = kinds, nodes = { 2 } }
        cluster:settle()
        cluster:sleep(2000)
        local wrong, calls = cluster[1]:run(stop)
        assert.same({}, wrong)
        assert.is_true(calls > 100)
      end)
    end)
  end

  it("keeps its state when alter_handover_state stops the instance", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = function()
      local picky = {}
      package.loaded.picky = picky
      function picky.start() return phub.gen_server.start_link(picky) end
      function picky.init() return 0 end
      function picky.handle_call(n) return n + 1, n + 1 end
      function picky.alter_handover_state(_, saved)
        if picky.has_refused then return saved end
        picky.has_refused = true
        return phub.gen_server.stopping "not now"
      end
      assert(phub.start_link { hub_id = "h" })
    end }
    local function add()
      return assert(phub.call("h", { id = "a", start = { "picky", "start" }, durable = true }, 1))
    end
    assert.equal(1, cluster[1]:run(add))
    cluster[1]:run(function() phub.process.kill((phub.get_pid("h", "a")), "kill") end)
    cluster:sleep(5000)
    assert.is_true(cluster[1]:run(function() return package.loaded.picky.has_refused end))
    assert.equal(2, cluster[1]:run(add))
  end)

  it("outlives the end of all nodes with a storage", function()
    finally(folders.remove)
    local folder = folders.new()
    local function begin() assert(phub.start_link { hub_id = "h", storage = folder .. "/" .. phub.node.self() }) end
    local function add()
      return assert(phub.call("h", { id = "a", start = { "spec.support.counter", "start" }, durable = true }, "add"))
    end
    local cluster <close> = testing.cluster { nodes = 3 }
    for count = 1, 2 do
      for _, node in ipairs(cluster) do node:run(begin) end
      cluster:settle()
      assert.equal(count, cluster[1]:run(add))
      for _, node in ipairs(cluster) do node:kill() end
      for _, node in ipairs(cluster) do node:start() end
    end
  end)
end)
