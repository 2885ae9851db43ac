-- future.async and node.async.
local once = require "spec.support.once"
local phub = require "phub"
local testing = require "phub.testing"

local function setup()
  local work = { started = {} }
  function work.echo(...) return table.pack(...) end
  function work.where() return phub.node.self() end
  function work.nothing() end
  function work.decline() return nil, "no_funds" end
  function work.crash() error "on purpose" end
  function work.exit(reason) phub.process.exit(reason) end
  function work.unsendable() return { callback = print } end
  function work.hang()
    phub.process.trap_exit(true)
    table.insert(work.started, phub.process.self())
    phub.process.sleep(math.huge)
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
        local future = start "decline"
        assert(future:await(0) == nil)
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

describe("in a callback with exactly_once", function()
  local function code()
    package.loaded.work = { add = function(key) return phub.call("h", "b", { "add", 1 }, { key = key }) end }
    function once.code.ask(_, node, key)
      local add = package.loaded.work.add
      local future = node and phub.node.async(node, "work", "add", key) or phub.future.async(add, key)
      local value, err = future:await()
      return value or tostring(err)
    end
  end

  it("the function needs a key to call an exactly_once child, as a spawned process does", function()
    local c <close> = once.placed(code, { a = 1, b = 2 })
    for i, node in ipairs { false, c[1].name, c[2].name } do
      assert.matches("a replay would repeat this message", c:call("a", "ask", node))
      assert.equal(i, c:call("a", "ask", node, "key" .. i))
    end
  end)
end)
