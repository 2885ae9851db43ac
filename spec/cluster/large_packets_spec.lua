-- Real links whose path silently drops large packets. Needs root, for network namespaces.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"

local missing = network.missing()
local UNLIMITED = "max_segment = 32767,"

describe("over a path that drops large packets", function()
  if missing then return pending("nodes exchange large messages: " .. missing) end
  local net, c

  after_each(function()
    local ok, err = pcall(c.leave, c)
    net:close()
    os_process.finish()
    assert(ok, err)
  end)

  local function connect(largest, listener_options, dialler_options)
    net = network.open(2)
    net:lose_large_packets(2, largest)
    c = cluster.start(0)
    local listener = c:add(net:host(1, nil, listener_options))
    local dialler = c:add(net:host(2, { 1 }, dialler_options))
    eventually(function() return #listener:sees() == 1 and #dialler:sees() == 1 end, 20000)
    return listener, dialler
  end

  -- Returns the size of the echo of a large message, or the code of the error.
  local function echo(from, to, ms)
    to:eval [[require "phub.peer.ask".handle("echo", function(_, text) return text end)]]
    return from:eval(([[
      local text, err = require "phub.peer.ask".node(%q, { "echo", ("x"):rep(100000) }, %d)
      return text and #text or err.code]]):format(to.name, ms))
  end

  it("large messages pass if only the listening node limits its segments", function()
    local listener, dialler = connect(1280, nil, UNLIMITED)
    assert.equal(100000, echo(dialler, listener, 20000))
  end)

  it("large messages pass if only the dialling node limits its segments", function()
    local listener, dialler = connect(700, UNLIMITED, "max_segment = 600,")
    assert.equal(100000, echo(listener, dialler, 20000))
  end)

  it("large messages are lost if both nodes allow large segments", function()
    local in_clear = UNLIMITED .. " tls = false," -- the handshake of OpenSSL 3.5 has large packets itself
    local listener, dialler = connect(1280, in_clear, in_clear)
    assert.is_string(echo(dialler, listener, 1000))
  end)
end)
