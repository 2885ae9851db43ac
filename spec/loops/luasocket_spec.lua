-- phub.socket's objects do what luasocket's do: each test compares both, or has what only one of them had.
local phub = require "phub"
local luasocket = require "socket"
local socket = require "phub.socket"
local os_process = require "spec.support.os_process"
local inside = require "spec.support.inside"
local process = phub.process

-- What fn answers for luasocket, and for phub.socket.
local function both(fn) return fn(luasocket), fn(socket) end

describe("phub.socket does as luasocket:", function()
  after_each(os_process.finish)

  it("a connect that may not wait leaves its end to select and getoption", inside(function()
    local server = assert(luasocket.bind("127.0.0.1", 0))
    local free = assert(luasocket.bind("127.0.0.1", 0))
    local _, port = server:getsockname()
    local _, refused = free:getsockname()
    free:close()
    for _, to in ipairs { port, refused } do
      local theirs, own = both(function(library)
        local client = assert(library.tcp())
        client:settimeout(0)
        local results = table.pack(client:connect("127.0.0.1", to))
        results.writable = #select(2, library.select(nil, { client }, 10))
        results.error = client:getoption "error"
        client:close()
        return results
      end)
      assert.same(theirs, own)
    end
    server:close()
  end))

  it("select waits for a socket that is listed twice", inside(function()
    local server = assert(luasocket.bind("127.0.0.1", 0))
    local client = assert(socket.connect("127.0.0.1", (select(2, server:getsockname()))))
    local accepted = assert(server:accept())
    process.spawn(function()
      process.sleep(20)
      accepted:send "x"
    end)
    assert.equal(client, socket.select({ client, client }, nil, 10)[1])
    for _, object in ipairs { server, client, accepted } do object:close() end
  end))

  it("select follows long lists that change from call to call", inside(function()
    require "spec.support.seed_random"()
    local function open()
      local udp = assert(socket.udp4())
      assert(udp:setsockname("127.0.0.1", 0))
      return udp
    end
    local sender, all = assert(luasocket.udp4()), {}
    for i = 1, 40 do all[i] = open() end
    for _ = 1, 200 do
      local replaced = math.random(#all) -- the new socket gets the descriptor of the old one
      all[replaced]:close()
      all[replaced] = open()
      local first = math.random(2, 20)
      local listed, unlisted = table.move(all, first, #all, 1, {}), all[first - 1]
      local target = replaced >= first and all[replaced] or listed[math.random(#listed)]
      process.spawn(function()
        sender:sendto("unlisted", unlisted:getsockname())
        process.sleep(1)
        sender:sendto("listed", target:getsockname())
      end)
      local began = process.now()
      local ready = socket.select(listed, nil, 60)
      assert.is_true(#ready == 1 and ready[1] == target and process.now() - began < 60000)
      assert.same({ "listed", "unlisted" }, { target:receive(), unlisted:receive() })
    end
    process.spawn(function()
      process.sleep(1)
      all[1]:close()
    end)
    assert.equal("timeout", (select(3, socket.select(all))))
    for _, udp in ipairs(all) do udp:close() end
    sender:close()
  end))

  it("select times out if its time ends between two readings of the clock", inside(function()
    local server, now, readings = assert(luasocket.bind("127.0.0.1", 0)), process.now, 0
    local _ <close> = setmetatable({}, { __close = function()
      process.now = now
      server:close()
    end })
    function process.now()
      readings = readings + 1
      return readings * 600
    end
    assert.equal("timeout", (select(3, socket.select({ server }, nil, 1))))
  end))

  it("connects by setpeername, and treats an address of the other family alike", inside(function()
    local server = assert(luasocket.bind("127.0.0.1", 0))
    local _, port = server:getsockname()
    local function outcome(object, err)
      if object then object:close() end
      return err or "connected"
    end
    local function method(object, name, host)
      local results = { object[name](object, host, port) }
      object:close()
      return results
    end
    assert.same(both(function(library)
      return {
        method(library.tcp(), "setpeername", "127.0.0.1"),
        method(library.tcp4(), "setpeername", "localhost"),
        outcome(library.connect6("localhost", 1)),
        outcome(library.connect4("localhost", 1)),
        outcome(library.connect6("127.0.0.1", port)),
      }
    end))
    server:close()
  end))

  it("objects have the fields and methods of their class, at each stage", inside(function()
    local function known(object)
      local names = {}
      for name in pairs(getmetatable(object).__index) do names[name] = type(object[name]) end
      for _, name in ipairs { "gettimeout", "starttls" } do names[name] = nil end -- phub.socket has them everywhere
      return names
    end
    local theirs, own = both(function(library)
      local server, udp = assert(library.tcp()), assert(library.udp())
      local stages = { server.class, known(server), udp.class, known(udp) }
      assert(server:bind("127.0.0.1", 0))
      assert(server:listen())
      stages[#stages + 1] = server.class
      local client = assert(library.connect("127.0.0.1", (select(2, server:getsockname()))))
      local accepted = server:accept()
      for _, object in ipairs { client, accepted } do
        stages[#stages + 1] = object.class
        stages[#stages + 1] = known(object)
      end
      assert(udp:setpeername("127.0.0.1", 9))
      stages[#stages + 1] = udp.class
      for _, object in ipairs { server, client, accepted, udp } do object:close() end
      return stages
    end)
    assert.same(theirs, own)
  end))

  it("a serial port is read and written", inside(function()
    local path = os.tmpname()
    os.remove(path)
    assert(os.execute("mkfifo " .. path)) -- stands for the port: what is written comes back
    local port = socket.wrap(assert(require "socket.serial"(path)))
    process.spawn(function()
      process.sleep(5)
      port:send "a line"
      process.sleep(5)
      port:send "\nrest"
    end)
    assert.equal("a line", port:receive())
    assert.equal("rest", port:receive(4))
    port:settimeout(0.01)
    assert.same({ nil, "timeout", "", n = 3 }, table.pack(port:receive()))
    port:close()
    os.remove(path)
  end))

  it("a server's path can be connected to, also while others wait for it", inside(function()
    local unix, path, answers = require "socket.unix", os.tmpname(), 0
    os.remove(path)
    local function stream() return socket.wrap(assert(unix.stream())) end
    local server = stream()
    assert(server:bind(path))
    assert(server:listen(1))
    for _ = 1, 5 do
      process.spawn(function()
        local client <close> = stream()
        assert(client:connect(path))
        client:send "hi\n"
        if client:receive() == "HI" then answers = answers + 1 end
      end)
    end
    process.sleep(20)
    local late = stream()
    late:settimeout(0.01)
    assert.same({ nil, "timeout" }, { late:connect(path) })
    for _ = 1, 5 do
      local client <close> = server:accept()
      client:send(client:receive():upper() .. "\n")
    end
    inside.soon(function() return answers == 5 end)
    server:close()
    os.remove(path)
    assert.equal("No such file or directory", select(2, stream():connect(path)))
  end))
end)

it("programs do not inherit sockets of phub.socket", function()
  local p = os_process.lua [[
    local phub = require "phub"
    local socket = phub.socket
    phub.run(function()
      local server = assert(socket.bind("127.0.0.1", 0))
      local client = assert(socket.connect("localhost", (select(2, server:getsockname()))))
      local accepted, udp, bound = server:accept(), assert(socket.udp()), assert(socket.tcp())
      assert(udp:setsockname("127.0.0.1", 0))
      assert(bound:bind("127.0.0.1", 0))
      print(io.popen "ls -l /proc/self/fd </dev/null 2>/dev/null | grep -c socket:":read "n")
      for _, object in ipairs { server, client, accepted, udp, bound } do object:close() end
    end)]]
  assert.same({ code = 0 }, p:wait())
  assert.equal("0\n", p.out)
  os_process.finish()
end)
