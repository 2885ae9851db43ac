-- slow: needs Caddy, Chromium and nginx
-- The manual's recipes for HTTPS, with a certificate of the tests. Two of the three nodes are down.
local certificates = require "spec.support.certificates"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"
local nginx = require "spec.app.support.nginx"
local os_process = require "spec.support.os_process"
local socket = require "socket"
local websocket = require "spec.app.support.websocket"

local PAGE = folders.read "doc/operations/proxies.md"

-- Caddy asks no authority for a certificate, has no admin endpoint, and leaves the trust store alone.
local CADDY_OPTIONS = [[
{
  admin off
  auto_https off
  ocsp_stapling off
  skip_install_trust
  default_bind 127.0.0.1
}
]]

describe("HTTP/2, WebSockets and names with slashes pass", function()
  local nodes, port, files
  before_each(function()
    local ports = free_ports(3)
    nodes = { { port = ports[2] }, gateway.serve(gateway.APP, { secret = gateway.SECRET }), { port = ports[3] } }
    port, files = ports[1], certificates.dir() .. "/127.0.0.1"
  end)
  after_each(gateway.finish)

  local function check(prefix)
    local client = gateway.own(os_process.start("node", {
      args = { "spec/app/gateway/https_client.mjs", "https://127.0.0.1:" .. port .. prefix },
      env = { LD_PRELOAD = false, PHUB_GATEWAY_SECRET = gateway.SECRET,
        NODE_EXTRA_CA_CERTS = certificates.dir() .. "/ca.pem" },
    }))
    assert.same({ code = 0 }, client:wait(gateway.MS), client.errors)
  end

  it("nginx, also under a prefix", function()
    local tls = PAGE:match "```nginx\n(listen 443.-)```"
      :gsub("443", "127.0.0.1:" .. port):gsub("/etc/ssl/example.com", files)
    nginx(nodes, tls .. PAGE:match "```nginx\n(location /api/.-)```")
    check ""
    check "/api"
  end)

  for _, prefix in ipairs { "", "/api" } do
    it("Caddy, under " .. prefix .. "/", function()
      local folder = folders.new()
      local site = PAGE:match "```caddyfile\nexample.com {(.-)}\n```"
        :gsub("10%.0%.0%.(%d):8080", function(i) return "127.0.0.1:" .. nodes[tonumber(i)].port end)
      if prefix ~= "" then site = PAGE:match "`(handle_path /api/.-)`":gsub("%.%.%.", site) end
      folders.write(folder .. "/Caddyfile",
        ("%shttps://:%d {\ntls %s.pem %s.key\n%s\n}"):format(CADDY_OPTIONS, port, files, files, site))
      local caddy = gateway.own(os_process.start("caddy", {
        args = { "run", "--adapter", "caddyfile", "--config", folder .. "/Caddyfile" },
        env = { LD_PRELOAD = false, HOME = folder, XDG_CONFIG_HOME = folder, XDG_DATA_HOME = folder },
      }))
      local proxy = gateway.at(port)
      eventually(function() return pcall(proxy.connect, proxy), caddy.errors end, gateway.MS)
      check(prefix)
    end)
  end
end)

describe("a page behind nginx", function()
  after_each(gateway.finish)

  it("stays present on both transports while a dialog is open for longer than client_timeout", function()
    local pages = folders.new()
    folders.write(pages .. "/index.html", "<!doctype html>")
    local node = gateway.run { app = "spec/app/support/meeting.lua", secret = gateway.SECRET,
      gateway = ("static = %q, client_heartbeat = 1000, client_timeout = 4000"):format(pages) }
    node:post("/meeting/a/open", { letters = 0 })
    local browser = require "spec.support.browser".start()
    local _ <close> = setmetatable({}, { __close = function() browser:stop() end })
    local page = browser:open(nginx { node, node, node }.url)
    page:run(([[
      Object.assign(window, { states: [], totals: {} });
      import("/_client.js").then(({ connect }) => Object.entries({ http: %q, socket: %q }).map(([transport, token]) =>
        connect(undefined, { transport, token, onState: (state) => states.push(state) })
          .meeting("a").watch((view) => (totals[transport] = view.total))));
    ]]):format(websocket.token "ann", websocket.token "bob"))
    local function await_total(total)
      local script = ("return totals.http === %d && totals.socket === %d"):format(total, total)
      eventually(function() return page:run(script) end, gateway.MS)
    end
    await_total(0)
    page:run "states.length = 0; setTimeout(() => alert('wait'), 2000)" -- a worker cannot start during a dialog
    eventually(function() return pcall(page.ask, page, "/alert/text") end, gateway.MS)
    socket.sleep(7)
    node:post("/meeting/a/say", { id = "1" })
    page:ask("/alert/accept", setmetatable({}, { __jsontype = "object" }))
    await_total(1)
    assert.same({ 0, {} }, { select(2, node:get "/meeting/a").leaves, page:run "return states" })
  end)
end)
