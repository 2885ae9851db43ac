-- A link ends a child that saves, or its callback, only if the linked process has ended for good or has crashed.
local phub = require "phub"
local testing = require "phub.testing"

local function setup()
  local process, gen_server = phub.process, phub.gen_server
  local server = {}
  function server.start(options) return gen_server.start_link(server, options) end
  function server.init(options)
    process.trap_exit(options.traps == true)
    return { total = options.saves and process.saved() or 0, saves = options.saves }
  end
  function server.handle_call(state, message)
    if type(message) == "table" then return process.link(message.link) end
    state.total = state.total + message
    if state.saves then assert(process.save(state.total)) end
    return state.total
  end
  function server.handle_cast(_, reason) process.exit(reason) end

  local worker = { id = "worker", start = { "server", "start", { { traps = true } } } }
  function server.start_tree()
    local sibling = { id = "sibling", start = worker.start }
    return phub.supervisor.start_link { strategy = "one_for_all", children = { sibling, worker } }
  end
  package.loaded.server = server
  assert(phub.start_link { hub_id = "h" })
end

local function start(id, node, fields, options)
  local spec = { id = id, start = { "server", "start", { options or {} } } }
  for key, value in pairs(fields) do spec[key] = value end
  assert(phub.start_child("h", spec, { awaitable = true }):await())
  assert(phub.migrate_child("h", id, node))
  return (assert(phub.get_pid("h", id)))
end

local function child_of(tree, id)
  for _, child in ipairs(assert(phub.supervisor.which_children(tree))) do
    if child.id == id then return child.pid end
  end
end

-- What the order is linked to. Each runs on the feed's node, and returns a pid.
local PATHS = {
  ["directly"] = function(feed) return feed end,
  ["through two processes"] = function(feed)
    for _ = 1, 2 do
      local previous = feed
      feed = phub.process.spawn(function()
        phub.process.link(previous)
        phub.process.sleep(math.huge)
      end)
    end
    return feed
  end,
  ["through a process that traps the signal and exits"] = function(feed)
    return phub.process.spawn(function()
      phub.process.trap_exit(true)
      phub.process.link(feed)
      phub.process.exit(phub.process.receive()[3])
    end)
  end,
  ["through a plain transient child"] = function(feed)
    local middle = start("middle", phub.node.self(), { restart = "transient" })
    assert(phub.gen_server.call(middle, { link = feed }))
    return middle
  end,
}

local function migrate(cluster) assert(phub.migrate_child("h", "feed", cluster.spare)) end
local function stop() assert(phub.stop_child("h", "feed", { awaitable = true }):await()) end
local function finish() assert(phub.cast("h", "feed", "shutdown")) end

-- What happens to the feed, from its node. `ends`: the order ends with it.
local EVENTS = {
  moves = { act = migrate },
  restarts = { act = function() assert(phub.restart_child("h", "feed")) end },
  sleeps = { feed = { durable = true, sleep_after = 8000 }, act = function() phub.process.sleep(10000) end },
  ["exits and is permanent"] = { act = finish },
  ["leaves with its hub"] = { act = function() assert(phub.stop "h") end },
  ["leaves with its node"] = { act = function() phub.node.stop() end },
  ["is stopped"] = { ends = true, act = stop },
  finishes = { ends = true, feed = { restart = "transient" }, act = finish },
}

--- The order's total after the event, or the code of the error.
local function play(event, path, options)
  local cluster <close> = testing.cluster { nodes = 3, delays = { network = 1 }, setup = setup }
  local home = cluster[options.is_remote and 2 or 1].name
  local names = { spare = cluster[3].name }
  local instance = cluster[1]:run(function()
    local target = path(start("feed", phub.node.self(), event.feed or {}))
    start("order", home, options.order or { durable = true, restart = "transient" }, { saves = options.saves })
    assert(phub.call("h", "order", 100))
    assert(phub.call("h", "order", { link = target }))
    local order = phub.get_pid("h", "order")
    phub.process.sleep(100)
    event.act(names, target)
    return order
  end)
  cluster:sleep(10000)
  return cluster[3]:run(function()
    local total, err = phub.call("h", "order", 0)
    assert(phub.get_pid("h", "order") ~= instance, "the signal has not arrived")
    return total or err.code
  end)
