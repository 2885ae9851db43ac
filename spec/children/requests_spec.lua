-- Starts and stops of children that save, through members and observers.
local testing = require "phub.testing"
local phub = require "phub"

local OBSERVER = 4

local function setup(quorum)
  local process, counter = phub.process, {}
  function counter.start(mode) return phub.gen_server.start_link(counter, mode) end
  function counter.init(mode)
    local saves = mode ~= "durable" and mode ~= "plain" and mode ~= "hangs"
    local count = saves and process.saved() or 0
    if mode == "fails" then return nil, assert(process.save(99)) and "no database" end
    if mode == "slow" or mode == "hangs" then process.sleep(mode == "slow" and 3000 or math.huge) end
    return { count = count, saves = saves }
  end
  function counter.handle_call(state, amount)
    if state.saves then assert(process.save(state.count + amount)) end
    state.count = state.count + amount
    return state.count
  end
  function counter.spec(id, mode)
    return { id = id, start = { "counter", "start", { mode } }, durable = mode == "durable" or mode == "hangs" }
  end
  function counter.request(spec, timeout)
    return assert(phub.start_child("h", spec, { awaitable = true, check_existing = false, timeout = timeout }))
  end
  package.loaded.counter = counter
  local tolerance = phub.strategy.partition_tolerance
  assert(phub.start_link {
    hub_id = "h",
    runs_children = not phub.node.self():find "^n4@",
    partition_tolerance_strategy = quorum and tolerance.dynamic_quorum { quorum_size = 51 } or nil,
  })
end

local function add(id, amount, mode)
  local reply, err = phub.call("h", mode and package.loaded.counter.spec(id, mode) or id, amount)
  return reply or err.code
end

local function new_cluster(quorum)
  local cluster = testing.cluster { nodes = 0, timeout = 200000 }
  for _ = 1, OBSERVER do cluster:add():run(setup, quorum) end
  cluster:settle()
  assert.equal(1, cluster[1]:run(add, "first", 1, "durable"))
  cluster:settle()
  return cluster
end

-- Sends the requests without waiting, and then awaits them all.
local function request_all(id, mode, requests)
  local counter, futures = package.loaded.counter, {}
  for word in requests:gmatch "%a+" do
    futures[#futures + 1] = word == "start" and counter.request(counter.spec(id, mode)) or
      assert(phub.stop_child("h", id, { awaitable = true }))
  end
  for _, future in ipairs(futures) do future:await() end
end

for _, quorum in ipairs { false, true } do
  describe(quorum and "with a quorum" or "without a quorum", function()
    it("the requests of one node take effect in their order", function()
      local cluster <close> = new_cluster(quorum)
      for _, node in ipairs { 1, OBSERVER } do
        for _, mode in ipairs { "plain", "durable", "saves" } do
          for i, requests in ipairs { "stop start", "start stop start", "start stop start stop start", "start stop" } do
            for _, exists in ipairs { false, true } do
              local id = ("%s %d %d %s"):format(mode, node, i, exists)
              if exists then assert.equal(5, cluster[node]:run(add, id, 5, mode)) end
              cluster[node]:run(request_all, id, mode, requests)
              cluster:sleep(50)
              assert.equal(requests:find "start$" and 1 or "no_child", cluster[2]:run(add, id, 1), id)
            end
          end
        end
      end
    end)

    it("a saved value survives the withdrawal of its start", function()
      local cluster <close> = new_cluster(quorum)
      cluster[OBSERVER]:run(function()
        local counter = package.loaded.counter
        counter.request(counter.spec("c", "slow"), 4000)
      end)
      cluster:sleep(2500)
      cluster:cut({ OBSERVER }, { 1, 2, 3 })
      cluster:sleep(700)
      assert.equal(7, cluster[2]:run(add, "c", 7))
      cluster:sleep(2000)
      cluster:heal()
      cluster:sleep(20000)
      assert.equal(7, cluster[2]:run(add, "c", 0))
    end)

    it("a first init that saves and then fails leaves nothing behind", function()
      local cluster <close> = new_cluster(quorum)
      for _, node in ipairs { 1, OBSERVER } do
        assert.equal("start_failed", cluster[node]:run(add, "c" .. node, 1, "fails"))
        assert.equal(1, cluster[node]:run(add, "c" .. node, 1, "saves"))
      end
    end)

    it("restart_child corrects a spec whose init hangs", function()
      local cluster <close> = new_cluster(quorum)
      local function restart(mode)
        return phub.restart_child("h", package.loaded.counter.spec("first", mode), { timeout = 3000 }) or false
      end
      assert.is_false(cluster[1]:run(restart, "hangs"))
      assert.is_true(cluster[1]:run(restart, "durable"))
      assert.equal(1, cluster[1]:run(add, "first", 0))
    end)
  end)
end
