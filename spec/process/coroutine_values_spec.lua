-- Who continues a coroutine after its wait, and so gets its values. shared_coroutines_spec.lua has random histories.
local lua_resume = coroutine.resume -- as a library keeps it that was loaded before phub

local phub = require "phub"
local inside = require "spec.support.inside"
local SLOWER = require "spec.support.slower"
local future, gen_server, process = phub.future, phub.gen_server, phub.process
local waiting = future.waiting

local function on_close(fn) return setmetatable({}, { __close = fn }) end

-- A coroutine that has begun to wait.
local function start(resume, fn, ...)
  local co = coroutine.create(fn)
  assert.same({ true, waiting }, { resume(co, ...) })
  return co
end

-- Calls is_over until it is true, and never waits.
local function spin(is_over)
  local deadline = process.now() + 20000 * SLOWER
  while not is_over() do
    if process.now() > deadline then error "no progress" end
  end
end

-- Whatever was woken before this call has had its turn.
local function settle()
  for _ = 1, 5 do process.sleep(0) end
end

local function everywhere(title, fn)
  it(title .. ", in the main chunk", fn)
  it(title .. ", in a process", inside(fn))
end

describe("future.resume", function()
  everywhere("gets what the coroutine yields, returns and raises after its waits", function()
    local co, got = coroutine.create(function(first)
      process.sleep(2)
      local second = coroutine.yield(first)
      process.sleep(2)
      error(second, 0)
    end), {}
    local argument = "a"
    spin(function()
      local ok, value = future.resume(co, argument)
      argument = value == waiting and "ignored" or "b"
      if value ~= waiting then table.insert(got, { ok, value }) end
      return coroutine.status(co) == "dead"
    end)
    assert.same({ { true, "a" }, { false, "b" } }, got)
  end)

  everywhere("keeps a reply that came in time, and a timeout, for the next resume", function()
    local early, late = future.new(), future.new()
    local answered = start(future.resume, function() return early:await(60000) end)
    local expired = start(future.resume, function() return inside.code(late:await(0)) end)
    early:resolve "yes"
    settle()
    assert.same({ "suspended", "suspended" }, { coroutine.status(answered), coroutine.status(expired) })
    assert.same({ true, "yes" }, { future.resume(answered) })
    assert.same({ true, "timeout" }, { future.resume(expired) })
  end)

  everywhere("continues a coroutine as soon as its future is done", function()
    local first, second = future.new(), future.new()
    local co = start(future.resume, function() return first:await(60000) + future.all { second }[1] end)
    process.undisturbed(function()
      first:resolve(40)
      assert.same({ true, waiting }, { future.resume(co) })
      second:resolve(2)
      assert.same({ true, 42 }, { future.resume(co) })
    end)
  end)

  everywhere("takes a waiting coroutine from the event loop, and a plain resume gives it back", function()
    local gate = future.new()
    local function wait() gate:await() end
    local taken, given = start(coroutine.resume, wait), start(future.resume, wait)
    future.resume(taken)
    coroutine.resume(given)
    collectgarbage()
    gate:resolve(true)
    settle()
    assert.same({ "suspended", "dead" }, { coroutine.status(taken), coroutine.status(given) })
  end)

  everywhere("lets a dropped coroutine be collected and closed, with its iterator", function()
    local closed, has_continued = {}, false
    local function guard(name) return on_close(function() table.insert(closed, name) end) end
    start(future.resume, function()
      local _ <close> = guard "outer"
      for _ in coroutine.wrap(function()
        local _ <close> = guard "inner"
        process.sleep(0)
        has_continued = true
      end) do end
    end)
    inside.soon(function() return collectgarbage() and closed[2] end)
    assert.same({ { "inner", "outer" }, false }, { closed, has_continued })
  end)

  it("does not continue one that a finalizer has kept", inside(function()
    local kept, has_continued
    setmetatable({ start(future.resume, function()
      process.sleep(0)
      has_continued = true
    end) }, { __gc = function(box) kept = box[1] end })
    collectgarbage()
    inside.soon(function() return not future.resume(kept) end)
    assert.is_nil(has_continued)
  end))

  it("has a dropped one closed with its process, even if the cleanup collects garbage", inside(function()
    local alive, was_alive = setmetatable({}, { __mode = "k" }), nil
    local pid = process.spawn(function()
      collectgarbage "stop"
      alive[start(future.resume, function()
        local _ <close> = on_close(coroutine.wrap(function()
          collectgarbage "restart"
          for _ = 1, 3 do collectgarbage() end
          was_alive = next(alive) ~= nil
        end))
        process.sleep(math.huge)
      end)] = true
    end)
    inside.ended(pid)
    assert.is_true(was_alive)
  end))

  it("cannot receive", inside(function()
    assert.equal("cannot_wait", select(2, future.resume(coroutine.create(process.receive))).code)
  end))

  it("continues a server's coroutine in a later callback", inside(function()
    local co = coroutine.create(function()
      process.sleep(1)
      return process.self()
    end)
    local server = assert(gen_server.start { init = function() return {} end,
      handle_call = function() return select(2, future.resume(co)) == process.self() end })
    assert.is_false(gen_server.call(server, "frame"))
    inside.soon(function() return gen_server.call(server, "frame") end)
    gen_server.stop(server)
  end))
end)

