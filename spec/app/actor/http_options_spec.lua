-- The options idle_timeout and proxy of phub.http.
local phub = require "phub"
local http = require "phub.http"
local testing = require "phub.testing"
local process = phub.process

local HEAD = "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n"

describe("idle_timeout", function()
  local server

  local function serve(answer)
    server = assert(phub.socket.serve("127.0.0.1", 0, function(client)
      repeat until (client:receive() or "") == ""
      answer(client)
    end))
    return "http://127.0.0.1:" .. select(2, server:getsockname())
  end

  after_each(function() server:close() end)

  for place, text in pairs { ["before the response"] = "", ["inside a line"] = HEAD .. "one\ntw" } do
    it("ends a stream that stalls " .. place, function()
      local url = serve(function(client)
        client:send(text)
        client:receive()
      end)
      local lines = {}
      local _, err = http.request { url = url, proxy = false, idle_timeout = 200,
        on_line = function(line) table.insert(lines, line) end }
      assert.same({ "timeout", { text:match "one" } }, { err.code, lines })
      assert.matches("idle_timeout", err.message)
    end)
  end

  it("spares a body that trickles, and a slow on_line", function()
    local url = serve(function(client)
      client:send(HEAD .. "first\n")
      for _ = 1, 40 do
        process.sleep(10)
        client:send "x"
      end
    end)
    assert.equal(46, #assert(http.request { url = url, proxy = false, idle_timeout = 200 }).body)
    assert(http.request { url = url, proxy = false, idle_timeout = 200, on_line = function() process.sleep(250) end })
  end)

  it("spares a slow on_line if one read is decompressed into many chunks", function()
    local gzip <close> = assert(io.popen "yes $(printf %01023d 0) | head -n 1500 | gzip")
    local body = gzip:read "a"
    local url = serve(function(client)
      client:send("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Encoding: gzip\r\n\r\n" .. body)
    end)
    local count = 0
    assert(http.request { url = url, proxy = false, idle_timeout = 200, on_line = function()
      count = count + 1
      if count % 60 == 0 then process.sleep(25) end
    end })
    assert.equal(1500, count)
  end)
end)

describe("phub.http", function()
  it("has idle_timeout on a simulated node", function()
    local cluster <close> = testing.cluster { nodes = 1,
      http = function() return { lines = { "a", "b", "c" }, line_delay = 1000 } end }
    local function request(ms)
      local response, err = http.request { url = "https://model.test/", idle_timeout = ms, on_line = function() end }
      return response and response.status or err.code
    end
    assert.same({ "timeout", 200 }, { cluster[1]:run(request, 900), cluster[1]:run(request, 1100) })
  end)

  it("refuses other values for idle_timeout and proxy", function()
    local cluster <close> = testing.cluster { nodes = 1, http = function() return {} end }
    for option, value in pairs { idle_timeout = 0, proxy = "http://proxy.test" } do
      local _, err = cluster[1]:run(function() return http.request { url = "https://a.test/", [option] = value } end)
      assert.same({ "invalid_option", option }, { err.code, err.key })
    end
  end)

  it("avoids the environment's proxy with proxy = false", function()
    local uv = require "luv"
    local saved = { http_proxy = false, no_proxy = false }
    for name in pairs(saved) do saved[name] = os.getenv(name) or false end
    local server = assert(phub.socket.serve("127.0.0.1", 0, function(client)
      local target = client:receive():match " (%S+)"
      repeat until client:receive() == ""
      client:send(HEAD .. target)
    end))
    finally(function()
      server:close()
      for name, value in pairs(saved) do
        if value then uv.os_setenv(name, value) else uv.os_unsetenv(name) end
      end
    end)
    local url = "http://127.0.0.1:" .. select(2, server:getsockname()) .. "/"
    uv.os_setenv("http_proxy", url) -- a proxy is sent the whole URL
    uv.os_setenv("no_proxy", "other.test")
    assert.equal(url, assert(http.request { url = url }).body)
    assert.equal("/", assert(http.request { url = url, proxy = false }).body)
  end)
end)
