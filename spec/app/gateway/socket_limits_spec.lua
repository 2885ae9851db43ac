-- extra: moves many megabytes
-- measures: memory
-- gateway.socket: time limits, budgets, and clients that are too fast or too slow.
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local protocol = require "spec.app.support.protocol"
local uv = require "luv"
local websocket = require "spec.app.support.websocket"

local MIB = 1 << 20
local IS_SANITIZED = os.getenv "LD_PRELOAD" ~= nil -- a sanitizer reserves terabytes
local open, ending = protocol.open, protocol.ending

local function ask(client, text) return client:send(text):receive() end

local function usage(node) return (select(2, node:get "/node")) end

local function padded(command, bytes) return command .. (" "):rep(1024):rep(bytes // 1024) end

describe("a socket of gateway.socket", function()
  after_each(gateway.finish)

  it("gives each callback and its future.async the gateway's timeout", function()
    local node = protocol.node "timeout = 4000"
    local lasting = assert(websocket.connect(node, nil, "/bare"))
    local stuck = {
      hang = open(node, "hang"):send "hang", info = open(node, "info"):send "tell hang",
      open_hang = websocket.connect(node, nil, "/own/open_hang"),
    }
    open(node, "last"):send("async hang", "on_close hang", "close")
    for name, client in pairs(stuck) do
      assert.same({ 1011, "the handler has not returned in time" }, { client:receive() })
      assert.equal(1011, ending(node, name).code)
    end
    for _, name in ipairs { "open", "message", "info", "closed" } do
      protocol.await_log(node, name .. " of the socket /own/{name} has not returned within 4000 ms")
    end
    protocol.await_log(node, "future.async was killed because its request has reached the gateway's timeout")
    protocol.await_streams(node, 1)
    assert.same({ pong = "" }, lasting:write(websocket.frame(websocket.PING, "")):next())
  end)

  it("answers at a stop the message that waits behind `info`, although both together outlast the timeout", function()
    local node = protocol.node "timeout = 8000"
    local client = open(node, "queued")
    assert.equal("sleeping", (client:send("tell sleep 5000", "sleep 5000"):receive()))
    node.process:signal "term"
    for _, expected in ipairs { "done", "sleeping", "done", 1001 } do assert.equal(expected, (client:receive())) end
  end)

  it("pings by client_timeout, sends nothing else, and drops a client that is silent", function()
    local node = protocol.node "client_timeout = 900, client_heartbeat = 100"
    local silent = assert(websocket.connect(node, nil, "/bare"))
    assert.equal(websocket.PING, (silent:frame()))
    assert.same({ 4408, "the client is silent" }, { silent:receive() })
  end)

  it("counts as a stream of the user that `accept` names, until `closed` has returned", function()
    local node = protocol.node "budgets = { streams = 1 }"
    local function refusal(path) return select(2, websocket.connect(node, nil, path)) end
    local ann = open(node, "ann")
    open(node, "bob")
    open(node, "x?accept=anybody")
    assert.matches("this route's budget streams", select(2, refusal "/own/y?accept=anybody").error.message)
    assert.equal(1000, (ann:send("on_close wait last", "close"):receive()))
    ending(node, "ann")
    assert.matches("this user's budget streams", select(2, refusal "/own/ann").error.message)
    node:post "/gates/last"
    eventually(function() return refusal "/own/ann" == 101 end, gateway.MS)
  end)

  it("is refused beyond max_connections, while the open ones go on", function()
    local node = protocol.node "max_connections = 16"
    local clients = {}
    repeat
      local client, status = websocket.connect(node, nil, "/own/user" .. #clients)
      assert.equal(client and 101 or 503, status)
      clients[#clients + 1] = client
    until not client
    assert.is_true(#clients >= 12)
    for _, client in ipairs(clients) do assert.same({ "open", "still" }, { client:receive(), ask(client, "still") }) end
  end)

  describe("whose handshake exceeds the strangers' budget", function()
    local function begin(node, count, accept)
      local connections = {}
      for i = 1, count do connections[i] = websocket.begin(node, nil, ("/own/d%d?accept=%s"):format(i, accept)) end
      return connections
    end

    local function count_statuses(connections)
      local counts = {}
      for _, connection in ipairs(connections) do
        local status = connection:response()
        counts[status] = (counts[status] or 0) + 1
      end
      return counts
    end

    it("waits for its turn, while users pass", function()
      local node = protocol.node "budgets = { calls = 4 }"
      local connections = begin(node, 50, "gated")
      open(node, "x?accept=user", gateway.as "ann")
      node:post "/gates/accept"
      assert.same({ [101] = 50 }, count_statuses(connections))
    end)

    it("waits only within a share of max_connections", function()
      local node = protocol.node "budgets = { calls = 1 }, max_connections = 32"
      local connections = begin(node, 20, "gated")
      eventually(function() return node:metrics():find 'status="503"} 5\n' end, gateway.MS)
      open(node, "x?accept=user", gateway.as "ann")
      node:post "/gates/accept"
      assert.same({ [101] = 15, [503] = 5 }, count_statuses(connections))
    end)

    it("gets 503 after the timeout", function()
      local node = protocol.node "budgets = { calls = 1 }, timeout = 500"
      local counts = count_statuses(begin(node, 10, "hangs"))
      assert.equal(10, counts[503] + counts[504])
      assert.equal("still", ask(open(node, "later"), "still"))
    end)
  end)

  it("closes with 1009 beyond max_body, and with 1013 beyond call_bytes", function()
    local node = protocol.node "max_body = 100000, budgets = { call_bytes = 100000 }"
    assert.equal(1009, (ask(open(node, "ann"), ("x"):rep(100001))))
    local first = open(node, "ann")
    assert.equal("waiting", ask(first, padded("wait gate", 50000)))
    assert.equal(1013, (ask(open(node, "ann"), padded("who", 50000))))
    assert.equal("small", ask(open(node, "ann"), "small"))
    node:post "/gates/gate"
    assert.same({ "done", "ann ann nil" }, { first:receive(), ask(first, padded("who", 50000)) })
  end)

  it("reads no message during `message`, so a fast client's input waits at the client", function()
    local node = protocol.node()
    local before, client, count = usage(node).heap, open(node, "fast"), 0
    assert.equal("waiting", ask(client, "wait gate"))
    local frame = websocket.message(padded("count", 60000))
    client.socket:settimeout(0.3)
    while client.socket:send(frame) do
      count = count + 1
      assert(count * #frame < 256 * MIB, "the gateway reads on")
    end
    client.socket:settimeout(gateway.MS / 1000)
    assert.is_true(usage(node).heap < before + MIB)
    node:post "/gates/gate"
    assert.equal("done", client:receive())
    for i = 1, count do assert.equal(i .. " true", client:receive()) end
  end)

  it("waits in `send` while 4 MiB are unsent, or the user's unsent_bytes, and closes with 4408 in time", function()
    for options, most in pairs { [""] = 5 * MIB, [", budgets = { unsent_bytes = 200000 }"] = MIB } do
      local node = protocol.node("timeout = 3000" .. options)
      local before = usage(node).heap
      open(node, "deaf"):send "flood 60000"
      assert.is_true(usage(node).heap < before + most)
      assert.equal(4408, ending(node, "deaf").code)
      assert.is_true(usage(node).heap < before + most)
      assert.is_nil(node.process.errors:match "phub error.*")
    end
  end)

  it("sends any amount to a client that reads it, also beyond the user's unsent_bytes", function()
    for _, options in ipairs { "", "budgets = { unsent_bytes = 1000 }" } do
      local client = open(protocol.node(options), "reader"):send "pieces 200"
      uv.sleep(300) -- the buffers fill
      for i = 1, 200 do assert(("%08d"):format(i):rep(8192) == client:receive(), i) end
      assert.equal("still", ask(client, "still"))
    end
  end)

  it("closes with 4408 at once where `send` cannot wait, or if too much has piled up in its mailbox", function()
    local node = protocol.node "timeout = 600000"
    for name, command in pairs { stuck = "unyieldable flood 60000", buried = "pile" } do
      local _ <close> = open(node, name):send(command)
      assert.equal(4408, ending(node, name).code)
    end
  end)

  it("sends all that precedes ws:close to a client that pauses", function()
    local node = protocol.node()
    local client = open(node, "slow"):send("farewell " .. 12 * MIB)
    ending(node, "slow")
    uv.sleep(2500) -- longer than the gateway waits after its own close
    assert.same({ 12 * MIB, 1000 }, { #client:receive(), (client:receive()) })
  end)

  it("takes under 6 KB of the heap while it is idle, and leaves nothing behind", function()
    local node = protocol.node()
    local clients = { open(node, "first"):send "await who" }
    local before = usage(node)
    for i = 1, 200 do clients[i + 1] = open(node, "user" .. i) end
    assert.is_true(usage(node).heap - before.heap < 200 * 6000)
    for _, client in ipairs(clients) do client:close() end
    protocol.await_streams(node, 0)
    eventually(function()
      uv.sleep(100) -- each check collects the garbage
      local left = usage(node)
      return left.processes <= before.processes and not left.has_sockets
    end, gateway.MS)
  end)

  it("refuses many greedy users under a cap on memory, and serves an ordinary one", function()
    local node = protocol.node("max_body = 8 << 20", not IS_SANITIZED and { "prlimit", "--data=" .. 450 * MIB } or nil)
    local ann = open(node, "ann")
    local message, refusals = websocket.message(padded("wait never", 8 * MIB - 1024)), 0
    for i = 1, 12 do
      local answer = open(node, "loud" .. i):write(message):receive()
      if answer ~= "waiting" then
        assert.equal(1013, answer)
        refusals = refusals + 1
      end
      assert.equal("still", ask(ann, "still"))
    end
    assert.is_true(refusals >= 4)
    for i = 1, 30 do -- 600 MiB in all
      open(node, "deaf" .. i):send("large " .. 20 * MIB)
      assert.equal("still", ask(ann, "still"))
    end
    assert.equal(4408, ending(node, "deaf30").code)
    assert.is_nil(node.process.errors:match "phub error.*")
  end)
end)
