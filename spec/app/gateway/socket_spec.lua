-- quick: gateway.socket
-- gateway.socket: its handshake and callbacks, and what they do with the other features.
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local phub = require "phub"
local protocol = require "spec.app.support.protocol"
local testing = require "phub.testing"
local websocket = require "spec.app.support.websocket"

local open, ending = protocol.open, protocol.ending

local function ask(client, text) return client:send(text):receive() end

describe("gateway.socket", function()
  local node
  setup(function() node = protocol.node "max_calls = 2" end)
  teardown(gateway.finish)

  local function status_of(path, headers) return (select(2, websocket.connect(node, headers, path))) end

  describe("in its handshake", function()
    it("takes the user from `accept`", function()
      local token = gateway.as "ann"
      assert.equal("a b a b nil", ask(open(node, "a%20b"), "who"))
      assert.equal("ann x nil", ask(open(node, "x?accept=user", token), "who"))
      assert.equal("ann x nil", ask(open(node, "x?accept=anybody", token), "who"))
      assert.equal("nil x nil", ask(open(node, "x?accept=anybody"), "who"))
      assert.equal("bob x nil", ask(open(node, "x?accept=cookie", { Cookie = websocket.token "bob" }), "who"))
    end)

    it("answers a refusal or a mistake of `accept` as a route does", function()
      local _, status, _, headers = websocket.connect(node, nil, "/own/x?accept=nobody")
      assert.same({ 401, "Basic" }, { status, headers["www-authenticate"] })
      for query, expected in pairs {
        ["accept=user"] = 403, ["accept=cookie"] = 401, ["accept=fails"] = 500, ["accept=response"] = 500,
        ["exp=1"] = 401, ["exp=" .. os.time() * 1000] = 500,
      } do
        assert.equal(expected, status_of("/own/x?" .. query), query)
      end
      assert.equal(500, status_of("/own/" .. ("x"):rep(101)))
      protocol.await_log(node, "accept must return a user")
    end)

    it("refuses other requests, without headers for CORS", function()
      local status, _, headers = node:get "/own/x"
      assert.same({ 400 }, { status, headers["access-control-allow-origin"] })
      assert.equal(405, (node:post "/own/x"))
      assert.equal(426, status_of("/own/x", { ["Sec-WebSocket-Version"] = 8 }))
    end)

    it("chooses the first of its protocols that the client offers", function()
      for offer, expected in pairs { ["v1, v2.Chat"] = "v2.Chat", ["v2.chat,v1"] = "v1" } do
        local client, _, _, headers = websocket.connect(node, { ["Sec-WebSocket-Protocol"] = offer }, "/picky/p")
        assert.equal(expected, headers["sec-websocket-protocol"])
        assert.same({ "open", "p p " .. expected }, { client:receive(), ask(client, "who") })
      end
      assert.equal(400, status_of("/picky/p", { ["Sec-WebSocket-Protocol"] = "v3" }))
      assert.equal(400, status_of "/picky/p")
    end)

    it("accepts only an Origin that matches Host or `origins`", function()
      for _, case in ipairs {
        { 101, "/own/o", "https://site.example" }, { 101, "/own/o", "https://site.example", "Site.example:443" },
        { 101, "/own/o", "http://site.example:81", "site.example:81" }, { 403, "/own/o", "http://site.example:81" },
        { 403, "/own/o", "https://app.example" }, { 403, "/own/o", "null" }, { 403, "/own/o", "file://" },
        { 403, "/own/o", "chrome-extension://abc" }, { 403, "/own/o", "HTTPS://[::1]:81" },
        { 101, "/picky/o", "https://app.example" }, { 101, "/picky/o", "https://site.example" },
        { 403, "/picky/o", "http://app.example" }, { 403, "/picky/o", "https://app.example.org" },
      } do
        local headers = { Origin = case[3], Host = case[4] or "site.example", ["Sec-WebSocket-Protocol"] = "v1" }
        assert.equal(case[1], status_of(case[2], headers), case[3])
      end
      protocol.await_log(node, '/picky/{name} has refused the Origin "http://app.example", [^\n]*Host "site.example"')
    end)

    it("ignores an Origin that no page can have", function()
      for _, origin in ipairs {
        "", "localhost", "localhost:80", "https://code.example/library", "http://code.example/", "ws://other.example",
        "WSS://other.example:443",
      } do
        assert.equal(101, status_of("/own/o", { Origin = origin }), origin)
      end
    end)
  end)

  it("passes text and bytes unchanged and in order, to one process", function()
    local client = open(node, "a")
    client:send("", "{}", ("é"):rep(40000), "count", "count")
    client:write(websocket.frame(websocket.BINARY, "\xFF", { is_final = false }) .. websocket.frame(0, "\0\xFE"))
    for _, expected in ipairs { "", "{}", ("é"):rep(40000), "1 true", "2 true", { bytes = "\xFF\0\xFE" } } do
      assert.same(expected, client:receive())
    end
    assert.equal(1007, (client:write(websocket.frame(websocket.TEXT, "\xFF")):receive()))
  end)

  it("needs no callback but `accept`", function()
    local client = assert(websocket.connect(node, nil, "/bare"))
    assert.equal(1000, (client:send "ignored":write(websocket.frame(websocket.CLOSE, "\3\xE8")):receive()))
  end)

  it("tells `closed` the code of whichever side has closed, after the linked processes have ended", function()
    assert.same({ 4000, ("é"):rep(61) }, { ask(open(node, "c1"):send "link", "close 4000 " .. ("é"):rep(99)) })
    assert.same({ code = 4000, is_sent = false, has_link = false }, ending(node, "c1"))
    assert.same({ 1000, "" }, { ask(open(node, "c2"), "close") })
    open(node, "c3"):write(websocket.frame(websocket.CLOSE, (">I2"):pack(4001)))
    open(node, "c4"):write(websocket.frame(websocket.CLOSE, ""))
    open(node, "c5"):close()
    for name, code in pairs { c2 = 1000, c3 = 4001, c4 = 1005, c5 = 1006 } do
      assert.equal(code, ending(node, name).code)
    end
  end)

  it("handles no message after ws:close, but all before the client's close", function()
    assert.equal(1000, (open(node, "kicked"):send("close", "add_own"):receive()))
    open(node, "brief"):write(websocket.message "add_own":rep(3) .. websocket.frame(websocket.CLOSE, ""))
    for name, total in pairs { kicked = 0, brief = 3 } do
      ending(node, name)
      assert.equal(total, (select(2, node:post("/meter/" .. name .. "/total"))))
    end
  end)

  it("handles all that a client has sent before it hung up, although the answers fail", function()
    for name, first in pairs { gone = "until_gone", gone_with_queue = "flood 60000" } do
      local client = open(node, name):send(first, "add_own", "add_own", "add_own")
      client:write(websocket.frame(websocket.CLOSE, (">I2"):pack(4002))):frame()
      client:close()
      assert.equal(4002, ending(node, name).code)
      assert.equal(3, (select(2, node:post("/meter/" .. name .. "/total"))))
    end
  end)

  it("answers the pings that precede the next message while a callback runs", function()
    local function ping(text) return websocket.frame(websocket.PING, text) end
    local client = open(node, "pinging")
    assert.equal("waiting", ask(client, "wait pinged"))
    client:write(ping "1" .. ping "2" .. websocket.message "next" .. ping "3")
    assert.same({ { pong = "1" }, { pong = "2" } }, { client:next(), client:next() })
    node:post "/gates/pinged"
    local later = {}
    for i = 1, 3 do later[i] = select(2, client:frame()) end
    assert.equal("done", table.remove(later, 1))
    table.sort(later)
    assert.same({ "3", "next" }, later)
  end)

  it("raises for wrong arguments of ws, and stays open", function()
    local client = open(node, "a"):send "mistakes"
    for _, expected in ipairs {
      "use send_binary", "string expected", "with a colon", "string expected",
      "a code such as", "a code such as", "UTF%-8", "#1 to 'send' %(string expected, got table",
    } do
      assert.matches(expected, client:receive())
    end
    assert.equal("still", ask(client, "still"))
  end)

  it("closes with 4401 when the user's `exp` has passed", function()
    local client = eventually(function()
      return (websocket.connect(node, nil, "/own/expiring?exp=" .. os.time() + 1))
    end, gateway.MS)
    repeat until type(client:receive()) == "number"
    assert.equal(4401, ending(node, "expiring").code)
  end)

  it("closes only the socket whose callback fails or whose process ends, with 1011, and runs `closed`", function()
    local bystander = open(node, "bystander")
    for _, command in ipairs { "fail", "kill", "exit", "link_failing", "tell fail", "await fail" } do
      local name = command:gsub(" ", "_")
      assert.equal(1011, (ask(open(node, name), command)), command)
      assert.equal(1011, ending(node, name).code)
    end
    assert.equal(1011, (websocket.connect(node, nil, "/own/open_fail"):receive()))
    assert.equal(1011, ending(node, "open_fail").code)
    open(node, "last"):send("on_close fail", "close")
    for _, name in ipairs { "open", "message", "info", "closed" } do
      protocol.await_log(node, name .. " of the socket /own/{name} has failed: [^\n]*the planted bug")
    end
    protocol.await_log(node, "the process of the socket /own/{name} has exited")
    for line in node.process.errors:gmatch "[^\n]*of the socket [^\n]*the planted bug[^\n]*" do
      assert.matches("stack traceback:.*protocol_app.lua", line)
      assert.not_matches("phub/app/gateway", line)
    end
    assert.equal("still", ask(bystander, "still"))
  end)

  it("gets an actor's pushes by topic and by pid, only after their commit", function()
    local client = open(node, "pushed")
    assert.equal(500, (node:post("/meter/pushed/push", { text = "failing" })))
    assert.equal(200, (node:post("/meter/pushed/push", { text = "hello" })))
    local received = { client:receive(), (client:receive()) }
    table.sort(received)
    assert.same({ "pid: hello", "topic: hello" }, received)
    assert.equal("next", ask(client, "next"))
  end)

  it("gets a whole burst of a topic", function()
    local client = open(node, "burst")
    node:post "/publish/burst/3000"
    for i = 1, 3000 do assert.equal("topic: " .. i, (client:receive())) end
  end)

  it("reads its client while its process is never without a message", function()
    local client = open(node, "fed"):send "feed"
    assert.equal("heard", ask(client, "heard"))
    assert.equal(1000, (ask(client, "close")))
  end)

  it("leaves the mailbox of a callback to the program", function()
    local client = open(node, "mailbox")
    client:send("post receive", "next") -- the process is woken for "next" when "receive" has just arrived
    local received = { client:receive(), (client:receive()) }
    table.sort(received)
    assert.same({ "next", "timeout" }, received)
  end)

  it("refuses `ws` to a method, to another process and to another socket", function()
    local client = open(node, "guarded")
    assert.matches("send a message to ws.pid", (select(2, node:post "/meter/guarded/misuse")))
    assert.matches("send a message to ws.pid", ask(client, "spawn"))
    assert.equal(1011, (ask(open(node, "intruder"), "other guarded")))
    assert.equal("next", ask(client, "next"))
  end)

  it("gives the keys of its calls an owner, also in future.async", function()
    local ann, bob = open(node, "ann"), open(node, "bob")
    for _, prefix in ipairs { "", "await ", "async ", "tell " } do
      local command = ("%sadd key of %s"):format(prefix, prefix)
      local count = ask(ann, command)
      assert.same({ count, "key_reused" }, { ask(ann, command), (ask(bob, command)) })
      assert.is_number(tonumber(count))
    end
  end)

  it("counts its calls against max_calls, also in future.async", function()
    local ann = open(node, "ann")
    assert.equal("holding", ask(ann, "async hold"))
    assert.same({ "busy", "busy" }, { ask(ann, "try"), (ask(ann, "await try")) })
    node:post "/gates/hold"
    assert.equal("over", ask(ann, "job"))
  end)

  it("lets a future.async go on after its callback and its socket, and use `ws`", function()
    local client = open(node, "async")
    assert.same({ "waiting", "meanwhile" }, { ask(client, "async wait first"), (ask(client, "meanwhile")) })
    node:post "/gates/first"
    assert.equal("done", client:receive())
    client:send("async note outlived", "on_close async note last", "close")
    node.process:expect("^outlived %d", gateway.MS)
    node.process:expect("^last %d", gateway.MS)
  end)

  it("keeps no actor awake", function()
    local client = open(node, "sleepy")
    assert.equal("1", ask(client, "add_own"))
    eventually(function() return select(2, node:get "/awake/sleepy") == false end, gateway.MS)
    assert.equal("2", ask(client, "add_own"))
  end)

  it("is shown by phub ps with its user, and with the memory of its state alone", function()
    assert.equal("next", ask(open(node, "inspected"):send("on_close " .. ("x"):rep(500 * 1024)), "next"))
    local ps = gateway.phub({ "ps", "--processes", "--large" }, { env = { PHUB_NODE = node.name } })
    assert.near(500, tonumber((ps:expect("([%d.]+) KiB .* socket %d+ inspected", gateway.MS))), 10)
    assert.same({ code = 0 }, ps:wait(gateway.MS))
  end)
end)

