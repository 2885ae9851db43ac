-- A durable server saves what its background coroutines change.
local phub = require "phub"
local testing = require "phub.testing"

local function setup()
  local gen_server, process = phub.gen_server, phub.process
  local rates = {}
  function rates.start() return gen_server.start_link(rates) end
  function rates.init()
    process.trap_exit(rates.terminate ~= nil)
    if rates.in_init then coroutine.wrap(rates.in_init)() end
    return { rate = 0 }
  end
  function rates.handle_call(state, request, from)
    if request == "get" then return state.rate end
    if request == "wait" then
      rates.waiter = from
      return gen_server.noreply
    end
    coroutine.wrap(function()
      process.sleep(10)
      state.rate = request.rate
      if request.replies_later then gen_server.reply(from, true) end
      if request.fails then error "the source is down" end
      if request.goes_on then process.sleep(60000) end
    end)()
    return request.replies_later and gen_server.noreply or true
  end
  package.loaded.rates = rates
  assert(phub.start_link { hub_id = "h" })
end

local function call(request)
  local spec = { id = "rates", start = { "rates", "start" }, durable = true, sleep_after = 1000 }
  local reply, err = phub.call("h", spec, request)
  return reply or err.code
end

local function kill() phub.process.kill(assert(phub.get_pid("h", "rates")), "kill") end

describe("a background coroutine of a durable server", function()
  for _, goes_on in ipairs { false, true } do
    it("replies only when its change is committed" .. (goes_on and ", also before it ends" or ""), function()
      local cluster <close> = testing.cluster { nodes = 2, setup = setup }
      assert.is_true(cluster[1]:run(call, { rate = 7, replies_later = true, goes_on = goes_on }))
      cluster[1]:run(kill)
      cluster:sleep(100)
      assert.equal(7, cluster[1]:run(call, "get"))
    end)
  end

  it("acknowledges nothing if it fails after its reply", function()
    local cluster <close> = testing.cluster { nodes = 2, setup = setup }
    assert.equal("exit", cluster[1]:run(call, { rate = 7, replies_later = true, fails = true }))
    assert.equal(0, cluster[1]:run(call, "get"))
  end)

  for _, ending in ipairs { "restart", "move", "stop" } do
    it("acknowledges nothing while `terminate` waits in a " .. ending, function()
      local cluster <close> = testing.cluster { nodes = 2, setup = setup }
      local replies = cluster[1]:run(function(other)
        local rates = package.loaded.rates
        function rates.terminate()
          phub.process.sleep(50)
          if rates.waiter then phub.gen_server.reply(rates.waiter, "closed") end
        end
        assert(call "get")
        assert(phub.migrate_child("h", "rates", phub.node.self()))
        local replies = {}
        phub.process.spawn(function() replies.terminate = call "wait" end)
        phub.process.spawn(function() replies.coroutine = call { rate = 7, replies_later = true } end)
        phub.process.sleep(1)
        if ending == "restart" then assert(phub.restart_child("h", "rates")) end
        if ending == "move" then assert(phub.migrate_child("h", "rates", other)) end
        if ending == "stop" then assert(phub.gen_server.stop(phub.get_pid("h", "rates"))) end
        phub.process.sleep(100)
        return replies
      end, cluster[2].name)
      assert.same({ terminate = "closed", coroutine = "exit" }, replies)
      assert.equal(0, cluster[1]:run(call, "get"))
    end)
  end

  it("keeps its change through a sleep", function()
    local cluster <close> = testing.cluster { nodes = 2, setup = setup }
    assert.is_true(cluster[1]:run(call, { rate = 7 }))
    cluster:sleep(5000)
    assert.is_nil(cluster[1]:run(function() return phub.get_pid("h", "rates") end))
    assert.equal(7, cluster[1]:run(call, "get"))
  end)

  it("never saves the state from init over the saved one", function()
    local cluster <close> = testing.cluster { nodes = 2, delays = { network = 5 }, setup = setup }
    assert.is_true(cluster[1]:run(call, { rate = 7, replies_later = true }))
    for i = 1, 2 do
      cluster[i]:run(function()
        local rates = package.loaded.rates
        function rates.in_init() for _ = 1, 200 do phub.process.sleep(1) end end
        function rates.alter_handover_state(_, saved)
          phub.process.sleep(5)
          rates.attempts = (rates.attempts or 0) + 1
          assert(rates.attempts > 1, "not yet")
          return saved
        end
      end)
    end
    cluster[1]:run(kill)
    cluster:sleep(20000)
    assert.equal(7, cluster[1]:run(call, "get"))
  end)
end)