end

describe("a durable transient child", function()
  for event_name, event in pairs(EVENTS) do
    for path_name, path in pairs(PATHS) do
      local verb = event.ends and "ends" or "keeps its state"
      it(("%s if it is linked %s to a child that %s"):format(verb, path_name, event_name), function()
        local expected = event.ends and "no_child" or 100
        assert.equal(expected, play(event, path, { is_remote = false }))
        assert.equal(expected, play(event, path, { is_remote = true }))
      end)
    end
  end

  local TREE = { start = { "server", "start_tree" }, type = "supervisor" }
  local function to_worker(tree) return child_of(tree, "worker") end

  it("keeps its state if it is linked to a worker whose supervisor moves", function()
    assert.equal(100, play({ feed = TREE, act = migrate }, to_worker, { is_remote = true }))
  end)

  it("keeps its state if it is linked to a worker that its supervisor restarts", function()
    local function crash_sibling() phub.process.kill(child_of(phub.get_pid("h", "feed"), "sibling"), "kill") end
    local function exit(_, worker) phub.gen_server.cast(worker, "shutdown") end
    assert.equal(100, play({ feed = TREE, act = crash_sibling }, to_worker, {}))
    assert.equal(100, play({ feed = TREE, act = exit }, to_worker, {}))
  end)

  it("ends with a worker whose supervisor is stopped", function()
    assert.equal("no_child", play({ feed = TREE, act = stop }, to_worker, {}))
  end)

  it("ends with a process that has outlived a move, and then finishes", function()
    local function to_survivor(feed)
      return phub.process.spawn(function()
        phub.process.trap_exit(true)
        phub.process.link(feed)
        repeat until phub.process.receive() == "finish"
        phub.process.exit "shutdown"
      end)
    end
    local function act(names, survivor)
      migrate(names)
      phub.process.send(survivor, "finish")
    end
    assert.equal("no_child", play({ act = act }, to_survivor, {}))
  end)
end)

describe("the move of a linked child", function()
  it("does not end a temporary child that is durable, also with a brutal kill", function()
    local event = { feed = { shutdown = "brutal_kill" }, act = migrate }
    assert.equal(100, play(event, PATHS.directly, { order = { durable = true, restart = "temporary" } }))
  end)

  it("does not end a transient child that uses process.save", function()
    assert.equal(100, play(EVENTS.moves, PATHS.directly, { order = { restart = "transient" }, saves = true }))
  end)

  it("ends a plain transient child, as in OTP", function()
    assert.equal("no_child", play(EVENTS.moves, PATHS.directly, { order = { restart = "transient" } }))
  end)
end)

-- The order is in a callback when the signal arrives.
local function setup_busy(case)
  setup()
  local storage, saves = case.storage, case.kind.saves
  local order = {}
  function order.start() return phub.gen_server.start_link(order) end
  function order.init() return { total = saves and phub.process.saved() or 0 } end
  function order.handle_call(state, message)
    if message.link then return phub.process.link(message.link) end
    if message.sleep then phub.process.sleep(message.sleep) end
    if message.wait then phub.process.receive(function() return false end, message.wait) end
    state.total = state.total + message.add
    if saves then assert(phub.process.save(state.total)) end
    return state.total
  end
  function order.handle_cast(state, message) order.handle_call(state, message) end
  package.loaded.order = order
  local quorum = not storage and phub.strategy.partition_tolerance.static_quorum { quorum_size = 2 } or nil
  assert(phub.start_link { hub_id = "orders", storage = storage, partition_tolerance_strategy = quorum })
