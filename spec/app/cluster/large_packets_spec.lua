-- Gateways on a path that loses large packets.
local cluster = require "spec.support.cluster"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"

local missing = network.missing()
local SECRET = ("s"):rep(32)

describe("over a path that drops large packets", function()
  if missing then return pending("nodes exchange large messages: " .. missing) end
  local net, c

  after_each(function()
    local ok, err = pcall(c.leave, c)
    net:close()
    os_process.finish()
    assert(ok, err)
  end)

  local LARGE = ("x"):rep(100000)

  local GATEWAY = [[
    local Echo = phub.actor("echo", { public = { say = "text: string" } })
    function Echo.say(_, text) return text end
    assert(phub.actor.start {})
    assert(require "phub.gateway".start { listen = "10.77.0.1:8080", secret = ... })]]

  -- A node with an actor and a gateway. Host 2 has no node, so nothing limits the segments there.
  local function serve()
    net = network.open(2)
    net:lose_large_packets(2, 1280)
    c = cluster.start(0, { hub = false })
    c:add(net:host(1)):eval(GATEWAY, SECRET)
  end

  local function output_on_host_2(file, args, env)
    local process = os_process.start(file, { args = args, env = env, within = net:host(2).within })
    assert(process:wait(20000).code == 0, process.errors)
    return process.out
  end

  it("the command exchanges large messages with a node", function()
    serve()
    local args = { "lua/bin/phub", "call", "--at", net:address(1), "echo:a", "say", LARGE }
    local output = output_on_host_2(os_process.interpreter(), args, { PHUB_COOKIE = cluster.cookie })
    assert.is_truthy(output:find(LARGE, 1, true))
  end)

  local function expect_echo_over_http()
    local args = { "-sS", "--noproxy", "*", "-m", "10", "-H", "Authorization: Bearer " .. SECRET,
      "-d", ('{"text": "%s"}'):format(LARGE), "http://10.77.0.1:8080/echo/a/say" }
    assert.is_truthy(output_on_host_2("curl", args, { LD_PRELOAD = false }):find(LARGE, 1, true))
  end

  it("a client exchanges large messages with a gateway", function()
    serve()
    expect_echo_over_http()
  end)

  it("a client exchanges large messages with a gateway that has no node", function()
    net = network.open(2)
    net:lose_large_packets(2, 1280)
    c = cluster.start(0)
    local server = os_process.lua(([[
      local phub = require "phub"
      load(%q, "gateway", "t", setmetatable({ phub = phub }, { __index = _G }))(%q)
      print "ready" io.flush()
      phub.run()]]):format(GATEWAY, SECRET), { within = net:host(1).within })
    server:expect "ready"
    expect_echo_over_http()
    server:kill()
  end)
end)
