-- Requests that are too large, too deep, malformed, endless or slow; overload; and the orderly stop.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local MIB = 1 << 20
local CHUNKED = { ["Content-Length"] = false, ["Transfer-Encoding"] = "chunked" }

local function serves(node) assert.equal(200, (node:post "/vault/a/open")) end

local function chunk(bytes) return ("%x\r\n%s\r\n"):format(#bytes, bytes) end

local function await_blocked(node, name)
  eventually(function() return select(2, node:post("/probe/control/is_blocked", { name = name })) == true end)
end

describe("a gateway", function()
  after_each(gateway.finish)

  it("refuses bodies beyond 1 MiB or 32 levels, and ambiguous lengths", function()
    local node = gateway.run {}
    local function status(...) return (node:post("/probe/a/echo", ...)) end
    local function nested(levels) return '{"value":' .. ("["):rep(levels - 1) .. ("]"):rep(levels - 1) .. "}" end
    assert.same({ 200, 400, 400 }, { status(nested(32)), status(nested(33)), status(nested(400000)) })
    for size, expected in pairs { [MIB] = 200, [MIB + 1] = 413, [8 * MIB] = 413 } do
      local body = "{}" .. (" "):rep(size - 2)
      assert.same({ expected, expected }, { status(body), status(chunk(body) .. chunk "", CHUNKED) })
    end
    assert.equal(413, status("", { ["Content-Length"] = 1 << 40, Expect = "100-continue" }))
    for _, headers in ipairs {
      { ["Transfer-Encoding"] = "chunked" }, { ["content-length"] = 1 }, { ["Content-Length"] = "-1" },
      { ["Transfer-Encoding "] = "chunked" },
    } do
      assert.equal(400, status("{}", headers))
    end
    -- Newer versions of libmicrohttpd refuse an unknown coding themselves, with the 501 of RFC 9112, section 6.1.
    local refusal = status("{}", { ["Content-Length"] = false, ["Transfer-Encoding"] = "gzip" })
    assert.is_true(refusal == 400 or refusal == 501, refusal)
    assert.equal(400, (node:get("/_watch?" .. ("a&"):rep(5000))))
    for _, count in ipairs { 500, 2000, 5000, 9000 } do -- the library makes a record for each cookie and header
      for _, cookies in ipairs { ("a=b;"):rep(count), ("a"):rep(4 * count), ("\r\nA: b"):rep(count) } do
        local got = status("{}", { Cookie = cookies })
        assert.is_true(got == nil or got == 200 or got == 431, got)
      end
    end
    serves(node)
  end)

  it("closes endless, slow and idle connections, and serves others meanwhile", function()
    local node = gateway.run { gateway = "io_timeout = 1000" }
    local HEAD = "POST /vault/a/open HTTP/1.1\r\nHost: localhost\r\n"
    local open, idle = {}, node:connect()
    for _, case in ipairs {
      { "", "\r\n" }, { "GET /", "a" }, { "GET /", ("a"):rep(9000) }, { HEAD .. "A: ", "a" },
      { HEAD, ("A: b\r\n"):rep(900) }, { HEAD .. "Content-Length: 1000000\r\n\r\n", " " },
      { HEAD .. "Transfer-Encoding: chunked\r\n\r\n", chunk((" "):rep(60000)) },
    } do
      open[node:connect():write(case[1])] = case[2]
    end
    eventually(function()
      for connection, more in pairs(open) do open[connection] = connection.socket:send(more) and more end
      return node:post "/vault/a/open" == 200 and not next(open)
    end, gateway.MS)
    assert.is_nil(idle:response())
  end)

  it("bounds the memory of stalled uploads and downloads, at the expense of the oldest", function()
    local node = gateway.run {}
    local uploads, body = {}, (" "):rep(MIB - 1)
    for i = 1, 250 do uploads[i] = node:connect():send("POST", "/vault/a/open", body, { ["Content-Length"] = MIB }) end
    assert.equal(503, (uploads[1]:response()))
    assert.equal(200, (node:post("/vault/a/open", body)))
    if not os.getenv "LD_PRELOAD" then -- a sanitizer keeps freed memory
      local peak = folders.read(("/proc/%d/status"):format(node.process.pid)):match "VmHWM:%s*(%d+)" * 1024
      assert.is_true(peak < 160 * MIB, peak)
    end
    local downloads = {}
    for i = 1, 5 do
      downloads[i] = node:connect():send("POST", "/probe/a/text", { bytes = 15 * MIB })
      assert.matches("200", downloads[i]:line())
    end
    assert.is_nil((downloads[1].socket:receive(15 * MIB)))
    assert.is_string((downloads[5].socket:receive(15 * MIB)))
  end)

  it("lets clients wait when files run short", function()
    local node = gateway.run { within = { "prlimit", "--nofile=100" } }
    local first, streams = node:connect(), {}
    for i = 1, 49 do streams[i] = node:watch "actor=wallet/a" end
    local late = node:connect():send("POST", "/vault/a/open")
    for _ = 1, 20 do assert.equal(200, (first:send("POST", "/vault/a/open"):response())) end
    assert.is_false(late:has_input())
    streams[1]:close()
    assert.equal(200, (late:response()))
  end)

  it("counts a call until the actor has answered, and gives 503 only to calls that never run", function()
    local node = gateway.run { gateway = "timeout = 1000, max_calls = 4" }
    node:post("/probe/slow/set", { to = 1 })
    local connections, counts = {}, { [503] = 0, [504] = 0 }
    for i = 1, 10 do
      connections[i] = node:connect():send("POST", "/probe/slow/block", nil, { ["Idempotency-Key"] = i % 2 == 0 and i })
    end
    for _, connection in ipairs(connections) do
      local status = connection:response()
      counts[status] = counts[status] + 1
    end
    assert.same({ [503] = 6, [504] = 4 }, counts)
    serves(node)
    assert.equal(503, (node:post "/probe/slow/block"))
    assert.same({ n = 1 }, (select(2, node:get "/probe/slow")))
    node:post("/probe/control/release", { name = "slow" })
    eventually(function() return node:post "/probe/slow/who" == 200 end)
    assert.same({ n = 5 }, (select(2, node:get "/probe/slow")))
  end)

  it("limits the calls that wait for a suspended actor", function()
    local node = gateway.run { gateway = "timeout = 1500, max_calls = 2" } -- the first call must begin in time
    local function call(method)
      local status, body = node:post("/probe/stuck/" .. method)
      return status .. " " .. body.error.code, body.error.message
    end
    local answers = {}
    local first = call "suspend"
    if first ~= "504 exit" then table.insert(answers, first) end -- after a stall, this call counts too
    for _ = 1, 10 do
      -- A call that times out while the actor restarts for a retry is in no mailbox, and so does not count.
      local answer = call "who"
      if answer ~= "503 timeout" then table.insert(answers, answer) end
    end
    assert.same({ "504 timeout", "504 timeout", "503 busy", "503 busy" }, { table.unpack(answers, 1, 4) })
    assert.matches("max_calls", (select(2, call "who")))
  end)

  it("gives 503 without a quorum, and does not run those calls later", function()
    local options = { hub = "cluster_size = 2", gateway = "timeout = 300" }
    local node = gateway.run(options)
    assert.equal(503, (node:post("/wallet/a/deposit", { amount = 1 })))
    assert.equal(503, (node:post("/wallet/a/deposit", { amount = 1 }, { ["Idempotency-Key"] = 1 })))
    assert.equal(503, (node:get "/wallet/a"))
    gateway.run { hub = options.hub, args = { "--join", node.name } }
    assert.equal(0, eventually(function()
      local status, balance = node:post("/wallet/a/deposit", { amount = 0 })
      return status == 200 and balance
    end, gateway.MS))
  end)

  it("stops accepting, ends its streams and finishes its requests before the hub stops", function()
    local node = gateway.serve(gateway.APP)
    local stream, idle = node:watch "actor=wallet/a", node:connect()
    local running = node:connect():send("POST", "/probe/slow/block")
    stream:event()
    await_blocked(node, "slow")
    node.process:signal "term"
    assert.is_nil(stream:event())
    assert.has_error(function() node:connect() end)
    for _, connection in ipairs { idle:send("POST", "/probe/control/release", { name = "slow" }), running } do
      local status, _, headers = connection:response()
      assert.same({ 200, "close" }, { status, headers.connection })
    end
    assert.same({ code = 143 }, node.process:wait(gateway.MS))
    assert.is_nil(node.process.errors:match "phub error.*")
  end)
end)
