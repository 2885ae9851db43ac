-- future.async and node.async.
local phub = require "phub"
local testing = require "phub.testing"

local function setup()
  local work = { started = {} }
  function work.echo(...) return table.pack(...) end
  function work.where() return phub.node.self() end
  function work.nothing() end
  function work.decline(ms)
    if ms then phub.process.sleep(ms) end
    return nil, "no_funds"
  end
  function work.crash() error "on purpose" end
  function work.exit(reason) phub.process.exit(reason) end
  function work.unsendable() return { callback = print } end
  function work.hang()
    phub.process.trap_exit(true)
    table.insert(work.started, phub.process.self())
    phub.process.sleep(math.huge)
  end
  function work.nest()
    phub.future.async(work.hang)
    work.hang()
  end
  package.loaded.work = work
  package.preload.broken = function() error "does not load" end
end

local function running(node)
  return node:run(function()
    local count = 0
    for _, pid in ipairs(package.loaded.work.started) do count = count + (phub.process.alive(pid) and 1 or 0) end
    return count
  end)
end

local function processes(cluster)
  local count = 0
  for _, node in ipairs(cluster) do count = count + node:run(function() return #phub.process.list() end) end
  return count
end

local function lines(cluster, text) return select(2, tostring(cluster:log()):gsub(text, "")) end

for _, way in ipairs {
  { name = "future.async", node = 1,
    start = function(_, name, ...) return phub.future.async(package.loaded.work[name], ...) end },
  { name = "node.async on its own node", node = 1,
    start = function(node, ...) return phub.node.async(node, "work", ...) end },
  { name = "node.async", node = 2, start = function(node, ...) return phub.node.async(node, "work", ...) end },
} do
  describe(way.name, function()
    local cluster
    before_each(function() cluster = testing.cluster { nodes = 2, setup = setup } end)
    after_each(function() cluster:close() end)

    -- fn gets the function that starts a function of `work`.
    local function run(fn, ...)
      return cluster[1]:run(function(node, ...)
        return fn(function(...) return way.start(node, ...) end, ...)
      end, cluster[way.node].name, ...)
    end
    local function await(...) return run(function(start, ...) return start(...):await() end, ...) end

    it("gives the function's result", function()
      assert.same({ 1, nil, { 3 }, n = 3 }, await("echo", 1, nil, { 3 }))
      assert.equal(cluster[way.node].name, await "where")
      assert.same({}, { await "nothing" })
    end)

    it("gives its error, and neither signals the caller nor logs what it reads", function()
      assert.same({ nil, "no_funds" }, { await "decline" })
      local _, err = await "crash"
      assert.equal("raised", err.code)
      assert.matches("async_spec.lua:%d+: on purpose", err.reason[2])
      assert.same({ "exit", "tired", 0 }, run(function(start)
        phub.process.trap_exit(true)
        local future = start("exit", "tired")
        phub.process.sleep(1000)
        local _, failure = phub.future.all { future }
        phub.process.sleep(10000)
        return { failure.code, failure.reason, phub.process.info(phub.process.self()).received }
      end))
      assert.equal(0, lines(cluster, "has failed") + lines(cluster, "crashed"))
    end)

    it("rejects the future if an argument cannot be copied", function()
      assert.matches("not_serialisable: args%[2%]", tostring(run(function(start)
        return select(2, start("echo", 1, print):await())
      end)))
    end)

    it("ends the function with its caller, however that ends", function()
      for _, reason in ipairs { "normal", "kill" } do
        local pid = run(function(start)
          return phub.process.spawn(function()
            package.loaded.work.future = start "hang"
            phub.process.receive()
            phub.process.kill(phub.process.self(), reason)
          end)
        end)
        cluster:sleep(100)
        assert.equal(1, running(cluster[way.node]))
        assert.equal("exit", run(function()
          phub.process.send(pid, "end")
          return select(2, package.loaded.work.future:await()).code
        end))
        cluster:sleep(100)
        assert.equal(0, running(cluster[way.node]))
      end
      assert.equal(0, lines(cluster, "has failed"))
    end)

    it("logs once for each line that it has killed a function that nobody has awaited", function()
      run(function(start) start("hang"):await(100) end)
      cluster:sleep(100)
      assert.equal(0, lines(cluster, "was killed"))
      for _ = 1, 2 do run(function(start) start "hang" end) end
      cluster:sleep(100)
      assert.equal(1, lines(cluster, "async_spec.lua:%d+: %a+.async was killed because its caller has ended"))
    end)

    it("ends the function, and those that it has started, on cancel and on <close>", function()
      local before = processes(cluster)
      run(function(start)
        package.loaded.work.owner = phub.process.spawn(function()
          local cancelled, unstarted = start "nest", start "nest"
          local closed
          unstarted:cancel()
          do
            local future <close> = start "nest"
            closed = future
            phub.process.sleep(100)
          end
          package.loaded.work.seen = { cancelled:cancel(), cancelled:cancel(), select(2, cancelled:await()).code,
            select(2, closed:await()).code }
          phub.process.sleep(math.huge)
        end)
      end)
      cluster:sleep(1000)
      assert.same({ true, false, "cancelled", "cancelled" }, run(function() return package.loaded.work.seen end))
      assert.equal(4, cluster[way.node]:run(function() return #package.loaded.work.started end))
      assert.equal(before + 1, processes(cluster))
      assert.equal(0, lines(cluster, "was killed") + lines(cluster, "has failed"))
    end)

    it("fails the future and leaves nothing behind, whichever of its processes is killed", function()
      for victim = 1, way.node == 1 and 1 or 3 do
        local old, new = {}, {}
        local function list(node)
          return node:run(function()
            local pids = {}
            for _, pid in ipairs(phub.process.list()) do pids[#pids + 1] = pid ~= phub.process.self() and pid or nil end
            return pids
          end)
        end
        run(function(start)
          package.loaded.work.owner = phub.process.spawn(function()
            phub.process.receive()
            package.loaded.work.code = select(2, start("hang"):await()).code
          end)
        end)
        for _, node in ipairs(cluster) do
          for _, pid in ipairs(list(node)) do old[tostring(pid)] = true end
        end
        local before = processes(cluster)
        run(function() phub.process.send(package.loaded.work.owner, "start") end)
        cluster:sleep(100)
        for _, node in ipairs(cluster) do
          for _, pid in ipairs(list(node)) do new[#new + 1] = not old[tostring(pid)] and pid or nil end
        end
        assert.equal(way.node == 1 and 1 or 3, #new)
        run(function() phub.process.kill(new[victim], "kill") end)
        cluster:sleep(100)
        assert.equal("exit", run(function() return package.loaded.work.code end))
        assert.equal(before - 1, processes(cluster))
      end
    end)

    for when, rest in pairs {
      ["its caller ends"] = function() end,
      ["its future is collected"] = function()
        collectgarbage()
        phub.process.sleep(math.huge)
      end,
    } do
      it("logs an unread failure once when " .. when, function()
        run(function(start)
          phub.process.spawn(function()
            start "crash"
            phub.process.sleep(100)
            rest()
          end)
        end)
        cluster:sleep(200)
        assert.equal(1, lines(cluster, "async_spec.lua:%d+: %a+.async has failed[^\n]*on purpose"))
        cluster:sleep(10000)
        assert.equal(1, lines(cluster, "has failed"))
      end)
    end

    it("logs a failure that stays unread", function()
      assert.equal("no_funds", run(function(start)
        local future = start("decline", 10)
        assert(select(2, future:await(0)).code == "timeout")
        phub.process.sleep(6000)
        return select(2, future:await())
      end))
      assert.equal(1, lines(cluster, "async has failed[^\n]*no_funds"))
    end)
  end)
end

describe("node.async", function()
  local cluster
  before_each(function() cluster = testing.cluster { nodes = 3, setup = setup } end)
  after_each(function() cluster:close() end)

  it("is a multi-call with future.all", function()
    local names = { cluster[1].name, cluster[2].name, cluster[3].name }
    assert.same(names, cluster[1]:run(function()
      local futures = {}
      for i, name in ipairs(names) do futures[i] = phub.node.async(name, "work", "where") end
      return phub.future.all(futures)
    end))
  end)

  it("fails at once for what it cannot run", function()
    local other = cluster[2].name
    for _, case in ipairs {
      { "noconnection", "nobody@nowhere", "work", "where" },
      { "module_not_found", other, "missing", "where" },
      { "module_not_found", other, "os", "time" },
      { "module_not_found", other, "os\0", "time" },
      { "function_not_found", other, "work", "started" },
      { "raised", other, "broken", "where" },
      { "not_serialisable", other, "work", "unsendable" },
    } do
      local _, err = cluster[1]:run(function() return phub.node.async(table.unpack(case, 2)):await(500) end)
      assert.equal(case[1], err.code)
    end
  end)

  it("ends on both sides when the connection is lost", function()
    cluster[1]:run(function(other)
      phub.process.spawn(function()
        local _, err = phub.node.async(other, "work", "hang"):await()
        package.loaded.work.code = err.code
        phub.process.sleep(math.huge)
      end)
    end, cluster[2].name)
    cluster:sleep(100)
    assert.equal(1, running(cluster[2]))
    cluster:cut({ 1 }, { 2, 3 })
    cluster:sleep(15000)
    assert.equal("noconnection", cluster[1]:run(function() return package.loaded.work.code end))
    assert.equal(0, running(cluster[2]))
  end)

  it("works over a slow link, with one guard", function()
    local before = processes(cluster)
    cluster:slow(1300, 1300)
    cluster[1]:run(function(other)
      phub.process.spawn(function() phub.node.async(other, "work", "hang"):await() end)
    end, cluster[2].name)
    cluster:sleep(6000)
    assert.equal(1, running(cluster[2]))
    assert.equal(before + 4, processes(cluster)) -- the caller, the requester, the guard and the function
  end)

  it("holds up the stop of its caller's node only while somebody awaits it", function()
    local began = cluster:now()
    local outcome = cluster[1]:run(function(other)
      local dropped = phub.node.async(other, "work", "hang")
      dropped:await(100)
      local slow = phub.future.async(function()
        local first = phub.node.async(other, "work", "decline", 1000)
        local second = phub.node.async(other, "work", "decline", 2000)
        return { select(2, first:await()), (select(2, second:await())) }
      end)
      phub.process.sleep(100)
      assert(phub.node.stop())
      return { slow:await(), select(2, dropped:await()).code }
    end, cluster[2].name)
    assert.same({ { "no_funds", "no_funds" }, "noconnection" }, outcome)
    assert.is_true(cluster:now() - began < 5000)
    assert.equal(0, running(cluster[2]))
  end)

  it("does not hold up that stop through a future.async that its caller has given up", function()
    local server = cluster[2]:run(function()
      return phub.gen_server.start { init = function() return {} end, handle_call = package.loaded.work.hang }
    end)
    local began = cluster:now()
    cluster[1]:run(function(other)
      phub.future.async(function() return phub.node.async(other, "work", "hang"):await() end):await(100)
      phub.future.async(phub.gen_server.call, server, "hang", math.huge):await(100)
      assert(phub.node.stop())
    end, cluster[2].name)
    assert.is_true(cluster:now() - began < 1000)
  end)

  it("is part of a deadlock, which the first wait to expire names", function()
    cluster[2]:run(function() package.loaded.work.call = phub.gen_server.call end)
    local errors = cluster[1]:run(function(other)
      local server = assert(phub.gen_server.start { init = function() return {} end, handle_call = function(_, wait)
        if wait == "back" then return true end
        local self = phub.process.self()
        local future <close> = wait.is_local and phub.future.async(phub.gen_server.call, self, "back", 2000)
          or phub.node.async(other, "work", "call", self, "back", 2000)
        return { select(2, future:await(wait.ms)) }
      end })
      local errors = {}
      for i, wait in ipairs { {}, { ms = 1000 }, { ms = 1000, is_local = true } } do
        errors[i] = tostring(phub.gen_server.call(server, wait)[1]):gsub("<.->", "PID")
      end
      return errors
    end, cluster[2].name)
    local CYCLE = "these processes wait for each other's replies: "
    assert.same({
      "circular_call: " .. CYCLE .. "PID, PID",
      "timeout: the future is not done in time: " .. CYCLE .. "PID, PID",
      "timeout: the future is not done in time: " .. CYCLE .. "PID",
    }, errors)
  end)

  it("runs the function once on a node that answers late", function()
    cluster[2]:pause()
    cluster[1]:run(function(other)
      phub.process.spawn(function() phub.node.async(other, "work", "hang"):await() end)
    end, cluster[2].name)
    cluster:sleep(3500)
    cluster[2]:resume()
    cluster:sleep(3000)
    assert.equal(1, running(cluster[2]))
  end)
end)
