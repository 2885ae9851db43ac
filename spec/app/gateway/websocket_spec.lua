-- The messages of /_socket: tokens, calls and watches.
-- quick: WebSockets
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local websocket = require "spec.app.support.websocket"

local function release(node, name) node:post("/probe/control/release", { name = name }) end

local function done(id) return { id = id, result = true } end

local function add(id, n, more)
  local message = more or {}
  message.id, message.call, message.args = id, message.call or "log/a/add", { entry = n }
  return message
end

describe("a WebSocket", function()
  local node
  lazy_setup(function() node = websocket.node "timeout = 60000" end)
  lazy_teardown(gateway.finish)

  it("answers a call as HTTP does", function()
    local ann, headers = websocket.open(node, "ann"), gateway.as "ann"
    local deep = ("["):rep(31) .. ("]"):rep(31)
    for _, case in ipairs {
      { "probe/a/echo", '{"value":{"a":[1,2.5,"\\u00e9"]}}' }, { "probe/a/echo", "{}" }, { "probe/a/who", "{}" },
      { "probe/a/echo", '{"value":false}' }, { "probe/a/echo", '{"value":' .. deep .. "}" },
      { "probe/a/peek", '{"value":7}' }, { "probe/a/echo", '{"other":1}' }, { "probe/a/set", '{"to":"1"}' },
      { "probe/a/set", "{}" }, { "probe/a/refuse", '{"reason":"no"}' }, { "probe/a/fail", "{}" },
      { "probe/a/binary", "{}" }, { "probe/raises/who", "{}" }, { "wallet/bob/close", "{}" },
      { "wallet/ann/private", "{}" }, { "vault/a/open", "{}" }, { "nothing/a/open", "{}" }, { "probe//who", "{}" },
      { "wallet/ann/transfer", '{"to":"bob","amount":5}' },
    } do
      local status, body = node:post("/" .. case[1], case[2], headers)
      local answer = ann:send(('{"id":7,"call":"%s","args":%s}'):format(case[1], case[2])):next()
      local expected = status == 200 and { id = 7, result = body } or { id = 7, status = status, error = body.error }
      assert.same(expected, answer, case[1] .. case[2])
    end
    assert.same({ name = "a/b %", caller = "ann" }, ann:ask { call = "probe/a/b %/who", args = {} }.result)
    assert.same({ name = "a" }, websocket.open(node):ask { call = "probe/a/who" }.result)
    assert.matches('phub_gateway_requests_total{type="probe",method="refuse",status="422"} 2', node:metrics(), 1, true)
  end)

  it("confirms an unwatch that has an id", function()
    local client = websocket.open(node)
    assert.same({ actor = "probe/left" }, client:send { watch = "probe/left" }:next())
    assert.same({ result = true }, client:ask { unwatch = "probe/left" })
  end)

  it("shares a user's keys with HTTP and with other sockets", function()
    local function deposit(sub, amount)
      return websocket.open(node, sub):ask { call = "wallet/k/deposit", args = { amount = amount }, key = "k" }
    end
    assert.same({ { result = 5 }, { result = 5 } }, { deposit("ann", 5), deposit("ann", 5) })
    assert.equal(5, (select(2, node:post("/wallet/k/deposit", { amount = 5 }, gateway.as("ann", "k")))))
    assert.equal("key_reused", deposit("ann", 6).error.code)
    assert.same({ result = 10 }, deposit("bob", 5))
    assert.equal(400, websocket.open(node):ask { call = "probe/a/who", key = "k", key_lifetime = 0 }.status)
  end)

  it("reports a malformed message, with its id if it can, and stays open", function()
    local client = websocket.open(node, "ann")
    for text, id in pairs {
      [""] = false, ["[]"] = false, ["{"] = false, ['{"what":1}'] = false, ['{"id":"1","call":"a/b/c"}'] = false,
      ['{"id":-1,"call":"a/b/c"}'] = false, ['{"watch":7}'] = false, ['{"watch":"a/b","unwatch":"a/b"}'] = false,
      ['{"id":1}'] = 1, ['{"call":"probe/a/echo","args":[1],"id":2}'] = 2, ['{"id":3,"call":"a/b/c","kye":"k"}'] = 3,
      ['{"id":4,"call":"probe/a/echo","args":{"value":[null]}}'] = 4, ['{ "id": 5, "call": "\\ud800"}'] = 5,
      ['{"id":6,"call":"probe/a/echo","args":{"value":' .. ("["):rep(32) .. ("]"):rep(32) .. "}}"] = 6,
    } do
      local answer = client:send(text):next()
      assert.same({ 400, id }, { answer.status, answer.id or false }, text)
    end
    assert.equal(404, client:send "{}":ask { call = "probe" }.status)
    assert.equal("call: TYPE/NAME/METHOD expected", client:ask { call = "probe/a" }.error.message)
    assert.equal("view: TYPE/NAME expected", client:ask { view = "probe" }.error.message)
    assert.equal("watch: TYPE/NAME expected", client:send { watch = "probe" }:next().error.message)
  end)

  it("runs the calls to one actor in order, while another actor is busy, and answers none without an id", function()
    local client, calls, expected = websocket.open(node, "ann"), {}, {}
    client:send({ id = 100, call = "probe/busy/block" }, { call = "probe/a/fail" })
    for n = 1, 50 do calls[n], expected[n] = add(nil, n, { key = n % 3 == 0 and "key" .. n or nil }), n end
    calls[7] = ('{"call":"log/a/add","args":{"entry":7}%s}'):format((" "):rep(5000))
    assert.same(expected, client:send(table.unpack(calls)):ask { call = "log/a/list" }.result)
    assert.same({ result = "ann" }, client:ask(add(nil, 0))) -- although `allow` has changed the claims
    release(node, "busy")
    assert.same(done(100), client:next())
  end)

  it("runs the calls that it has received before its end", function()
    local client = websocket.open(node, "ann")
    client:send({ call = "probe/last/block" }, { call = "probe/last/set", args = { to = 7 } })
    assert.equal(1000, client:write(websocket.frame(websocket.CLOSE, "\3\232")):close_code())
    release(node, "last")
    eventually(function() return select(2, node:get "/probe/last").n == 7 end, gateway.MS)
  end)

  it("sends the user's views of what it watches, or one view", function()
    local client = websocket.open(node, "cat")
    assert.equal("no_actor", client:ask { view = "wallet/cat" }.error.code)
    assert.same({ actor = "wallet/cat" }, client:send({ watch = "wallet/cat" }, { watch = "wallet/cat" }):next())
    node:post("/wallet/cat/deposit", { amount = 5 })
    local view = { balance = 5, changes = 1, user = "cat" }
    assert.same({ actor = "wallet/cat", view = view }, client:next())
    assert.same({ result = view }, client:ask { view = "wallet/cat" })
    assert.equal(403, client:ask { view = "wallet/ann" }.status)
    for path, status in pairs { ["wallet/ann"] = 403, ["vault/a"] = 404, wallet = 404, ["wallet/"] = 400 } do
      local answer = client:send { watch = path }:next()
      assert.same({ path, status }, { answer.actor, answer.status })
    end
    node:post("/probe/broken/set", { to = -1 })
    local failed = client:send { watch = "probe/broken" }:next()
    assert.same({ "probe/broken", "view_failed" }, { failed.actor, failed.error.code, failed.status })
  end)

  it("is closed unless its first message has a valid token", function()
    local forged = gateway.jwt({ sub = "ann", exp = os.time() + 3600 }, { secret = ("x"):rep(40) })
    for _, first in ipairs {
      { token = "" }, { token = forged }, { token = websocket.token("ann", -5) }, { token = 7 }, {}, "nonsense",
      { watch = "wallet/ann" }, { id = 1, call = "wallet/never/deposit", args = { amount = 1 } },
    } do
      local client = assert(websocket.connect(node, { Authorization = "Bearer " .. gateway.SECRET }))
      client:send(first, { token = gateway.SECRET }, { call = "wallet/never/deposit", args = { amount = 1 } })
      assert.same({ 401, 4401 }, { client:next().status, client:next().close })
    end
    local named = assert(websocket.connect(node)):send { token = gateway.SECRET, user = "ann" }
    assert.same({ 400, 4401 }, { named:next().status, named:next().close })
    assert.equal(404, (node:get "/wallet/never"))
  end)

  it("is closed when its token expires", function()
    local client = assert(websocket.connect(node)):send { token = websocket.token("ann", 2) }
    assert.equal(4401, client:close_code())
    local ready = websocket.open(node, "ann").ready
    assert.is_true(ready.expires_in > 3000 and ready.expires_in <= 3600)
    local other = websocket.open(node).ready
    assert.same({ ready = true, max_bytes = 1 << 20, nonce = other.nonce }, other)
    assert.is_true(#ready.nonce == 32 and ready.nonce ~= other.nonce)
  end)

  it("takes a renewal only for the same user", function()
    local backend = websocket.open(node):send { watch = "probe/renewed" }
    assert.equal("probe/renewed", backend:next().actor)
    assert.is_true(backend:send { token = gateway.SECRET }:next().ready)
    for first, second in pairs { ann = websocket.token "bob", bob = gateway.SECRET, [false] = websocket.token "ann" } do
      assert.equal(4401, websocket.open(node, first or nil):send { token = second }:close_code())
    end
  end)
end)

describe("a gateway with WebSockets", function()
  after_each(gateway.finish)

  it("serves only local pages in development, and lets them name a user", function()
    local node = gateway.run { app = websocket.APP, gateway = "dev = true" }
    assert.equal(403, (select(2, websocket.connect(node, { Origin = "https://elsewhere.example" }))))
    assert.equal(403, (select(2, websocket.connect(node, { Origin = "null" }))))
    assert.equal(403, (select(2, websocket.connect(node, { ["X-Forwarded-For"] = "192.0.2.1" }))))
    local client = assert(websocket.connect(node, { Origin = "http://localhost:5173" }))
    assert.is_true(client:send { token = "", user = "ann" }:next().ready)
    assert.equal("ann", client:ask { call = "probe/a/who" }.result.caller)
    assert.matches("a confidential error", client:ask { call = "probe/a/fail" }.error.message)
  end)

  it("counts waiting calls against the budget, and lets no call overtake the one named by `after`", function()
    local node = websocket.node "budgets = { calls = 2 }, timeout = 60000"
    local client = websocket.open(node, "ann")
    local function set(id, after) return { id = id, after = after, call = "probe/a/set", args = { to = id } } end
    local refused = client:send({ id = 1, call = "probe/a/block" }, set(2), set(3, 2)):next()
    assert.same({ 3, 503 }, { refused.id, refused.status })
    assert.matches("budget calls", refused.error.message)
    assert.equal(503, (node:post("/probe/b/who", {}, gateway.as "ann")))
    release(node, "a")
    assert.same({ done(1), done(2) }, { client:next(), client:next() })
    assert.equal(503, client:send(set(4, 3)):next().status)
    assert.equal(503, client:send(set(5, 4)):next().status)
    assert.equal(2, select(2, node:get "/probe/a").n)
    client:send(set(6), set(7, 6))
    assert.same({ done(6), done(7) }, { client:next(), client:next() })
    assert.equal(503, client:send(set(8, 5)):next().status)
    assert.equal(400, client:send '{"id":9,"after":8,"call":"probe/a/set","args":{"to":[null]}}':next().status)
    assert.equal(503, client:send(set(10, 9)):next().status)
    assert.same(done(11), client:send(set(11)):next())
  end)

  it("counts the wait behind earlier calls towards the timeout", function()
    local client = websocket.open(websocket.node "timeout = 200", "ann")
    repeat until client:ask { call = "probe/a/who" }.result
    client:send({ id = 1, call = "probe/a/block" }, { id = 2, after = 1, call = "probe/a/who" })
    assert.is_true(client:next().status >= 503)
    assert.equal(503, client:next().status)
    client:send({ id = 3, call = "probe/a/who" }, { id = 4, call = "probe/a/who" })
    assert.same({ 3, 4 }, { client:next().id, client:next().id })
  end)

  it("answers the calls in progress when it stops, refuses others, and then closes with 1001", function()
    local node = websocket.node "timeout = 60000"
    local idle, stranger = websocket.open(node, "ann"), assert(websocket.connect(node))
    local busy = websocket.open(node, "b")
    busy:send({ id = 1, call = "log/a/wait_for", args = { path = node.args[2] .. ".go" } }, add(2, 1))
    busy.id = 2
    assert.is_nil(busy:ask { call = "probe/a/who" }.status)
    node.process:signal "term"
    assert.same({ 1001, 1001 }, { idle:close_code(), stranger:close_code() })
    assert.equal(503, busy:ask { call = "probe/a/who" }.status)
    assert(io.open(node.args[2] .. ".go", "w")):close()
    assert.same({ done(1), { id = 2, result = "b" } }, { busy:next(), busy:next() })
    assert.same({ close = 1001 }, busy:next())
  end)
end)
