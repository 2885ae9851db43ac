-- phub.socket: luasocket's functions and methods, and what is built on them.
-- quick: sockets
local phub = require "phub"
local socket = require "phub.socket"
local certificates = require "spec.support.certificates"
local os_process = require "spec.support.os_process"
local inside = require "spec.support.inside"
local process = phub.process

-- Serves each client of a port in a process of its own; returns the port and a function that ends it all.
local function serve(handle)
  local server = assert(socket.bind("127.0.0.1", 0))
  local _, port = server:getsockname()
  local acceptor = process.spawn(function()
    while true do
      local client = server:accept()
      if not client then return end
      process.spawn(function()
        local owned <close> = client
        handle(owned)
      end)
    end
  end)
  return port, function()
    server:close()
    inside.ended(acceptor)
  end
end

local function echo(client)
  for line in function() return client:receive() end do client:send(line .. "\n") end
end

-- Runs fn in another process. Its result, and the most bytes that `c` has received (1) or sent (2) between two turns of
-- this process.
local function at_once(c, counter, fn)
  local result, most, last = nil, 0, (select(counter, c:getstats()))
  process.spawn(function() result = fn() end)
  while not result do
    process.yield()
    local now = select(counter, c:getstats())
    most, last = math.max(most, now - last), now
  end
  return result, most
end

