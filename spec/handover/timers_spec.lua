-- Timers keep their due times, however long the state is between two instances.
local phub = require "phub"
local testing = require "phub.testing"

local function setup(migration)
  local process, gen_server = phub.process, phub.gen_server
  local clock = { delays = {} }
  local function delay(phase) process.sleep(clock.delays[phase] or 0) end
  function clock.start()
    delay "start"
    if clock.delays.fails then return nil, "not here" end
    return gen_server.start_link(clock)
  end
  function clock.init()
    process.trap_exit(true)
    return { fired = {} }
  end
  function clock.handle_call(state, request)
    if request == "fired" then return state.fired end
    state.began = process.now()
    gen_server.timer("first", 500)
    gen_server.timer("early", 2000)
    gen_server.timer("late", 20000)
    gen_server.timer("never", math.huge)
    gen_server.timer("cancelled", 100)
    gen_server.cancel_timer "cancelled"
    return gen_server.timer("tick", 1000, { every = true })
  end
  function clock.handle_info(state, message)
    table.insert(state.fired, { name = message[2], at = process.now() - state.began })
  end
  function clock.prepare_handover_state(state)
    delay "prepare"
    return state
  end
  function clock.alter_handover_state(_, state)
    delay "alter"
    return state
  end
  function clock.terminate() delay "terminate" end
  package.loaded.clock = clock
  assert(phub.start_link { hub_id = "h", migration_strategy = phub.strategy.migration[migration] { handover = true } })
end

local function fired_after_move(migration, old_delays, new_delays)
  local cluster <close> = testing.cluster { nodes = 2, setup = function() setup(migration) end }
  cluster[1]:run(function()
    assert(phub.call("h", { id = "c", start = { "clock", "start" } }, "fired"))
    assert(phub.migrate_child("h", "c", phub.node.self()))
  end)
  for i, delays in ipairs { old_delays, new_delays } do
    cluster[i]:run(function() package.loaded.clock.delays = delays end)
  end
  return cluster[1]:run(function(other)
    assert(phub.call("h", "c", "set"))
    phub.migrate_child("h", "c", other, { timeout = 20000 })
    phub.process.sleep(25000)
    return phub.call("h", "c", "fired")
  end, cluster[2].name)
end

local CASES = {
  { "a slow terminate", "cold_swap", { terminate = 3400 }, {} },
  { "a slow start", "cold_swap", {}, { start = 8300 } },
  { "a start that fails", "cold_swap", { terminate = 1200 }, { start = 1300, fails = true } },
  { "slow handover callbacks", "hot_swap", { prepare = 1300 }, { alter = 2400 } },
}

for _, case in ipairs(CASES) do
  it("timers keep their due times and phases despite " .. case[1], function()
    local fired = fired_after_move(table.unpack(case, 2))
    assert.same({ "first", "tick", "early" }, { fired[1].name, fired[2].name, fired[3].name }) -- all are overdue
    local count = { late = 0, tick = 0 }
    for i = 4, #fired do
      local name, at = fired[i].name, fired[i].at
      count[name] = count[name] + 1
      local due = name == "late" and 20000 or at // 1000 * 1000
      assert(at >= due and at < due + 10, ("%s fires at %.1f ms"):format(name, at))
    end
    assert.equal(1, count.late)
    assert.is_true(count.tick >= 24)
  end)
end
