-- What `phub why` says in simulated clusters, against what the children themselves have noted.
-- PHUB_SPEC_FULL=1: with 300 seeds.
-- quick: phub why
local testing = require "phub.testing"
local phub = require "phub"

local SEEDS = os.getenv "PHUB_SPEC_FULL" and 300 or 6

-- ---- on the nodes ----------------------------------------------------------------------------------------------------

-- A child that has started once fails from then on as its id says. Each node notes what has become of its own.
local function prepare()
  local process, node, truth = phub.process, phub.node.self(), {}
  package.loaded.truth = truth
  package.loaded.house = {
    start = function(id)
      local fate = truth.hard_times and id:match "^%a+"
      if fate == "dry" then
        truth[id] = { state = "backoff", reason = "no water on " .. node }
        return nil, truth[id].reason
      elseif fate == "hung" then
        truth[id] = { state = "starting" }
        process.sleep(math.huge)
      end
      truth[id] = { state = "running", started = os.time() }
      truth[id].pid = process.spawn_link(function() process.receive() end)
      return truth[id].pid
    end,
  }
end

local function start(ids, options)
  local specs = {}
  for i, id in ipairs(ids) do specs[i] = { id = id, start = { "house", "start", { id } } } end
  options = options or {}
  options.awaitable = true
  assert(assert(phub.start_children("h", specs, options)):await():format())
end

-- The children of this node end whose next start goes wrong.
local function hard_times()
  local truth = package.loaded.truth
  for id, it in pairs(truth) do
    if it.pid and not id:find "^well" then phub.process.kill(it.pid, "kill") end
  end
  truth.hard_times = true
end

local function truth_of(id)
  local it = package.loaded.truth[id]
  if it and it.pid and not phub.process.alive(it.pid) then return nil end
  return it and { node = phub.node.self(), state = it.state, reason = it.reason, started = it.started }
end

-- The answer, the same in words, and how long it took.
local function why(id)
  local began = phub.process.now()
  local answer = assert(require "phub.inspect.answers".why(id))[1]
  return answer, answer and require "phub.inspect.why".text(answer), phub.process.now() - began
end

-- ---- in the spec -----------------------------------------------------------------------------------------------------

-- options() are those of the hub.
local function cluster_of(nodes, options)
  return testing.cluster { nodes = nodes, setup = function()
    prepare()
    local all = options and options() or {}
    all.hub_id = "h"
    assert(phub.start_link(all))
  end }
end

local function says(node, id)
  local _, text, ms = node:run(why, id)
  assert.is_true(ms < 1000)
  return text
end

