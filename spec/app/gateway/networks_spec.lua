-- extra: needs Node
-- timeout: 600
-- Both clients, on both transports, behind spec/app/support/faulty_proxy.mjs. PHUB_SPEC_FULL=1 makes the seeded run longer.
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local seed = require "spec.support.seed"
local socket = require "socket"
local start_clients = require "spec.app.support.meeting_clients"
local websocket = require "spec.app.support.websocket"

local APP = "spec/app/support/meeting.lua"
local ROUNDS = os.getenv "PHUB_SPEC_FULL" and 1500 or 150

local function start_node(letters, options)
  local node = gateway.run { app = APP, secret = gateway.SECRET, gateway = options }
  assert.equal(200, (node:post("/meeting/a/open", { letters = letters })))
  return node
end

local function state_of(node) return (select(2, node:get "/meeting/a")) end

-- Returns the proxy's port, and the function that sets its network.
local function start_proxy(node)
  local proxy = gateway.javascript("spec/app/support/faulty_proxy.mjs", tostring(seed % 2147483647),
    tostring(node.port))
  return proxy:line(gateway.MS), function(mode)
    proxy:write(mode .. "\n")
    proxy:line(gateway.MS)
  end
end

local function has_view(report) return report.view end

local function await_presence(node, clients)
  local expected = {}
  for _, client in ipairs(clients) do expected[client.user] = true end
  eventually(function()
    socket.sleep(0.1)
    return pcall(assert.same, expected, state_of(node).present)
  end, gateway.MS)
end