end

--- Sends the order a slow message that adds 1, then a cast that adds 10 and a call that adds 100.
--- Returns the replies to the calls with the final total, and the log.
local function play_busy(case)
  local function prepare() setup_busy(case) end
  local cluster <close> = testing.cluster { nodes = 3, delays = { network = 1 }, setup = prepare }
  local names = { spare = cluster[3].name }
  local home = cluster[case.is_remote and 2 or 1].name
  local instance = cluster[1]:run(function()
    local feed = start("feed", phub.node.self(), case.event.feed or {})
    local spec = { id = "o", start = { "order", "start" }, durable = case.kind.durable, exactly_once = case.kind.once }
    assert(phub.call("orders", spec, { add = 0 }, 20000))
    assert(phub.migrate_child("orders", "o", home))
    assert(phub.call("orders", "o", { link = feed }))
    return phub.get_pid("orders", "o")
  end)
  cluster[3]:run(function()
    local replies = {}
    package.loaded.order.replies = replies
    local function call(name, message)
      local reply, err = phub.call("orders", "o", message, 100000)
      replies[name] = reply or err.code
    end
    phub.process.spawn(call, "slow", { add = 1, [case.kind.pause or "wait"] = case.ms or 12000 })
    phub.process.sleep(50)
    assert(phub.cast("orders", "o", { add = 10 }))
    phub.process.spawn(call, "queued", { add = 100 })
    phub.process.sleep(50)
  end)
  cluster[1]:run(function() phub.process.spawn(case.event.act, names) end)
  cluster:sleep(40000)
  local outcome = cluster[3]:run(function()
    local replies = package.loaded.order.replies
    replies.total = phub.call("orders", "o", { add = 0 })
    assert(phub.get_pid("orders", "o") ~= instance, "the signal has not arrived")
    return replies
  end)
  return outcome, cluster:log()
end

local SAVERS = {
  ["a durable child"] = { durable = true },
  ["a child that uses process.save"] = { saves = true },
  ["a child with exactly_once"] = { durable = true, once = true },
  ["a child with exactly_once and a journal"] = { durable = true, once = true, pause = "sleep" },
}

for name, kind in pairs(SAVERS) do
  describe("the running callback of " .. name, function()
    local ALL = { slow = 1, queued = 111, total = 111 }

    for _, event in ipairs { "moves", "restarts", "sleeps", "leaves with its node" } do
      it("ends, and no message is lost, if a linked child " .. event, function()
        assert.same(ALL, (play_busy { kind = kind, event = EVENTS[event] }))
        assert.same(ALL, (play_busy { kind = kind, event = EVENTS[event], is_remote = true }))
      end)
    end

    it("ends with PostgreSQL too", function()
      assert.same(ALL, (play_busy { kind = kind, event = EVENTS.moves, storage = "postgresql://test" }))
    end)

    it("ends if both children are to move", function()
      local function act(names)
        phub.process.spawn(phub.migrate_child, "orders", "o", names.spare)
        migrate(names)
      end
      assert.same(ALL, (play_busy { kind = kind, event = { act = act } }))
    end)

    if not kind.pause then
      it("is cut off with a warning if it hangs, and the queued messages are kept", function()
        local outcome, log = play_busy { kind = kind, event = EVENTS.moves, ms = 1000000 }
        assert.same({ slow = "exit", queued = 110, total = 110 }, outcome)
        assert.matches("a callback has not ended in time", log)
      end)

      it("is cut off if the linked child crashes", function()
        local function crash() assert(phub.cast("h", "feed", "boom")) end
        assert.equal("exit", play_busy({ kind = kind, event = { act = crash } }).slow)
      end)
    end
  end)
end

describe("the running callback of a plain child", function()
  it("is cut off by the move of a linked child, as in OTP", function()
    assert.equal("exit", play_busy({ kind = {}, event = EVENTS.moves }).slow)
  end)
end)
