-- extra: computes for a long time
-- skip: valgrind (the tool would distort what is measured)
-- Debug hooks of the program's: coverage tools, profilers and debuggers see what runs under phub, and preemption
-- neither hides events from them nor tells them any twice.
local phub = require "phub"
local process = require "phub.process"
local os_process = require "spec.support.os_process"
local inside = require "spec.support.inside"

local TSAN = os.getenv "SAN" == "thread" -- see preempt_spec
local pass = TSAN and function() return {} end or function() end

local main = coroutine.running()

describe("a debug hook of the main chunk", function()
  after_each(os_process.finish)

  it("counts the lines of processes, callbacks, starts and their coroutines", function()
    for _, first in ipairs { "spec.support.coverage", "phub" } do
      local p = os_process.lua([[
        require(...)
        local coverage, phub = require "spec.support.coverage", require "phub"
        coverage.start()
        local text = [=[
          local phub = ...
          local process, gen_server = phub.process, phub.gen_server
          local server = {}
          function server.init()
            return {} -- runs
          end
          function server.handle_call(state, msg)
            process.sleep(1) -- runs
            return msg -- runs
          end
          function server.handle_cast(state)
            return state -- runs
          end
          function server.terminate()
            local _ = 1 -- runs
          end
          local function start()
            return gen_server.start_link(server) -- runs
          end
          local function generate()
            coroutine.yield(1) -- runs
          end
          local function wrapped()
            process.sleep(1) -- runs
          end
          phub.run(function()
            local pid = process.spawn(function()
              process.receive() -- runs
              coroutine.resume(coroutine.create(generate)) -- runs
              coroutine.wrap(wrapped)() -- runs
            end)
            process.send(pid, "go") -- runs
            local sup = phub.supervisor.start_link { strategy = "one_for_one" }
            local child = phub.supervisor.start_child(sup, { id = "a", start = start })
            gen_server.cast(child, 1)
            assert(gen_server.call(child, 2) == 2)
            gen_server.stop(child)
          end)
        ]=]
        load(text)(phub)
        debug.sethook()
        for _, line in ipairs(coverage.missed(text)) do print(line) end
      ]], { args = { first } })
      p:close_stdin()
      assert.same({ code = 0 }, p:wait())
      assert.equal("", p.out)
    end
  end)

  it("is the one of the moment, and a process may have another for itself", inside(function()
    local function ours() end
    local function own() end
    local function hook_of_next()
      local seen
      inside.ended(process.spawn(function() seen = { debug.gethook() } end))
      return seen
    end
    local before = { debug.gethook(main) }
    finally(function() debug.sethook(main, table.unpack(before)) end)
    debug.sethook(main, ours, "r")
    assert.same({ ours, "r", 0 }, hook_of_next())
    inside.ended(process.spawn(function() debug.sethook(own, "c") end))
    assert.same({ ours, "r", 0 }, hook_of_next())
    debug.sethook(main, ours, "", 5000)
    assert.same({ ours, "", 5000 }, hook_of_next())
    debug.sethook(main)
    assert.is_nil(hook_of_next()[1])
  end))
end)

describe("a server", function()
  it("keeps the hook that it sets, from one callback to the next", inside(function()
    local function hook() end
    local server = {
      init = function(count)
        if count then debug.sethook(hook, "", count) end
        return {}
      end,
      handle_call = function(_, msg)
        if msg == "unset" then debug.sethook() end
        return { debug.gethook() == hook, select(3, debug.gethook()) }
      end,
    }
    local pid, other = phub.gen_server.start(server, 5000), phub.gen_server.start(server)
    for _ = 1, 3 do
      assert.same({ true, 5000 }, phub.gen_server.call(pid, "look"))
      assert.same({ false }, phub.gen_server.call(other, "look"))
    end
    assert.same({ false }, phub.gen_server.call(pid, "unset"))
    assert.same({ false }, phub.gen_server.call(pid, "look"))
    phub.gen_server.stop(pid)
    phub.gen_server.stop(other)
  end))

  it("counts on in the next callback", inside(function()
    local counted = 0
    local busy = {
      init = function()
        debug.sethook(function() counted = counted + 1 end, "", 10000)
        return {}
      end,
      handle_call = function()
        for _ = 1, 3000 do pass() end
        return counted
      end,
    }
    local pid = phub.gen_server.start(busy)
    inside.soon(function() return phub.gen_server.call(pid, "work") > 2 end)
    process.kill(pid, "kill")
  end))
end)

