-- gateway.route on real nodes.
-- quick: routes
local dkjson = require "dkjson"
local hmac = require "openssl.hmac"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local APP = "spec/app/support/routed.lua"
local STRANGER = { Authorization = false }

local function run(node, code, headers) return node:post("/run", code, headers or STRANGER) end

local function has_cors(headers)
  for name in pairs(headers) do
    if name:find "^access%-control" then return true end
  end
  return false
end

describe("a route", function()
  local node
  setup(function() node = gateway.serve(APP, { secret = gateway.SECRET, args = { "--static", "examples/lobby" } }) end)
  teardown(gateway.finish)

  it("gets the request", function()
    local headers = { Authorization = false, ["X-A"] = "1\r\nX-a: 2\r\nX-A: 3", Cookie = "a=1\r\nCookie: b=2" }
    local status, got = node:request("PUT", "/echo/a%2Fb%20%C3%A9?x=1+2&x=3&y", "\0\xFF\r\n", headers)
    assert.equal(200, status)
    assert.same({
      route = "PUT /echo/{b}", method = "PUT", path = "/echo/a%2Fb%20%C3%A9", params = { b = "a/b é" },
      query = { x = "1 2", y = "" }, query_string = "x=1+2&x=3&y", address = "127.0.0.1", body = "00ff0d0a", size = 4,
      headers = { host = "localhost", ["content-length"] = "4", ["x-a"] = "1, 2, 3", cookie = "a=1; b=2" },
      backend = false,
    }, got)
  end)

  it("describes no content in a 304", function()
    local connection <close> = node:connect()
    connection:send("POST", "/run", "return { status = 304, headers = { ETag = 1 } }")
    local status, _, headers = connection:response()
    assert.same({ 304, "1" }, { status, headers.etag })
    assert.same({}, { headers["content-type"], headers["content-length"], headers["cache-control"] })
    assert.same({ "close" }, { headers.connection, connection:line() })
  end)

  it("passes on the cookies of a response, but splits no other text", function()
    local fetch = ([[local response = require "phub.http".request {
      method = "POST", url = %q, body = "return { headers = { ['Set-Cookie'] = { 'a=1', 'b=2' } } }" }
    ]]):format(node.url .. "/run")
    for _, result in ipairs { "response", '{ headers = { ["Set-Cookie"] = response.headers["set-cookie"] } }' } do
      local connection <close> = node:connect():send("POST", "/run", fetch .. "return " .. result)
      local cookies = {}
      repeat
        local line = connection:line()
        cookies[#cookies + 1] = line:match "^[Ss]et%-[Cc]ookie: (.*)"
      until line == ""
      assert.same({ "a=1", "b=2" }, cookies)
    end
    assert.equal(500, (run(node, fetch .. 'response.headers["set-cookie"] = "a=1\\nc=3" return response')))
  end)

  it("tells users, backends and strangers apart", function()
    local function who(headers)
      local _, got = node:get("/echo/a", headers)
      return { got.user and got.user.sub or false, got.backend }
    end
    assert.same({ "ann", false }, who(gateway.as "ann"))
    assert.same({ false, true }, who {})
    local with_name = gateway.as "ann"
    with_name["Phub-User"] = "bob"
    for _, headers in ipairs {
      STRANGER, gateway.as("ann", nil, -100), { Authorization = "Bearer x" }, { Authorization = "Basic eDp5" },
      { Authorization = false, ["Phub-User"] = "ann" }, { ["Phub-User"] = "ann" }, with_name,
    } do
      assert.same({ false, false }, who(headers))
    end
  end)

  it("matches literal segments first, comes before files, and leaves the paths of types and of the gateway", function()
    for path, expected in pairs {
      ["/"] = "GET /", ["/echo/fixed"] = "GET /echo/fixed", ["/echo/other"] = "GET /echo/{a}",
      ["/echo/fixed/only/end"] = "GET /echo/{a}/{b}/end", ["/echo/page"] = "GET /echo/{a}",
      ["/x/page"] = "GET /{any}/page", ["/lobby.lua"] = "GET /lobby.lua",
    } do
      assert.equal(expected, select(2, node:get(path, STRANGER)).route)
    end
    assert.equal("DELETE /echo/{c}", select(2, node:request("DELETE", "/echo/fixed")).route)
    for _, path in ipairs { "/echo/", "/echo/a/", "/echo", "/_x/page" } do assert.equal(404, (node:get(path)), path) end
    assert.equal(401, (node:get("/account/page", STRANGER)))
    assert.matches("<", (select(2, node:get("/lobby.html", STRANGER))))
    assert.matches(" 200 ", node:connect():send("HEAD", "/echo/a"):line())
    local status, _, headers = node:post "/echo/a"
    assert.same({ 405, "GET, HEAD, PUT, DELETE" }, { status, headers.allow })
    assert.equal(405, (node:get "/run"))
  end)

  it("has no headers for CORS, and answers with plain text, unless the handler says otherwise", function()
    local status, body, headers = run(node, 'return { body = "<b>" }')
    assert.same({ 200, "<b>", "text/plain; charset=utf-8", "nosniff", false },
      { status, body, headers["content-type"], headers["x-content-type-options"], has_cors(headers) })
    status, body, headers = run(node, [[return { status = 201, json = false,
      headers = { ["content-TYPE"] = "a/b", ["Access-Control-Allow-Origin"] = "*", Age = 5, Empty = "" } }]])
    assert.same({ 201, "false\n", "a/b", "5", true },
      { status, body, headers["content-type"], headers.age, has_cors(headers) })
    for _, request in ipairs { { "POST", "/run", "error 'x'" }, { "OPTIONS", "/run" }, { "OPTIONS", "/cors" } } do
      assert.is_false(has_cors(select(3, node:request(table.unpack(request)))))
    end
    assert.is_true(has_cors(select(3, node:request("OPTIONS", "/account/a/paid"))))
    local connection = node:connect():send("POST", "/run", 'return { headers = { ["Set-Cookie"] = { "a=1", "b=2" } } }')
    local cookies = {}
    for line in connection.line, connection do
      if line == "" then break end
      cookies[#cookies + 1] = line:match "^Set%-Cookie: (.*)"
    end
    assert.same({ "a=1", "b=2" }, cookies)
  end)

  it("cannot split a response", function()
    local connection = node:connect()
    local function check(result, expected)
      connection:send("POST", "/run", "return " .. result):send("GET", "/echo/next")
      local status, _, headers = connection:response()
      assert.same({ expected }, { status, headers.injected }, result)
      if status == 304 then
        assert.is_nil(connection:line(), result)
        connection = node:connect()
      else
        assert.equal("/echo/next", select(2, connection:response()).path, result)
      end
    end
    for _, separator in ipairs { "\\r\\n", "\\n", "\\r", "\\0", "\\v", "\\127" } do
      check(('{ headers = { A = "a%sInjected: 1" } }'):format(separator), 500)
      check(('{ headers = { A = { "a", "a%sInjected: 1" } } }'):format(separator), 500)
      check(('{ headers = { ["A: a%sInjected"] = "1" } }'):format(separator), 500)
      check(('{ status = "200 OK%sInjected: 1" }'):format(separator), 500)
    end
    for _, name in ipairs { "", "A B", "A:", "Content-Length ", "é" } do
      check(("{ headers = { [%q] = '1' } }"):format(name), 500)
    end
    for _, status in ipairs { 100, 101, 199, 600, 200.5, -1 } do check("{ status = " .. status .. " }", 500) end
    local SMUGGLED = [["HTTP/1.1 200 OK\r\nInjected: 1\r\nContent-Length: 0\r\n\r\n"]]
    for _, status in ipairs { 200, 204, 205, 304, 599 } do
      for _, header in ipairs {
        "", '["content-length"] = 0', '["Transfer-Encoding"] = "chunked"', 'Connection = "close"',
      } do
        check(("{ status = %d, headers = { %s }, body = %s }"):format(status, header, SMUGGLED), status)
      end
    end
    local MANY = [[(function()
      local headers = {}
      for i = 1, %d do headers["H" .. i] = ("x"):rep(%d) end
      return { headers = headers }
    end)()]]
    check(MANY:format(60, 120), 200)
    check(MANY:format(61, 1), 500)
    check(MANY:format(1, 9000), 500)
  end)

  it("gives a raised phub error its usual status", function()
    local status, body = run(node, "assert(Account 'a':paid(-1))")
    assert.same({ 422, "negative" }, { status, body.error.reason })
    for code, expected in pairs {
      ["assert(json.decode '[classified]')"] = { 400, "^invalid JSON: line 1, column %d+: invalid token$" },
      ["assert(require 'phub.gateway'.form 'a=100%')"] = { 400, "percent%-encoded" },
      ["assert(require 'phub.gateway'.verify('a.b', ('s'):rep(32)))"] = { 401, "the token is invalid" },
    } do
      status, body = run(node, code)
      assert.equal(expected[1], status, code)
      assert.matches(expected[2], body.error.message)
    end
    assert.equal(504, (run(node, "assert(Account 'slow':paid(0)) assert(Account('slow', { timeout = 100 }):wait())")))
  end)

  it("cannot reach the keys of users or backends with a key from its request", function()
    assert.equal(1, (select(2, node:post("/account/keys/paid", { amount = 1 }, gateway.as("ann", "k")))))
    assert.equal(2, (select(2, node:post("/account/keys/paid", { amount = 1 }, { ["Idempotency-Key"] = "k" }))))
    for _ = 1, 2 do
      for i, key in ipairs { "user:3:ann:k", "backend:k", "route:backend:k" } do
        local code = ("return { json = assert(Account('keys', { key = %q }):paid(1)) }"):format(key)
        assert.equal(2 + i, (select(2, run(node, code))))
      end
    end
  end)

  it("tolerates bad escapes in the query, as pages do and actors do not", function()
    local _, query = node:post("/run?id=%37&a=50%off&b=caf%E9&c=20%", "return { json = request.query }")
    assert.same({ id = "7", a = "50%off", b = "caf\u{FFFD}", c = "20%" }, query)
    assert.equal(200, (node:get "/lobby.html?a=50%off"))
    assert.same({ 400, 400 }, { node:get "/account/a?a=%E9", (node:get "/_watch?actor=account/%E9") })
  end)

  it("reads forms", function()
    local function form(body, kind) return select(2, node:post("/form", body, { ["Content-Type"] = kind })) end
    assert.same({ a = "1 é&", b = "", tags = { "x", "y" } },
      form("a=1+%C3%A9%26&a=2&b&tags=x&tags=y", "Application/X-WWW-Form-Urlencoded; charset=UTF-8"))
    local parts = table.concat({
      "ignored", "--b;1", 'Content-Disposition: form-data; filename="; name=x"; name="file"',
      "Content-Type: text/csv", "", "1\r\n\r\n--b\r\n",
      "--b;1", 'content-disposition: form-data; name="q%22"', "", "", "--b;1--", "",
    }, "\r\n")
    assert.same({ file = "1\r\n\r\n--b\r\n", ['q"'] = "", tags = {} },
      form(parts, 'multipart/form-data; Boundary="b;1"'))
    for _, case in ipairs {
      { "a=%" }, { "a=%FF" }, { ("a&"):rep(1001) }, { "{}", "application/json" }, { parts, "multipart/form-data" },
      { parts:sub(1, -10), 'multipart/form-data; boundary="b;1"' },
      { "--b\r\n\r\nx\r\n--b--", "multipart/form-data; boundary=b" },
    } do
      assert.equal("bad_request", form(case[1], case[2]).error.code, case[1])
    end
  end)

  it("appears in the metrics by its pattern", function()
    node:get "/echo/1/2/end"
    assert.matches('requests_total{type="",method="GET /echo/{a}/{b}/end",status="200"} %d', node:metrics())
  end)
end)

describe("routes", function()
  after_each(gateway.finish)

  local function start(options) return gateway.run { app = APP, secret = gateway.SECRET, gateway = options } end

  local function await_waiting(node, count)
    eventually(function() return select(2, run(node, "return { json = gate.waiting }", {})) == count end, gateway.MS)
  end

  it("fail only the request whose handler raises, exits or returns nonsense, and log the reason", function()
    local node = start "timeout = 60000" -- under valgrind, the stack overflow can outlast the default
    for _, code in ipairs {
      "error 'a confidential error'", "error {}", "error(nil)", "phub.process.exit()", "phub.process.exit 'why'",
      "phub.process.kill(phub.process.self(), 'kill') phub.process.sleep(1000)",
      "phub.process.spawn_link(error, 'linked') phub.process.sleep(1000)",
      "local function f() return 1 + f() end f()", "error(setmetatable({}, { __tostring = error }))",
      "return", "return 'text'", "return 200", "return { 200 }", "return { stauts = 200 }", "return { body = 5 }",
      "return { body = 'a', json = 1 }", "return { json = print }", "return { headers = 'a' }",
      "return { headers = { 'a' } }", "return { headers = { a = true } }", "return { headers = { a = { b = 'c' } } }",
      "return { file = '/etc/passwd' }", "return { stream = print }", "assert(json.decode('1', { max_size = 0 }))",
    } do
      local status, body = run(node, code)
      assert.same({ 500, "route_failed" }, { status, body.error.code }, code)
      assert.is_nil(body.error.message:find "confidential")
    end
    eventually(function() return node.process.errors:find "POST /run has failed: body:1: a confidential error" end)
    assert.not_matches("phub/app/gateway", node.process.errors:match "has failed: body:1: a confidential error[^\n]*")
  end)

  it("end a handler that hangs or computes for ever", function()
    local node = start "timeout = 500"
    local CLOSES = "local _ <close> = setmetatable({}, { __close = function() gate.closed = gate.closed + 1 end }) "
    local connections = {}
    for i, code in ipairs { "phub.process.trap_exit(true) phub.process.sleep(math.huge)", "while true do end" } do
      connections[i] = node:connect():send("POST", "/run", CLOSES .. code)
    end
    for _, connection in ipairs(connections) do assert.equal(504, (connection:response())) end
    eventually(function() return select(2, run(node, "return { json = gate.closed }")) == 2 end)
  end)

  it("give strangers one budget each, which starves nobody else, and count no keys", function()
    local node = start "budgets = { calls = 3, key_bytes = 1000 }, timeout = 60000"
    for _ = 1, 3 do node:connect():send("GET", "/wait", nil, STRANGER) end
    await_waiting(node, 3)
    local status, body, headers = node:get("/wait", { Authorization = "Bearer forged" })
    assert.same({ 503, "1", false }, { status, headers["retry-after"], has_cors(headers) })
    assert.matches("route's budget calls", body.error.message)
    assert.equal(200, (node:get("/echo/a", STRANGER)))
    for _ = 1, 3 do node:connect():send("GET", "/wait", nil, gateway.as "ann") end
    for _ = 1, 5 do node:connect():send("GET", "/wait") end
    await_waiting(node, 11)
    assert.equal(503, (node:get("/account/a", gateway.as "ann")))
    for key = 1, 4 do
      local code = ("return { body = assert(Account('a', { key = '%d' }):text(5000)) }"):format(key)
      assert.equal(200, (run(node, code, key % 2 == 0 and gateway.as "bob" or STRANGER)))
    end
  end)

  it("leave room at an actor, also after their calls have timed out", function()
    local node = start "max_calls = 8, timeout = 60000"
    local codes = {}
    node:post("/account/a/paid", { amount = 0 })
    for i = 1, 6 do
      codes[i] = select(2, run(node, "return { body = select(2, Account('a', { timeout = 50 }):wait()).code }"))
    end
    assert.same({ "timeout", "timeout", "timeout", "timeout", "busy", "busy" }, codes)
    local user = node:connect():send("POST", "/account/a/paid", { amount = 1 }, gateway.as "ann")
    local waiting = node:connect():send("POST", "/run",
      "gate.waiting = 1 return { json = Account('a', { timeout = 60000 }):paid(0) }", STRANGER)
    await_waiting(node, 1)
    run(node, "gate.is_open = true return {}")
    assert.same({ 200, 200 }, { user:response(), (waiting:response()) })
  end)

  it("never say that an attempt did not run once its handler has begun", function()
    local node = start "max_calls = 1, timeout = 60000"
    node:post("/account/full/paid", { amount = 0 })
    run(node, "Account('full', { timeout = 50 }):wait() return {}")
    for before, expected in pairs {
      [""] = 503, ["Account 'a':paid(1)"] = 504, ["Account('a', { cast = true }):paid(1)"] = 504,
    } do
      local status, body = run(node, before .. " assert(Account('full', { timeout = 20 }):wait())")
      assert.same({ expected, "busy" }, { status, body.error.code })
      assert.not_matches("did not run", body.error.message)
    end
  end)

  it("finish in an orderly stop", function()
    local node = gateway.serve(APP)
    local running, idle = node:connect():send("GET", "/wait"), node:connect()
    await_waiting(node, 1)
    node.process:signal "term"
    eventually(function() return not pcall(node.connect, node) end)
    idle:send("POST", "/run", "gate.is_open = true return { json = assert(Account 'a':paid(1)) }")
    assert.equal(200, (idle:response()))
    assert.equal("over", (select(2, running:response())))
  end)

  it("finish the functions that they have left running in an orderly stop", function()
    local node = gateway.serve(APP)
    assert.equal(202, (run(node, [[
      local phub = require "phub"
      phub.future.async(function()
        while phub.http.request { url = "]] .. node.url .. [[/echo/a" } do phub.process.sleep(10) end
        phub.process.sleep(1000)
        io.stderr:write(assert(Account "a":paid(1)) and "has paid late\n")
      end)
      return { status = 202 }]])))
    node.process:signal "term"
    assert.same({ code = 143 }, node.process:wait(gateway.MS))
    assert.matches("has paid late", node.process.errors)
  end)

  it("are refused at the start if they are malformed, repeated or hidden", function()
    local file = folders.new() .. "/app.lua"
    folders.write(file, [[require "phub.gateway".route("GET /box/{id}", print) require "phub.actor"("box", {})]])
    local process = gateway.phub { "serve", file, "--http", "127.0.0.1:0" }
    assert.not_equal(0, process:wait(gateway.MS).code)
    assert.matches('app.lua:1: the route "GET /box/{id}" begins with the name of an actor', process.errors, 1, true)
    folders.write(file, [[
      local route = require "phub.gateway".route
      route("get /a/{b}", function(request)
        return { json = { request.user and request.user.sub or "", request.backend } }
      end)
      for _, wrong in ipairs { "/a", "GET a", "GET", "TRACE /a", "GET /_a", "GET /a/{c}", "GET /{a}/{a}", "GET /a{b}",
        "GET /{}", "GET /a?b", "GET /a/:b", "GET /a/*", "GET /a%20b", "GET /a b", 5 } do
        assert(not pcall(route, wrong, print), wrong)
      end
      assert(not pcall(route, "GET /c"))]])
    local node = gateway.serve(file)
    assert.same({ "", false }, (select(2, node:get "/a/1")))
    assert.same({ "ann", false }, (select(2, node:get("/a/1", { ["Phub-User"] = "ann" }))))
  end)

  it("pay once for a webhook that goes to three nodes while one is killed, and never for a wrong signature", function()
    local nodes = gateway.cluster(APP)
    local function send(node, id, secret)
      local body = dkjson.encode { id = id, customer = "c" .. id % 6, amount = 10 }
      local signature = hmac.new(secret or "the bank's secret", "sha256"):final(body)
      signature = signature:gsub(".", function(byte) return ("%02x"):format(byte:byte()) end)
      return node:connect():send("POST", "/hooks/bank", body, { Authorization = false, ["X-Signature"] = signature })
    end
    local sent, is_paid = {}, {}
    for id = 1, 30 do
      for number, node in ipairs(nodes) do
        if id <= 20 or number > 1 then sent[send(node, id)] = id end
      end
      if id == 10 then eventually(function() return next(sent):has_input() end, gateway.MS) end
      if id == 20 then nodes[1].process:kill() end
    end
    for connection, id in pairs(sent) do is_paid[id] = connection:response() == 200 or is_paid[id] end
    nodes[1]:start():await_ready()
    for id = 1, 30 do
      if not is_paid[id] or id % 3 == 0 then
        eventually(function() return send(nodes[1], id):response() == 200 end, gateway.MS)
      end
    end
    assert.equal(400, (send(nodes[2], 31, "another secret"):response()))
    for customer = 0, 5 do assert.equal(50, (select(2, nodes[3]:get("/account/c" .. customer)))) end
  end)
end)
