-- Stops, restarts and messages by id follow a child that moves.
local phub = require "phub"
local testing = require "phub.testing"

local function setup(migration, handover)
  local job = { start_ms = 0 }
  function job.start(traps)
    if job.cannot_start then return nil, "not now" end
    phub.process.sleep(job.start_ms)
    return phub.gen_server.start_link(job, traps)
  end
  function job.init(traps)
    phub.process.trap_exit(traps)
    return { casts = 0 }
  end
  function job.handle_cast(state, ms)
    phub.process.sleep(ms)
    state.casts = state.casts + 1
  end
  function job.handle_call(state) return state.casts end
  function job.terminate(state, reason)
    if reason == "normal" then job.casts_at_stop = state.casts end
  end
  package.loaded.job = job
  local strategy = phub.strategy.migration[migration] { handover = handover }
  assert(phub.start_link { hub_id = "h", migration_strategy = strategy })
end

local function start_on(node, id, traps, durable)
  local spec = { id = id, start = { "job", "start", { traps } }, restart = "transient", durable = durable }
  assert(phub.call("h", spec, "count"))
  assert(phub.migrate_child("h", id, node))
end

local function stop_during_move(target)
  assert(phub.cast("h", "j", 200))
  assert(phub.cast("h", "j", 0))
  phub.process.spawn(function()
    phub.process.sleep(20)
    phub.migrate_child("h", "j", target)
  end)
  local is_stopped = phub.gen_server.stop { hub = "h", child = "j" }
  phub.process.sleep(1000)
  return is_stopped, select(2, phub.call("h", "j", "count")).code
end

describe("an unread gen_server.stop by id reaches the next instance, behind the sender's casts,", function()
  for _, migration in ipairs { "hot_swap", "cold_swap" } do
    for _, traps in ipairs { true, false } do
      for sender = 1, 3 do
        it(("with %s and trap_exit %s, from node %d"):format(migration, traps, sender), function()
          local cluster <close> = testing.cluster {
            nodes = 3, delays = { network = 1 }, setup = function() setup(migration, true) end,
          }
          cluster[1]:run(start_on, cluster[1].name, "j", traps, false)
          assert.same({ true, "no_child" }, { cluster[sender]:run(stop_during_move, cluster[2].name) })
          assert.equal(2, cluster[2]:run(function() return package.loaded.job.casts_at_stop end))
        end)
      end
    end
  end
end)

it("a call from a leaving node does not overtake its cast, although a join changes the child's home", function()
  local COUNT = 12
  local cluster <close> = testing.cluster {
    nodes = 2, delays = { network = 1 }, setup = function() setup("cold_swap", false) end,
  }
  for i = 1, COUNT do cluster[1]:run(start_on, cluster[2].name, "c" .. i, false, true) end
  cluster[1]:run(function() package.loaded.job.start_ms = 1000 end)
  cluster[2]:run(function()
    local counts = {}
    package.loaded.job.counts = counts
    phub.process.spawn(phub.node.stop)
    for i = 1, COUNT do
      phub.process.spawn(function()
        phub.process.sleep(4)
        if phub.cast("h", "c" .. i, 0) then table.insert(counts, (phub.call("h", "c" .. i, "count"))) end
      end)
    end
  end)
  cluster:sleep(10)
  cluster:add()
  cluster:sleep(5000)
  local counts = cluster[2]:run(function() return package.loaded.job.counts end)
  assert.equal(("1"):rep(COUNT), table.concat(counts))
end)

it("restart_child gives a fresh state to a child that backs off with the state of a move", function()
  local cluster <close> = testing.cluster { nodes = 2, setup = function() setup("cold_swap", true) end }
  cluster[1]:run(start_on, cluster[2].name, "j", false, false)
  cluster[1]:run(function()
    assert(phub.cast("h", "j", 0) and phub.call("h", "j", "count") == 1)
    package.loaded.job.cannot_start = true
  end)
  cluster[2]:stop()
  assert.equal(0, cluster[1]:run(function()
    package.loaded.job.cannot_start = false
    assert(phub.restart_child("h", "j"))
    return phub.call("h", "j", "count")
  end))
end)