-- busted makes globals functions of its own, which call others
local setmetatable, select, yield, sethook = setmetatable, select, coroutine.yield, debug.sethook

-- Calls, returns, tail calls, lines and metamethods, for a while; `turns` is how long.
local function program(turns)
  local Vector = {}
  Vector.__index = Vector
  Vector.__add = function(a, b) return setmetatable({ x = a.x + b.x }, Vector) end
  function Vector:twice() return self + self end
  local function one() return 1 end
  local function many(...) return select("#", ...) end
  local function tail(n)
    if n == 0 then return one() end
    return tail(n - 1)
  end
  local sum = setmetatable({ x = 0 }, Vector)
  local each = coroutine.wrap(function()
    while true do yield(one()) end
  end)
  for i = 1, turns do
    sum = sum + setmetatable({ x = i % 3 }, Vector):twice()
    local n = many(i, tail(3)) + each()
    pass()
    sum.x = (sum.x + n) % 1000
  end
  return sum.x
end

-- What a hook hears of program(turns): the number of events, and a sum in which their order counts.
local function heard(turns, mask)
  local events, order = 0, 0
  debug.sethook(function(event, line)
    events = events + 1
    order = (order * 31 + #event + (line or 0)) % 1000003
  end, mask)
  program(turns)
  debug.sethook()
  return { events = events, order = order }
end

-- How many events there are with a count. Lua counts the instructions of the hook itself, too, so this one is a
-- function of C: each call takes a match from it.
local function counted(turns, mask, count)
  local most = 1000000
  local hook = ("."):rep(most):gmatch "."
  debug.sethook(hook, mask, count)
  program(turns)
  debug.sethook()
  local left = 0
  for _ in hook do left = left + 1 end
  assert(left > 0 and left < most)
  return most - left
end

describe("a process that is preempted", function()
  local others -- wait all the time

  lazy_setup(function()
    assert(phub.node.start {
      name = "hooks-" .. require "luv".os_getpid() .. "@127.0.0.1", time_slice = 1,
    })
    others = process.spawn(function() while true do process.yield() end end)
  end)
  lazy_teardown(function()
    process.kill(others, "kill")
    phub.node.stop()
  end)

  -- In the main chunk, which is never preempted, and in processes, several slices each.
  local function same(measure, ...)
    local args = table.pack(...)
    local function in_coroutine() return coroutine.wrap(measure)(table.unpack(args)) end
    local expected = in_coroutine()
    for _ = 1, 2 do
      phub.run(function()
        local turns_of_others = 0
        local counter = process.spawn(function()
          while true do
            turns_of_others = turns_of_others + 1
            process.yield()
          end
        end)
        local got = measure(table.unpack(args))
        assert(turns_of_others > 5, "it was not preempted")
        assert.same(expected, got)
        assert.same(expected, in_coroutine())
        process.kill(counter, "kill")
      end)
    end
  end

  it("tells its hook of each call and return once", function() same(heard, 20000, "cr") end)
  it("tells its hook of each line once", function() same(heard, 20000, "l") end)
  it("tells its hook of all of them", function() same(heard, 20000, "crl") end)
  it("counts on where it stood", function()
    for _, count in ipairs { 77, 1000, 123457 } do same(counted, 50000, "", count) end
  end)
  it("counts, and tells of calls and lines", function() same(counted, 10000, "crl", 1234) end)

  it("hears of the next line when its hook is set later", function()
    phub.run(function()
      for _ = 1, 50 do
        local stop, seen, n = process.now() + 3, {}, 0
        while process.now() < stop do pass() end
        sethook(function(_, line) seen[#seen + 1] = line end, "l")
        n = n + 1
        n = n + 1
        sethook()
        assert.equal(2, n)
        assert.same({ seen[1], seen[1] + 1, seen[1] + 2 }, seen)
      end
    end)
  end)
end)
