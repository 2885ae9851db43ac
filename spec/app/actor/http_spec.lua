-- phub.http against servers on the loopback interface.
-- quick: outgoing requests
local phub = require "phub"
local certificates = require "spec.support.certificates"
local folders = require "spec.support.folders"
local http = require "phub.http"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"
local process = phub.process

local function response(status, body, headers)
  return ("HTTP/1.1 %d X\r\n%sContent-Length: %d\r\n\r\n%s"):format(status, headers or "", #body, body)
end

local function code(...)
  local got, err = http.request(...)
  assert.is_nil(got)
  assert.not_matches("hunter2", tostring(err))
  return err.code
end

describe("phub.http", function()
  local server, seen, connections

  -- answer(request, client) returns the bytes to send, or nil to close the connection.
  local function serve(answer, tls)
    seen, connections = {}, 0
    server = assert(phub.socket.serve("127.0.0.1", 0, function(client)
      connections = connections + 1
      if tls and not client:starttls(tls) then return end
      for line in function() return client:receive() end do
        local request = { line = line:match "^%S+ %S+" }
        for name, value in function() return client:receive():match "^(.-): ?(.*)" end do request[name] = value end
        local length = tonumber(request["Content-Length"]) or 0
        request.body = length > 0 and client:receive(length) or ""
        seen[#seen + 1] = request
        local bytes = answer(request, client)
        if not bytes then break end
        client:send(bytes)
      end
    end))
    return ("http%s://127.0.0.1:%d"):format(tls and "s" or "", select(2, server:getsockname()))
  end

  local function await(condition)
    for _ = 1, 30000 do
      if condition() then return end
      process.sleep(1)
    end
    error "the condition has not come about"
  end

  after_each(function() server:close() end)

  it("sends methods, headers and bodies over one connection", function()
    local url = serve(function(request)
      return "HTTP/1.1 103 Hints\r\nLink: x\r\n\r\n" .. response(404, request.body, "X-A: 1\r\nx-a:  2 \r\n")
    end)
    assert.same({ status = 404, body = '{"a":1}', headers = { ["x-a"] = "1, 2", ["content-length"] = "7" } },
      http.request { url = url .. "/a?b", json = { a = 1 }, headers = { ["X-N"] = 5, Empty = "" } })
    assert.same({ "POST /a?b", "application/json", "5", "" },
      { seen[1].line, seen[1]["Content-Type"], seen[1]["X-N"], seen[1].Empty, seen[1]["Idempotency-Key"] })
    local large = ("\0\255"):rep(1 << 20)
    assert.is_true(large == http.request { url = url, method = "put", body = large }.body)
    for _, method in ipairs { "GET", "HEAD", "POST", "DELETE" } do
      assert(http.request { url = url, method = method })
      assert.equal(method .. " /", seen[#seen].line)
    end
    assert.equal(1, connections)
  end)

  it("runs requests concurrently, and closes those whose process is killed", function()
    local results, pids, closed = {}, {}, {}
    local url = serve(function(request, client)
      if tonumber(request.body) <= 10 then return table.insert(closed, not client:receive()) end
      await(function() return #closed == 10 end)
      return response(200, request.body)
    end)
    for i = 1, 30 do
      pids[i] = process.spawn(function()
        local is_own = http.request { url = url, json = i }.body == tostring(i)
        table.insert(results, is_own or nil)
      end)
    end
    await(function() return #seen == 30 end)
    for i = 1, 10 do process.kill(pids[i], "kill") end
    await(function() return #results == 20 end)
  end)

  it("repeats transient failures under one key", function()
    local statuses = { false, 503, 429, 400, 500 }
    local url = serve(function() return statuses[#seen] and response(statuses[#seen], "") end)
    assert.equal(400, http.request { url = url, body = "x", retry_for = 60000 }.status)
    for i = 2, 4 do assert.equal(assert(seen[1]["Idempotency-Key"]), seen[i]["Idempotency-Key"]) end
    assert.equal(500, http.request { url = url }.status)
  end)

  it("follows redirects only on request, and only to HTTP", function()
    local url
    url = serve(function(request)
      local to = ({ a = "/b", loop = "/loop", ftp = (url:gsub("http", "ftp")) })[request.line:match "/(.*)"]
      return to and response(303, "", "Location: " .. to .. "\r\n") or response(200, request.line)
    end)
    assert.equal("/b", http.request { url = url .. "/a" }.headers.location)
    assert.equal("GET /b", http.request { url = url .. "/a", body = "x", redirects = 1 }.body)
    assert.equal("bad_response", code { url = url .. "/loop", redirects = 3 })
    assert.equal("bad_response", code { url = url .. "/ftp", redirects = 3 })
  end)

  it("ends responses that are endless, cut short or late", function()
    local url = serve(function(request, client)
      if request.body == "late" then return client:receive() end
      client:send("HTTP/1.1 200 OK\r\n" .. request.body)
      while not request.body:find "Length" and client:send(("A: " .. ("b"):rep(999) .. "\r\n"):rep(50)) do
        process.yield()
      end
    end):gsub("//", "//ann:hunter2@") .. "/?token=hunter2"
    assert.equal("too_large", code { url = url, body = "\r\n" })
    assert.equal("too_large", code { url = url, body = "" })
    assert.equal("too_large", code { url = url, body = "Content-Length: 2\r\n\r\nab", max_size = 1 })
    assert.equal("noconnection", code { url = url, body = "Content-Length: 5\r\n\r\nab" })
    assert.equal("timeout", code { url = url, body = "late", timeout = 50 })
  end)

  it("refuses bad options without sending or quoting them", function()
    local url = serve(function() end)
    for _, options in ipairs {
      { headers = { A = "hunter2\r\nB: c" } }, { headers = { A = "hunter2\n" } }, { headers = { ["A: hunter2"] = "" } },
      { headers = "A: hunter2" }, { headers = { a = "", A = "" } }, { method = "GET /" }, { body = {} }, { retry = 1 },
      { body = "", json = 1 }, { url = url .. "/hunter2\r\n" }, { url = url:gsub("http", "ftp") .. "/hunter2" },
      { url = url:gsub("//", "//127.0.0.1:hunter2/@") .. "/" },
    } do
      options.url = options.url or url
      assert.equal("invalid_option", code(options))
    end
    assert.equal(0, connections)
  end)

  it("verifies the certificate and its name", function()
    local dir = certificates.dir() .. "/"
    local function serve_as(name)
      return serve(function() return response(200, "ok") end,
        { mode = "server", protocol = "any", certificate = dir .. name .. ".pem", key = dir .. name .. ".key" })
    end
    local url = serve_as "127.0.0.1"
    assert.equal("ok", assert(http.request { url = url, ca = dir .. "ca.pem" }).body)
    assert.equal("bad_certificate", code { url = url, retry_for = math.huge })
    local uv, before = require "luv", os.getenv "SSL_CERT_FILE"
    finally(function() return before and uv.os_setenv("SSL_CERT_FILE", before) or uv.os_unsetenv "SSL_CERT_FILE" end)
    uv.os_setenv("SSL_CERT_FILE", dir .. "ca.pem")
    assert.equal("ok", assert(http.request { url = url }).body)
    assert.equal("bad_certificate", code { url = url, ca = dir .. "elsewhere.pem" })
    local client <close> = phub.socket.https()()
    assert(client:connect("127.0.0.1", url:match "%d+$"))
    uv.os_setenv("SSL_CERT_FILE", dir .. "missing.pem")
    assert.matches("SSL_CERT_FILE is .*missing.pem", select(2, http.request { url = url }).message)
    server:close()
    assert.equal("bad_certificate", code { url = serve_as "elsewhere", ca = dir .. "ca.pem" })
  end)
end)

describe("SSL_CERT_FILE", function()
  it("adds to the system's CAs, also if it is missing or either file changes", function()
    local problem = network.missing() -- a mount namespace needs the same rights
    if problem then return pending(problem) end
    finally(function()
      os_process.finish()
      folders.remove()
    end)
    local folder = folders.new()
    folders.write(folder .. "/main.lua", [[
      local phub, folders = require "phub", require "spec.support.folders"
      local dir, folder = ...
      local server = assert(phub.socket.serve("127.0.0.1", 0, function(client)
        local own = dir .. "/127.0.0.1"
        local tls = { mode = "server", protocol = "any", certificate = own .. ".pem", key = own .. ".key" }
        if not client:starttls(tls) then return end
        repeat until (client:receive() or "") == ""
        client:send "HTTP/1.1 204 X\r\nConnection: close\r\n\r\n"
      end))
      local _, port = server:getsockname()
      local function change(file, certificate, is_trusted)
        folders.write(folder .. file, folders.read(dir .. certificate):sub(1, -2))
        for _ = 1, 200 do
          if (phub.http.request { url = "https://127.0.0.1:" .. port } ~= nil) == is_trusted then return end
          phub.process.sleep(50)
        end
        error(file .. " is " .. certificate)
      end
      change("/ca-certificates.crt", "/ca.pem", true)
      assert(phub.socket.https { verify = "none" }():connect("127.0.0.1", port))
      change("/extra.pem", "/elsewhere.pem", true)
      change("/ca-certificates.crt", "/elsewhere.pem", false)
      change("/extra.pem", "/ca.pem", true)
      server:close()
    ]])
    local command = [[unshare -m sh -c 'LD_PRELOAD= mount --bind $0 /etc/ssl/certs && exec %s $0/main.lua %s $0' %s]]
    local result, _, errors = os_process.sh(command:format(require "luv".exepath(), certificates.dir(), folder), 120000,
      { env = { SSL_CERT_FILE = folder .. "/extra.pem" } })
    assert.same({ code = 0 }, result, errors)
  end)
end)

describe("a node without actors or HTTP", function()
  after_each(os_process.finish)

  it("loads none of their modules", function()
    local p = os_process.lua [[
      local phub = require "phub"
      assert(phub.node.start { name = "plain@127.0.0.1" })
      assert(phub.start_link { hub_id = "h" })
      assert(require "phub.inspect.answers".answer { "status" } and phub.metrics())
      local loaded = ""
      for name in pairs(package.loaded) do loaded = loaded .. " " .. name end
      print((loaded:match "phub%.app%.actor%S*")) ]]
    p:wait()
    assert.equal("nil\n", p.out, p.errors)
  end)
end)
