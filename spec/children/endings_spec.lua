-- A child that ends by itself has ended, wherever it was about to go. One that only obeys the hub, or has handed over
-- its state, goes on.
local phub = require "phub"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"

local function setup(migration, handover, replicas)
  local process, gen_server = phub.process, phub.gen_server
  local job = {}
  local server = {}
  function server.init(how)
    process.trap_exit(how.traps == true)
    if how.opens then process.sleep(how.opens) end
    return how
  end
  function server.handle_info(how)
    process.sleep(how.works or 0)
    return gen_server.stopping "normal"
  end
  function server.terminate(how)
    process.sleep(how.closes or 0)
    assert(not how.fails_to_close, "cannot close")
  end
  function job.server(how) return gen_server.start_link(server, how) end

  local function plain(how)
    process.trap_exit(true)
    local state = "fresh"
    while true do
      local message = process.receive()
      if message == "work" then return process.sleep(how.works) end
      if message[1] == "EXIT" then return process.sleep(how.closes or 0) end
      if message[1] == "set" then state = message[2] end
      if message[1] == "get" then process.send(message[2], state) end
      if message[2] == "handover" then state = message[4].state end
      if message[2] == "send_handover_state" then
        process.send(message[3], { "process_hub", "handover", message[4], { state = state } })
        if how.exits_after_handover then return end
      end
    end
  end
  function job.process(how) return process.spawn_link(plain, how) end

  function job.supervisor()
    local function slow_to_stop()
      process.trap_exit(true)
      process.receive()
      process.sleep(1000)
    end
    return phub.supervisor.start_link { children = { { id = "slow", start = { process.spawn_link, slow_to_stop } } } }
  end
  package.loaded.job = job
  local replication = { replication_factor = replicas, replication_model = "active_passive" }
  _G.hub = assert(phub.start_link {
    hub_id = "h",
    migration_strategy = phub.strategy.migration[migration] { handover = handover },
    redundancy_strategy = replicas and phub.strategy.redundancy.replication(replication),
  })
end

local function new_cluster(migration, handover, replicas)
  local function set_up() setup(migration, handover, replicas) end
  return testing.cluster { nodes = 2, seed = SEED, delays = { network = 10 }, setup = set_up }
end

--- Starts the child "job". Returns its node and the other one.
local function start(cluster, spec)
  local home = cluster[1]:run(function()
    local entry = { "job", spec.kind, { spec.how or {} } }
    local child = { id = "job", start = entry, restart = spec.restart or "transient", shutdown = spec.shutdown }
    return phub.start_child("h", child, { awaitable = true }):await():pid().node
  end)
  cluster:settle()
  if home == cluster[1].name then return cluster[1], cluster[2] end
  return cluster[2], cluster[1]
end

local function begin_to_end(kind)
  if kind ~= "supervisor" then return assert(phub.send("h", "job", "work")) end
  phub.process.spawn(phub.gen_server.stop, phub.get_pid("h", "job"))
end

local function node_of_job()
  local pid = phub.get_pid("h", "job")
  return pid and pid.node or phub.child_lookup("h", "job") and "no node"
end

local MOVES = {
  ["a stop of its node"] = function(home) home:stop() end,
  ["a drain"] = function(home) assert(home:run(function() return phub.drain "h" end)) end,
}
local ENDINGS = {
  ["a server that finishes its callback"] = { kind = "server", how = { traps = true, works = 1000 } },
  ["a server that is killed in terminate"] = { kind = "server", how = { closes = 1000 } },
  ["a temporary server whose terminate fails"] = {
    kind = "server",
    how = { traps = true, closes = 1000, fails_to_close = true },
    restart = "temporary",
  },
  ["a plain process"] = { kind = "process", how = { works = 1000 } },
  ["a supervisor"] = { kind = "supervisor" },
  ["a supervisor that is killed as it stops its children"] = { kind = "supervisor", shutdown = 100 },
}

