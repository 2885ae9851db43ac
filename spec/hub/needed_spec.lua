-- Messages with a child spec: the child is started for them, and begins anew if it ends before it has read them.
local phub = require "phub"
local gen_server = require "phub.gen_server"
local inside = require "spec.support.inside"
local process = require "phub.process"

local started = 0

-- "end": it ends by itself; "hold": it waits for the message "go". It answers anything else by its argument.
local Server = {}
function Server.init(arg)
  started = started + 1
  if arg == "refuses" then return nil, "closed" end
  return { arg = arg, heard = {} }
end

function Server.handle_call(state, msg)
  if msg == "end" then return gen_server.stopping("normal", "ended") end
  if msg == "hold" then process.receive(function(m) return m == "go" end) end
  return msg == "heard" and state.heard or state.arg
end

function Server.handle_cast(state, msg) state.heard[#state.heard + 1] = { "cast", msg } end

function Server.handle_info(state, msg) state.heard[#state.heard + 1] = { "info", msg } end

local functions = {
  start = function(arg) return gen_server.start_link(Server, arg) end,
  brief = function()
    started = started + 1
    return process.spawn_link(function() end)
  end,
}

local function room(arg, fn)
  return { id = "room", start = { "spec.needed", fn or "start", { arg } }, restart = "transient" }
end

-- Returns once the new process waits, so its call is ahead of later messages.
local function spawn_caller(fn)
  local pid = process.spawn(fn)
  inside.soon(function() return process.info(pid).state == "waiting" end)
end

describe("a message with a child spec", function()
  setup(function() package.loaded["spec.needed"] = functions end)
  teardown(function() package.loaded["spec.needed"] = nil end)
  before_each(function() started = 0 end)

  it("starts the child unless it runs", inside.hub(function(hub)
    assert.equal("a", hub:call(room "a", "hello"))
    assert.equal("a", hub:call(room "a", "hello", 1000))
    assert.equal("a", hub:call("room", "hello"))
    assert.equal("a", gen_server.call({ hub = "h", child = room "a" }, "hello", { timeout = 1000 }))
    assert.equal(1, started)
  end))

  it("goes to the running child, whatever its arguments", inside.hub(function(hub)
    hub:call(room "a", "hello")
    assert.equal("a", hub:call(room "b", "hello"))
    assert.equal("a", hub:call({ id = "room", start = 5 }, "hello"))
    assert.same({ "a" }, hub:child_lookup "room".start[3])
  end))

  it("may be a cast or an ordinary message", inside.hub(function(hub)
    assert.is_true(hub:cast(room "a", 1))
    assert.is_true(hub:send(room "a", 2))
    assert.is_true(gen_server.cast({ hub = hub, child = room "a" }, 3))
    assert.same({ { "cast", 1 }, { "info", 2 }, { "cast", 3 } }, hub:call("room", "heard"))
  end))

  it("starts the child where Lua cannot wait, too", inside.hub(function(hub)
    local sent, err
    table.sort({ 2, 1 }, function(a, b)
      if not sent then sent, err = hub:cast(room "a", 1) end
      return a < b
    end)
    assert.is_true(sent, err)
    assert.same({ { "cast", 1 } }, hub:call("room", "heard"))
  end))

  it("gives the child its metadata", inside.hub(function(hub)
    assert.is_true(hub:cast(room "a", 1, { metadata = { tag = "x" } }))
    assert.equal("room", (next(hub:tag_query "x")))
  end))

  it("begins a child anew that ends before it has read it", inside.hub(function(hub)
    hub:call(room "a", "hello")
    local me, others = process.self(), 5
    spawn_caller(function() hub:call("room", "hold") end)
    spawn_caller(function() process.send(me, hub:call("room", "end")) end)
    for i = 1, others do spawn_caller(function() process.send(me, hub:call(room "b", i)) end) end
    assert.is_true(hub:cast(room "b", 1))
    process.send(hub:get_pid "room", "go")
    assert.equal("ended", process.receive())
    for _ = 1, others do assert.equal("a", process.receive(5000)) end
    assert.same({ { "cast", 1 } }, hub:call("room", "heard"))
    assert.equal(2, started)
  end))

  it("says why the child does not start", inside.hub(function(hub)
    local reply, err = hub:call(room "refuses", "hello")
    assert.is_nil(reply)
    assert.equal("start_failed", err.code)
    assert.equal("closed", err.reason)
    assert.equal("start_failed", inside.code(hub:cast(room "refuses", "hello")))
    assert.equal("module_not_found", select(2, hub:call({ id = "x", start = { "spec.nowhere", "start" } }, 1)).reason)
    assert.same({}, hub:process_list())
  end))

  it("is given up if the child ends three times before it reads any", inside.hub(function(hub)
    local reply, err = hub:call(room(nil, "brief"), "hello")
    assert.is_nil(reply)
    assert.equal("exit", err.code)
    assert.equal("noproc", err.reason)
    assert.equal(3, started)
  end))

  it("gets no_child if the child is stopped before it has read it", inside.hub(function(hub)
    hub:call(room "a", "hello")
    local me = process.self()
    spawn_caller(function() hub:call("room", "hold") end)
    for _ = 1, 3 do spawn_caller(function() process.send(me, inside.code(hub:call(room "a", "hello"))) end) end
    hub:stop_child("room", { awaitable = true }):await()
    for _ = 1, 3 do assert.equal("no_child", process.receive(5000)) end
    assert.equal(1, started)
    assert.equal("a", hub:call(room "a", "hello")) -- the stop is over
  end))

  it("is refused as start_child refuses the spec, and for wrong options", inside.hub(function(hub)
    local function refused(code, key, ...)
      for _, way in ipairs { hub.call, hub.cast, hub.send } do
        local ok, err = way(hub, ...)
        assert.is_nil(ok)
        assert.same({ code, key }, { err.code, err.key })
      end
    end
    refused("invalid_child_spec", "id", {}, 1)
    refused("invalid_child_spec", "id", { id = 5 }, 1)
    refused("invalid_child_spec", "start", { id = "x" }, 1)
    refused("not_serialisable", "start", { id = "x", start = { "spec.needed", "start", { print } } }, 1)
    refused("invalid_option", "timeout", room "a", 1, { timeout = "long" })
    refused("invalid_option", "awaitable", room "a", 1, { awaitable = true })
    refused("invalid_option", "metadata", room "a", 1, { metadata = 5 })
    assert.error_matches(function() hub:call(5, 1) end, "child id or spec expected, got number")
    assert.equal(0, started)
  end))
end)

describe("a message with a child spec to a hub", function()
  it("that has ended is refused as one by id", function()
    phub.run(function()
      local hub = assert(phub.start_link { hub_id = "ended" })
      hub:stop()
      assert.equal("not_alive", inside.code(hub:call(room "a", 1)))
      assert.equal("not_alive", inside.code(phub.cast("ended", room "a", 1)))
    end)
  end)

  it("of guided children needs to know their nodes", function()
    phub.run(function()
      local guided = phub.strategy.distribution.guided()
      local hub = assert(phub.start_link { hub_id = "guided", distribution_strategy = guided })
      assert.equal("missing_child_mapping", inside.code(hub:call(room "a", 1)))
      hub:stop()
    end)
  end)
end)
