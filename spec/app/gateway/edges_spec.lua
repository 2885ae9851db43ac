-- Requests at the edges of RFC 9110 and 9112, and peers that a gateway without a secret must not serve.
local compile = require "spec.support.compile"
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local uv = require "luv"

local CALL, HOST = "POST /wallet/a/deposit HTTP/1.1\r\n", "Host: localhost\r\n"
local BODY = 'Content-Length: 12\r\n\r\n{"amount":1}'

describe("a gateway without a secret", function()
  local node
  setup(function() node = gateway.serve(gateway.APP) end)
  teardown(gateway.finish)

  local function send(text)
    local connection <close> = node:connect()
    return connection:write(text):response()
  end

  it("accepts the forms that the standards allow", function()
    for _, request in ipairs {
      "POST HTTP://localhost:1/wallet/a/deposit?a HTTP/1.1\r\nHost: ignored.example\r\n" .. BODY,
      "\r\n" .. CALL .. HOST .. "A:\r\nB: \t b \t\r\nCookie: a=b; c\r\n" .. BODY, (CALL .. HOST .. BODY):gsub("\r", ""),
      CALL .. HOST .. ("A: " .. ("a"):rep(1000) .. "\r\n"):rep(14) .. BODY,
    } do
      assert.equal(200, send(request), request)
    end
    assert.equal(403, (send("POST http://example.com/wallet/a/deposit HTTP/1.1\r\n" .. HOST .. BODY)))
  end)

  it("refuses malformed heads, and runs nothing of them", function()
    local before = select(2, node:get "/wallet/a")
    for _, request in ipairs {
      CALL .. BODY, CALL .. "Host: a/b\r\n" .. BODY, "POST http://localhost/wallet/a/deposit HTTP/1.1\r\n" .. BODY,
      CALL .. HOST .. 'Content-Lengt: 12\r\n h\r\n\r\n{"amount":1}', CALL .. HOST .. "A(: b\r\n" .. BODY,
      "GET /_openapi HTTP/1.1\r\n" .. HOST .. ": b\r\n" .. CALL .. HOST .. BODY,
      "GET /_openapi HTTP/1.1\r\n" .. HOST .. ":\r\n" .. CALL .. HOST .. BODY,
      CALL .. HOST .. "A: b\0c\r\n" .. BODY, CALL .. HOST .. "A: b\rc\r\n" .. BODY,
      "POST /vault/a/open HTTP/1.0\r\n" .. HOST .. "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    } do
      assert.equal(400, send(request), request)
    end
    assert.same(before, (select(2, node:get "/wallet/a")))
  end)

  it("names the methods of a path", function()
    for path, allowed in pairs { ["/wallet/a/close"] = "POST", ["/wallet/a"] = "GET, HEAD", ["/_watch"] = "GET" } do
      local status, _, headers = node:request("PUT", path)
      assert.same({ 405, allowed }, { status, headers.allow })
    end
  end)

  it("refuses HTTP/1.0, and says how to set a secret", function()
    local status, body = send(CALL:gsub("1%.1", "1.0") .. HOST .. BODY)
    assert.equal(403, status)
    assert.matches("HTTP/1.0.*PHUB_GATEWAY_SECRET.*openssl rand", body.error.message)
  end)
end)

for _, kernel in ipairs { "with", "without" } do
  describe(("a gateway without a secret, on a kernel %s sock_diag,"):format(kernel), function()
    local node
    setup(function()
      local shim = kernel == "without" and compile "no_sock_diag" or nil
      local within = shim and { "env", ("LD_PRELOAD=%s:%s"):format(os.getenv "LD_PRELOAD" or "", shim) }
      node = gateway.serve(gateway.APP, { within = within })
      if shim then os.remove(shim) end
    end)
    teardown(gateway.finish)

    it("serves its own OS user", function() assert.equal(200, (node:post "/vault/a/open")) end)

    it("refuses a peer that has closed its socket", function()
      local function refusals() return tonumber(node:metrics():match 'method="",status="403"} (%d+)') or 0 end
      local before = refusals()
      node.process:signal "stop"
      node:connect():send("POST", "/wallet/gone/deposit", { amount = 1 }):close()
      node.process:signal "cont"
      eventually(function() return refusals() == before + 1 end)
      assert.equal(404, (node:get "/wallet/gone"))
    end)

    local as_root = uv.getuid() == 0 and it or pending
    as_root("refuses the peers of other OS users", function()
      local command = "setpriv --reuid %d curl -s --noproxy '*' -d '' %s/vault/a/open"
      local function call_as(uid)
        return (select(2, os_process.sh(command:format(uid, node.url), nil, { env = { LD_PRELOAD = false } })))
      end
      assert.equal("true\n", call_as(0))
      assert.matches("OS user.*PHUB_GATEWAY_SECRET", call_as(65534))
    end)
  end)
end
