-- Links between hosts without certificates: what a relay on the path can read, and that it cannot turn TLS off.
-- Needs root, for network namespaces.
-- quick: encrypted links
local cluster = require "spec.support.cluster"
local dkjson = require "dkjson"
local eventually = require "spec.support.eventually"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"

local missing = network.missing()
local OFF = "tls = false,"
local BLOCKED = "connections that begin with TLS are closed"

local function protection(from, to)
  return from:eval([[ return require "phub.core".link_protection(...) ]], to.name)
end

-- Returns true, or the code of the error.
local function connect(from, address)
  return from:eval([[
    local ok, err = phub.node.connect(..., 10000)
    return ok or err.code ]], address)
end

local function block_tls(relay)
  relay:write "block tls\n"
  relay:expect "^done$"
end

describe("a link between hosts", function()
  if missing then return pending("is encrypted: " .. missing) end
  local net, c, others

  before_each(function()
    net = network.open(3)
    c = cluster.start(0, { join = false })
    others = {}
  end)

  after_each(function()
    local ok, err = pcall(c.leave, c)
    for _, process in ipairs(others) do process:kill() end
    net:close()
    os_process.finish()
    assert(ok, err)
  end)

  local function record()
    net:delay(0)
    net.relay:write "record\n"
  end

  local function has_passed(text)
    net.relay:write("seen " .. text .. "\n")
    return net.relay:line() == "true"
  end

  local function call(from, to, text)
    to:eval [[ package.loaded.echo = { say = function(text) return text end } ]]
    local echo = from:eval([[
      local name, text = ...
      return phub.node.async(name, "echo", "say", text):await(10000) ]], to.name, text)
    assert.equal(text, echo)
  end

  local function start_on(host, script, args, env)
    local options = net:host(host)
    options.env.PHUB_COOKIE = cluster.cookie
    for name, value in pairs(env or {}) do options.env[name] = value end
    return os_process.script(script, { args = args, env = options.env, within = options.within })
  end

  local function forward(host, from, to)
    local relay = start_on(host, "spec/support/relay_main.lua", { "0", from .. "=" .. to })
    table.insert(others, relay)
    relay:expect "^ready$"
    return relay
  end

  -- Runs the command on host 3, for the node on host 1.
  local function command(env, ...)
    env.PHUB_NODE = net:address(1)
    local process = start_on(3, "lua/bin/phub", { ... }, env)
    local result = process:wait(30000)
    return result.code, process.out .. process.errors
  end

  it("hides messages, names and the output of commands", function()
    record()
    local a, b = c:add(net:host(1)), c:add(net:host(2, { 1 }))
    c:settle()
    call(a, b, "a card number")
    local code, out = command({}, "status")
    assert.equal(0, code, out)
    assert.is_truthy(out:find("\nencrypted links: " .. b.name .. "\n", 1, true), out)
    for _, text in ipairs { "a card number", a.name, b.name, "@command" } do assert.is_false(has_passed(text), text) end
    assert.equal("", a.process.errors .. b.process.errors)
  end)

  it("is in clear text if one of its nodes has tls = false, whichever dials", function()
    record()
    local a = c:add(net:host(1))
    local b = c:add(net:host(2, { 1 }, OFF))
    c:settle()
    local third = c:add(net:host(3, { 2 }))
    c:settle()
    eventually(function() return protection(a, third) == "tls" end)
    call(a, b, "readable one")
    call(third, b, "readable two")
    call(a, third, "hidden")
    assert.same({ true, true }, { has_passed "readable one", has_passed "readable two" })
    assert.same({ [b.name] = "clear", [third.name] = "tls" },
      dkjson.decode((select(2, command({}, "status", "--json")))).links)
    assert.is_truthy(select(2, command({}, "status")):find("\nlinks in clear text: " .. b.name .. "\n", 1, true))
    for _, node in ipairs(c) do assert.equal("", node.process.errors) end
  end)

  it("is in clear text for commands and for phub run with PHUB_TLS=false", function()
    record()
    local a = c:add(net:host(1))
    assert.equal(0, (command({ PHUB_TLS = "false" }, "status")))
    assert.is_true(has_passed "@command")

    local args = { "run", "spec/support/inspected_app.lua", "--name", "off@10.77.0.2",
      "--listen", "10.77.0.2:7000", "--join", net:address(1) }
    table.insert(others, start_on(2, "lua/bin/phub", args, { PHUB_TLS = "false" }))
    eventually(function() return protection(a, { name = "off@10.77.0.2" }) == "clear", others[1].errors end, 20000)
  end)

  it("is not made if a relay blocks TLS", function()
    record()
    block_tls(net.relay)
    local a, b = c:add(net:host(1)), c:add(net:host(2))
    assert.equal("tls", connect(b, net:address(1)))
    b.process:expect_error(BLOCKED)
    local code, out = command({}, "status")
    assert.equal(3, code)
    assert.is_truthy(out:find(BLOCKED, 1, true), out)
    assert.same({}, a:sees())

    local off = c:add(net:host(3, nil, OFF))
    assert.is_true(connect(off, net:address(1)))
  end)

  it("is not made if a relay blocks TLS, and the server sees that relay on loopback", function()
    local options = net:host(1)
    options.node = "{ listen = '127.0.0.1:7001', advertise = '10.77.0.1:7000' }"
    local a, b = c:add(options), c:add(net:host(2))
    block_tls(forward(1, "10.77.0.1:7000", "127.0.0.1:7001"))
    assert.equal("tls", connect(b, "10.77.0.1:7000"))
    assert.same({}, a:sees())
  end)

  it("is encrypted if a port on loopback is forwarded to the other host", function()
    local a, b = c:add(net:host(1)), c:add(net:host(2))
    forward(2, "127.0.0.1:7001", net:address(1))
    assert.is_true(connect(b, "127.0.0.1:7001"))
    assert.same({ "tls", "tls" }, { protection(a, b), protection(b, a) })
    assert.equal("", a.process.errors .. b.process.errors)
  end)

  it("hides the messages that a third node relays", function()
    net:split({ 1 }, { 2 })
    local host_a, host_b = net:host(1), net:host(2)
    record() -- only the third host is behind the relay, and it dials nobody
    local middle = c:add(net:host(3))
    local a, b = c:add(host_a), c:add(host_b)
    for _, node in ipairs { a, b } do node:send("phub.node.connect(...)", net:address(3)) end
    c:settle()
    call(a, b, "a card number")
    assert.is_nil(protection(a, b))
    assert.same({ "tls", "tls" }, { protection(middle, a), protection(middle, b) })
    assert.is_false(has_passed "a card number")
  end)
end)

describe("TLS without certificates", function()
  after_each(os_process.finish)

  it("is not used on loopback", function()
    local c = cluster.start(2, { node = "{ listen = '0.0.0.0:0', advertise = '127.0.0.1:0' }", join = false })
    assert.is_true(connect(c[2], (c[1].address:gsub("^0%.0%.0%.0", "127.0.0.1"))))
    local found = { protection(c[1], c[2]), protection(c[2], c[1]) }
    c:leave()
    assert.same({ "loopback", "loopback" }, found)
  end)

  it("is not turned off by an unclear PHUB_TLS", function()
    local cases = {
      ["must be false"] = { PHUB_TLS = "no" },
      ["contradicts"] = { PHUB_TLS = "false", PHUB_TLS_CERT = "c", PHUB_TLS_KEY = "k", PHUB_TLS_CA = "a" },
    }
    for message, env in pairs(cases) do
      local process = os_process.script("lua/bin/phub", { args = { "run", "examples/deploy/house.lua" }, env = env })
      assert.equal(2, process:wait().code)
      assert.is_truthy(process.errors:find(message, 1, true), process.errors)
    end
  end)
end)
