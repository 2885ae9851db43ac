-- What a hub records about a child must end with the state, instance or move that it was meant for.
-- core/hub/children/test/test_pairs.c generates such histories.
local testing = require "phub.testing"
local phub = require "phub"

local FIRST_SEED = require "spec.support.seed"

local function setup(migration, options)
  local process = phub.process
  local server = { events = {} }
  function server.start()
    if server.refuses then return nil, "not now" end
    if server.start_ms then process.sleep(server.start_ms) end
    if server.hangs_once then
      server.hangs_once = false
      process.sleep(1000000)
    end
    return phub.gen_server.start_link(server)
  end
  function server.init()
    process.trap_exit(true)
    return { sum = 0 }
  end

  local requests = {}
  function requests.add(state, amount) state.sum = state.sum + amount end
  function requests.spoil(state) state.job = coroutine.create(print) end
  function requests.stay(_, stays) process.stay(stays) end
  function requests.end_slowly(state, ms) state.ending_ms = ms end
  function requests.save(state) state.saves = assert(process.save "early") end
  function requests.saved() return process.saved() end
  function requests.crash(_, ms)
    process.sleep(ms or 0)
    error "a bad request"
  end
  function server.handle_call(state, request) return requests[request[1]](state, request[2]) or state.sum end
  function server.handle_cast(state, request) requests[request[1]](state, request[2]) end

  function server.terminate(state)
    if not state.ending_ms then return end
    process.sleep(state.ending_ms)
    if state.saves then process.save "final" end
    table.insert(server.events, "terminated")
  end

  function server.spec(fields)
    local spec = { id = "c", start = { "server", "start" } }
    for name, value in pairs(fields or {}) do spec[name] = value end
    return spec
  end
  function server.ask(...) return phub.call("h", "c", { ... }, 60000) end
  function server.start_here(fields)
    assert(phub.call("h", server.spec(fields), { "add", 100 }))
    assert(phub.migrate_child("h", "c", phub.node.self()))
  end
  package.loaded.server = server
  assert(phub.start_link { hub_id = "h", migration_strategy = phub.strategy.migration[migration](options) })
end

local function new_cluster(nodes, migration, options)
  local cluster = testing.cluster { nodes = 0, seed = FIRST_SEED, timeout = 10000000 }
  for _ = 1, nodes do cluster:add():run(setup, migration or "cold_swap", options or {}) end
  cluster:settle()
  return cluster
end

local function set(name, value) package.loaded.server[name] = value end

describe("the timer of a child", function()
  it("does not cut `terminate` short when the time for a deferred move is over", function()
    local cluster <close> = new_cluster(2, "cold_swap", { max_defer_time = 5000 })
    local events = cluster[1]:run(function(other)
      local server = package.loaded.server
      server.start_here { shutdown = "infinity" }
      assert(server.ask("end_slowly", 3000))
      assert(server.ask("stay", true))
      phub.process.spawn(phub.migrate_child, "h", "c", other)
      phub.process.sleep(4000)
      assert(server.ask("stay", false))
      phub.process.sleep(10000)
      return server.events
    end, cluster[2].name)
    assert.same({ "terminated" }, events)
  end)
end)

describe("a move that has failed", function()
  it("does not keep a running child from being restarted", function()
    local cluster <close> = new_cluster(2, "hot_swap", { handover = true })
    local is_restarted, sum = cluster[1]:run(function()
      local server = package.loaded.server
      server.start_here()
      assert(server.ask "spoil")
      phub.drain("h", { timeout = 2000 })
      return phub.restart_child("h", "c"), server.ask("add", 0)
    end)
    assert.is_true(is_restarted)
    assert.equal(0, sum)
  end)

  it("or waits for a hung start does not delay a restart", function()
    local cluster <close> = new_cluster(2, "hot_swap", { handover = true })
    cluster[1]:run(function() package.loaded.server.start_here() end)
    cluster[2]:run(set, "hangs_once", true)
    assert.is_true(cluster[1]:run(function()
      phub.process.spawn(phub.drain, "h")
      phub.process.sleep(100)
      return phub.restart_child("h", "c", { timeout = 1000 })
    end))
  end)

  it("becomes a cold one if the child has begun to save since", function()
    local cluster <close> = new_cluster(2, "hot_swap", { handover = true })
    cluster[1]:run(function() package.loaded.server.start_here() end)
    cluster[2]:run(set, "refuses", true)
    cluster[1]:run(function(other)
      local server = package.loaded.server
      phub.drain("h", { timeout = 1000 })
      assert(not select(2, phub.child_lookup("h", "c"))[other])
      assert(server.ask("end_slowly", 500))
      assert(server.ask "save")
    end, cluster[2].name)
    cluster[2]:run(set, "refuses", false)
    local saved = cluster[2]:run(function()
      while not (select(2, phub.child_lookup("h", "c")) or {})[phub.node.self()] do phub.process.sleep(10) end
      return package.loaded.server.ask "saved"
    end)
    assert.equal("final", saved)
  end)
end)