describe("a plain resume", function()
  everywhere("that is repeated until the coroutine is dead gets its result", function()
    local co, result = coroutine.create(function()
      process.sleep(20)
      return "result"
    end), nil
    spin(function()
      result = select(2, coroutine.resume(co))
      return coroutine.status(co) == "dead"
    end)
    assert.equal("result", result)
  end)

  everywhere("in a busy round robin gets all values", function()
    local workers, sum = {}, 0
    for i = 1, 10 do
      workers[i] = coroutine.create(function()
        process.sleep(i)
        coroutine.yield(i)
        process.sleep(1)
        return i
      end)
    end
    spin(function()
      local is_over = true
      for _, co in ipairs(workers) do
        local ok, value = coroutine.resume(co)
        is_over = is_over and not ok
        if math.type(value) then sum = sum + value end
      end
      return is_over
    end)
    assert.equal(110, sum)
  end)

  everywhere("leaves the coroutine to the event loop if its busy caller resumes it no more", function()
    local done = future.new()
    start(coroutine.resume, function()
      process.sleep(1)
      done:resolve(true)
    end)
    spin(function() return done:is_done() end)
  end)

  local function call(fn, ...) return fn(...) end
  local function call_with_handler(fn, ...) return xpcall(fn, tostring, ...) end

  for name, protect in pairs { ["a call"] = call, pcall = pcall, xpcall = call_with_handler } do
    it("finds a coroutine dead that has just ended its process inside " .. name, inside(function()
      local exiting
      local closed = future.new()
      process.spawn(function()
        start(coroutine.resume, function()
          local _ <close> = on_close(function() closed:resolve(true) end)
          process.sleep(1)
          exiting = coroutine.running()
          protect(process.exit, "shutdown")
          return "went on"
        end)
        process.sleep(math.huge)
      end)
      repeat process.yield() until exiting
      assert.equal("dead", coroutine.status(exiting))
      assert.same({ false, "cannot resume dead coroutine" }, { coroutine.resume(exiting) })
      assert.is_true(closed:await())
    end))

    it("by Lua's original function unwinds a coroutine that has ended its process inside " .. name, inside(function()
      local went_on = false
      local counted = future.new()
      process.spawn(function()
        local co = coroutine.create(function()
          protect(process.exit, "shutdown")
          went_on = true
        end)
        local resumes = 0
        while resumes < 100 and lua_resume(co) do resumes = resumes + 1 end
        counted:resolve(resumes)
      end)
      assert.is_true(counted:await() < 100)
      assert.is_false(went_on)
    end))
  end
end)

