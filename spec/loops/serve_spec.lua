-- socket.serve, and what happens to servers when too many files are open.
local phub = require "phub"
local socket = require "phub.socket"
local inside = require "spec.support.inside"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"
local process = phub.process

local function port_of(server) return (select(2, server:getsockname())) end

local function connect(server)
  local client = assert(socket.connect("127.0.0.1", port_of(server)))
  client:settimeout(10)
  return client
end

local function ask(client)
  client:send "hi\n"
  return client:receive()
end

local function answer(client)
  for line in function() return client:receive() end do client:send(line:upper() .. "\n") end
end

describe("socket.serve", function()
  it("runs a process for each client, whose end closes the connection", inside(function()
    local pids = {}
    local server = assert(socket.serve("127.0.0.1", 0, function(client)
      pids[#pids + 1] = process.self()
      client:send(#pids .. "\n")
      if client:receive() == "raise" then process.exit "an end" end
    end))
    local returns, exits, killed = connect(server), connect(server), connect(server)
    for i, client in ipairs { returns, exits, killed } do assert.equal(tostring(i), client:receive()) end
    assert.same({ 3, 3 }, { #pids, #{ pids[1] ~= pids[2], pids[2] ~= pids[3], pids[1] ~= pids[3] } })
    returns:send "return\n"
    exits:send "raise\n"
    process.kill(pids[3], "kill")
    for _, client in ipairs { returns, exits, killed } do
      assert.equal("closed", select(2, client:receive()))
      client:close()
    end
    server:close()
  end))

  it("has as many clients at a time as it may", inside(function()
    local server = assert(socket.serve("127.0.0.1", 0, answer, { limit = 2 }))
    local a, b, c = connect(server), connect(server), connect(server)
    assert.same({ "HI", "HI" }, { ask(a), ask(b) })
    c:settimeout(0.05)
    assert.equal("timeout", select(2, ask(c)))
    c:settimeout(10)
    a:close()
    assert.equal("HI", c:receive())
    for _, client in ipairs { b, c } do client:close() end
    server:close()
  end))

  it("lets those who are connected go on after its close", inside(function()
    local server = assert(socket.serve("127.0.0.1", 0, answer))
    local client, port = connect(server), port_of(server)
    assert.equal("HI", ask(client))
    server:close()
    inside.soon(function()
      local late, err = socket.connect("127.0.0.1", port)
      if late then late:close() end
      return err == "connection refused"
    end)
    assert.equal("HI", ask(client))
    client:close()
  end))

  it("ends with the process that has called it", inside(function()
    local server
    local owner = process.spawn(function()
      server = assert(socket.serve("127.0.0.1", 0, answer))
      process.sleep(math.huge)
    end)
    inside.soon(function() return server end)
    local client, port = connect(server), port_of(server)
    assert.equal("HI", ask(client))
    process.kill(owner, "stop")
    assert.equal("closed", select(2, client:receive()))
    client:close()
    inside.soon(function()
      local again = socket.bind("127.0.0.1", port)
      if again then again:close() end
      return again
    end)
  end))

  it("outlives a caller that returns", inside(function()
    local server
    inside.ended(process.spawn(function()
      server = assert(socket.serve("127.0.0.1", 0, function(client) client:send "hello\n" end))
    end))
    local client <close> = assert(socket.connect("127.0.0.1", (select(2, server:getsockname()))))
    assert.equal("hello", client:receive())
    server:close()
  end))

  it("says what is wrong with its arguments", inside(function()
    local taken = assert(socket.bind("127.0.0.1", 0))
    assert.same({ nil, "address already in use" }, { socket.serve("127.0.0.1", port_of(taken), answer) })
    taken:close()
    for message, args in pairs {
      ["#1 to 'serve' (string expected, got nil)"] = { nil, 0, answer },
      ["#2 to 'serve' (port expected, got boolean)"] = { "*", true, answer },
      ["#3 to 'serve' (function expected, got nil)"] = { "*", 0 },
      ["#4 to 'serve' (table expected, got number)"] = { "*", 0, answer, 5 },
      ["#4 to 'serve' (limit: an integer from 1 to 2147483647 expected, got 0)"] = { "*", 0, answer, { limit = 0 } },
      ["#4 to 'serve' (most: unknown)"] = { "*", 0, answer, { most = 1 } },
    } do
      local _, err = pcall(function() return (socket.serve(table.unpack(args, 1, 4))) end)
      assert.equal("bad argument " .. message, err:match "^spec/loops/serve_spec%.lua:%d+: (.*)" or err)
    end
  end))
end)

describe("at the limit of open files", function()
  after_each(os_process.finish)

  for how, code in pairs {
    ["socket.serve"] = [[
      local server = assert(socket.serve("127.0.0.1", 0, answer))
      print((select(2, server:getsockname())))
      io.stdout:flush()
      process.sleep(math.huge)]],
    ["a loop of accept in the main chunk"] = [[
      local server = assert(socket.bind("127.0.0.1", 0))
      print((select(2, server:getsockname())))
      io.stdout:flush()
      while true do
        local client = assert(server:accept())
        process.spawn(function()
          local owned <close> = client
          answer(owned)
        end)
      end]],
  } do
    it(how .. " serves its clients, and the others once some have gone", inside(function()
      local command = ('ulimit -n 60; exec %s -e "$0"'):format(os_process.interpreter())
      local p = os_process.start("/bin/sh", { args = { "-c", command, [[
        local process, socket = require "phub".process, require "phub.socket"
        local function answer(client)
          for line in function() return client:receive() end do client:send(line:upper() .. "\n") end
        end ]] .. code } })
      local port, clients = p:expect "%d+", {}
      for i = 1, 80 do
        clients[i] = assert(socket.connect("127.0.0.1", port))
        clients[i]:settimeout(10)
      end
      p:expect_error "Too many open files"
      assert.equal("HI", ask(clients[1]))
      clients[80]:settimeout(0.2)
      assert.equal("timeout", select(2, ask(clients[80])))
      clients[80]:settimeout(10)
      for i = 2, 50 do clients[i]:close() end
      assert.equal("HI", clients[80]:receive())
      assert.equal("HI", ask(clients[1]))
      assert.equal(1, select(2, logs.without_slowness(p.errors):gsub("\n", "")), p.errors)
      for _, client in ipairs(clients) do client:close() end
      p:kill()
    end))
  end

  it("a socket can wait although no other has waited before", function()
    local result, out, errors = os_process.sh(("ulimit -n 30; exec %s -e '%s'"):format(os_process.interpreter(), [[
      local socket, files = require "phub.socket", {}
      local a = assert(socket.udp())
      assert(a:setsockname("127.0.0.1", 0))
      repeat files[#files + 1] = io.open("/dev/null") until not io.open("/dev/null")
      a:settimeout(0.01)
      print(a:receive())
    ]]))
    assert.same({ code = 0 }, result, errors)
    assert.equal("nil\ttimeout\n", out)
  end)

  it("select goes on", function()
    local result, out, errors = os_process.sh(("ulimit -n 30; exec %s -e '%s'"):format(os_process.interpreter(), [[
      local phub = require "phub"
      local socket, files = phub.socket, {}
      local a = assert(socket.udp())
      assert(a:setsockname("127.0.0.1", 0))
      phub.process.spawn(function()
        repeat files[#files + 1] = io.open("/dev/null") until not io.open("/dev/null")
        phub.process.sleep(50)
        a:sendto("x", a:getsockname())
      end)
      phub.process.sleep(20)
      print(#socket.select({ a }, nil, 10), select(3, socket.select({}, nil, 0.05)))
    ]]))
    assert.same({ code = 0 }, result, errors)
    assert.equal("1\ttimeout\n", out)
  end)
end)