describe("a hot move", function()
  for _, handover in ipairs { true, false } do
    it(("becomes a cold one if the child begins to save (handover = %s)"):format(handover), function()
      local cluster <close> = new_cluster(2, "hot_swap", { handover = handover })
      cluster[1]:run(function() package.loaded.server.start_here() end)
      cluster[2]:run(set, "start_ms", 1000)
      cluster[1]:run(function()
        local server = package.loaded.server
        assert(server.ask("end_slowly", 500))
        phub.process.spawn(phub.drain, "h")
        phub.process.sleep(100)
        assert(server.ask "save")
      end)
      local saved = cluster[2]:run(function()
        while not (select(2, phub.child_lookup("h", "c")) or {})[phub.node.self()] do phub.process.sleep(10) end
        return package.loaded.server.ask "saved"
      end)
      assert.equal("final", saved)
    end)
  end
end)

describe("an instance that is being replaced", function()
  it("keeps its own `restart`, so that its crash does not delete the saved state", function()
    local cluster <close> = new_cluster(3)
    local is_restarted, sum = cluster[1]:run(function()
      local server = package.loaded.server
      server.start_here { durable = true }
      phub.cast("h", "c", { "crash", 500 })
      phub.process.sleep(100)
      return phub.restart_child("h", server.spec { durable = true, restart = "temporary" }), server.ask("add", 0)
    end)
    assert.is_true(is_restarted)
    assert.equal(100, sum)
  end)
end)

describe("the count of a child's failures", function()
  -- Returns the seconds for which the child is down after each of three late failures.
  local function fail_now_and_then(sleep_after, pause_ms, failure)
    local server = package.loaded.server
    local process = phub.process
    assert(phub.call("h", server.spec { durable = true, sleep_after = sleep_after }, { "add", 1 }))
    for _ = 1, 5 do server.ask "crash" end
    local waits = {}
    for i = 1, 3 do
      assert(server.ask("add", 1))
      process.sleep(pause_ms)
      if failure == "crash" then
        assert(select(2, server.ask "crash").code == "exit")
      else
        server.refuses = true
        process.spawn(function()
          process.sleep(100)
          server.refuses = false
        end)
      end
      local began = process.now()
      assert(server.ask("add", 1))
      waits[i] = math.floor((process.now() - began) / 1000)
    end
    return waits
  end

  for _, sleep_after in ipairs { 2000, 60000 } do
    it("ends with 30 s without a failure, also for a child that sleeps after " .. sleep_after .. " ms", function()
      local cluster <close> = new_cluster(1)
      assert.same({ 0, 0, 0 }, cluster[1]:run(fail_now_and_then, sleep_after, 300000, "crash"))
    end)
  end

  it("ends likewise before a failed start", function()
    local cluster <close> = new_cluster(1)
    assert.same({ 1, 1, 1 }, cluster[1]:run(fail_now_and_then, 2000, 300000, "start"))
  end)

  it("goes on while failures are less than 30 s apart", function()
    local cluster <close> = new_cluster(1)
    assert.same({ 4, 8, 16 }, cluster[1]:run(fail_now_and_then, 2000, 20000, "crash"))
  end)
end)

describe("a child that has never saved, and is being stopped", function()
  for _, name in ipairs { "save", "saved" } do
    it(("gets an error from process.%s, and ends"):format(name), function()
      local cluster <close> = new_cluster(3)
      local events = cluster[1]:run(function()
        local server = package.loaded.server
        function server.terminate() table.insert(server.events, select(2, phub.process[name](1)).code) end
        server.start_here { shutdown = "infinity" }
        assert(phub.stop_child("h", "c"))
        phub.process.sleep(1000)
        return server.events
      end)
      assert.same({ "exit" }, events)
    end)
  end
end)
