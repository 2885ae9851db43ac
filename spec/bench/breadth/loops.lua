-- phub.socket and phub.luv, beside the libraries whose functions they have.
local phub = require "phub"
local timing = require "spec.bench.breadth.timing"

local list_of = timing.list_of

-- Runs `work(library, time)` with phub's module, and then for the baselines.
local function compare(own, plain, name, work)
  work(own, timing.often)
  work(plain, function(what, items, fn) timing.baseline(what, name, items, fn) end)
end

local function sockets(n)
  local lines, block = ("a line of forty bytes, more or less ...\n"):rep(n), ("x"):rep(n * 100)
  local plain = require "socket"
  compare(require "phub.socket", plain, "LuaSocket", function(socket, time)
    local listener = assert(socket.bind("127.0.0.1", 0))
    local port = select(2, listener:getsockname())
    local function connect()
      local client = assert(socket.connect("127.0.0.1", port))
      return client, assert(listener:accept())
    end
    time("connect, accept and close, a call", 1, function()
      for _, side in ipairs { connect() } do side:close() end
    end)
    local client, server = connect()
    client:setoption("tcp-nodelay", true)
    time("receive a line", n, function()
      client:send(lines)
      for _ = 1, n do assert(server:receive()) end
    end)
    time("send a line", n, function()
      for _ = 1, n do client:send "a line\n" end
      assert(server:receive(7 * n))
    end)
    time("send and receive 100 bytes of a block", n, function()
      assert(client:send(block) and server:receive(#block))
    end)
    local receivers = list_of(n, function()
      local udp = socket.udp4()
      return udp:setsockname("127.0.0.1", 0) and udp
    end)
    local sender, host, last_port = plain.udp4(), receivers[n]:getsockname()
    local function send() sender:sendto("x", host, last_port) end
    time("select, with one socket ready", n, function()
      send()
      assert(socket.select(receivers, nil, 1)[1]):receive()
    end)
    time("select that waits", n, function()
      if socket == plain then send() else phub.process.spawn(send) end
      assert(socket.select(receivers, nil, 1)[1]):receive()
    end)
    for _, udp in ipairs(receivers) do udp:close() end
  end)
  local udp = assert(plain.udp4())
  timing.often("process.wait_fd, a call", 1, function() assert(phub.process.wait_fd(udp, "w")) end)
end

local function connect_pairs(uv, n)
  return list_of(n, function()
    local fds, ends = assert(uv.socketpair(nil, nil, { nonblock = true }, { nonblock = true })), {}
    for i, fd in ipairs(fds) do
      ends[i] = uv.new_pipe()
      ends[i]:open(fd)
    end
    return ends
  end)
end

local function work_with_luv(n, uv, time)
  time("a timer that fires and is closed", n, function()
    for _ = 1, n do
      local timer = uv.new_timer()
      timer:start(0, 0, function() timer:close() end)
    end
    uv.run()
  end)
  time("fs_stat with a callback", n, function()
    for _ = 1, n do uv.fs_stat("/", function(err) assert(not err) end) end
    uv.run()
  end)
  local connections, left = connect_pairs(uv, n), 0
  for _, ends in ipairs(connections) do
    ends[2]:read_start(function(_, data) ends[2]:write(data) end)
    ends[1]:read_start(function()
      left = left - 1
      if left == 0 then uv.stop() end
    end)
  end
  local function echo(count)
    left = count
    for i = 1, count do connections[i][1]:write "ping" end
    uv.run()
  end
  time("an echo on each connection", n, function() echo(n) end)
  time("an echo on one of them, a call", 1, function() echo(1) end)
  for _, ends in ipairs(connections) do
    for _, pipe in ipairs(ends) do pipe:close() end
  end
  uv.run()
end

-- The plain library goes first, because phub.luv takes over its loop.
local function luv(n)
  work_with_luv(n, require "luv", function(what, items, fn) timing.baseline(what, "luv", items, fn) end)
  phub.run(function()
    work_with_luv(n, phub.luv, timing.often)
    timing.often("await, a call", 1, function() assert(phub.luv.await(phub.luv.fs_stat, "/")) end)
  end)
end

return {
  { name = "socket", counts = "lines or sockets", size = 40, run = sockets },
  { name = "luv", counts = "handles", size = 40, run = luv, is_plain = true },
}
