-- The requests of lua/src/app/test/test_refused_addresses.c, in which localhost counts as link-local.
package.path = "lua/?.lua;lua/?/init.lua;" .. package.path
local phub = require "phub"
local http = require "phub.http"

local connections = {}

-- Redirects /to/URL to that URL, is an identity provider at /keys/at/URL, and keeps its connections open.
local function serve(host)
  connections[host] = 0
  local server = assert(phub.socket.serve(host, 0, function(client)
    connections[host] = connections[host] + 1
    for line in function() return client:receive() end do
      repeat until (client:receive() or "") == ""
      local location = line:match "^GET /to/(%S+)"
      local head = location and "302 Found\r\nLocation: " .. location or "200 OK"
      local body = phub.json.encode { issuer = "tests", jwks_uri = line:match "^GET /keys/at/(%S+)", keys = { "key" } }
      client:send(("HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s"):format(head, #body, body))
    end
  end))
  return select(2, server:getsockname())
end

local port, ordinary

local function url_of(host) return ("http://%s:%d/"):format(host, port) end

local function check_refused(url, code)
  local response, err = http.request { url = url, redirects = 1, retry_for = 3600000 }
  assert(not response, url .. " is allowed")
  assert(err.code == code and err.message:find "link_local = true", tostring(err))
  assert((err.unsent == true) == (code == "invalid_option"), url)
end

local LITERALS = { "127.0.0.1", "2130706433", "0x7f.1", "[::ffff:127.0.0.1]" }

local tests = {}

function tests.direct()
  for _, host in ipairs { "localhost", table.unpack(LITERALS) } do
    check_refused(url_of(host), "invalid_option")
    check_refused(ordinary .. "/to/" .. url_of(host), "bad_response")
  end
  assert(connections["127.0.0.1"] == 0)
end

function tests.allowed()
  for _, url in ipairs { url_of "127.0.0.1", url_of "localhost", ordinary .. "/to/" .. url_of "localhost" } do
    assert(assert(http.request { url = url, redirects = 1, link_local = true }).status == 200)
    check_refused(url_of "localhost", "invalid_option")
  end
  assert(connections["127.0.0.1"] == 3)
end

function tests.proxied()
  _G.use_proxy(ordinary)
  for _, host in ipairs(LITERALS) do check_refused(url_of(host), "invalid_option") end
  assert(connections["127.0.0.2"] == 0)
  assert(http.request { url = url_of "127.0.0.1", link_local = true })
  assert(connections["127.0.0.2"] == 1 and connections["127.0.0.1"] == 0)
end

function tests.provider()
  local fetch_keys = require "phub.app.gateway.auth.oidc.discovery".fetch_keys
  local near = url_of "127.0.0.1"
  local keys, problem = fetch_keys { issuer = "tests", discovery_url = ordinary .. "/keys/at/" .. near }
  assert(not keys and problem:find "link%-local" and connections["127.0.0.1"] == 0, problem)
  assert(assert(fetch_keys { issuer = "tests", discovery_url = near .. "keys/at/" .. near })[1] == "key")
  assert(assert(fetch_keys { issuer = "tests", jwks_url = near })[1] == "key")
end

port = serve "127.0.0.1"
ordinary = "http://127.0.0.2:" .. serve "127.0.0.2"
tests[...]()
