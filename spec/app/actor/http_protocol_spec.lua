-- phub.http and the details of the protocol: redirects, broken connections, encodings and certificates.
local phub = require "phub"
local certificates = require "spec.support.certificates"
local folders = require "spec.support.folders"
local http = require "phub.http"
local os_process = require "spec.support.os_process"
local retry_after = require "phub.app.http.retry_after"
local testing = require "phub.testing"
local process = phub.process

local function response(status, body, headers)
  return ("HTTP/1.1 %d X\r\n%sContent-Length: %d\r\n\r\n%s"):format(status, headers or "", #body, body)
end

local function redirect(status, to) return response(status, "see there", "Location: " .. to .. "\r\n") end

-- The code, and whether nothing was sent.
local function failure(options)
  local got, err = http.request(options)
  assert.is_nil(got)
  return { err.code, err.unsent }
end

describe("phub.http", function()
  local servers, seen, connections

  -- answer(request, client) returns the bytes to send, and true to close the connection afterwards.
  local function serve(answer, certificate)
    local file = certificate and certificates.dir() .. "/" .. certificate
    local tls = file and { mode = "server", protocol = "any", certificate = file .. ".pem", key = file .. ".key" }
    local server = assert(phub.socket.serve("127.0.0.1", 0, function(client)
      connections = connections + 1
      local connection = connections
      if tls and not client:starttls(tls) then return end
      for line in function() return client:receive() end do
        local request = { line = line:match "^%S+ %S+", path = line:match " (%S+)", connection = connection }
        for name, value in function() return client:receive():match "^(.-): ?(.*)" end do request[name] = value end
        local length = tonumber(request["Content-Length"]) or 0
        request.body = length > 0 and client:receive(length) or ""
        seen[#seen + 1] = request
        local bytes, closes = answer(request, client)
        client:send(bytes)
        if closes then break end
      end
    end))
    servers[#servers + 1] = server
    return ("http%s://127.0.0.1:%d"):format(tls and "s" or "", select(2, server:getsockname()))
  end

  local function ok(request) return response(200, request.line) end

  before_each(function() servers, seen, connections = {}, {}, 0 end)

  after_each(function()
    for _, server in ipairs(servers) do server:close() end
    folders.remove()
    os_process.finish()
  end)

  it("changes the method after a redirect as the status demands", function()
    local url = serve(function(request)
      local status = tonumber(request.path:sub(2))
      return status and redirect(status, "/to") or response(200, request.body)
    end)
    for _, case in ipairs {
      { "DELETE", 303, "GET" }, { "PUT", 303, "GET" }, { "POST", 303, "GET" }, { "POST", 302, "GET" },
      { "POST", 301, "GET" }, { "PUT", 301, "PUT" }, { "DELETE", 302, "DELETE" }, { "POST", 307, "POST" },
      { "PATCH", 308, "PATCH" },
    } do
      local method, status, wanted = table.unpack(case)
      local got = assert(http.request { url = url .. "/" .. status, method = method, json = 1, redirects = 1,
        max_size = 1 })
      local has_body = wanted ~= "GET"
      assert.same({ wanted .. " /to", has_body and "1" or "", has_body and "application/json" or nil },
        { seen[#seen].line, got.body, seen[#seen]["Content-Type"] })
    end
    assert.same({ "too_large" }, failure { url = url .. "/307", body = "12", redirects = 1, max_size = 1 })
    assert.equal(304, http.request { url = url .. "/304", body = "1", redirects = 1 }.status)
  end)

  it("resolves locations, and gives credentials only to their origin", function()
    local other = serve(ok)
    local url = serve(function(request)
      local to = request.path:find "^/from/" and request.body
      return to and redirect(307, to) or ok(request)
    end)
    local function follow(to, base, headers)
      return assert(http.request { url = (base or url) .. "/from/here?q", body = to, redirects = 1, headers = headers })
    end
    assert.equal("POST /a%20b", follow "../a b".body)
    assert.equal("POST /%C3%A9", follow "/é".body:upper())
    local is_public = { Authorization = false, Cookie = false, ["X-Api-Key"] = false, ["Content-Signature"] = false,
      Accept = true, Range = true, ["If-Range"] = true, ["Content-Type"] = true, ["Idempotency-Key"] = true }
    local headers = {}
    for name in pairs(is_public) do headers[name] = "value" end
    follow(url .. "/x", url, headers)
    for name in pairs(headers) do assert.equal("value", seen[#seen][name], name) end
    follow(other .. "/x", url, headers)
    for name in pairs(headers) do assert.equal(is_public[name] and "value" or nil, seen[#seen][name], name) end
    for to, wanted in pairs { ["/x"] = "Basic YTpi", [url .. "/x"] = "Basic YTpi", [other .. "/x"] = false } do
      follow(to, (url:gsub("//", "//a:b@")))
      assert.equal(wanted, seen[#seen].Authorization or false)
    end
  end)

  it("says whether the server may have acted", function()
    local untrusted, closed = serve(ok, "127.0.0.1"), serve(ok)
    table.remove(servers):close()
    local url = serve(function(request) return redirect(303, request.body) end)
    assert.same({ "bad_certificate", true }, failure { url = untrusted, body = "" })
    assert.same({ "noconnection", true }, failure { url = closed, body = "" })
    assert.same({ "noconnection" }, failure { url = url, body = closed, redirects = 1 })
    for _, to in ipairs { untrusted, "http://127.0.0.1:port/", "mailto:ann" } do
      assert.same({ "bad_response" }, failure { url = url, body = to, redirects = 1 })
    end
  end)

  it("repeats a request over a new connection only if that is safe", function()
    local url = serve(function(request)
      if request.path == "/dies" and #seen == 1 then return "", true end
      return ok(request)
    end)
    local function sendings(options)
      assert(http.request { url = url })
      seen, options.url = {}, url .. "/dies"
      local got, err = http.request(options)
      return { #seen, got and got.status or err.code, err and err.unsent }
    end
    assert.same({ 1, "noconnection" }, sendings { method = "POST" })
    assert.same({ 1, "noconnection" }, sendings { method = "PATCH" })
    assert.same({ 2, 200 }, sendings { method = "POST", headers = { ["Idempotency-Key"] = "k" } })
    assert.same({ 2, 200 }, sendings { method = "GET" })
  end)

  it("takes a new connection after a timeout, although it has kept others", function()
    local silent = 0
    local url = serve(function(request, client)
      while #seen < 3 do process.sleep(1) end
      if request.connection <= silent then client:receive() end
      return ok(request)
    end)
    local done = 0
    for _ = 1, 3 do process.spawn(function() done = http.request { url = url } and done + 1 end) end
    while done < 3 do process.sleep(1) end
    silent = connections
    assert(http.request { url = url, timeout = 300, retry_for = 60000 })
    assert.is_true(seen[4].connection <= silent and seen[5].connection > silent)
  end)

  it("takes no response without the end of its headers", function()
    local function answered_with(bytes) return { url = serve(function() return bytes, true end), method = "POST" } end
    for _, bytes in ipairs {
      "HTTP/1.1 200 OK\r\n", "HTTP/1.1 200 OK\r\nA: b\r\n", "HTTP/1.1 204 OK\r\nA: b",
      "HTTP/1.1 100 Go\r\n\r\n", "HTTP/1.1 100 Go\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 0\r\n",
    } do
      assert.same({ "noconnection" }, failure(answered_with(bytes)), bytes)
    end
    assert.equal("all", assert(http.request(answered_with "HTTP/1.0 200 OK\n\nall")).body)
    assert.same({ "too_large" }, failure(answered_with(response(200, "", "A: " .. ("x"):rep(110000) .. "\r\n"))))
  end)

  it("keeps trailers out of the headers", function()
    local url = serve(function()
      return "HTTP/1.1 200 OK\r\nA: 1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\nA: 2\r\nB: 3\r\n\r\n"
    end)
    assert.same({ status = 200, body = "ok", headers = { a = "1", ["transfer-encoding"] = "chunked" } },
      http.request { url = url })
  end)

  it("decompresses bodies within max_size", function()
    local file, text = folders.new() .. "/body", ("phub "):rep(200000)
    folders.write(file, text)
    certificates.run("gzip " .. file)
    local packed = folders.read(file .. ".gz")
    local url = serve(function(request)
      local encoding, body = request.path:match "^/([^?]*)%??(.*)"
      return response(200, body == "" and packed or body, "Content-Encoding: " .. encoding .. "\r\n")
    end)
    local got = assert(http.request { url = url .. "/gzip", max_size = #text })
    assert.same({ true, {} }, { got.body == text, got.headers })
    assert.matches("gzip", seen[1]["Accept-Encoding"])
    assert.same({ "too_large" }, failure { url = url .. "/gzip", max_size = #text - 1 })
    assert.same({ "bad_response" }, failure { url = url .. "/gzip?damaged" })
    for _, headers in ipairs { { ["Accept-Encoding"] = "identity" }, { Range = "bytes=0-" } } do
      got = assert(http.request { url = url .. "/gzip", headers = headers })
      assert.same({ true, "gzip" }, { got.body == packed, got.headers["content-encoding"] })
    end
    assert.equal("plain", assert(http.request { url = url .. "/UTF-8?plain" }).body)
  end)

  it("escapes non-ASCII bytes, and converts the host's name", function()
    local url = serve(ok)
    assert.equal("GET /%C3%A9?%FF=%C3%BC%20", http.request { url = url .. "/é?\xff=ü%20" }.body:upper())
    local port = url:match ":%d+$"
    assert(http.request { url = "http://bücher.localhost" .. port })
    assert.equal("xn--bcher-kva.localhost" .. port, seen[#seen].Host)
  end)

  it("reads a file of CAs again that has been replaced", function()
    local file = folders.new() .. "/ca.pem"
    local url = serve(function(request) return response(200, request.line, "Connection: close\r\n"), true end,
      "127.0.0.1")
    local function install(name, wanted)
      folders.write(file, folders.read(certificates.dir() .. "/" .. name))
      for _ = 1, 300 do
        local got, err = http.request { url = url, ca = file }
        if (got and got.status or err.code) == wanted then return end
        process.sleep(100)
      end
      error(name .. " has not been read")
    end
    install("ca.pem", 200)
    install("elsewhere.pem", "bad_certificate")
    install("ca.pem", 200)
  end)

  it("lets other processes run between the handshakes of a burst", function()
    local listener = assert(phub.socket.bind("127.0.0.1", 0, 200))
    servers[1] = listener
    local url, pids = "https://127.0.0.1:" .. select(2, listener:getsockname()), {}
    local function sockets()
      local scan, count = require "luv".fs_scandir "/proc/self/fd", 0
      while require "luv".fs_scandir_next(scan) do count = count + 1 end
      return count
    end
    assert(http.request { url = serve(ok) })
    local first, most = sockets(), 0
    for i = 1, 100 do pids[i] = process.spawn(function() http.request { url = url } end) end
    local last = first
    while last < first + 90 do
      process.sleep(1)
      local now = sockets()
      last, most = now, math.max(most, now - last)
    end
    for _, pid in ipairs(pids) do process.kill(pid, "kill") end
    assert.is_true(most < 70, most)
  end)
end)

describe("Retry-After", function()
  it("is seconds, a date in any of three forms, or a Unix time", function()
    local now = 1700000000000
    for text, ms in pairs {
      ["120"] = 120000, ["1.5"] = 1500, ["1700000060"] = 60000, ["1700000060000"] = 60000, ["1600000000"] = 0,
      ["Tue, 14 Nov 2023 22:14:20 GMT"] = 60000, ["Tuesday, 14-Nov-23 22:14:20 GMT"] = 60000,
      ["Tue Nov 14 22:14:20 2023"] = 60000, ["Tue, 14 Foo 2023 22:14:20 GMT"] = 0, ["-1"] = 0, soon = 0,
    } do
      assert.equal(ms, retry_after.ms({ ["retry-after"] = text }, now), text)
    end
    for time = 0, 1 << 32, 9999991 do
      assert.equal(time * 1000, retry_after.ms({ ["retry-after"] = os.date("!%a, %d %b %Y %H:%M:%S GMT", time) }, 0))
    end
    assert.equal(5000, retry_after.ms({ ["retry-after"] = "Mon, 01 Jan 2001 00:00:05 GMT",
      date = "Mon, 01 Jan 2001 00:00:00 GMT" }, now))
  end)

  it("holds a request for an hour at most", function()
    local count = 0
    local cluster <close> = testing.cluster { nodes = 1, timeout = 2 * 3600000, http = function()
      count = count + 1
      return { status = count == 1 and 429 or 200, headers = { ["Retry-After"] = 99999999 } }
    end, actors = "spec/app/support/fetcher.lua" }
    assert.equal(3600, cluster[1]:run(function()
      local began = process.now()
      http.request { url = "https://bank.test", retry_for = math.huge }
      return (process.now() - began) // 1000
    end))
  end)
end)

it("a failed request is unsent only if each of its attempts was", function()
  local answers
  local cluster <close> = testing.cluster { nodes = 1, actors = "spec/app/support/fetcher.lua",
    http = function() return table.remove(answers) or { unsent = true } end }
  for first, unsent in pairs { [{ unsent = true }] = true, [{ status = 503 }] = false } do
    answers = { first }
    assert.equal(unsent, cluster[1]:run(function()
      return select(2, http.request { url = "https://bank.test", retry_for = 1000 }).unsent == true
    end))
  end
end)
