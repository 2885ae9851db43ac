-- A table that is in several places of a server's state is still one table in the next instance.
local folders = require "spec.support.folders"
local graphs = require "spec.support.graphs"
local phub = require "phub"
local simulated_command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"
local SLEEP_MS, EXPIRY_MS = 2000, 300000
local SHARED, SPLIT = "{a={},b=#2,}", "{a={},b={},}"

local SAVERS = {
  graphs.spec("durable", "whole", { durable = true, sleep_after = SLEEP_MS }),
  graphs.spec("versioned", "versioned", { durable = true }),
  graphs.spec("callbacks", "callbacks", { durable = true }),
  graphs.spec("once", "whole", { durable = true, exactly_once = true, sleep_after = SLEEP_MS }),
  graphs.spec("explicit", "explicit"),
}
local MOVERS = { graphs.spec("plain", "versioned"), graphs.spec("plain callbacks", "callbacks") }

local function new_cluster(options)
  local folder = folders.new_in_memory()
  local swap, has_database = options.swap or "hot_swap", options.has_database
  local nodes = options.nodes or 3
  return testing.cluster { nodes = nodes, seed = options.seed, setup = function()
    local tolerance = phub.strategy.partition_tolerance
    local quorum = tolerance.static_quorum { quorum_size = nodes // 2 + 1, startup_confirm = true }
    assert(phub.start_link {
      hub_id = "h",
      storage = has_database and "postgresql://db" or folder .. "/" .. phub.node.self():match "%d+",
      migration_strategy = phub.strategy.migration[swap] { handover = true },
      partition_tolerance_strategy = not has_database and quorum or nil,
      dsup_max_restarts = 1000,
    })
  end }
end

local function call(spec, request) return assert(phub.call("h", spec, request or {}, 60000)) end

local function crash(spec)
  call(spec)
  phub.process.kill(assert(phub.get_pid("h", spec.id)), "kill")
end

local function fetch(spec) assert(phub.migrate_child("h", spec.id, phub.node.self())) end

describe("a table in several places of a state", function()
  after_each(folders.remove)

  for _, has_database in ipairs { false, true } do
    it("stays one in random graphs, with " .. (has_database and "a database" or "directories"), function()
      testing.seeds(3, function(seed)
        local swap = seed % 2 == 0 and "hot_swap" or "cold_swap"
        local cluster <close> = new_cluster { seed = seed, swap = swap, has_database = has_database }
        local expected, shared = {}, 0
        local function change_and(specs, event)
          for _, spec in ipairs(specs) do
            local request = { seed = math.random(1 << 40), count = math.random(12), attach = math.random(4) == 1 }
            expected[spec.id] = cluster[math.random(3)]:run(call, spec, request)
            if expected[spec.id]:find "#" then shared = shared + 1 end
          end
          event(specs)
          for _, spec in ipairs(specs) do assert.equal(expected[spec.id], cluster[1]:run(call, spec), spec.id) end
        end
        local function on_each(action)
          return function(specs)
            for _, spec in ipairs(specs) do cluster[math.random(3)]:run(action, spec) end
          end
        end
        for _ = 1, 3 do
          change_and(SAVERS, on_each(crash))
          change_and(SAVERS, function() cluster:sleep(3 * SLEEP_MS) end)
          change_and(SAVERS, on_each(fetch))
          change_and(MOVERS, on_each(fetch))
        end
        change_and(SAVERS, function()
          for _, node in ipairs(cluster) do node:kill() end
          for _, node in ipairs(cluster) do node:start() end
        end)
        assert.is_true(shared > 20, shared)
        assert.is_nil(cluster:log():match "[^\n]*another place[^\n]*")
      end, SEED)
    end)
  end

  it("is saved when a callback changes nothing else, and so is its end", function()
    local cluster <close> = new_cluster { nodes = 1 }
    for _, spec in ipairs(SAVERS) do
      for _, step in ipairs { { {}, SPLIT }, { { share = true }, SHARED }, { { split = true }, SPLIT } } do
        assert.equal(step[2], cluster[1]:run(call, spec, step[1]))
        cluster[1]:run(crash, spec)
        assert.equal(step[2], cluster[1]:run(call, spec), spec.id)
      end
    end
  end)

  it("stays one while many idempotency keys expire", function()
    for _, has_database in ipairs { false, true } do
      local cluster <close> = new_cluster { nodes = 1, has_database = has_database }
      for _, spec in ipairs { SAVERS[1], SAVERS[4] } do
        cluster[1]:run(function()
          call(spec, { share = true })
          for i = 1, 200 do assert(phub.call("h", spec, {}, { key = "k" .. i, key_lifetime = 1000 })) end
        end)
        cluster:sleep(EXPIRY_MS)
        assert.equal(SHARED, cluster[1]:run(call, spec), spec.id) -- it has slept since
      end
    end
  end)

  it("is shown as copies, and an operator's new state has no sharing", function()
    local cluster <close> = new_cluster { nodes = 1 }
    local node, spec = cluster[1], SAVERS[1]
    node:run(call, spec, { share = true })
    local _, line = simulated_command(node, { "state", "get", spec.id })
    assert.matches('"state":{"a":[],"b":[]}}', line, 1, true)
    assert.matches("has that state already", (select(2, simulated_command(node, { "state", "set", spec.id, line }))))
    assert.equal(SHARED, node:run(call, spec))
    assert.equal(0, (simulated_command(node, { "state", "set", spec.id, '{"state":{"a":[1],"b":[2]}}' })))
    assert.equal("{a={1=1,},b={1=2,},}", node:run(call, spec))
  end)

  it("stays one through a backup and a restore", function()
    local file = folders.new() .. "/backup.phub"
    do
      local cluster <close> = new_cluster { nodes = 1 }
      for _, spec in ipairs(SAVERS) do cluster[1]:run(call, spec, { share = true }) end
      assert.equal(0, (simulated_command(cluster[1], { "backup", file })))
    end
    local cluster <close> = new_cluster { nodes = 1 }
    assert.equal(0, simulated_command(cluster[1], { "restore", file }))
    for _, spec in ipairs(SAVERS) do assert.equal(SHARED, cluster[1]:run(call, spec), spec.id) end
  end)

  it("fails the save if it is in a cycle, or if its copies exceed max_message", function()
    local cluster <close> = testing.cluster { nodes = 1, node = { max_message = 1 << 16 } }
    assert.same({ "not_serialisable", "too_large" }, cluster[1]:run(function()
      local cycle, doubling = {}, {}
      cycle[1] = cycle
      for _ = 1, 60 do doubling = { doubling, doubling } end
      local saver = { init = function() return {} end }
      function saver.start() return phub.gen_server.start_link(saver) end
      function saver.handle_call()
        return { select(2, phub.process.save(cycle)).code, select(2, phub.process.save(doubling)).code }
      end
      package.loaded.saver = saver
      assert(phub.start_link { hub_id = "h" })
      return call { id = "s", start = { "saver", "start" } }
    end))
  end)

  it("stays on its node, and the log says why, if the list of its places is too large for a handover", function()
    local cluster <close> = testing.cluster { nodes = 2, node = { max_message = 256 * 1024 }, setup = function()
      local repeats = {}
      function repeats.start() return phub.gen_server.start_link(repeats) end
      function repeats.init() return {} end
      function repeats.handle_call(state, count)
        local shared = {}
        for i = 1, count do state[i] = shared end
        return #state
      end
      package.loaded.repeats = repeats
      local swap = phub.strategy.migration.hot_swap { handover = true }
      assert(phub.start_link { hub_id = "h", migration_strategy = swap })
    end }
    local spec = { id = "r", start = { "repeats", "start" } }
    cluster[1]:run(function()
      call(spec, 0)
      fetch(spec)
      call(spec, 250000)
    end)
    cluster[2]:run(function() phub.process.spawn(phub.migrate_child, "h", "r", phub.node.self()) end)
    cluster:sleep(100)
    assert.matches("list of shared tables: larger than max_message", cluster:log())
    assert.equal(250000, cluster[2]:run(call, spec, 0))
    assert.equal(cluster[1].name, cluster[2]:run(function() return phub.get_pid("h", "r").node end))
  end)

  it("becomes two in an actor, with and without a crash", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    assert.same({ false, false }, cluster[1]:run(function()
      local Pair = phub.actor("pair", { state = { a = {}, b = {} } })
      function Pair:share() self.b = self.a end
      function Pair:is_shared() return self.a == self.b end
      assert(phub.actor.start { storage = "postgresql://db" })
      Pair "p":share()
      local before = Pair "p":is_shared()
      Pair "p":share()
      phub.process.kill(assert(phub.get_pid("actors", "pair:p")), "kill")
      return { before, Pair "p":is_shared() }
    end))
  end)

  it("is one in the directory that 0.10.0 has written", function()
    local folder = folders.new()
    assert(require "phub.core".make_storage_directory(folder .. "/1"))
    folders.write(folder .. "/1/hub.db", folders.read "spec/samples/shared-tables/hub.db")
    local cluster <close> = testing.cluster { nodes = 1, seed = 1 }
    cluster[1]:run(function()
      local sample = dofile "spec/samples/shared-tables/init.lua"
      sample.open(folder .. "/1")
      for _, spec in ipairs(sample.SPECS) do
        local text = assert(phub.call("graphs", spec.id, {}, 60000))
        assert(text == "{a={stored=true,},b=#2,}", text)
      end
    end)
  end)
end)
