-- also: thread
-- phub in the loop of another program: here one of luasocket's `select`, in the main chunk.
local phub = require "phub"
local socket = require "socket"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"
local SLOWER = require "spec.support.slower"
local process = phub.process

describe("in the loop of another program", function()
  local fd = assert(phub.fd())
  local phubs = { { getfd = function() return fd end } }

  -- Does phub call for a turn, within that many seconds?
  local function calls(seconds) return #socket.select(phubs, nil, seconds or 0) > 0 end

  local function turn_until(fn)
    while not fn() do
      assert(calls(10 * SLOWER), "phub does not call")
      phub.turn()
    end
  end

  before_each(function()
    while calls() do phub.turn() end
  end)

  it("phub calls for what is asked of it between turns", function()
    local done
    process.spawn(function() done = true end)
    turn_until(function() return done end)
    assert.equal(math.huge, phub.turn())
  end)

  it("phub calls when a timer is due, and not before", function()
    local done
    process.spawn(function()
      process.sleep(50)
      done = true
    end)
    local ms = phub.turn()
    assert.is_true(0 < ms and ms <= 50, ms)
    turn_until(function() return done end)
  end)

  it("phub calls for sockets and threads", function()
    local server = assert(socket.bind("127.0.0.1", 0))
    local host, port = server:getsockname()
    local client = assert(socket.connect(host, port))
    local peer, line, pid = assert(server:accept()), nil, nil
    process.spawn(function() line = phub.socket.wrap(peer):receive() end)
    process.spawn(function() pid = process.offload("luv", "os_getpid") end)
    turn_until(function() return pid end)
    client:send "hello\n"
    turn_until(function() return line end)
    assert.equal("hello", line)
    assert.equal(require "luv".os_getpid(), pid)
    client:close()
    peer:close()
    server:close()
  end)

  it("phub is quiet when there is nothing to do, also as a node", function()
    turn_until(function() return phub.turn() == math.huge end) -- an earlier wait for a socket leaves a timer of 1 s
    assert.is_false(calls(0.1))
    assert(phub.node.start { name = "outer-" .. require "luv".os_getpid() .. "@127.0.0.1" })
    turn_until(function() return not calls(0.1) end) -- so long that the standby thread has the event loop
    assert.is_false(calls(0.2))
    assert(phub.node.stop())
  end)

  it("a turn ends though a process computes for long", function()
    local stop
    process.spawn(function()
      while not stop do local _ = {} end -- it allocates, or no signal would get through under TSan
    end)
    for _ = 1, 3 do
      assert.is_true(calls())
      assert.equal(0, phub.turn())
    end
    stop = true
    turn_until(function() return not calls() end)
  end)

  it("the main chunk may wait between turns", function()
    local done
    assert.equal("ran", phub.run(function()
      process.spawn(function()
        process.sleep(5)
        done = true
      end)
      return "ran"
    end))
    turn_until(function() return done end)
    local answer = phub.future.new()
    process.spawn(function() answer:resolve(1) end)
    assert.equal(1, answer:await())
  end)

  it("a process cannot turn it", function()
    local err
    process.spawn(function() err = select(2, pcall(phub.turn)) end)
    turn_until(function() return err end)
    assert.matches("^phub.turn: ", err)
  end)

  it("a turn raises the error of a process that is linked to the main chunk", function()
    process.spawn_link(function() error "lost" end)
    local ok, err = pcall(turn_until, function() end)
    assert.is_false(ok)
    assert.equal("exit", err.code)
    turn_until(function() return not calls() end)
  end)
end)

-- What such a program is to others: it answers calls, and stands still outside of phub when it is told to.
local HOST = [[
  local phub, socket = require "phub", require "socket"
  local name, other, cookie = ...
  assert(phub.node.start { name = name, cookie = cookie, join = { other },
    stall_timeout = 400 })
  local server, still = {}, 0
  function server.init() return {} end
  function server.handle_call(_, request) return request end
  function server.handle_cast(_, seconds) still = seconds end
  phub.process.spawn(function()
    assert(phub.gen_server.start_link(server, nil, { name = "server" }))
    phub.process.receive()
  end)
  local fd = assert(phub.fd())
  local phubs = { { getfd = function() return fd end } }
  while true do
    socket.select(phubs)
    phub.turn()
    socket.sleep(still)
    still = 0
  end
]]

describe("a node in the loop of another program", function()
  local c, host, server

  before_each(function()
    c = cluster.start(1, { hub = false, node = "{ stall_timeout = 400 }" })
    local name = c.prefix .. "host@127.0.0.1"
    host = os_process.lua(HOST, { args = { name, c[1].address, cluster.cookie } })
    server = { "server", name }
    c[1]:eval [[
      downs = 0
      phub.node.monitor(function(event) if event == "nodedown" then downs = downs + 1 end end)
    ]]
    eventually(function() return c[1]:sees()[1] == name end)
    eventually(function() return c[1]:eval([[ return (phub.gen_server.call(..., 1)) ]], server) end)
  end)

  after_each(function()
    if host:is_running() then host:kill() end
    c:stop()
  end)

  it("answers each call, whichever thread has the event loop", function()
    assert.equal(60, c[1]:eval([[
      local server, n = ..., 0
      for i = 1, 60 do
        phub.process.sleep(40 + i % 20) -- the standby thread takes the loop over after 50 ms
        if phub.gen_server.call(server, i) == i then n = n + 1 end
      end
      return n
    ]], server))
  end)

  it("lives while it has nothing to do, and counts as down when it does not come", function()
    c[1]:eval [[ phub.process.sleep(1500) ]]
    assert.equal(0, c[1]:eval [[ return downs ]])
    assert.is_nil(host.errors:find "blocked")
    c[1]:eval([[ phub.gen_server.cast(..., 3) ]], server)
    c[1]:eval([[ phub.process.sleep(100) phub.gen_server.cast(..., 0) ]], server)
    eventually(function() return c[1]:eval [[ return downs ]] == 1 end)
    eventually(function() return c[1]:sees()[1] end)
    host:expect_error "the node was blocked for %d%.%d s by"
  end)

  it("leaves when the program is told to end", function()
    host:signal "term"
    assert.same({ code = 128 + 15 }, host:wait())
    eventually(function() return not c[1]:sees()[1] end)
    assert.equal(0, c[1]:logged "is down")
  end)
end)
