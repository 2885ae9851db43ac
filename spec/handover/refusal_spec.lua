-- A view change makes the old node repeat the state, which may cross the new node's refusal.
local phub = require "phub"
local testing = require "phub.testing"

local LATENCY_MS = 20

local function setup()
  local server = { starts = 0 }
  function server.start()
    server.starts = server.starts + 1
    if server.failing == "start" then return nil, "refused" end
    return phub.gen_server.start_link(server)
  end
  function server.init() return { n = 0 } end
  function server.alter_handover_state(_, state)
    if server.failing == "alter" then error "refused" end
    return state
  end
  function server.handle_call(state, by)
    state.n = state.n + by
    return state.n
  end
  package.loaded.server = server
  assert(phub.start_link { hub_id = "h", migration_strategy = phub.strategy.migration.cold_swap { handover = true } })
end

local function add(by) return assert(phub.call("h", { id = "c", start = { "server", "start" } }, by)) end
local function migrate(name) return phub.migrate_child("h", "c", name) end
local function starts() return package.loaded.server.starts end

local function fail_in(place)
  package.loaded.server.failing = place
  package.loaded.server.starts = 0
end

local function stop_hub_after(ms)
  phub.process.spawn(function()
    phub.process.sleep(ms)
    assert(phub.stop "h")
  end)
end

describe("a cold move that the new node has refused", function()
  for _, place in ipairs { "start", "alter" } do
    it("starts no instance there beside the restarted child: " .. place .. " fails", function()
      for leave_ms = 0, 8 * LATENCY_MS, LATENCY_MS do
        local cluster <close> = testing.cluster { nodes = 3, setup = setup }
        local old, new, third = cluster[1], cluster[2], cluster[3]
        old:run(add, 5)
        assert(old:run(migrate, old.name))
        cluster:settle()
        new:run(fail_in, place)
        cluster:slow(LATENCY_MS, LATENCY_MS)
        third:run(stop_hub_after, leave_ms)
        assert.is_nil((old:run(migrate, new.name)))
        cluster:settle()
        assert.equal(1, new:run(starts), ("the third node leaves after %d ms"):format(leave_ms))
        assert.equal(5, old:run(add, 0))

        new:run(fail_in, nil)
        assert(old:run(migrate, new.name))
        assert.equal(5, old:run(add, 0))
      end
    end)
  end
end)