describe("a caller that waits along", function()
  local function numbers()
    for i = 1, 2 do
      process.sleep(1)
      coroutine.yield(i)
    end
  end

  local function gather(iterator)
    local list = {}
    for value in iterator do table.insert(list, value) end
    return list
  end

  everywhere("is found below many adapters, and below tail calls", function()
    local deep, tail = coroutine.wrap(numbers), coroutine.wrap(numbers)
    for _ = 1, 100 do
      local next_deep, next_tail = deep, tail
      deep = function() return (next_deep()) end
      tail = function() return next_tail() end
    end
    assert.same({ { 1, 2 }, { 1, 2 } }, { gather(deep), gather(tail) })
  end)

  it("is not the body of a loop, whatever that calls", inside(function()
    local function begin() return coroutine.wrap(process.sleep)(0) end
    local function by_tail_call() return begin() end
    for _ in pairs { true } do assert.equal(waiting, (by_tail_call())) end
    settle()
  end))

  everywhere("joins a wait that has begun without it", function()
    local generator = coroutine.wrap(numbers)
    assert.equal(waiting, generator())
    assert.same({ 1, 2 }, gather(generator))
    assert.same({ true, 1 }, { phub.coroutine.resume(start(future.resume, numbers)) })
  end)

  everywhere("gets an error if the process ends whose wait it has joined", function()
    local co
    local owner = process.spawn(function()
      co = start(future.resume, process.sleep, math.huge)
      process.sleep(math.huge)
    end)
    inside.soon(function() return co end)
    process.spawn(function()
      inside.soon(function() return coroutine.status(co) == "normal" end)
      process.kill(owner, "kill")
    end)
    assert.is_false((phub.coroutine.resume(co)))
  end)

  everywhere("gets that error in a background coroutine too", function()
    local generator, failure = coroutine.wrap(process.sleep), future.new()
    local owner = process.spawn(function()
      generator(math.huge)
      process.sleep(math.huge)
    end)
    settle()
    start(coroutine.resume, function() failure:resolve(select(2, pcall(gather, generator))) end)
    process.kill(owner, "kill")
    assert.matches("cannot continue a wait whose process has ended", assert(failure:await(10000 * SLOWER)))
  end)

  it("keeps other processes out of its coroutine", inside(function()
    local gate, ticket = future.new(), future.new()
    local generator = process.wrap(function() return gate:await() end)
    process.spawn(function() ticket:resolve(generator()) end)
    settle()
    assert.error_matches(generator, "cannot resume non%-suspended coroutine")
    assert.equal("own", coroutine.wrap(function() coroutine.yield "own" end)())
    gate:resolve(7)
    assert.equal(7, ticket:await())
  end))

  it("closes its iterator when it is closed", inside(function()
    local generator = coroutine.wrap(numbers)
    assert.is_true(coroutine.close(start(coroutine.resume, gather, generator)))
    assert.error_matches(generator, "cannot resume dead coroutine")
  end))
end)

describe("a coroutine that the event loop has continued, and that is preempted", function()
  -- It computes inside another coroutine until the function that is returned second has been called.
  local function preempted()
    local has_begun, may_end = false, false
    local co = start(coroutine.resume, function()
      process.sleep(0)
      return process.wrap(function()
        has_begun = true
        spin(function() return may_end end)
        return "result"
      end)()
    end)
    inside.soon(function() return has_begun end)
    return co, function() may_end = true end
  end

  local RESUMES = { ["future.resume"] = future.resume, ["a caller that waits along"] = phub.coroutine.resume }
  for name, resume in pairs(RESUMES) do
    it("gives its values to " .. name, inside(function()
      local co, release = preempted()
      process.spawn(release)
      assert.same({ true, "result" }, { resume(co) })
    end))
  end

  it("seems to wait for a plain resume", inside(function()
    local co = preempted()
    assert.same({ true, waiting }, { coroutine.resume(co) })
    assert.is_true(coroutine.close(co))
  end))
end)