local function holder_of(cluster, id)
  for _, node in ipairs(cluster) do
    if node:run(truth_of, id) then return node, cluster[node.number % #cluster + 1] end
  end
end

describe("why a child does not run", function()
  it("is answered in time during faults, and is the truth on every node after them", function()
    local ids = { "well1", "well2", "well3", "dry1", "dry2", "hung1" }
    testing.seeds(SEEDS, function()
      local cluster <close> = cluster_of(3)
      cluster[1]:run(start, ids)
      cluster[1]:run(function()
        local asked = { times = 0 }
        package.loaded.asked = asked
        phub.process.spawn(function()
          for times = 1, math.maxinteger do
            local id = ids[times % #ids + 1]
            local answer, _, ms = why(id)
            if not answer or ms > 1000 then asked.wrong = ("%s: %s after %d ms"):format(id, answer, ms // 1) end
            asked.times = times
            phub.process.sleep(math.random(500))
          end
        end)
      end)
      cluster:faults { n = 8, kinds = { "cut", "kill", "pause", "slow", "stop" }, nodes = { 2, 3 } }
      cluster:settle()
      for _, node in ipairs(cluster) do node:run(hard_times) end
      for _ = 1, 4 do
        cluster:sleep(20500)
        for _, id in ipairs(ids) do
          for _, node in ipairs(cluster) do
            local answer = node:run(why, id)
            local holder = answer.nodes[1]
            assert.equal(1, #answer.nodes)
            local truth = cluster[tonumber(holder.node:match "%d+")]:run(truth_of, id)
            assert.is_true(math.abs((truth.started or 0) - (holder.started or 0)) <= 1)
            truth.started = holder.started
            assert.same(truth, holder)
            assert.equal(({ dry = "backoff", hung = "moving" })[id:match "^%a+"], answer.waiting)
            assert.equal(truth.reason, answer.reason)
          end
        end
      end
      local wrong, times = cluster[1]:run(function() return package.loaded.asked.wrong, package.loaded.asked.times end)
      assert.is_nil(wrong)
      assert.is_true(times > 100)
    end)
  end)

  it("is not taken for certain where the child's node does not answer", function()
    local cluster <close> = cluster_of(3)
    cluster[1]:run(start, { "well" })
    local holder, other = holder_of(cluster, "well")
    holder:pause()
    assert.equal(("runs on %s, as that node has last said: it does not answer now"):format(holder.name),
      says(other, "well"))
  end)

  it("is said of each of its instances", function()
    local cluster <close> = cluster_of(2, function()
      return { redundancy_strategy = phub.strategy.redundancy.replication { replication_factor = 2 } }
    end)
    cluster[1]:run(start, { "dry" })
    cluster[2]:run(hard_times)
    cluster:sleep(500)
    assert.matches("^runs on n1@%S+ since [%d-]+T[%d:]+[Z+-][%d:]*; fails on n2@%S+, and waits for its next start: " ..
      "no water on n2@", says(cluster[1], "dry"))
  end)

  it("is the lack of a quorum, where one cannot tell whether there is another child", function()
    local cluster <close> = cluster_of(3, function()
      return { partition_tolerance_strategy = phub.strategy.partition_tolerance.static_quorum { quorum_size = 2 } }
    end)
    cluster[1]:run(start, { "well1" })
    cluster:cut({ 1 }, { 2, 3 })
    cluster:sleep(60000)
    cluster[2]:run(start, { "well2" })
    assert.equal("waits for a quorum here, and may run beyond a cut", says(cluster[1], "well1"))
    assert.matches("cannot tell whether it should run: it has no quorum$", says(cluster[1], "well2"))
    assert.matches("^runs on n[23]@", says(cluster[2], "well1"))
    assert.is_nil(says(cluster[2], "nobody"))
  end)

  it("is never that there is no such child, on a node that joins", function()
    local cluster <close> = cluster_of(3)
    local new, said = cluster[3], {}
    new:kill()
    cluster[1]:run(start, { "well" })
    cluster:slow(200, 300)
    new:start()
    for _ = 1, 100 do
      said[assert(says(new, "well")):match "^%a+ %a+"] = true
      cluster:sleep(50)
    end
    assert.is_true(said["runs on"])
    assert.is_true(said["is not"])
  end)

  it("is its node, or the module that this one lacks, as a hub without children sees it", function()
    local cluster <close> = cluster_of(3, function()
      local runs_children = not phub.node.self():find "^n1@"
      return { distribution_strategy = phub.strategy.distribution.guided {}, runs_children = runs_children }
    end)
    local mapping = { well2 = { cluster[2].name }, well3 = { cluster[3].name } }
    cluster[1]:run(start, { "well2", "well3" }, { child_mapping = mapping })
    cluster[2]:kill()
    cluster[3]:run(function()
      package.loaded.house.start = nil
      phub.process.kill(package.loaded.truth.well3.pid, "kill")
    end)
    cluster:sleep(5000)
    assert.equal("may run on certain nodes only, and these are down, drained or without a quorum",
      says(cluster[1], "well2"))
    assert.equal("has no node that can start it: function_not_found: house.start", says(cluster[1], "well3"))
    cluster[3]:kill()
    cluster:sleep(5000)
    assert.matches("cannot tell whether it should run", says(cluster[1], "well4"))
  end)
end)
