-- What links_spec.lua shares with its counterpart in spec/app.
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

local function describe_saver(name, kind)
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

return {
  setup = setup,
  start = start,
  migrate = migrate,
  stop = stop,
  EVENTS = EVENTS,
  play_busy = play_busy,
  describe_saver = describe_saver,
}
