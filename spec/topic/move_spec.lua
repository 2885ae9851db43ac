-- skip: valgrind (simulated clusters take too long)
-- Subscribers that move with their state, in simulated clusters.
local testing = require "phub.testing"
local phub = require "phub"

local SEEDS = os.getenv "PHUB_SPEC_FULL" and 100 or 6
local CHILDREN = 8

-- Each child checks that the numbers of each publisher follow one another. Odd children subscribe in `init`.
local function setup(case)
  local tally = {}
  package.loaded.tally = tally
  function tally.start(i) return phub.gen_server.start_link(tally, i) end
  function tally.init(i)
    if i % 2 == 1 then phub.topic.subscribe("numbers", { info = i }) end
    return { last = {}, wrong = {}, missed = 0 }
  end
  function tally.handle_call(state, i)
    if i and i % 2 == 0 then phub.topic.subscribe("numbers", { info = i }) end
    return state
  end
  function tally.handle_info(state, message)
    if message[1] == "topic_missed" then
      state.missed = state.missed + message[3]
      return
    end
    local from, n = table.unpack(message[3])
    local last = state.last[from] or 0
    if n ~= last + 1 then table.insert(state.wrong, ("%s: %d after %d"):format(from, n, last)) end
    state.last[from] = n
    -- This leaves messages unread. A durable child may be stopped inside a callback, and is then told of a loss.
    if not case.durable then phub.process.sleep(math.random(0, 1)) end
  end
  local strategy = phub.strategy.migration[case.strategy] { handover = case.handover }
  assert(phub.start_link { hub_id = "h", migration_strategy = strategy })
end

local function start_children(count, durable)
  for i = 1, count do
    assert(phub.call("h", { id = "t" .. i, start = { "tally", "start", { i } }, durable = durable }, i))
  end
end

local function start_publishing()
  local feed = { n = 0 }
  package.loaded.feed = feed
  feed.pid = phub.process.spawn(function()
    while true do
      feed.n = feed.n + 1
      phub.topic.publish("numbers", { phub.node.self(), feed.n })
      phub.process.sleep(math.random(2, 8))
    end
  end)
end

local function stop_publishing()
  phub.process.kill(package.loaded.feed.pid, "kill")
  return package.loaded.feed.n
end

local function states(count)
  local all = {}
  for i = 1, count do all[i] = assert(phub.call("h", "t" .. i, false)) end
  return all
end

