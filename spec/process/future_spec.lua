-- also: thread
local phub = require "phub"
local process = require "phub.process"
local future = require "phub.future"
local gen_server = require "phub.gen_server"
local inside = require "spec.support.inside"

local function later(ms, fn)
  process.spawn(function()
    process.sleep(ms)
    fn()
  end)
end

describe("a future", function()
  it("is awaited by a call, with an optional timeout", inside(function()
    local f, failing = future.new(), future.new()
    assert.equal("timeout", select(2, f(1)).code)
    later(1, function() f:resolve "v" end)
    assert.equal("v", f())
    failing:reject "no"
    assert.same({ nil, "no" }, { failing() })
  end))

  it("gives its value to any number of waiters, then and later", inside(function()
    local f, me = future.new(), process.self()
    for i = 1, 3 do
      process.spawn(function() process.send(me, { i, f:await() }) end)
    end
    later(2, function() assert.is_true(f:resolve("v")) end)
    assert.is_false(f:is_done())
    assert.equal("v", f:await())
    assert.is_true(f:is_done())
    local seen = {}
    for _ = 1, 3 do
      local m = process.receive(1000)
      seen[m[1]] = m[2]
    end
    assert.same({ "v", "v", "v" }, seen)
    assert.equal("v", f:await(0))
  end))

  it("may have nil or false for a value", inside(function()
    local f, g = future.new(), future.new()
    f:resolve(nil)
    g:resolve(false)
    assert.same({ n = 1 }, table.pack(f:await()))
    assert.is_false(g:await())
  end))

  it("is rejected with an error", inside(function()
    local f = future.new()
    later(1, function() f:reject({ code = "x" }) end)
    local v, err = f:await()
    assert.is_nil(v)
    assert.same({ code = "x" }, err)
    assert.has_error(function() future.new():reject(nil) end)
  end))

  it("is done once", function()
    local f = future.new()
    assert.is_true(f:resolve(1))
    assert.is_false(f:resolve(2))
    assert.is_false(f:reject("x"))
    assert.equal(1, f:await())
  end)

  it("times out for the one who waits, and stays open", inside(function()
    local f = future.new()
    for _ = 1, 3 do
      local v, err = f:await(2)
      assert.is_nil(v)
      assert.equal("timeout", err.code)
    end
    assert.equal(0, #f.waiters)
    assert.is_nil((f:await(0)))
    f:resolve("late")
    assert.equal("late", f:await(0))
  end))

  it("keeps those who still wait when others have given up or were killed", inside(function()
    local open, never, got = future.new(), future.new(), 0
    for i = 1, 200 do
      local pid = process.spawn(function()
        local limit = i % 4 == 0 and math.huge or 1
        local value = i % 8 < 4 and open:await(limit) or future.any({ never, open }, limit)
        if value == "at last" then got = got + 1 end
      end)
      if i % 4 == 1 then
        process.yield()
        process.kill(pid, "kill")
      end
    end
    inside.soon(function() return #never.watchers - (never.watchers.left or 0) == 25 end)
    open:resolve "at last"
    inside.soon(function() return got == 50 end)
    assert.equal(0, #never.watchers)
  end))

  it("lets thousands give up at once, at a cost for each that does not grow with them", inside(function()
    local function cost(n)
      local fut, left = future.new(), n
      for _ = 1, n do
        process.spawn(function()
          future.any({ fut }, 50)
          fut:await(1)
          process.undisturbed(function() left = left - 1 end)
        end)
      end
      process.sleep(0)
      local began = os.clock()
      inside.soon(function() return left == 0 end)
      return os.clock() - began
    end
    cost(1000)
    assert.is_true(cost(20000) < 60 * cost(1000)) -- 20 times as many; 400 times if each looked at all
  end))

  it("calls on_done later, in a process of its own", inside(function()
    local f, me = future.new(), process.self()
    f:on_done(function(v, err)
      process.sleep(1)
      process.send(me, { v, err, process.self() })
    end)
    f:resolve("v")
    local m = process.receive(1000)
    assert.equal("v", m[1])
    assert.not_equal(me, m[3])
    f:on_done(function(v) process.send(me, { "again", v }) end)
    assert.same({ "again", "v" }, process.receive(1000))
    local g = future.new()
    g:on_done(function(v, err) process.send(me, { tostring(v), err }) end)
    g:reject("no")
    assert.same({ "nil", "no" }, process.receive(1000))
    assert.has_error(function() f:on_done(5) end)
  end))

  it("prints as its state", function()
    local f = future.new()
    assert.equal("phub.future: waiting", tostring(f))
    f:resolve(1)
    assert.equal("phub.future: resolved", tostring(f))
    for _, key in ipairs { "status", "started", "stopped", "errors", "format", "pid" } do
      local ok, err = pcall(function() return f[key] end)
      assert.same({ false, ("a future has no field '%s', but its value may: await it first"):format(key) },
        { ok, err:match "^spec/process/future_spec%.lua:%d+: (.*)" or err })
    end
    assert.is_nil(f.anything)
    assert.is_true(future.is(f))
    assert.is_false(future.is({}))
  end)

  it("refuses others in its place", function()
    local f = future.new()
    assert.has_error(function() f.await({}) end)
    assert.has_error(function() f.resolve(nil, 1) end)
    assert.has_error(function() f:await("x") end)
    assert.has_error(function() f:await(-1) end)
  end)
end)

describe("future.await", function()
  it("waits for a future, passes nil, err through, and refuses the rest", inside(function()
    local f = future.new()
    later(1, function() f:resolve(7) end)
    assert.equal(7, future.await(f))
    local v, err = future.await(nil, { code = "y" })
    assert.is_nil(v)
    assert.same({ code = "y" }, err)
    for _, x in ipairs { 5, "start_initiated", {} } do
      assert.equal("invalid_argument", select(2, future.await(x)).code)
    end
    assert.equal("invalid_argument", select(2, future.await()).code)
  end))
end)

describe("future.all", function()
  it("gives the values in order", inside(function()
    local a, b, c = future.new(), future.new(), future.new()
    a:resolve(1)
    later(4, function() b:resolve(2) end)
    later(1, function() c:resolve(3) end)
    assert.same({ 1, 2, 3 }, future.all { a, b, c })
    assert.same({ 1, 1, 2 }, future.all { a, a, b })
    assert.same({}, future.all {})
  end))

  it("says how long a list with a hole is", inside(function()
    local a, b = future.new(), future.new()
    a:resolve(1)
    b:resolve(nil)
    assert.same({ 1, n = 2 }, future.all { a, b })
  end))

  it("gives the first error with its index, without waiting for the rest", inside(function()
    local a, b, e = future.new(), future.new(), { code = "x" }
    later(1, function() b:reject(e) end)
    local v, err = future.all { a, b }
    assert.is_nil(v)
    assert.same({ code = "x", index = 2 }, err)
    assert.same({ code = "x" }, e)
    assert.equal(0, #a.watchers)
    b = future.new()
    b:reject("text")
    err = select(2, future.all { a, b })
    assert.equal(2, err.index)
    assert.equal("text", err.reason)
  end))

  it("times out", inside(function()
    local a = future.new()
    assert.equal("timeout", select(2, future.all({ a }, 2)).code)
    assert.equal(0, #a.watchers)
  end))

  it("refuses what is no list of futures", function()
    assert.has_error(function() future.all(5) end)
    assert.equal("invalid_argument", select(2, future.all { future.new(), 5 }).code)
  end)
end)

describe("future.any", function()
  it("gives the first value", inside(function()
    local a, b = future.new(), future.new()
    later(1, function() b:resolve("b") end)
    assert.equal("b", future.any { a, b })
    a:reject("x")
    assert.equal("b", future.any { a, b })
  end))

  it("gives the last error when all are rejected", inside(function()
    local a, b = future.new(), future.new()
    later(1, function()
      b:reject({ code = "b" })
      later(2, function() a:reject({ code = "a" }) end)
    end)
    assert.same({ code = "a", index = 1 }, select(2, future.any { a, b }))
  end))

  it("times out, and refuses an empty list", inside(function()
    assert.equal("timeout", select(2, future.any({ future.new() }, 2)).code)
    assert.equal("invalid_argument", select(2, future.any {}).code)
  end))
end)

describe("waiting", function()
  it("works at the top level of a script", function()
    local f = future.new()
    later(2, function() f:resolve(1) end)
    assert.equal(1, f:await())
  end)

  it("in a coroutine of the user's yields once, and the loop resumes it", inside(function()
    local f, got = future.new(), nil
    local co = coroutine.create(function(x)
      got = { x, f:await() }
      got[3] = coroutine.yield()
      return "end"
    end)
    local ok, value = coroutine.resume(co, "x")
    assert.is_true(ok)
    assert.equal(future.waiting, value)
    assert.equal("phub.future.waiting", tostring(value))
    f:resolve("v")
    process.sleep(1)
    assert.same({ "x", "v" }, got)
    assert.equal("suspended", coroutine.status(co))
    assert.same({ true, "end" }, { coroutine.resume(co, "resumed") })
    assert.same({ "x", "v", "resumed" }, got)
  end))

  it("in a coroutine that is resumed early goes on waiting", inside(function()
    local f, got = future.new(), nil
    local co = coroutine.wrap(function() got = f:await() end)
    assert.equal(future.waiting, co())
    assert.equal(future.waiting, co())
    assert.is_nil(got)
    f:resolve("v")
    process.sleep(1)
    assert.equal("v", got)
  end))

  it("in a coroutine that is closed or forgotten harms nobody", inside(function()
    local f = future.new()
    local co = coroutine.create(function() f:await() end)
    coroutine.resume(co)
    assert.is_true(coroutine.close(co))
    coroutine.wrap(function() f:await(5) end)()
    collectgarbage()
    f:resolve(1)
    process.sleep(10)
  end))

  it("in a coroutine goes on in the name of its process", inside(function()
    local me, seen = process.self(), nil
    coroutine.wrap(function()
      process.sleep(1)
      seen = process.self()
      process.sleep(1)
      process.send(me, "twice")
    end)()
    assert.equal("twice", process.receive(1000))
    assert.equal(me, seen)
  end))

  it("is possible in pcall, metamethods and iterators", inside(function()
    local function slow(v)
      process.sleep(1)
      return v
    end
    assert.same({ true, 1 }, { pcall(slow, 1) })
    local t = setmetatable({}, { __add = function() return slow(2) end, __index = function() return slow(3) end })
    assert.equal(2, t + t)
    assert.equal(3, t.x)
    for v in function(_, v) return slow((v or 0) < 3 and (v or 0) + 1 or nil) end do assert.is_true(v <= 3) end
    do
      local _ <close> = setmetatable({}, { __close = function() process.sleep(1) end })
    end
  end))

  it("where Lua cannot yield raises cannot_wait", function()
    local function check()
      local codes = {}
      local function try()
        local ok, err = pcall(process.sleep, 1)
        codes[#codes + 1] = not ok and err.code or "waited"
      end
      table.sort({ 2, 1 }, function(a, b) try() return a < b end)
      string.gsub("x", "x", try)
      setmetatable({}, { __gc = try })
      collectgarbage()
      return codes
    end
    assert.same({ "cannot_wait", "cannot_wait", "cannot_wait" }, phub.run(check))
    assert.same({ "cannot_wait", "cannot_wait", "cannot_wait" }, check())
    assert.same({ "cannot_wait", "cannot_wait", "cannot_wait" }, coroutine.wrap(check)())
  end)

  it("in a coroutine that a finalizer begins leaves alone the call that is being made", inside(function()
    local Echo = { init = function() return {} end, handle_call = function(_, msg) return #msg end }
    local server = gen_server.start(Echo)
    local begun, over, answers, CALLS = 0, 0, {}, 30
    local function litter()
      setmetatable({}, { __gc = function()
        if #answers == CALLS then return end
        litter()
        begun = begun + 1
        coroutine.wrap(function()
          process.sleep(1)
          over = over + 1
        end)()
      end })
    end
    litter()
    local mode = collectgarbage("generational")
    collectgarbage() -- the next is due soon, whatever the heap was before
    for _ = 1, CALLS do
      coroutine.wrap(function()
        local msg = {}
        for k = 1, 2000 do msg[k] = { k } end
        local answer, err = gen_server.call(server, msg)
        answers[#answers + 1] = answer or tostring(err)
      end)()
    end
    collectgarbage(mode)
    local deadline = process.now() + 30000
    while (#answers < CALLS or over < begun) and process.now() < deadline do process.sleep(5) end
    assert.same({ CALLS, begun }, { #answers, over })
    for i = 1, CALLS do assert.equal(2000, answers[i]) end
    assert.is_true(begun > 0)
  end))

  it("to receive in a coroutine of the user's raises cannot_wait", inside(function()
    local ok, err = pcall(coroutine.wrap(function() process.receive() end))
    assert.is_false(ok)
    assert.equal("cannot_wait", err.code)
  end))
end)

describe("coroutines under phub", function()
  it("have the semantics of Lua", function()
    local co = coroutine.create(function(a, b)
      local c = coroutine.yield(a + b)
      error({ c })
    end)
    assert.same({ true, 3 }, { coroutine.resume(co, 1, 2) })
    assert.same({ false, { "x" } }, { coroutine.resume(co, "x") })
    assert.same({ false, "cannot resume dead coroutine" }, { coroutine.resume(co) })
    local w = coroutine.wrap(function(...) coroutine.yield(...) error("boom") end)
    assert.same({ 1, 2, 3 }, { w(1, 2, 3) })
    local ok, err = pcall(w)
    assert.is_false(ok)
    assert.matches("future_spec.lua:%d+: boom$", err)
    assert.is_false((pcall(w)))
    assert.has_error(function() coroutine.resume(5) end,
      "bad argument #1 to 'resume' (thread expected, got number)")
    assert.has_error(function() coroutine.wrap(5) end)
    assert.has_error(function() coroutine.close(coroutine.running()) end,
      _VERSION == "Lua 5.4" and "cannot close a running coroutine" or "cannot close main thread")
    local closed
    co = coroutine.create(function()
      local _ <close> = setmetatable({}, { __close = function() closed = true end })
      coroutine.yield()
    end)
    coroutine.resume(co)
    assert.is_true(coroutine.close(co))
    assert.is_true(closed)
    co = coroutine.create(function()
      local _ <close> = setmetatable({}, { __close = function() error("in close", 0) end })
      coroutine.yield()
    end)
    coroutine.resume(co)
    assert.same({ false, "in close" }, { coroutine.close(co) })
  end)
end)
