-- The functions that a route starts with future.async and node.async, and its other processes.
local phub = require "phub"
local testing = require "phub.testing"

local function setup()
  local future, process = phub.future, phub.process
  local mail = { sent = 0 }
  function mail.send(ms)
    process.sleep(ms)
    mail.sent = mail.sent + 1
  end
  package.loaded.mail = mail
  local STARTS = {
    nothing = function() end,
    unawaited = function(ms) future.async(mail.send, ms) end,
    observed = function(ms) future.async(mail.send, ms):on_done(function() end) end,
    nested = function(ms) future.async(function() future.async(mail.send, ms) end):await() end,
    given_up = function(ms) future.async(mail.send, ms):await(1) end,
    cancelled = function(ms) future.async(mail.send, ms):cancel() end,
    finished = function(ms) return future.async(mail.send, ms), process.sleep(2 * ms) end,
    remote = function(ms) phub.node.async(phub.node.list()[1], "mail", "send", ms) end,
    spawned = function(ms) pcall(process.spawn, mail.send, ms) end,
    supervisor = function() assert(phub.supervisor.start_link { children = {} }) end,
    server = function() phub.gen_server.start { init = function() return {} end } end,
  }
  phub.gateway.route("POST /{how}/{ms}", function(request)
    STARTS[request.params.how](tonumber(request.params.ms))
    if request.query.fail then assert(phub.call("absent", "child", "message")) end
    return { status = 202 }
  end)
  phub.actor("user", {})
  phub.actor.start()
end

describe("work that a route starts", function()
  local cluster
  before_each(function() cluster = testing.cluster { nodes = 2, setup = setup } end)
  after_each(function() cluster:close() end)

  local function post(path) return cluster[1]:request { method = "POST", path = path }.status end
  local function sent()
    local count = 0
    for _, node in ipairs(cluster) do count = count + node:run(function() return package.loaded.mail.sent end) end
    return count
  end

  it("turns 503 into 504 if it may write after the answer", function()
    for _, case in ipairs {
      { "nothing", 503, 0 }, { "given_up", 503, 0 }, { "cancelled", 503, 0 }, { "finished", 503, 1 },
      { "unawaited", 504, 1 }, { "observed", 504, 1 }, { "nested", 504, 1 }, { "remote", 504, 1 },
      { "spawned", 504, 1 }, { "server", 504, 0 }, { "supervisor", 504, 0 },
    } do
      local before = sent()
      local status = post("/" .. case[1] .. "/100?fail=1")
      cluster:sleep(1000)
      assert.same(case, { case[1], status, sent() - before })
    end
    assert.not_matches("was killed", cluster:log())
  end)

  it("goes on until the request's deadline if nobody has awaited it", function()
    assert.equal(202, post "/unawaited/9000")
    assert.equal(202, post "/unawaited/11000")
    cluster:sleep(20000)
    assert.equal(1, sent())
    assert.matches("route_async_spec.lua:%d+: future.async was killed because its request has reached", cluster:log())
  end)
end)
