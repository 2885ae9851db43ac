-- A move lets the running callback of a durable server end, also if the server does not trap exits.
local phub = require "phub"
local testing = require "phub.testing"

local function setup(options)
  local till = {}
  function till.start() return phub.gen_server.start_link(till) end
  function till.init() return { payments = 0 } end
  function till.handle_call(state, ms)
    if ms == "count" then return state.payments end
    local _ <close> = setmetatable({}, { __close = function() till.ended_at = phub.process.now() end })
    phub.process.sleep(ms)
    state.payments = state.payments + 1
    return phub.node.self()
  end
  till.handle_cast = function(state, ms) till.handle_call(state, ms) end
  package.loaded.till = till
  assert(phub.start_link {
    hub_id = "h",
    storage = options.storage,
    dsup_shutdown_timeout = options.stop_ms,
    partition_tolerance_strategy = options.quorum and phub.strategy.partition_tolerance.static_quorum(options.quorum),
  })
end

local Scene = {}
Scene.__index = Scene

--- The child runs on the first node. The second node has sent it a call that takes `ms`, and then a quick one.
local function begin(ms, options)
  local cluster = testing.cluster { nodes = 3, delays = { network = 1 }, setup = function() setup(options) end }
  cluster[1]:run(function()
    local spec = { id = "t", start = { "till", "start" }, durable = true, shutdown = options.shutdown or "infinity" }
    assert(phub.call("h", spec, "count", 20000))
    assert(phub.migrate_child("h", "t", phub.node.self()))
  end)
  cluster:settle()
  cluster[2]:run(function()
    local replies = {}
    package.loaded.till.replies = replies
    for i, length in ipairs { ms, 0 } do
      phub.process.spawn(function()
        local reply, err = phub.call("h", "t", length, 100000)
        replies[i] = reply or err.code
      end)
    end
  end)
  cluster:sleep(50)
  return setmetatable({ cluster = cluster, began = cluster:now() }, Scene)
end

function Scene:__close() self.cluster:close() end

function Scene:migrate()
  self.cluster[2]:run(function() phub.process.spawn(phub.migrate_child, "h", "t", phub.node.self()) end)
  self.cluster:sleep(50)
end

function Scene:leave() self.cluster[1]:run(function() phub.process.spawn(phub.node.stop) end) end

--- The replies to the two calls, the number of payments, and the whole seconds for which the first callback went on.
function Scene:outcome()
  self.cluster:sleep(20000)
  local replies = self.cluster[2]:run(function() return package.loaded.till.replies end)
  local payments = self.cluster[2]:run(function() return (phub.call("h", "t", "count")) end)
  local ended_at = self.cluster[1]:run(function() return package.loaded.till.ended_at end)
  return { first = replies[1], second = replies[2], payments = payments, seconds = (ended_at - self.began) // 1000 }
end

for name, storage in pairs { ["in memory"] = false, ["with PostgreSQL"] = "postgresql://test" } do
  describe("a durable server " .. name, function()
    it("ends its callback before it moves, and leaves the next message to the new instance", function()
      local scene <close> = begin(8500, { storage = storage or nil })
      scene:migrate()
      local expected = { first = scene.cluster[1].name, second = scene.cluster[2].name, payments = 2, seconds = 8 }
      assert.same(expected, scene:outcome())
    end)

    it("ends its callback before its node leaves", function()
      local scene <close> = begin(8500, { storage = storage or nil })
      scene:leave()
      local outcome = scene:outcome()
      assert.same({ scene.cluster[1].name, 2 }, { outcome.first, outcome.payments })
    end)

    it("that hangs leaves half of a short stop for the handover, also if the stop begins later", function()
      local scene <close> = begin(math.huge, { storage = storage or nil, stop_ms = 6000 })
      scene:migrate()
      scene:leave()
      local outcome = scene:outcome()
      assert.same({ "exit", 1, 2 }, { outcome.first, outcome.payments, outcome.seconds })
      assert.not_matches("not everything could be handed over", scene.cluster:log())
    end)

    it("that hangs does not delay stop_child", function()
      local scene <close> = begin(math.huge, { storage = storage or nil })
      scene:migrate()
      scene.cluster[2]:run(function() assert(phub.stop_child("h", "t")) end)
      assert.equal(0, scene:outcome().seconds)
    end)
  end)
end

describe("a callback that does not end", function()
  for shutdown, seconds in pairs { infinity = 10, [30000] = 10, [3000] = 3, brutal_kill = 0 } do
    it(("delays the move by %d s with shutdown = %s"):format(seconds, shutdown), function()
      local scene <close> = begin(math.huge, { shutdown = shutdown })
      scene:migrate()
      assert.same({ first = "exit", second = scene.cluster[2].name, payments = 1, seconds = seconds }, scene:outcome())
      assert.equal(seconds > 0, scene.cluster:log():find "child t moves from its last commit" ~= nil)
    end)
  end

  it("ends as soon as its node has lost the quorum", function()
    local scene <close> = begin(math.huge, { quorum = { quorum_size = 2, leases = false } })
    scene:migrate()
    scene.cluster[2]:kill()
    scene.cluster[3]:kill()
    repeat scene.cluster:sleep(100) until scene.cluster[1]:run(function() return phub.is_partitioned "h" end)
    scene.cluster:sleep(100)
    assert.is_true(scene.cluster:now() - scene.began < 9000)
    assert.is_number(scene.cluster[1]:run(function() return package.loaded.till.ended_at end))
  end)
end)