describe("phub.socket", function()
  it("talks to many clients at a time", inside(function()
    local port, stop = serve(echo)
    local me, n = process.self(), 100
    for i = 1, n do
      process.spawn(function()
        local c <close> = assert(socket.connect("127.0.0.1", port))
        for j = 1, 10 do
          assert(c:send(i .. " " .. j .. "\n"))
          assert(c:receive() == i .. " " .. j)
        end
        process.send(me, true)
      end)
    end
    for _ = 1, n do assert.is_true(process.receive(30000)) end
    stop()
  end))

  it("receives as luasocket does", inside(function()
    local text = ("0123456789"):rep(100000)
    local port, stop = serve(function(c)
      c:send "a line\r\n12345"
      process.sleep(5)
      c:send("67890last\n" .. text)
    end)
    local c = assert(socket.connect("localhost", port))
    assert.equal("1: a line", c:receive("*l", "1: "))
    assert.equal("123", c:receive(3))
    assert.equal("<45678", c:receive(6, "<"))
    assert.equal("90", c:receive(2.9))
    assert.equal("last", c:receive())
    assert.equal(text:sub(1, 200000), c:receive(200000))
    assert.equal("<" .. text:sub(1, 99999), c:receive(100000, "<"))
    text = text:sub(300000)
    assert.equal(text, c:receive "*a")
    assert.same({ nil, "closed", "", n = 3 }, table.pack(c:receive "*l"))
    c:close()
    stop()
  end))

  it("receives whatever luasocket receives", inside(function()
    local luasocket = require "socket"
    local server = assert(luasocket.bind("127.0.0.1", 0))
    local _, port = server:getsockname()
    local parts = { "\n", "\r", "\r\n", "a", "b\r c", ("d"):rep(5000), ("e\r\n"):rep(50) }
    local patterns = { "*l", "*l", "*l", 0, 1, 3.7, "12", 6000, "*a" }
    local function any(list) return list[math.random(#list)] end

    local function results(seed, wrap)
      math.randomseed(seed)
      local client = assert(luasocket.connect("127.0.0.1", port))
      local text, list = {}, {}
      for i = 1, 30 do text[i] = any(parts) end
      client:send(table.concat(text))
      client:close()
      local c = wrap(server:accept())
      repeat
        local prefix = any { false, "", "f", ("g"):rep(10) } or nil
        local data, err, part = c:receive(any(patterns), prefix)
        list[#list + 1] = { data or false, err, part }
      until err and #list > 30
      c:close()
      return list
    end
    local first = require "spec.support.seed"
    for seed = first, first + 49 do
      assert.same(results(seed, function(raw) return raw end), results(seed, socket.wrap), "seed " .. seed)
    end
    server:close()
  end))

  it("takes no more arguments than luasocket", inside(function()
    local port, stop = serve(function(c)
      c:send "one\ntwo\n"
      c:receive()
    end)
    local c = assert(socket.connect("127.0.0.1", port))
    assert.equal("one", c:receive("*l", nil, c.raw, c.raw))
    assert.equal("two", c:receive(3, "", 1, 1))
    c:close()
    stop()
  end))

  it("reads on behind urgent data, and behind descriptors", inside(function()
    local function receive_lines(server, go_on)
      local c = server:accept()
      c:settimeout(0.5)
      for _ = 1, 4 do
        go_on(c)
        assert.equal("abcdef", c:receive())
        process.sleep(1)
      end
      c:close()
      server:close()
    end

    local server = assert(socket.bind("127.0.0.1", 0))
    local sender = os_process.start("perl", { args = { "-e", [[
      use Socket;
      socket(my $s, PF_INET, SOCK_STREAM, 0) or die;
      connect($s, sockaddr_in($ARGV[0], INADDR_LOOPBACK)) or die;
      while (sysread($s, my $go_on, 1)) { send($s, "abc", 0); send($s, "!", MSG_OOB); send($s, "def\n", 0); }
    ]], tostring(select(2, server:getsockname())) } })
    receive_lines(server, function(c) c:send "x" end)
    assert.same({ code = 0 }, sender:wait())
    os_process.finish()

    local path = os.tmpname()
    os.remove(path)
    server = require "socket.unix".stream()
    assert(server:bind(path))
    assert(server:listen())
    local client = require "cqueues.socket".connect { path = path }
    assert(client:connect())
    receive_lines(socket.wrap(server), function()
      assert(client:sendfd("abc", client))
      assert(client:write "def\n" and client:flush())
    end)
    client:close()
    os.remove(path)
  end))

  it("receives all of a peer that closes later than it sends", inside(function()
    local port, stop = serve(function(c)
      if c:receive() == "send" then c:send "text" end
      c:receive()
    end)
    for _, prefix in ipairs { false, "", "a " } do
      prefix = prefix or nil
      local c = assert(socket.connect("127.0.0.1", port))
      c:send "send\n"
      process.spawn(function()
        process.sleep(20)
        c:send "close\n"
      end)
      assert.equal((prefix or "") .. "text", c:receive("*a", prefix))
      assert.same({ nil, "closed", prefix or "", n = 3 }, table.pack(c:receive("*a", prefix)))
      c:close()
    end
    stop()
  end))

  it("does not take for all what came before a connection was reset", inside(function()
    local server = assert(socket.bind("127.0.0.1", 0))
    local c = assert(socket.connect("127.0.0.1", (select(2, server:getsockname()))))
    local other = server:accept()
    other:send "text"
    c:send "nobody reads this"
    assert.is_truthy(socket.select({ other }, nil, 10)[1])
    other:close()
    assert.same({ nil, "closed", "text", n = 3 }, table.pack(c:receive "*a"))
    c:close()
    server:close()
  end))

  it("can be used after a TLS connection was reset", inside(function()
    local server = assert(socket.bind("127.0.0.1", 0))
    local peer = os_process.lua([[
      local luasocket = require "socket"
      local c = assert(luasocket.connect("127.0.0.1", (...)))
      local secured = assert(require "ssl".wrap(c, { mode = "client", protocol = "tlsv1_2" }))
      assert(secured:dohandshake())
      local plain = luasocket.tcp() -- it knows how to reset a connection
      plain:setfd(secured:getfd())
      plain:setoption("linger", { on = true, timeout = 0 })
      plain:close()
      os.exit(0)
    ]], { args = { tostring(select(2, server:getsockname())) } })
    local c, tls = server:accept(), load("return " .. certificates.tls())()
    assert(c:starttls { mode = "server", protocol = "tlsv1_2", key = tls.key, certificate = tls.cert })
    for _ = 1, 4 do assert.equal("closed", select(2, c:receive())) end
    assert.is_nil((c:send "x")) -- luasec names the first error itself
    for _ = 1, 3 do assert.equal("closed", select(2, c:send "x")) end
    c:close()
    server:close()
    assert.same({ code = 0 }, peer:wait())
    os_process.finish()
  end))

  it("receives long lines and other floods in pieces, and others run in between", inside(function()
    local tls = load("return " .. certificates.tls())()
    for _, secured in ipairs { "no", "yes" } do
      local server = assert(socket.bind("127.0.0.1", 0))
      local sender = os_process.lua([[
        local port, secured = ...
        local c, text = assert(require "socket".connect("127.0.0.1", port)), ("x"):rep(1 << 22)
        if secured == "yes" then
          c = assert(require "ssl".wrap(c, { mode = "client", protocol = "any" }))
          assert(c:dohandshake())
        end
        assert(c:receive()) -- what is left unread when it closes would break the connection
        assert(c:send(text .. "\n"))
        assert(c:send(text))
        assert(c:send(text))
      ]], { args = { tostring(select(2, server:getsockname())), secured } })
      local c = server:accept()
      if secured == "yes" then
        assert(c:starttls { mode = "server", protocol = "any", key = tls.key, certificate = tls.cert })
      end
      c:send "go on\n"
      for _, pattern in ipairs { "*l", 1 << 22, "*a" } do
        local text, most = at_once(c, 1, function() return c:receive(pattern) end)
        assert.equal(1 << 22, #text)
        assert.is_true(most <= 1 << 18, most)
      end
      c:close()
      server:close()
      assert.same({ code = 0 }, sender:wait())
      os_process.finish()
    end
  end))

  it("sends in pieces, and others run in between", inside(function()
    local server = assert(socket.bind("127.0.0.1", 0))
    local reader = os_process.lua([[
      assert(#require "socket".connect("127.0.0.1", (...)):receive(1 << 22) == 1 << 22)
    ]], { args = { tostring(select(2, server:getsockname())) } })
    local c = server:accept()
    local last, most = at_once(c, 2, function() return c:send(("x"):rep(1 << 22)) end)
    assert.equal(1 << 22, last)
    assert.is_true(most <= 1 << 18, most)
    c:close()
    server:close()
    assert.same({ code = 0 }, reader:wait())
    os_process.finish()
  end))

  it("sends more than the connection holds", inside(function()
    local text, got = ("x"):rep(5000000), nil
    local port, stop = serve(function(c)
      process.sleep(20)
      got = #c:receive "*a"
    end)
    local c = assert(socket.connect("127.0.0.1", port))
    assert.equal(#text, c:send(text))
    c:close()
    inside.soon(function() return got == #text end)
    stop()
  end))

  it("limits a whole call, though a little comes or goes all the time", inside(function()
    local server = assert(socket.bind("127.0.0.1", 0))
    local _, port = server:getsockname()
    local c = assert(socket.connect("127.0.0.1", port))
    local peer, over = server:accept(), false
    peer:settimeout(0)
    process.spawn(function()
      for _ = 1, 100 do
        if over then break end
        peer:send "a"
        peer:receive(100000)
        process.sleep(20)
      end
      peer:close()
    end)
    c:settimeout(0.1)
    assert.equal("timeout", select(2, c:receive()))
    assert.equal("timeout", select(2, c:send(("x"):rep(1000):rep(50000))))
    over = true
    c:close()
    server:close()
  end))

  it("keeps time, and knows closed sockets", inside(function()
    local port, stop = serve(function() process.sleep(math.huge) end)
    local c = assert(socket.connect("127.0.0.1", port))
    c:settimeout(0.01)
    assert.same({ nil, "timeout", "", n = 3 }, table.pack(c:receive()))
    c:settimeout(nil)
    c:settimeout(0.01, "t")
    assert.equal("timeout", select(2, c:receive()))
    c:settimeout(nil, "t")
    process.spawn(function() c:close() end)
    assert.equal("closed", select(2, c:receive()))
    assert.equal("closed", select(2, c:send "x"))
    stop()
    assert.equal("connection refused", select(2, socket.connect("127.0.0.1", port)))
    assert.matches("not", select(2, socket.connect("no.such.host.invalid", 1)))
  end))

  it("sends datagrams", inside(function()
    local a, b = assert(socket.udp()), assert(socket.udp())
    assert(a:setsockname("127.0.0.1", 0))
    local _, port = a:getsockname()
    process.spawn(function()
      local text, ip, from = a:receivefrom()
      a:sendto(text .. "!", ip, from)
    end)
    assert(b:setpeername("localhost", port))
    assert(b:send "hello")
    assert.equal("hello!", b:receive(100))
    a:close()
    b:close()
  end))

  it("selects the sockets that are ready", inside(function()
    local port, stop = serve(function(c)
      c:receive()
      c:send "x"
      c:receive()
    end)
    local a, b = socket.connect("127.0.0.1", port), socket.connect("127.0.0.1", port)
    assert.equal("timeout", select(3, socket.select({ a, b }, nil, 0.01)))
    b:send "go\n"
    local ready = socket.select({ a, b }, nil, 10)
    assert.same({ 1, b }, { #ready, ready[1] })
    a:close()
    b:close()
    stop()
  end))

  it("knows what was read ahead, by luasocket too", inside(function()
    local luasocket = require "socket"
    local server = assert(luasocket.bind("127.0.0.1", 0))
    local client = assert(luasocket.connect("127.0.0.1", (select(2, server:getsockname()))))
    local c = server:accept()
    client:send "1\n2\n3\n"
    assert.equal("1", c:receive())
    c = socket.wrap(c)
    assert.equal("2", c:receive())
    assert.is_true(c:dirty())
    assert.same({ c }, { socket.select({ c })[1] })
    assert.equal("3", c:receive())
    assert.is_false(c:dirty())
    client:close()
    c:close()
    server:close()
  end))

  it("ends a select when another process closes one of its sockets", inside(function()
    local kept, closed = assert(socket.udp()), assert(socket.udp())
    for _, object in ipairs { kept, closed } do assert(object:setsockname("127.0.0.1", 0)) end
    local pid = process.spawn(function() socket.select { kept, closed } end)
    inside.soon(function() return process.info(pid).state == "waiting" end)
    closed:close()
    assert.equal("normal", inside.ended(pid))
    kept:close()
  end))

  it("keeps no socket of a process that is killed in select", inside(function()
    local sockets = setmetatable({}, { __mode = "k" })
    local pid = process.spawn(function()
      local a = assert(socket.udp())
      assert(a:setsockname("127.0.0.1", 0))
      sockets[a] = true
      socket.select({ a })
    end)
    inside.soon(function() return next(sockets) and process.info(pid).state == "waiting" end)
    process.kill(pid, "kill")
    inside.soon(function()
      collectgarbage()
      return next(sockets) == nil
    end)
  end))

  it("carries socket.http and socket.smtp", inside(function()
    local requests = {}
    local port, stop = serve(function(c)
      if requests.smtp then
        c:send "220 ready\r\n"
        for line in function() return c:receive() end do
          requests[#requests + 1] = line
          local data = line == "DATA"
          c:send(data and "354 go on\r\n" or line == "QUIT" and "221 bye\r\n" or "250 ok\r\n")
          while data and c:receive() ~= "." do end
          if data then c:send "250 taken\r\n" end
        end
      else
        repeat requests[#requests + 1] = c:receive() until requests[#requests] == ""
        c:send "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nConnection: close\r\n\r\nhello"
      end
    end)
    local body = {}
    local ok, code = require "socket.http".request {
      url = ("http://127.0.0.1:%d/path"):format(port), create = socket.tcp, sink = require "ltn12".sink.table(body),
    }
    assert.same({ 1, 200, "hello" }, { ok, code, table.concat(body) })
    assert.equal("GET /path HTTP/1.1", requests[1])
    requests.smtp = true
    local smtp = require "socket.smtp"
    assert(smtp.send {
      from = "<a@localhost>", rcpt = "<b@localhost>", server = "127.0.0.1", port = port, create = socket.tcp,
      source = smtp.message { headers = { subject = "x" }, body = "text" },
    })
    stop()
  end))

  it("goes on with TLS, and knows whose certificate it is", inside(function()
    local tls = load("return " .. certificates.tls())()
    local port, stop = serve(function(c)
      if c:starttls { mode = "server", protocol = "any", key = tls.key, certificate = tls.cert } then echo(c) end
    end)
    local parameters = { mode = "client", protocol = "any", verify = "peer", cafile = tls.ca }
    local c = assert(socket.connect("127.0.0.1", port))
    assert(c:starttls(parameters, "127.0.0.1"))
    for i = 1, 10 do
      c:send(i .. "\n")
      assert.equal(tostring(i), c:receive())
    end
    c:close()
    c = assert(socket.https(parameters)())
    assert.same({ nil, "the server's certificate is not for localhost" }, { c:connect("localhost", port) })
    c:close()
    parameters.cafile = certificates.dir() .. "/other-ca.pem"
    c = assert(socket.connect("127.0.0.1", port))
    assert.equal("certificate verify failed", select(2, c:starttls(parameters, "127.0.0.1")))
    c:close()
    stop()
  end))

  it("checks the host of a certificate however the parameters ask for that", inside(function()
    local tls = load("return " .. certificates.tls())()
    local port, stop = serve(function(c)
      if c:starttls { mode = "server", protocol = "any", key = tls.key, certificate = tls.cert } then echo(c) end
    end)
    local function try(name, verify, cafile, as_context)
      local c <close> = assert(socket.connect("127.0.0.1", port))
      local parameters = { mode = "client", protocol = "any", verify = verify, cafile = cafile }
      if as_context then parameters = assert(require "ssl".newcontext(parameters)) end
      local ok, err = c:starttls(parameters, name)
      return ok and "accepted" or err
    end
    for _, verify in ipairs { "peer", { "peer" }, { "client_once", "peer", "fail_if_no_peer_cert" } } do
      for _, as_context in ipairs { false, true } do
        assert.equal("accepted", try("127.0.0.1", verify, tls.ca, as_context))
        assert.equal("the server's certificate is not for localhost", try("localhost", verify, tls.ca, as_context))
      end
    end
    for _, verify in ipairs { "none", { "none" } } do
      assert.equal("accepted", try("localhost", verify, tls.ca))
      assert.equal("accepted", try("localhost", verify, nil, true))
    end
    stop()
  end))

  it("names the user's line, function and argument in errors", function()
    local object = socket.tcp()
    for message, call in pairs {
      ["bad argument #2 to 'connect' (string expected, got nil)"] = { socket.connect, "127.0.0.1" },
      ["bad argument #1 to 'connect' (string expected, got nil)"] = { socket.connect, nil, 80 },
      ["bad argument #1 to 'sleep' (number expected, got string)"] = { socket.sleep, "x" },
      ["bad argument #3 to 'select' (number expected, got string)"] = { socket.select, nil, nil, "x" },
      ["bad argument #2 to 'bind' (port expected, got nil)"] = { socket.bind, "127.0.0.1" },
      ["bad argument #1 to 'wrap' (socket of luasocket or luasec expected, got string)"] = { socket.wrap, "x" },
      ["bad argument #1 to 'settimeout' (number expected, got string)"] = { object.settimeout, object, "x" },
      ["bad argument #1 to 'starttls' (table expected, got nil)"] = { object.starttls, object },
      ["calling 'send' on bad self (tcp{client} expected)"] = { object.send, object, "x" },
      ["bad argument #1 to 'setoption' (string expected, got no value)"] = { object.setoption, object },
    } do
      local _, err = pcall(function() return (call[1](table.unpack(call, 2))) end)
      assert.equal(message, err:match "^spec/loops/socket_spec%.lua:%d+: (.*)" or err)
    end
    object:settimeout "0.5"
    assert.equal(0.5, object:gettimeout())
    object:close()
  end)

  it("says what it needs", function()
    local p = os_process.lua [[
      package.preload.socket = function() error "there is none" end
      print(pcall(function() return require "phub".socket end))]]
    assert.same({ code = 0 }, p:wait())
    assert.matches("^false\tphub%.socket needs luasocket %(Debian: lua%-socket", p.out)
    os_process.finish()
  end)

  it("has what luasocket has", function()
    local luasocket = require "socket"
    for name, value in pairs(luasocket) do assert.equal(type(value), type(socket[name]), name) end
    local c = socket.tcp()
    for name in pairs(getmetatable(c.raw).__index) do assert.is_truthy(c[name], name) end
    assert.is_nil(c.nothing)
    c:close()
  end)
end)
