-- A table that is in several places of a server's state is still one table in the next instance.
local folders = require "spec.support.folders"
local graphs = require "spec.support.graphs"
local phub = require "phub"
local simulated_command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local fixture = assert(loadfile("spec/durable/sharing_fixture.lua", "t", _ENV))()
local SHARED = fixture.SHARED
local SAVERS = fixture.SAVERS
local new_cluster = fixture.new_cluster
local call = fixture.call
local fetch = fixture.fetch
local it_is_restored = fixture.it_is_restored
local it_stays_one = fixture.it_stays_one
local it_is_saved = fixture.it_is_saved

local MOVERS = { graphs.spec("plain", "versioned"), graphs.spec("plain callbacks", "callbacks") }

describe("a table in several places of a state", function()
  after_each(folders.remove)

  for _, has_database in ipairs { false, true } do
    it_stays_one(SAVERS, MOVERS, has_database)
  end

  it_is_saved(SAVERS)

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

  it_is_restored(SAVERS)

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
end)