describe("a gateway that stops", function()
  teardown(gateway.finish)

  it("answers the current message, closes with 1001, and lets `closed` call actors", function()
    local node = protocol.node()
    local idle, busy = open(node, "idle"), open(node, "busy")
    assert.equal("ready", ask(idle:send "on_close async note idle", "ready"))
    assert.equal("waiting", (busy:send("on_close note busy", "wait idle", "unread"):receive()))
    node.process:signal "term"
    assert.equal(1001, (idle:receive()))
    assert.same({ "done", 1001 }, { busy:receive(), (busy:receive()) })
    busy:close()
    idle:close()
    assert.same({ code = 143 }, node.process:wait(gateway.MS))
    assert.matches("idle %d", node.process.out)
    assert.matches("busy %d", node.process.out)
  end)
end)

describe("a socket's declaration", function()
  it("raises for a wrong path or option", function()
    local function accept() end
    phub.gateway.route("GET /declared/route", accept)
    for _, case in ipairs {
      { "without a method", "GET /x", { accept = accept } },
      { "reserved", "/_x", { accept = accept } },
      { "repeats the route", "/declared/route", { accept = accept } },
      { "table expected", "/x" },
      { "accept is missing", "/x", {} },
      { "close: unknown", "/x", { accept = accept, close = accept } },
      { "message: .*function", "/x", { accept = accept, message = true } },
      { "protocols: a list", "/x", { accept = accept, protocols = "v1" } },
      { "protocols: a list", "/x", { accept = accept, protocols = { "v1, v2" } } },
      { "origins: a list", "/x", { accept = accept, origins = { "*" } } },
      { "origins: a list", "/x", { accept = accept, origins = { "https://app.example/" } } },
    } do
      assert.error_matches(function() phub.gateway.socket(case[2], case[3]) end, case[1])
    end
  end)
end)

describe("in a simulated cluster", function()
  it("node:request tests a socket's refusals", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = "spec/app/support/protocol_app.lua" }
    local function request(path, origin)
      return cluster[1]:request { path = path, headers = { Upgrade = "websocket", Origin = origin } }
    end
    assert.equal(401, request "/own/x?accept=nobody".status)
    assert.equal(504, request "/own/x?accept=hangs".status)
    assert.equal(403, request("/own/x", "https://other.example").status)
    assert.error_matches(function() request "/own/x" end, "neither streams nor files")
  end)
end)
