-- extra: needs Chromium, Python and nginx
-- gateway.socket with the clients of others.
local browser = require "spec.support.browser"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local nginx = require "spec.app.support.nginx"
local os_process = require "spec.support.os_process"
local protocol = require "spec.app.support.protocol"
local websocket = require "spec.app.support.websocket"

-- Sends the messages, and returns what happens until the socket closes.
local CONVERSATION = [[
  const socket = new WebSocket("%s", ["v1", "v2.Chat"]), seen = [];
  socket.binaryType = "arraybuffer";
  socket.onopen = () => {
    seen.push(socket.protocol);
    for (const message of ["é".repeat(200000), new Uint8Array([255, 0]), "close 4000 tschüss"]) socket.send(message);
  };
  socket.onmessage = ({ data }) => seen.push(typeof data == "string" ? data.length : [...new Uint8Array(data)]);
  return new Promise((resolve) => {
    socket.onclose = (event) => resolve([...seen, event.code, event.reason, event.wasClean]);
  });
]]

describe("gateway.socket", function()
  local node
  setup(function() node = protocol.node() end)
  teardown(gateway.finish)

  local function check_with_python(server)
    local python = gateway.own(os_process.start("/usr/bin/python3", {
      args = { "spec/app/support/protocol_peer.py", server.url }, env = { LD_PRELOAD = false },
    }))
    assert.same({ code = 0 }, python:wait(gateway.MS), python.errors)
  end

  it("works with Python's websockets", function()
    check_with_python(node)
    assert.equal(4001, protocol.ending(node, "python_polite").code)
  end)

  it("works behind the manual's nginx, also under a prefix and with an Origin", function()
    local location = folders.read "doc/operations/proxies.md":match "```nginx\n(location /api/.-)```"
    local proxy = nginx({ node, node, node }, location)
    check_with_python(proxy)
    assert.equal(200, (proxy:get("/page", { Upgrade = "h2c", Connection = "Upgrade" })))
    for _, path in ipairs { "/bare", "/api/bare" } do
      for origin, status in pairs { ["http://site.example:81"] = 101, ["http://site.example"] = 403 } do
        assert.equal(status, (select(2, websocket.connect(proxy, { Host = "site.example:81", Origin = origin }, path))))
      end
    end
  end)

  it("stays closed behind that nginx without a secret, although a client claims to be local", function()
    local trusting = gateway.run { app = "spec/app/support/protocol_app.lua" }
    local headers = { Host = "localhost" }
    assert.equal(101, (select(2, websocket.connect(trusting, headers, "/bare"))))
    assert.equal(403, (select(2, websocket.connect(nginx { trusting, trusting, trusting }, headers, "/bare"))))
  end)

  it("works with Chromium, but not for a page of another origin", function()
    local chromium = browser.start()
    finally(function() chromium:stop() end)
    local script = CONVERSATION:format(node.url:gsub("^http", "ws") .. "/picky/chromium")
    local expected = { "v2.Chat", #"open", 200000, { 255, 0 }, 4000, "tschüss", true }
    assert.same(expected, chromium:open(node.url .. "/page"):run(script))
    local other_origin = "http://127.0.0.1:" .. node.status_port .. "/ready"
    assert.same({ 1006, "", false }, chromium:open(other_origin):run(script))
  end)
end)