describe("clients", function()
  after_each(gateway.finish)

  it("call at most once and as their users, and end with true views and presence, with the seed " .. seed, function()
    math.randomseed(seed)
    local node = start_node(2000, "client_heartbeat = 300, client_timeout = 1500")
    local port, set_network = start_proxy(node)
    local clients = start_clients(port)
    for _, client in ipairs(clients) do client:await(has_view) end
    set_network "faulty"
    for round = 1, ROUNDS do
      for _, client in ipairs(clients) do
        local dice = math.random(20)
        if dice == 1 then client.user = client.kind .. math.random(3) end
        if dice <= 2 then client:send("user", client.user, websocket.token(client.user, 3600 + round)) end
        if dice % 2 == 1 or round == ROUNDS then
          client.makers[client.kind .. round] = client.user
          client:send("say", client.kind .. round)
        end
      end
      socket.sleep(0.05)
    end
    set_network "healthy"

    for _, client in ipairs(clients) do client:await(function(report) return report.pending == 0 end) end
    await_presence(node, clients)
    for _, client in ipairs(clients) do
      local report = client:await(function(report)
        return report.view.user == client.user and report.view.total == state_of(node).total
      end)
      assert.same({ {}, 2000 }, { report.faults, report.view.letters })
      assert.equal(client.user, report.outcomes[client.kind .. ROUNDS])
      local callers = state_of(node).callers
      for id, maker in pairs(client.makers) do
        if report.outcomes[id] == "user_changed" then
          assert.is_nil(callers[id], id)
        elseif report.outcomes[id] == "unknown_outcome" then
          assert.equal(maker, callers[id] or maker, id)
        else
          assert.same({ maker, maker }, { report.outcomes[id], callers[id] }, id)
        end
      end
    end

    set_network "gone"
    await_presence(node, {})
    for _, client in ipairs(clients) do
      client:await(function(report) return report.states[#report.states] == "offline" end)
    end
    set_network "healthy"
    await_presence(node, clients)
  end)

  it("get a view and make a call that take longer than all timeouts", function()
    local node = start_node(100000, "client_heartbeat = 1000, client_timeout = 3000, io_timeout = 2500")
    local port, set_network = start_proxy(node)
    set_network "slow 50000"
    local clients = start_clients(port)
    for _, client in ipairs(clients) do client:send("echo", 150000) end
    for _, client in ipairs(clients) do
      local report = client:await(function(report) return report.view and report.pending == 0 end)
      assert.same({ 100000, 150000 }, { report.view.letters, report.outcomes.echo })
    end
    assert.equal(0, state_of(node).leaves)
  end)

  it("keep their connections through a pause, and one that has not sent its token may connect again", function()
    local node = start_node(0)
    local clients, late = start_clients(node.port), assert(websocket.connect(node))
    for _, client in ipairs(clients) do
      client.states = client:await(has_view).states
      client:send("pause", 6500)
      client:send("say", client.kind)
    end
    assert.same({ close = 4408 }, late:next())
    for _, client in ipairs(clients) do
      assert.same(client.states, client:await(function(report) return report.view.total == 3 end).states)
    end
    assert.equal(0, state_of(node).leaves)
  end)
end)

describe("a gateway", function()
  after_each(gateway.finish)

  it("changes its intervals only for clients that announce support, and takes acknowledgements on any node", function()
    local node = start_node(0, "client_heartbeat = 200, client_timeout = 3000")
    local other = gateway.run { app = APP, secret = gateway.SECRET, args = { "--join", node.name } }:await_ready()
    local function watch(user, query)
      return select(3, node:connect():send("GET", "/_watch?actor=meeting/a" .. query, nil, gateway.as(user)):response())
    end
    assert.is_nil(watch("plain", "")["phub-heartbeat"])
    assert.equal("2000", watch("fast", "&heartbeat=fast")["phub-heartbeat"])
    assert.same({ liveness = { heartbeat = 200, ack = 1000, timeout = 3000 } },
      websocket.open(node):send { liveness = 1 }:next())
    local kept = watch("kept", "&liveness=1")["phub-ack"]:match "^(%x+) 1000$"
    local lost = watch("lost", "&liveness=1")["phub-ack"]:match "^%x+"
    local function ack(id) return (other:post("/_ack/" .. id, nil, { Authorization = false })) end
    repeat
      assert.equal(204, ack(kept))
      socket.sleep(0.1)
    until state_of(node).leaves > 0
    assert.same({ plain = true, fast = true, kept = true }, state_of(node).present)
    assert.same({ 204, 404, 404 }, { ack(kept), ack(lost), ack "x" })
  end)

  it("ends a plain stream whose packets are no longer answered", function()
    local node = start_node(0, "io_timeout = 2000")
    local phone = gateway.own(os_process.start("/usr/bin/python3", { env = { LD_PRELOAD = false }, args = { "-c", [[
import ctypes, socket, struct, sys
SO_ATTACH_FILTER, KEEP_NOTHING = 26, ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0))
stream = socket.create_connection(("127.0.0.1", sys.argv[1]))
stream.send(b"GET /_watch?actor=meeting/a&heartbeat=fast&token=%b HTTP/1.1\r\nHost: a\r\n\r\n" % sys.argv[2].encode())
input()
stream.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(KEEP_NOTHING)))
print("deaf", flush=True)
input()]], tostring(node.port), websocket.token "ann" } }))
    await_presence(node, { { user = "ann" } })
    phone:write "\n"
    phone:expect("deaf", gateway.MS)
    await_presence(node, {})
  end)

  it("keeps writing to slow readers for longer than io_timeout", function()
    local node = gateway.run { secret = gateway.SECRET, gateway = "io_timeout = 2000" }
    node:post("/probe/a/set", { to = 8000 }) -- a view of 8 MiB
    -- No reader waits for another one's view, since it would then really stall.
    local readers = {
      websocket.open(node):send({ liveness = 1 }, { watch = "probe/a" }),
      node:connect():send("GET", "/probe/a"),
      node:connect():send("GET", "/_watch?actor=probe/a"),
    }
    local PIECE, SIZE = 65536, 8 << 20
    local received = { 0, 0, 0 }
    eventually(function()
      for i, reader in ipairs(readers) do
        if received[i] < SIZE then
          local is_slow = received[i] < 40 * PIECE
          reader.socket:settimeout(0)
          local bytes, err, partial = reader.socket:receive(is_slow and PIECE or SIZE - received[i])
          assert(bytes or err == "timeout", ("reader %d: %s after %d bytes"):format(i, err, received[i]))
          received[i] = received[i] + #(bytes or partial)
        end
      end
      local least = math.min(table.unpack(received))
      if least < 40 * PIECE then socket.sleep(0.1) end
      return least == SIZE
    end, gateway.MS)
  end)
end)