for _, migration in ipairs { "cold_swap", "hot_swap" } do
  for event, move in pairs(MOVES) do
    it(("%s in %s starts no child again that has ended"):format(migration, event), function()
      for name, spec in pairs(ENDINGS) do
        for _, handover in ipairs { false, true } do
          local cluster <close> = new_cluster(migration, handover)
          local home, other = start(cluster, spec)
          home:run(begin_to_end, spec.kind)
          cluster:sleep(100)
          move(home)
          cluster:sleep(10000)
          assert.is_nil(other:run(node_of_job), name)
        end
      end
    end)
  end

  it(migration .. " moves a child that obeys its signal with a normal exit", function()
    local cluster <close> = new_cluster(migration, false)
    local home, other = start(cluster, { kind = "process" })
    home:stop()
    cluster:settle()
    assert.equal(other.name, other:run(node_of_job))
  end)

  it(migration .. " restarts a transient server whose terminate fails during a move", function()
    local cluster <close> = new_cluster(migration, false)
    local how = { traps = true, closes = 1000, fails_to_close = true }
    local home, other = start(cluster, { kind = "server", how = how })
    home:run(begin_to_end)
    cluster:sleep(100)
    home:stop()
    cluster:settle()
    assert.equal(other.name, other:run(node_of_job))
  end)

  it(migration .. " moves the state of a process that exits right after it has sent it", function()
    for _, restart in ipairs { "permanent", "transient", "temporary" } do
      local cluster <close> = new_cluster(migration, true)
      local home, other = start(cluster, { kind = "process", how = { exits_after_handover = true }, restart = restart })
      home:run(function() assert(phub.send("h", "job", { "set", "worked" })) end)
      home:stop()
      cluster:settle()
      assert.equal("worked", other:run(function()
        assert(phub.send("h", "job", { "get", phub.process.self() }))
        return (phub.process.receive(5000))
      end), restart)
    end
  end)
end

it("restart_child finds no child that has ended meanwhile", function()
  local cluster <close> = new_cluster("cold_swap", false)
  local home, other = start(cluster, ENDINGS["a server that finishes its callback"])
  home:run(begin_to_end)
  assert.equal("no_child", other:run(function() return select(2, phub.restart_child("h", "job")).code end))
end)

it("a kill of the hub's process removes only the children that end by themselves", function()
  local function fate(spec, is_ending)
    local cluster <close> = new_cluster("cold_swap", false)
    local home = start(cluster, spec)
    if is_ending then home:run(begin_to_end, spec.kind) end
    cluster:sleep(100)
    home:run(function() phub.process.kill(_G.hub.pid, "kill") end)
    cluster:sleep(10000)
    return home:run(node_of_job) == home.name and "runs" or "has ended"
  end
  assert.equal("runs", fate { kind = "server", restart = "temporary" })
  assert.equal("runs", fate { kind = "server", restart = "temporary", how = { traps = true } })
  assert.equal("runs", fate { kind = "process" })
  for name, spec in pairs(ENDINGS) do assert.equal("has ended", fate(spec, true), name) end
end)

it("a child that obeys the hub's first signal is restarted, although it leaves a second one unread", function()
  for _, kind in ipairs { "process", "server" } do
    local cluster <close> = new_cluster("cold_swap", false)
    local home, other = start(cluster, { kind = kind, restart = "temporary", how = { traps = true, closes = 1000 } })
    home:run(function() phub.process.kill(_G.hub.pid, "kill") end)
    cluster:sleep(100)
    home:stop()
    cluster:settle()
    assert.equal(other.name, other:run(node_of_job), kind)
  end
end)

for _, handover in ipairs { false, true } do
  it(("a kill of either hub during a hot_swap removes no child, with handover = %s"):format(handover), function()
    local cluster <close> = new_cluster("hot_swap", handover)
    start(cluster, { kind = "server", restart = "temporary", how = { traps = true, opens = 30, closes = 200 } })
    for moment = 5, 155, 10 do
      for _, kills_home in ipairs { false, true } do
        local home, other = cluster[1], cluster[2]
        if home:run(node_of_job) ~= home.name then home, other = other, home end
        home:run(function(to) phub.process.spawn(phub.migrate_child, "h", "job", to) end, other.name)
        cluster:sleep(moment)
        local victim = kills_home and home or other
        victim:run(function() phub.process.kill(_G.hub.pid, "kill") end)
        cluster:sleep(10000)
        assert(home:run(node_of_job), ("lost at %d ms, kills_home = %s"):format(moment, kills_home))
      end
    end
  end)
end

it("a supervisor gets requests throughout a hot_swap", function()
  local cluster <close> = new_cluster("hot_swap", false)
  local home, other = start(cluster, { kind = "supervisor" })
  home:run(function()
    local supervisor = phub.get_pid("h", "job")
    phub.process.spawn(function()
      while phub.supervisor.which_children(supervisor) do phub.process.sleep(1) end
    end)
    assert(phub.drain "h")
  end)
  assert.equal(other.name, other:run(node_of_job))
end)

it("a replicated supervisor has no state to hand over after a partition", function()
  local cluster <close> = new_cluster("cold_swap", true, 2)
  start(cluster, { kind = "supervisor" })
  cluster:cut({ 1 }, { 2 })
  cluster:sleep(20000)
  cluster:heal()
  for _ = 1, 2000 do
    cluster:sleep(10)
    assert.is_nil(cluster:log():find "child job is about to move")
  end
  assert.equal(2, cluster[1]:run(function() return #phub.get_pids("h", "job") end))
end)