local function subscriber_infos()
  local infos = {}
  for _, info in pairs(phub.topic.subscribers "numbers") do infos[#infos + 1] = info end
  table.sort(infos)
  return infos
end

local CASES = {
  { name = "hot_swap", strategy = "hot_swap", handover = true },
  { name = "cold_swap", strategy = "cold_swap", handover = true },
  { name = "durable", strategy = "cold_swap", durable = true },
  { name = "durable with handover", strategy = "hot_swap", handover = true, durable = true },
}

local function begin(case)
  local cluster = testing.cluster { nodes = 3 }
  for _, node in ipairs(cluster) do node:run(setup, case) end
  cluster:settle()
  cluster[1]:run(start_children, CHILDREN, case.durable)
  cluster:sleep(100)
  return cluster
end

describe("a subscriber that moves", function()
  for _, case in ipairs(CASES) do
    it("gets each message once and in order: " .. case.name, function()
      testing.seeds(SEEDS, function()
        local cluster <close> = begin(case)
        for i = 1, 2 do cluster[i]:run(start_publishing) end
        cluster:sleep(100)
        cluster[3]:stop()
        cluster:add():run(setup, case)
        cluster:sleep(1500)
        cluster[4]:stop()
        cluster:sleep(100)
        local last = {}
        for i = 1, 2 do last[cluster[i].name] = cluster[i]:run(stop_publishing) end
        cluster:sleep(3000)
        for _, state in ipairs(cluster[1]:run(states, CHILDREN)) do
          assert.same({ last = last, wrong = {}, missed = 0 }, state)
        end
        assert.same({ 1, 2, 3, 4, 5, 6, 7, 8 }, cluster[1]:run(subscriber_infos))
      end)
    end)
  end

  it("is not told of missing messages when it is durable and moves twice without a callback in between", function()
    local cluster <close> = begin(CASES[3])
    cluster[3]:stop()
    cluster[3]:start()
    cluster[3]:run(setup, CASES[3])
    cluster:settle()
    cluster:sleep(3000)
    assert.is_not_nil(next(cluster[3]:run(function() return phub.process_list("h", "local") end)))
    for _, state in ipairs(cluster[1]:run(states, CHILDREN)) do assert.equal(0, state.missed) end
  end)

  it("is told that messages may be missing when it is durable and its node is killed", function()
    local cluster <close> = begin(CASES[3])
    cluster[1]:run(start_publishing)
    cluster:sleep(100)
    cluster[3]:kill()
    cluster:sleep(2000)
    cluster[1]:run(stop_publishing)
    local told = 0
    for _, state in ipairs(cluster[1]:run(states, CHILDREN)) do
      assert.is_true(state.missed > 0 or #state.wrong == 0)
      told = told + state.missed
    end
    assert.is_true(told > 0)
    assert.same({ 1, 2, 3, 4, 5, 6, 7, 8 }, cluster[1]:run(subscriber_infos))
  end)

  it("is told that messages may be missing when a node does not answer", function()
    local cluster <close> = begin(CASES[1])
    local silent = cluster:add()
    cluster:sleep(100)
    silent:pause()
    for i = 2, 3 do cluster[i]:stop() end
    cluster:sleep(3000)
    local missed = 0
    for _, state in ipairs(cluster[1]:run(states, CHILDREN)) do missed = missed + state.missed end
    assert.is_true(missed > 0)
  end)
end)

describe("a subscriber whose move is delayed or repeated", function()
  local function gap_free(count) return { last = count, gaps = 0, missed = 0 } end

  -- `counter.opening` delays the starts on a node, and `counter.failures` makes so many fail.
  local function start_hub(strategy)
    local counter = { failures = 0 }
    package.loaded.counter = counter
    function counter.start()
      counter.failures = counter.failures - 1
      if counter.failures >= 0 then return nil, "busy" end
      if counter.opening then phub.process.sleep(counter.opening) end
      return phub.gen_server.start_link(counter)
    end
    function counter.init()
      phub.topic.subscribe("numbers", { info = "online" })
      return { last = 0, gaps = 0, missed = 0 }
    end
    function counter.handle_call(state, info)
      if info then phub.topic.subscribe("numbers", { info = info }) end
      return state
    end
    function counter.handle_cast(_, ms) phub.process.sleep(ms) end
    function counter.handle_info(state, message)
      if message[1] == "topic_missed" then
        counter.was_told = true
        state.missed = state.missed + message[3]
        return
      end
      if message[3] ~= state.last + 1 then state.gaps = state.gaps + 1 end
      state.last = message[3]
    end
    assert(phub.start_link { hub_id = "h", migration_strategy = phub.strategy.migration[strategy] { handover = true } })
  end

  local function start_cluster(options)
    local cluster = testing.cluster { nodes = options.nodes or 2, delays = { network = options.delay or 1 } }
    for i = 1, options.hubs or #cluster do cluster[i]:run(start_hub, options.strategy or "cold_swap") end
    cluster:settle()
    cluster[2]:run(function(durable)
      assert(phub.call("h", { id = "c", start = { "counter", "start" }, durable = durable }, false))
      assert(phub.migrate_child("h", "c", phub.node.self()))
    end, options.durable)
    cluster:sleep(100)
    return cluster
  end

  local function publish(count, pause)
    phub.process.spawn(function()
      for i = 1, count do
        phub.topic.publish("numbers", i)
        phub.process.sleep(pause)
      end
    end)
  end
  local function move_here() phub.process.spawn(phub.migrate_child, "h", "c", phub.node.self()) end
  local function set(key, value) package.loaded.counter[key] = value end
  local function state() return assert(phub.call("h", "c", false)) end

  for _, durable in ipairs { false, true } do
    it("misses nothing during a start of 25 s" .. (durable and ", if it is durable" or ""), function()
      local cluster <close> = start_cluster { durable = durable }
      cluster[1]:run(set, "opening", 25000)
      cluster[1]:run(publish, 100, 300)
      cluster[1]:run(move_here)
      cluster:sleep(31000)
      assert.same(gap_free(100), cluster[1]:run(state))
    end)
  end

  for _, trouble in ipairs { { "failures", 3 }, { "opening", 25000 } } do
    it("misses nothing when its node leaves long before it runs again: " .. trouble[1], function()
      local cluster <close> = start_cluster {}
      cluster[1]:run(set, table.unpack(trouble))
      cluster[1]:run(publish, 300, 100)
      cluster:sleep(500)
      cluster[2]:stop()
      cluster:sleep(31000)
      assert.same(gap_free(300), cluster[1]:run(state))
    end)
  end

  it("misses nothing when it moves on while a slow node delays its last move", function()
    local cluster <close> = start_cluster { nodes = 3, hubs = 2 }
    cluster[1]:run(publish, 200, 5)
    cluster:sleep(100)
    cluster[3]:pause()
    for _, i in ipairs { 1, 2, 1 } do
      cluster[i]:run(move_here)
      cluster:sleep(100)
    end
    cluster[3]:resume()
    cluster:sleep(3000)
    assert.same(gap_free(200), cluster[1]:run(state))
  end)

  it("is told of an interrupted callback after its next move, if it has not read the notice before", function()
    local cluster <close> = start_cluster { durable = true }
    cluster[1]:run(publish, 100, 10)
    cluster[1]:run(function()
      assert(phub.cast("h", "c", 1000)) -- the restart interrupts this callback
      assert(phub.cast("h", "c", 300)) -- this one keeps the second instance busy until it moves
      phub.process.sleep(100)
      assert(phub.restart_child("h", "c"))
      assert(phub.migrate_child("h", "c", phub.node.self()))
    end)
    cluster:sleep(3000)
    assert.same({ last = 100, gaps = 0, missed = 1 }, cluster[1]:run(state))
    assert.is_true(cluster[1]:run(function() return package.loaded.counter.was_told end))
  end)

  it("is not told of a gap when it restarts between callbacks and then moves", function()
    local cluster <close> = start_cluster { durable = true }
    cluster[1]:run(publish, 100, 10)
    cluster[1]:run(function()
      phub.process.sleep(100)
      assert(phub.restart_child("h", "c"))
      assert(phub.cast("h", "c", 300))
      assert(phub.migrate_child("h", "c", phub.node.self()))
    end)
    cluster:sleep(3000)
    assert.same(gap_free(100), cluster[1]:run(state))
  end)

  it("is not told of a gap when a node connects during its move", function()
    for after = 0, 15 do
      local cluster <close> = start_cluster { delay = 2 }
      cluster[1]:run(function()
        phub.process.spawn(function()
          phub.process.sleep(10)
          phub.migrate_child("h", "c", phub.node.self())
        end)
      end)
      cluster:sleep(after * 2)
      cluster:add()
      cluster:sleep(3000)
      assert.same(gap_free(0), cluster[1]:run(state))
    end
  end)

  it("keeps the info that it has set after init", function()
    local cluster <close> = start_cluster { strategy = "hot_swap" }
    cluster[1]:run(function() assert(phub.call("h", "c", "away")) end)
    for i = 1, 2 do
      cluster[i]:run(move_here)
      cluster:sleep(1000)
      assert.same({ "away" }, cluster[1]:run(subscriber_infos))
    end
  end)
end)

describe("a subscriber that traps exits", function()
  for _, strategy in ipairs { "hot_swap", "cold_swap" } do
    it("handles an unread message in only one instance: " .. strategy, function()
      local cluster <close> = testing.cluster { nodes = 2, delays = { network = 15 }, setup = function()
        local clerk = { handle_call = function() end }
        function clerk.start() return phub.gen_server.start_link(clerk) end
        function clerk.init()
          phub.process.trap_exit(true)
          return { phub.topic.subscribe "orders" }
        end
        function clerk.handle_cast() phub.process.sleep(1000) end -- the request for the state arrives first
        function clerk.handle_info(_, message) phub.process.send(message[3], "shipped") end
        package.loaded.clerk = clerk
        local migration = phub.strategy.migration[strategy] { handover = true }
        assert(phub.start_link { hub_id = "h", migration_strategy = migration })
      end }
      assert.equal(1, cluster[1]:run(function(names)
        local me = phub.process.self()
        phub.call("h", { id = "a", start = { "clerk", "start" } }, "start")
        assert(phub.cast("h", "a", "work"))
        phub.process.spawn(function()
          phub.process.sleep(500)
          phub.topic.publish("orders", me)
        end)
        assert(phub.migrate_child("h", "a", phub.get_pid("h", "a").node == names[1] and names[2] or names[1]))
        local shipped = 0
        while phub.process.receive(2000) do shipped = shipped + 1 end
        return shipped
      end, { cluster[1].name, cluster[2].name }))
    end)
  end
end)
