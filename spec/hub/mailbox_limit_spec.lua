-- skip: valgrind (too slow there)
-- Local senders by id cannot fill the node's memory.
local phub = require "phub"
local inside = require "spec.support.inside"
local process = phub.process

local MIB = 1 << 20

describe("messages by id to a local child that does not read", function()
  local function with_child(fn)
    return inside(function()
      local child = { read = 0, allowed = 0, may_start = true }
      function child.start() return phub.gen_server.start_link(child) end
      function child.init()
        while not child.may_start do process.sleep(1) end
        return {}
      end
      function child.handle_cast()
        while child.read >= child.allowed do process.sleep(1) end
        child.read = child.read + 1
      end
      function child.handle_call() return child.read end
      package.loaded["spec.slow"] = child
      local hub = assert(phub.start_link { hub_id = "limits" })
      local _ <close> = setmetatable({}, { __close = function()
        child.allowed, child.may_start = math.huge, true
        assert(hub:stop())
        package.loaded["spec.slow"] = nil
      end })
      assert.equal(0, hub:call({ id = "slow", start = { "spec.slow", "start" } }, "count"))
      fn(hub, child)
    end)
  end

  local function fill(hub, message)
    for accepted = 0, 200 do
      local ok, err = hub:cast("slow", message, { timeout = 10 })
      if not ok then
        assert.equal("busy", err.code)
        assert.near(128, accepted, 10)
        return accepted
      end
    end
    error "the mailbox has no limit"
  end

  it("get busy beyond 128 MiB, and continue as soon as there is room", with_child(function(hub, child)
    local accepted = fill(hub, ("x"):rep(MIB))
    assert.equal("timeout", select(2, hub:call("slow", "count", 10)).code)
    child.allowed = 2
    assert(hub:cast("slow", "next", { timeout = 60000 }))
    child.allowed = math.huge
    assert.equal(accepted + 1, hub:call("slow", "count", 60000))
  end))

  for _, way in ipairs { "pid", "name" } do
    it("share the limit with calls by " .. way, with_child(function(hub, child)
      local pid, message = hub:get_pid "slow", ("x"):rep(MIB)
      assert(process.register("slow", pid))
      local server = way == "pid" and pid or "slow"
      assert(hub:cast("slow", "blocks"))
      for _ = 1, 140 do assert.is_nil((phub.gen_server.call(server, message, 1))) end
      assert.near(128, process.info(pid).mailbox, 2)
      assert.equal("timeout", select(2, phub.gen_server.call(server, "count", 1)).code)
      local waiting = phub.future.async(phub.gen_server.call, server, "count", 60000)
      process.yield()
      child.allowed = 1
      assert.equal(1, waiting:await())
    end))
  end

  it("count the memory of tables", with_child(function(hub)
    local numbers = {}
    for i = 1, MIB // 16 do numbers[i] = 1 end
    fill(hub, numbers)
  end))

  it("have the same limit while the child restarts", with_child(function(hub, child)
    child.may_start = false
    phub.gen_server.stop { hub = "limits", child = "slow" }
    local accepted = fill(hub, ("x"):rep(MIB))
    child.allowed, child.may_start = math.huge, true
    assert.equal(accepted, hub:call("slow", "count", 60000))
  end))

  it("do not keep a waiting cast from starting another child with its spec", with_child(function(hub, child)
    child.may_start = false
    phub.gen_server.stop { hub = "limits", child = "slow" }
    fill(hub, ("x"):rep(MIB))

    local began, verdict, received = phub.future.new(), phub.future.new(), phub.future.new()
    function child.fail()
      began:resolve(true)
      return nil, verdict:await()
    end
    function child.listen() return process.spawn_link(function() received:resolve(process.receive()) end) end
    local first = assert(hub:start_child({ id = "other", start = { "spec.slow", "fail" } }, { awaitable = true }))
    began:await()
    process.spawn(function() verdict:resolve "refused" end) -- runs once the sender waits
    assert(hub:send({ id = "other", start = { "spec.slow", "listen" }, restart = "temporary" }, "hello"))
    assert.equal("refused", first:await().errors[1].reason)
    assert.equal("hello", received:await(60000))
  end))
end)
