-- /_socket: events, renewed tokens, budgets, slow readers and silent peers.
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local websocket = require "spec.app.support.websocket"

local MIB = 1 << 20

local function await_streams(node, count)
  eventually(function() return node:metrics():find("\nphub_gateway_streams " .. count .. "\n") end, gateway.MS)
end

local function heap(node) return (select(2, node:post "/heavy/a/heap")) end

--- The next message other than `missed`, which a loaded node may send at any time.
local function next_of(client)
  repeat
    local message = client:next()
    if not message.missed then return message end
  until false
end

--- Sends these bytes again and again until the gateway stops reading them. Returns how often they were sent whole.
local function flood(client, bytes)
  client.socket:settimeout(1)
  local count = 0
  while client.socket:send(bytes) do
    count = count + 1
    assert(count * #bytes < 256 * MIB, "the gateway reads on")
  end
  client.socket:settimeout(gateway.MS / 1000)
  return count
end

describe("a WebSocket", function()
  after_each(gateway.finish)

  it("gets an actor's events until it unwatches, which frees its budget", function()
    local node = websocket.node "budgets = { watches = 1 }, timeout = 60000"
    local client = websocket.open(node, "ann")
    node:post("/log/a/shout", { bytes = 0, times = 1 })
    assert.same({ count = 0 }, next_of(client:send { watch = "log/a" }).view)
    assert.equal(503, next_of(client:send { watch = "log/b" }).status)
    node:post("/log/a/shout", { bytes = 2, times = 2 })
    for i = 1, 2 do
      assert.same({ actor = "log/a", event = "shout", data = { number = i, text = "xx" } }, next_of(client))
    end
    client:send({ unwatch = "log/a" }, { unwatch = "a" }, { watch = "log/b" })
    assert.same({ actor = "log/b" }, next_of(client))
    node:post("/log/a/shout", { bytes = 2, times = 2 })
    node:post("/log/b/add", { entry = 1 })
    assert.same({ actor = "log/b", view = { count = 1 } }, next_of(client))
  end)

  it("takes the claims and the expiry of a renewed token, and asks `allow` again", function()
    local node = websocket.node "timeout = 60000"
    local client = websocket.open(node, "ann", 3600, { role = "staff" })
    for _, path in ipairs { "log/staff", "log/all" } do
      node:post("/" .. path .. "/add", { entry = 1 })
      assert.equal("staff", next_of(client:send { watch = path }).view.role)
    end
    local denial = next_of(client:send { token = websocket.token("ann", 7200, { role = "guest" }) })
    assert.same({ "log/staff", 403 }, { denial.actor, denial.status })
    assert.is_true(next_of(client).expires_in > 3600)
    assert.same({ actor = "log/all", view = { count = 1, role = "guest" } }, next_of(client))
    node:post("/log/staff/add", { entry = 2 })
    assert.equal(403, next_of(client:send { id = 1, call = "log/staff/list" }).status)
    assert.equal(4401, client:send { token = websocket.token("ann", 2) }:close_code())
    await_streams(node, 0)
  end)

  it("counts as a stream", function()
    local node = websocket.node "budgets = { streams = 1 }"
    local first, second = websocket.open(node, "ann"), assert(websocket.connect(node))
    assert.matches("budget streams", second:send { token = websocket.token "ann" }:next().error.message)
    assert.equal(1013, second:close_code())
    assert.equal(503, (node:get("/_watch?actor=wallet/ann", gateway.as "ann")))
    first:close()
    await_streams(node, 0)
    websocket.open(node, "ann")
  end)

  it("counts an incomplete message against call_bytes, until it is complete", function()
    local node = websocket.node "budgets = { call_bytes = 40000 }, timeout = 60000"
    local first, second = websocket.open(node, "ann"), websocket.open(node, "ann")
    local begun = websocket.frame(websocket.TEXT, (" "):rep(48000), { is_final = false })
    assert.same({ pong = "" }, first:write(begun .. websocket.frame(websocket.PING, "")):next())
    assert.equal(1013, second:write(begun):close_code())
    assert.equal("ann", first:write(websocket.frame(0, "{}")):ask { call = "probe/a/who" }.result.caller)
  end)

  it("keeps only the text of a large call until its arguments are counted", function()
    local node = websocket.node "timeout = 60000"
    local before, client = heap(node), websocket.open(node, "ann")
    for i = 1, 8 do client:send(('{"call":"gate/%d/hold","args":{"value":[%s{}]}}'):format(i, ("{},"):rep(30000))) end
    eventually(function() return select(2, node:post "/gate/a/count") == 8 end, gateway.MS)
    assert.is_true(heap(node) < before + 5 * MIB)
  end)

  it("is closed if a message takes longer than io_timeout", function()
    local client = websocket.open(websocket.node "io_timeout = 3000", "ann")
    assert.equal(4408, client:write(websocket.frame(websocket.TEXT, "{", { is_final = false })):close_code())
  end)

  it("sends heartbeats, and is closed without a token, or if its client is silent", function()
    local node = gateway.run { secret = gateway.SECRET }
    local stranger, silent = assert(websocket.connect(node)), assert(websocket.connect(node))
    silent:send({ token = websocket.token "ann" }, { watch = "wallet/ann" })
    assert.is_true(stranger:close_code() >= 4401)
    local seen = {}
    for opcode, payload in silent.frame, silent do
      seen[opcode], seen[opcode == websocket.CLOSE and (">I2"):unpack(payload) or payload] = true, true
    end
    assert.is_true(seen["{}"] and seen[websocket.PING] and seen[4408])
    await_streams(node, 0)
  end)
end)

describe("a client that reads nothing", function()
  after_each(gateway.finish)

  it("is no longer read when its pongs or answers wait, and gets them all in the end", function()
    local node = websocket.node "io_timeout = 600000, timeout = 60000"
    local before, client = heap(node), websocket.open(node, "ann")
    local count = flood(client, websocket.frame(websocket.PING, ("x"):rep(125)):rep(100))
    flood(websocket.open(node, "ann"), websocket.message(('{"id":1,"%s":1}'):format(("x"):rep(1000))):rep(10))
    assert.is_true(heap(node) < before + 2 * MIB)
    assert.equal("bob", websocket.open(node, "bob"):ask { call = "probe/a/who" }.result.caller)
    for _ = 1, count * 100 do
      repeat until assert(client:frame()) == websocket.PONG
    end
  end)

  it("uses up only its user's unsent_bytes, until it is gone", function()
    local node = websocket.node "budgets = { unsent_bytes = 500000 }, io_timeout = 600000, timeout = 60000"
    local before, client = heap(node), websocket.open(node, "ann")
    client:write(websocket.message { id = 1, call = "probe/a/text", args = { bytes = 2 * MIB } }:rep(50))
    eventually(function() return node:post("/probe/a/who", {}, gateway.as "ann") == 503 end, gateway.MS)
    assert.equal("bob", websocket.open(node, "bob"):ask { call = "probe/a/who" }.result.caller)
    assert.is_true(heap(node) < before + 20 * MIB)
    client:close()
    eventually(function() return node:post("/probe/a/who", {}, gateway.as "ann") == 200 end, gateway.MS)
  end)

  it("delays no other watcher, and is told that it has missed events", function()
    local node = websocket.node "io_timeout = 600000, timeout = 60000"
    node:post("/log/a/shout", { bytes = 0, times = 1 })
    local before, slow, quick = heap(node), websocket.open(node, "ann"), websocket.open(node, "bob")
    for _, client in ipairs { slow, quick } do assert.is_table(next_of(client:send { watch = "log/a" }).view) end
    for _ = 1, 60 do
      node:post("/log/a/shout", { bytes = 60000, times = 5 })
      for number = 1, 5 do assert.equal(number, next_of(quick).data.number) end
    end
    assert.is_true(heap(node) < before + 5 * MIB)
    repeat until slow:next().missed
  end)

  it("is closed after io_timeout", function()
    local node = websocket.node "io_timeout = 3000, timeout = 60000"
    websocket.open(node, "ann"):send { id = 1, call = "probe/a/text", args = { bytes = 10 * MIB } }
    await_streams(node, 0)
  end)
end)
