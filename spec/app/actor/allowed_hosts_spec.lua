-- skip: thread valgrind (real nodes)
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local uv = require "luv"

local APP = [[
local Client = require "phub.actor"("client", {})
function Client:get(url)
  local response, err = require "phub.http".request { url = url, proxy = false, retry_for = 0, redirects = 3 }
  return response and response.body or ("%s, unsent=%s"):format(tostring(err), err.unsent)
end]]

-- Redirects /to/URL to that URL.
local function listen()
  local server = { tcp = uv.new_tcp(), requests = 0 }
  assert(server.tcp:bind("127.0.0.1", 0))
  server.port = server.tcp:getsockname().port
  server.tcp:listen(8, function()
    local client = uv.new_tcp()
    server.tcp:accept(client)
    client:read_start(function(_, request)
      server.requests = server.requests + 1
      local location = request:match "^GET /to/(%S+)"
      local head = location and "302 Found\r\nLocation: " .. location or "200 OK"
      client:try_write(("HTTP/1.1 %s\r\nConnection: close\r\nContent-Length: 5\r\n\r\nhello"):format(head))
      client:close()
    end)
  end)
  return setmetatable(server, { __close = function() server.tcp:close() end })
end

describe("phub serve --allow-host", function()
  local file

  before_each(function()
    file = folders.new() .. "/app.lua"
    folders.write(file, APP)
  end)
  after_each(gateway.finish)

  it("makes every other host unreachable, also after a redirect", function()
    local server <close> = listen()
    local node = gateway.serve(file, { args = { "--allow-host", "127.0.0.1", "--allow-host", "[::1]" } })
    local function get(url)
      local process = gateway.phub { "call", "--at", node.name, "--timeout", "30", "client:1", "get",
        (url:gsub("PORT", server.port)) }
      assert.equal(0, process:wait(gateway.MS).code, process.errors)
      return process.out
    end
    assert.equal("hello\n", get "http://ann@127.0.0.1:PORT/to/http://127.0.0.1:PORT/")
    assert.matches("noconnection.*localhost is unreachable.*unsent=true", get "http://LocalHost:PORT/")
    assert.matches("localhost is unreachable", get "http://127.0.0.1@localhost:PORT/")
    assert.matches("after a redirect: localhost is.*unsent=nil", get "http://127.0.0.1:PORT/to/http://localhost:PORT/")
    assert.equal("hello\n", get "http://localhost@127.1:PORT/") -- libcurl reads that as 127.0.0.1
    assert.equal(4, server.requests)
    eventually(function() return node.process.errors:find "phub.http: localhost is unreachable" end, gateway.MS)
  end)

  it("refuses what is not a host", function()
    for _, host in ipairs { "http://localhost", "localhost:80", "*.localhost", "", ".", ":::" } do
      local process = gateway.phub { "serve", file, "--allow-host", host }
      assert.equal(2, process:wait(gateway.MS).code)
      assert.matches("one name or address expected", process.errors)
    end
  end)
end)
