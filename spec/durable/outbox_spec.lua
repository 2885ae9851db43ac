-- Nothing that a durable server sends overtakes the states of its earlier callbacks.
local testing = require "phub.testing"
local phub = require "phub"

local ROUND_TRIP_MS = 200

-- On each node. The durable `sender` counts "note" casts in its state, and runs the actions that other requests name.
-- All that it causes is recorded in `seen`, by the plain child `witness`, on the sender's node.
local function setup()
  local gen_server, process = phub.gen_server, phub.process
  local seen, sender, witness, actions = {}, {}, {}, {}
  local function see(_, what)
    seen[#seen + 1] = { what = what, at = process.now() }
    return nil
  end
  function witness.start() return gen_server.start_link(witness) end
  function witness.init() return {} end
  witness.handle_cast, witness.handle_info = see, see
  function witness.handle_call(_, what) return see(nil, what) or true end

  local function witness_pid() return (assert(phub.get_pid("h", "witness"))) end
  function actions.send() return process.send(witness_pid(), "send") end
  function actions.named() return process.send("witness", "named") end
  function actions.cast() return gen_server.cast(witness_pid(), "cast") end
  function actions.call() return gen_server.call(witness_pid(), "call") end
  function actions.hub_send() return phub.send("h", "witness", "hub_send") end
  function actions.hub_cast() return phub.cast("h", { id = "witness", start = { "witness", "start" } }, "hub_cast") end
  function actions.hub_call() return phub.call("h", "witness", "hub_call") end
  function actions.publish() return phub.topic.publish("news", "publish") end
  function actions.spawn() return process.spawn(function() see(nil, "spawn") end) end
  function actions.send_after() return process.send_after(0, witness_pid(), "send_after") end
  function actions.start() return gen_server.start { init = function() return see(nil, "start") or {} end } end
  local function job(name)
    return { id = name, restart = "temporary", start = function() return see(nil, name) or process.spawn(os.time) end }
  end
  function actions.supervisor() return phub.supervisor.start_link { children = { job "supervisor" } } end
  function actions.supervised() return phub.supervisor.start_child("supervisor", job "supervised") end
  function actions.timer() return gen_server.timer("timer", 0) end
  function actions.flood()
    for _ = 1, 200 do assert(phub.topic.publish("unheard", ("x"):rep(50000))) end
    return true
  end
  function actions.fill()
    seen.refusal = select(2, process.send(seen.deaf, ("x"):rep(500000), 0))
    return true
  end
  function actions.stop() return gen_server.stopping "normal" end

  function sender.start() return gen_server.start_link(sender) end
  function sender.init() return { notes = 0 } end
  function sender.handle_call(state) return state.notes end
  function sender.handle_info(_, message) see(nil, message[2]) end
  function sender.handle_cast(state, request)
    if request == "note" then
      state.notes = state.notes + 1
      return
    end
    local result
    for _, name in ipairs(request) do result = assert(actions[name]()) end
    seen.returned_at = process.now()
    return request[#request] == "stop" and result or nil
  end
  package.loaded.sender, package.loaded.witness, package.loaded.seen = sender, witness, seen
  assert(phub.start_link { hub_id = "h" })
end

local function start_children()
  local specs = {
    { id = "sender", start = { "sender", "start" }, durable = true, restart = "transient" },
    { id = "witness", start = { "witness", "start" } },
  }
  for _, spec in ipairs(specs) do
    assert(assert(phub.start_child("h", spec, { awaitable = true })):await():format())
    assert(phub.migrate_child("h", spec.id, phub.node.self()))
  end
  local witness = phub.get_pid("h", "witness")
  assert(phub.process.register("witness", witness))
  phub.process.spawn(function()
    local seen = package.loaded.seen
    assert(phub.process.register("supervisor", assert(phub.supervisor.start_link {})))
    assert(phub.topic.subscribe "news")
    while true do
      if phub.process.receive()[1] == "topic" then seen[#seen + 1] = { what = "publish", at = phub.process.now() } end
    end
  end)
  assert(phub.call("h", "sender", "notes"))
end

local function new_cluster()
  local cluster = testing.cluster { nodes = 3, setup = setup }
  cluster[1]:run(start_children)
  cluster:settle()
  cluster:slow(ROUND_TRIP_MS / 2, ROUND_TRIP_MS / 2)
  return cluster
end

-- Casts the requests, and returns what was seen and when, in ms from now; and when the last callback returned.
local function observe(ms, ...)
  local seen, began = package.loaded.seen, phub.process.now()
  for i = #seen, 1, -1 do seen[i] = nil end
  for _, request in ipairs { ... } do assert(phub.cast("h", "sender", request)) end
  phub.process.sleep(ms)
  local names, delays = {}, {}
  for i, event in ipairs(seen) do names[i], delays[i] = event.what, event.at - began end
  return names, delays, seen.returned_at - began
end

describe("what a durable server causes", function()
  local AT_ONCE = { "send", "named", "cast", "hub_send", "hub_cast", "publish", "spawn", "timer" }
  local WAITING = { "call", "hub_call", "send_after", "start", "supervisor", "supervised" }

  for _, names in ipairs { AT_ONCE, WAITING } do
    for _, name in ipairs(names) do
      it("waits for the state of an earlier callback: " .. name, function()
        local cluster <close> = new_cluster()
        local seen, delays, returned = cluster[1]:run(observe, 1000, "note", { name })
        assert.same({ name }, seen)
        assert.is_true(delays[1] >= ROUND_TRIP_MS, delays[1])
        assert.equal(names == AT_ONCE, returned < ROUND_TRIP_MS)

        seen, delays = cluster[1]:run(observe, 1000, { name })
        assert.same({ name }, seen)
        assert.equal(name == "timer", delays[1] >= ROUND_TRIP_MS) -- a timer is a part of the state
      end)
    end
  end

  it("keeps its order", function()
    local cluster <close> = new_cluster()
    local seen = cluster[1]:run(observe, 2000,
      "note", { "send", "hub_cast" }, "note", { "cast", "call", "named" }, { "hub_send" })
    assert.same({ "send", "hub_cast", "cast", "call", "named", "hub_send" }, seen)
  end)

  it("makes the sender wait once too much is held", function()
    local cluster <close> = new_cluster()
    local seen, _, returned = cluster[1]:run(observe, 2000, "note", { "flood", "send" })
    assert.same({ "send" }, seen)
    assert.is_true(returned >= ROUND_TRIP_MS)
  end)

  it("obeys the flow control of a receiver on another node", function()
    local cluster <close> = new_cluster()
    cluster[2]:run(function()
      phub.process.register("deaf", phub.process.spawn(phub.process.sleep, math.huge))
    end)
    assert.equal("busy", cluster[1]:run(function(name)
      local seen = package.loaded.seen
      seen.deaf = { "deaf", name }
      for _ = 1, 1000 do
        assert(phub.cast("h", "sender", "note") and phub.cast("h", "sender", { "fill" }))
        phub.process.sleep(10)
        if seen.refusal then return seen.refusal.code end
      end
    end, cluster[2].name))
  end)

  it("arrives before the news of the server's end", function()
    local cluster <close> = new_cluster()
    assert.same({ "send" }, cluster[1]:run(function()
      assert(phub.process.unregister "witness" and phub.process.register "witness")
      assert(phub.process.monitor((phub.get_pid("h", "sender"))))
      assert(phub.cast("h", "sender", "note") and phub.cast("h", "sender", { "send", "named", "stop" }))
      assert("named" == phub.process.receive(1000) and "DOWN" == phub.process.receive(1000)[1])
      return { package.loaded.seen[1].what }
    end))
  end)

  it("is dropped with an instance whose state is never committed", function()
    local function setup_with_quorum()
      assert(phub.stop "h")
      local quorum = phub.strategy.partition_tolerance.static_quorum { quorum_size = 2 }
      assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = quorum })
    end
    local cluster <close> = testing.cluster { nodes = 0 }
    for _ = 1, 3 do
      local node = cluster:add()
      node:run(setup)
      node:run(setup_with_quorum)
    end
    cluster:sleep(9000)
    cluster[1]:run(start_children)
    cluster:settle()
    cluster:cut({ 1 }, { 2, 3 })
    assert.same({}, (cluster[1]:run(observe, 20000, "note", { "publish", "spawn", "timer" })))
    cluster:heal()
    cluster:sleep(20000)
    assert.equal(0, cluster[1]:run(function() return #package.loaded.seen end))
    assert.equal(0, cluster[1]:run(function() return assert(phub.call("h", "sender", "notes")) end))
  end)
end)
