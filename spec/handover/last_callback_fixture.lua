-- What last_callback_spec.lua shares with its counterpart in spec/app.
local phub = require "phub"
local testing = require "phub.testing"

local function setup(options)
  local quorum = options.quorum or (options.exactly_once and not options.storage and { quorum_size = 2 })
  local till = {}
  function till.start() return phub.gen_server.start_link(till) end
  function till.init()
    phub.process.trap_exit(options.traps == true)
    return { payments = options.saves and phub.process.saved() or 0 }
  end
  function till.handle_call(state, ms)
    if ms == "count" then return state.payments end
    local _ <close> = setmetatable({}, { __close = function() till.ended_at = phub.process.now() end })
    if options.exactly_once then -- A sleep would begin a journal.
      phub.process.receive(function() return false end, ms)
    else
      phub.process.sleep(ms)
    end
    state.payments = state.payments + 1
    if options.saves then assert(phub.process.save(state.payments)) end
    return phub.node.self()
  end
  till.handle_cast = function(state, ms) till.handle_call(state, ms) end
  package.loaded.till = till
  assert(phub.start_link {
    hub_id = "h",
    storage = options.storage,
    migration_strategy = options.hot and phub.strategy.migration.hot_swap {} or nil,
    dsup_shutdown_timeout = options.stop_ms,
    partition_tolerance_strategy = quorum and phub.strategy.partition_tolerance.static_quorum(quorum) or nil,
  })
end

local Scene = {}
Scene.__index = Scene

--- The child runs on the first node. The second node has sent it a call that takes `ms`, and then a quick one.
local function begin(ms, options)
  local cluster = testing.cluster { nodes = 3, delays = { network = 1 }, setup = function() setup(options) end }
  cluster[1]:run(function()
    local spec = { id = "t", start = { "till", "start" }, durable = not options.saves, shutdown = options.shutdown,
      exactly_once = options.exactly_once }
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

function Scene:drain(timeout)
  return self.cluster[1]:run(function() return (phub.drain("h", { timeout = timeout })) end)
end

function Scene:holder() return self.cluster[3]:run(function() return phub.get_pid("h", "t").node end) end

--- The replies to the two calls, the number of payments, and the whole seconds for which the first callback went on.
function Scene:outcome()
  self.cluster:sleep(60000)
  local replies = self.cluster[2]:run(function() return package.loaded.till.replies end)
  local payments = self.cluster[2]:run(function() return (phub.call("h", "t", "count")) end)
  local ended_at = self.cluster[1]:run(function() return package.loaded.till.ended_at end)
  return { first = replies[1], second = replies[2], payments = payments, seconds = (ended_at - self.began) // 1000 }
end

local function it_ends_its_callback(kind, options, storage)
  local function with(more)
    more.storage = storage or nil
    for key, value in pairs(options) do more[key] = value end
    return more
  end

  it(kind .. " ends its callback before it moves, and leaves the next message to the new instance", function()
    local scene <close> = begin(40500, with { shutdown = 1000 })
    scene:migrate()
    local outcome = scene:outcome()
    assert.same({ scene.cluster[1].name, scene.cluster[2].name }, { outcome.first, outcome.second })
    assert.equal(2, outcome.payments)
    assert.not_matches("warn", scene.cluster:log())
  end)

  it(kind .. " ends its callback before its node leaves", function()
    local scene <close> = begin(25500, with {})
    scene:leave()
    local outcome = scene:outcome()
    assert.same({ scene.cluster[1].name, 2 }, { outcome.first, outcome.payments })
  end)
end

local function it_is_interrupted(kind, options)
  it(("is interrupted when a drain times out (%s)"):format(kind), function()
    local scene <close> = begin(math.huge, options)
    local result = scene:drain(20000)
    assert.same({ 1, 0, 0 }, { result.moved + result.forced, result.kept, result.down or 0 })
    if not options.exactly_once then assert.equal(1, result.forced) end
    local outcome = scene:outcome()
    assert.same({ "exit", 1 }, { outcome.first, outcome.payments })
    assert.is_true(outcome.seconds >= 20)
  end)
end

return { begin = begin, it_ends_its_callback = it_ends_its_callback, it_is_interrupted = it_is_interrupted }
