-- extra: needs promtool
-- Calls and views over HTTP: arguments, keys, statuses, access, OpenAPI and metrics.
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local as = gateway.as

local function is_error(status, code, got, body)
  assert.same({ status, code }, { got, body.error and body.error.code })
end

local function is_result(expected, status, body) assert.same({ 200, expected }, { status, body }) end

describe("a gateway with a secret", function()
  local node
  setup(function() node = gateway.serve(gateway.APP, { secret = gateway.SECRET }) end)
  teardown(gateway.finish)

  it("passes named arguments in the order of the signature, and returns any JSON value", function()
    is_result({ s = "é", i = "integer", b = false }, node:post("/probe/a/types", '{"b":false,"n":1,"i":2.0,"s":"é"}'))
    is_result(false, node:post("/probe/a/echo", { value = false }))
    is_result({ 1, { a = "\0" } }, node:post("/probe/a/echo", '\xEF\xBB\xBF {"value":[1,{"a":"\\u0000","b":null}]}\n'))
    for _, empty in ipairs { "", "\r\n", "\xEF\xBB\xBF", "{}", '{"value":null}' } do
      is_result(nil, node:post("/probe/a/echo", empty))
    end
  end)

  it("reads an argument of the type any from a URL as from a body", function()
    for text, value in pairs { ["12"] = 12, ["%2212%22"] = "12", ["007"] = "007", word = "word", ["[1]"] = { 1 } } do
      is_result(value, node:get("/probe/a/peek?value=" .. text))
    end
    for _, text in ipairs { "[null]", "[1", "99999999999999999999", ("["):rep(32) .. ("]"):rep(32) } do
      is_error(400, "bad_request", node:get("/probe/a/peek?value=" .. text))
    end
  end)

  it("rejects wrong arguments and bodies, and runs nothing", function()
    for _, body in ipairs {
      "", "[]", "5", "null", "amount=5", '{"amount":"5"}', '{"amount":1.5}', '{"amount":1e300}', '{"amount":5,"x":1}',
      '{"amount":5', '{"amount":5}x', '{"amount":5,"amount":6}', '{"amount":99999999999999999999}', '{"\xFF":1}',
    } do
      is_error(400, "bad_request", node:post("/wallet/untouched/deposit", body))
    end
    is_error(400, "bad_request", node:post("/probe/a/echo", '{"value":[null]}'))
    is_error(404, "no_actor", node:get "/wallet/untouched")
  end)

  it("reaches only public methods, and only by POST", function()
    for _, path in ipairs { "/wallet/a/private", "/wallet/a/__index", "/os/a/exit", "/wallet/a/close/" } do
      is_error(404, "not_found", node:post(path))
    end
    for _, path in ipairs { "/", "/wallet", "/vault/a" } do
      is_error(404, "not_found", node:get(path))
    end
    is_error(405, "method_not_allowed", node:get "/wallet/a/close")
    is_error(405, "method_not_allowed", node:post "/wallet/a")
  end)

  it("treats names as text", function()
    is_result({ name = 'a/b+c:\0\r\n"é%41' }, node:post "/probe/a%2Fb+c:%00%0d%0a%22%C3%A9%2541/who")
    is_result({ name = ("n"):rep(255) }, node:post("/probe/" .. ("n"):rep(255) .. "/who"))
    for _, name in ipairs { "", "%", "%zz", "%FF", ("n"):rep(256) } do
      is_error(400, "bad_request", node:post("/probe/" .. name .. "/who"))
    end
  end)

  it("runs a call with a key once, even with a renewed token, and separates the keys of senders", function()
    local function deposit(headers, amount)
      return node:post("/wallet/keyed/deposit", { amount = amount or 1 }, headers)
    end
    for seconds = 600, 601 do
      is_result(1, deposit(as("a", "b:c", seconds)))
      is_result(2, deposit(as("a:b", "c", seconds)))
      is_result(3, deposit { ["Idempotency-Key"] = "user:1:a:b:c", ["Phub-Key-Lifetime"] = seconds })
      is_result(4, deposit(as(("u"):rep(100), ("k"):rep(128))))
    end
    is_error(422, "key_reused", deposit(as("a", "b:c"), 2))
    for _, key in ipairs { "", ("k"):rep(129), "1\r\nidempotency-key: 2" } do
      is_error(400, "bad_request", deposit(as("a", key)))
    end
    for _, lifetime in ipairs { "0", "-1", "1h", "" } do
      is_error(400, "bad_request", deposit { ["Idempotency-Key"] = "k", ["Phub-Key-Lifetime"] = lifetime })
    end
    is_result(5, deposit())
  end)

  it("answers a refusal with 422, even if its reason is one of phub's codes", function()
    local status, body = node:post("/wallet/poor/transfer", { to = "b", amount = 7 })
    assert.same({ 422, "no_funds", { missing = 7 } }, { status, body.error.reason, body.error.details })
    is_error(422, "refused", node:post("/probe/a/refuse", { reason = "busy" }))
  end)

  it("tells a rollback from a suspension, and shows errors only in the log", function()
    node:post("/probe/failing/set", { to = 1 })
    local status, body = node:post "/probe/failing/fail"
    assert.same({ 500, { code = "exit", message = "the method has failed; the server's log has the reason" } },
      { status, body.error })
    node.process:expect_error "a confidential error"
    is_error(504, "exit", node:post "/probe/failing/suspend")
    is_result({ n = 1 }, node:get "/probe/failing")
    is_result("\u{FFFD}", node:post "/probe/a/binary")
    node:post("/probe/negative/set", { to = -1 })
    is_error(500, "view_failed", node:get "/probe/negative")
  end)

  it("accepts only valid tokens, and logs none", function()
    local now, jwt = os.time(), gateway.jwt
    local claims = { sub = "ann", exp = now + 600, nbf = now - 1 }
    local function who(token)
      return node:post("/probe/a/who", nil, { Authorization = token and "bearer  " .. token })
    end
    is_result({ name = "a", caller = "ann" }, who(jwt(claims)))
    local invalid = {
      false, "", gateway.SECRET .. "x", gateway.SECRET:sub(2), jwt(claims) .. "=", jwt(claims, { secret = "other" }),
      jwt(claims, { header = { alg = "none" } }), jwt(claims, { header = { alg = "none" } }):match "^.*%.",
      jwt(claims, { header = { alg = "HS512" }, digest = "sha512" }),
      jwt(claims, { header = { alg = "HS256", crit = { "x" } } }),
      jwt { sub = "ann" }, jwt { sub = "ann", exp = now - 1 }, jwt { sub = "ann", exp = tostring(now + 600) },
      jwt { sub = "ann", exp = now + 900, nbf = now + 600 }, jwt "ann",
    }
    for _, sub in ipairs { 5, "", ("u"):rep(101) } do invalid[#invalid + 1] = jwt { sub = sub, exp = now + 600 } end
    for _, token in ipairs(invalid) do is_error(401, "unauthorized", who(token)) end
    is_error(400, "bad_request", node:post("/probe/a/who", nil, { ["Phub-User"] = "ann" }))
    assert.is_nil(node.process.errors:find "eyJ" or node.process.errors:find(gateway.SECRET, 1, true))
  end)

  it("takes a token from the URL only for a user's stream", function()
    local token, none = gateway.jwt { sub = "ann", exp = os.time() + 600 }, { Authorization = false }
    node:watch("actor=wallet/ann&token=" .. token, none):close()
    for _, path in ipairs {
      "/wallet/ann?token=" .. token, "/_watch?actor=wallet/ann&token=" .. gateway.SECRET, "/_openapi", "/unknown/a",
    } do
      is_error(401, "unauthorized", node:get(path, none))
    end
    assert.equal(200, (node:get("/_client.js", none)))
    local status, _, headers = node:request("OPTIONS", "/wallet/ann/deposit", nil, none)
    assert.same({ 204, "*" }, { status, headers["access-control-allow-origin"] })
    assert.matches("Authorization.*Idempotency%-Key", headers["access-control-allow-headers"])
  end)

  it("denies what `allow` does not answer with true, in the same way whether the actor exists or not", function()
    node:post("/wallet/bob/deposit", { amount = 5 })
    is_result({ balance = 5, changes = 1, user = "bob" }, node:get("/wallet/bob", as "bob"))
    local function is_denied(status, body)
      assert.same({ 403, { error = { code = "forbidden", message = "this is not allowed" } } }, { status, body })
    end
    for _, name in ipairs { "bob", "nobody" } do
      is_denied(node:get("/wallet/" .. name, as "ann"))
      is_denied(node:get("/_watch?actor=wallet/ann&actor=wallet/" .. name, as "ann"))
      is_denied(node:post("/wallet/" .. name .. "/transfer", "malformed", as "ann"))
    end
    for _, path in ipairs { "/vault/ann/open", "/probe/truthy/who", "/probe/raises/who" } do
      is_denied(node:post(path, nil, as "ann"))
      assert.equal(200, (node:post(path)))
    end
  end)

  it("answers pipelined requests in order, also to a client that has stopped sending", function()
    local connection <close> = node:connect()
    for i = 1, 20 do connection:send("POST", "/wallet/piped/deposit", { amount = i }) end
    connection.socket:shutdown "send"
    for i = 1, 20 do is_result(i * (i + 1) // 2, connection:response()) end
  end)

  it("describes the public methods and the views in OpenAPI", function()
    local paths = select(2, node:get "/_openapi").paths
    local schema = paths["/probe/{name}/types"].post.requestBody.content["application/json"].schema
    assert.same({ { "s", "i", "n" }, { type = "boolean" } }, { schema.required, schema.properties.b })
    assert.is_table(paths["/wallet/{name}"].get.responses["200"])
    assert.is_nil(paths["/wallet/{name}/private"] or paths["/vault/{name}"])
  end)

  it("counts requests under labels that no client can choose", function()
    for _, path in ipairs { "/wallet/zebra/close", "/vault/zebra/zebra", "/zebra/a/b", "/_zebra" } do
      node:post(path)
    end
    local text = node:metrics()
    assert.matches('\nphub_gateway_requests_total{type="wallet",method="close",status="200"} 1\n', text)
    assert.matches('\nphub_gateway_requests_total{type="vault",method="",status="404"} 1\n', text)
    assert.matches('\nphub_gateway_request_duration_seconds_count{type="wallet",method="close"} 1\n', text)
    assert.is_nil(text:find "zebra")
    local promtool = os_process.start("promtool", { args = { "check", "metrics" }, env = { LD_PRELOAD = false } })
    promtool:write(text)
    promtool.stdin:shutdown()
    assert.same({ code = 0 }, promtool:wait(gateway.MS), promtool.errors)
  end)
end)

describe("a gateway without a secret", function()
  local node
  setup(function() node = gateway.serve(gateway.APP) end)
  teardown(gateway.finish)

  it("takes the user from Phub-User", function()
    is_result({ name = "a", caller = "ann" }, node:post("/probe/a/who", nil, { ["phub-USER"] = "ann " }))
    is_error(403, "forbidden", node:get("/wallet/bob", { ["Phub-User"] = "ann" }))
    is_error(400, "bad_request", node:get("/wallet/bob", { ["Phub-User"] = "" }))
  end)

  it("says that allow has refused, and which path a call has", function()
    local _, body = node:get("/wallet/bob", { ["Phub-User"] = "ann" })
    assert.equal("this is not allowed: the function allow of wallet has not returned true", body.error.message)
    assert.matches("POST /TYPE/NAME/METHOD", select(2, node:post "/wallet/deposit").error.message)
  end)

  it("serves neither other sites nor proxies", function()
    for _, headers in ipairs {
      { Host = "LOCALHOST:80" }, { Host = "[::1]:1" }, { Origin = "http://127.0.0.1:5173" },
      { Origin = "https://code.example/library" },
    } do
      is_result(true, node:post("/vault/a/open", nil, headers))
    end
    for _, headers in ipairs {
      { Host = "example.com" }, { Host = "127.0.0.1.example.com" }, { Origin = "null" },
      { Origin = "http://localhost.example.com" }, { Forwarded = "for=a" },
      { ["X-Forwarded-Proto"] = "" }, { Via = "a" },
    } do
      is_error(403, "forbidden", node:post("/vault/a/open", nil, headers))
    end
  end)
end)
