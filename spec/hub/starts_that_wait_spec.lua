-- skip: valgrind (a cluster's heartbeats would be late); also: thread
-- Start functions that wait for other children, and max_concurrent_starts: it bounds those that do anything else.
local phub = require "phub"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local gen_server = require "phub.gen_server"
local inside = require "spec.support.inside"
local process = require "phub.process"
local supervisor = require "phub.supervisor"

local MOST, DEVICES = 2, 8

describe("a start that waits for another child", function()
  local hub, work -- what the init of a device does

  -- Its init does the work; it has no other use.
  local device = { init = function(i)
    local ok, err = work(i)
    if not ok then return nil, err.code end
    return {}
  end }
  -- Answers "hello", and starts a session for whoever asks for one.
  local desk = { init = function() return {} end }
  local function session(i)
    local spec = { id = "session-" .. i, start = { "spec.waits", "session" } }
    return phub.start_result.format(phub.future.await(hub:start_child(spec, { awaitable = true })))
  end
  function desk.handle_cast() end
  function desk.handle_info() end
  function desk.handle_call(_, msg)
    if msg == "silence" then return gen_server.noreply end
    return msg == "hello" and msg or session(msg) and true
  end

  setup(function()
    package.loaded["spec.waits"] = {
      device = function(i) return gen_server.start_link(device, i) end,
      direct = function(i)
        local ok, err = work(i)
        if not ok then return nil, err.code end
        return gen_server.start_link(desk)
      end,
      supervised = function(i)
        return supervisor.start_link { children = { { id = "device", start = { "spec.waits", "device", { i } } } } }
      end,
      session = function() return gen_server.start_link(desk) end,
    }
  end)
  teardown(function() package.loaded["spec.waits"] = nil end)

  local function start(fn, more, options)
    local specs = {}
    for i = 1, DEVICES do specs[i] = { id = "device-" .. i, start = { "spec.waits", fn, { i } } } end
    if more then specs[#specs + 1] = { id = more, start = { "spec.waits", "session" } } end
    return #assert(hub:start_children(specs, options or { awaitable = true })):await().started
  end

  local function test(fn)
    return inside(function()
      hub = assert(phub.start_link { hub_id = "waits", max_concurrent_starts = MOST })
      local ok, err = xpcall(fn, debug.traceback)
      assert(hub:stop())
      if not ok then error(err, 0) end
    end)
  end

  for _, by in ipairs { "device", "direct", "supervised" } do
    it("leaves room for the start it awaits: " .. by, test(function()
      work = session
      assert.equal(DEVICES, start(by))
    end))

    it("leaves room for the child it calls by id: " .. by, test(function()
      work = function() return hub:call("desk", "hello") end
      assert.equal(DEVICES + 1, start(by, "desk"))
    end))

    for _, verb in ipairs { "call", "cast", "send" } do
      it(("leaves room for the child that its %s starts: %s"):format(verb, by), test(function()
        work = function(i)
          return hub[verb](hub, { id = "session-" .. i, start = { "spec.waits", "session" } }, "hello")
        end
        assert.equal(DEVICES, start(by))
      end))
    end

    it("leaves room for the child it stops by id: " .. by, test(function()
      work = function(i)
        if i <= MOST then gen_server.stop { hub = "waits", child = "desk" } end
        return true
      end
      assert.equal(DEVICES + 1, start(by, "desk"))
    end))

    it("leaves room for what the child it calls by pid starts: " .. by, test(function()
      assert(hub:start_child({ id = "desk", start = { "spec.waits", "session" } }, { awaitable = true })):await()
      local pid = assert(hub:get_pid "desk")
      work = function(i) return gen_server.call(pid, i) end
      assert.equal(DEVICES, start(by))
    end))
  end

  -- How many devices were at work at once, each long enough for all others that may to begin.
  local function most_at_once(before, more)
    local now, most = 0, 0
    work = function(i)
      if before then assert(before(i)) end
      now = now + 1
      most = math.max(most, now)
      process.sleep(40)
      now = now - 1
      return true
    end
    assert.equal(DEVICES + (more and 1 or 0), start("device", more))
    for i = 1, DEVICES do assert(hub:stop_child("device-" .. i, { awaitable = true })):await() end
    return most
  end

  it("is the only one that does not count", test(function()
    assert.equal(MOST, most_at_once())
  end))

  it("counts again as it goes on", test(function()
    assert.equal(MOST, most_at_once(function() return hub:call("desk", "hello") end, "desk"))
    assert.equal(MOST, most_at_once(function() return hub:call("desk", "hello") end))
    assert.equal(MOST, most_at_once(session))
  end))

  it("leaves nothing behind when its wait ends otherwise", test(function()
    work = function() return hub:call("desk", "hello") end
    assert.equal(DEVICES + 1, start("device", "desk"))
    for i = 1, DEVICES do assert(hub:stop_child("device-" .. i, { awaitable = true })):await() end

    work = function() return hub:call("desk", "silence", 20) end
    assert.equal(0, start "device") -- each has run out of time

    work = function() return hub:call("desk", "silence", math.huge) end
    assert.equal(0, start("device", nil, { awaitable = true, timeout = 100 })) -- each was abandoned

    assert.equal(MOST, most_at_once())
  end))
end)

describe("on two nodes, a start that waits", function()
  local c
  after_each(function() c:stop() end)

  -- The desk starts a session for whoever asks; sessions and devices are on either node.
  local MODULE = [[
    local phub = require "phub"
    local gen_server, process = require "phub.gen_server", require "phub.process"
    local nothing = { init = function() return {} end }
    local function session(i)
      local spec = { id = "session-" .. i, start = { "spec.two", "start" } }
      return phub.start_result.format(phub.future.await(phub.start_child("h", spec, { awaitable = true })))
    end
    local desk = { init = nothing.init }
    function desk.handle_call(_, i, from)
      process.spawn(function() gen_server.reply(from, session(i) and true) end)
      return gen_server.noreply
    end
    local ways = {
      start = session,
      id = function(i) return phub.call("h", "desk", i) end,
      pid = function(i) return gen_server.call(phub.get_pid("h", "desk"), i) end,
    }
    local device = { init = function(how)
      local ok, err = ways[how.way](how.i)
      if not ok then return nil, err.code end
      return {}
    end }
    package.loaded["spec.two"] = {
      start = function() return gen_server.start_link(nothing) end,
      desk = function() return gen_server.start_link(desk) end,
      device = function(way, i) return gen_server.start_link(device, { way = way, i = i }) end,
    }
  ]]

  for _, way in ipairs { "start", "id", "pid" } do
    it("leaves room for what the other node needs: " .. way, function()
      c = cluster.start(2, { hub = [[{ hub_id = "h", max_concurrent_starts = 2 }]] })
      c:settle()
      eventually(function() return #c[1]:eval [[ return hub:nodes() ]] == 1 end)
      for _, node in ipairs(c) do node:eval(MODULE) end
      assert.equal(40, c[1]:eval([[
        local way = ...
        assert(hub:start_child({ id = "desk", start = { "spec.two", "desk" } }, { awaitable = true })):await()
        local specs = {}
        for i = 1, 40 do specs[i] = { id = "device-" .. i, start = { "spec.two", "device", { way, i } } } end
        return #assert(hub:start_children(specs, { awaitable = true })):await().started
      ]], way))
    end)
  end
end)
