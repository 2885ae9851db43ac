-- also: valgrind
-- /_socket does what RFC 6455 asks.
local gateway = require "spec.app.support.gateway"
local websocket = require "spec.app.support.websocket"

local TEXT, BINARY, CLOSE, PING, PONG = 1, 2, 8, 9, 10
local MAX_BODY = 100000
local MORE = { is_final = false }
local frame = websocket.frame

local function echo(text) return ('{"id":1,"call":"probe/a/echo","args":{"value":"%s"}}'):format(text) end

describe("a WebSocket", function()
  local node
  lazy_setup(function() node = websocket.node("timeout = 60000, max_body = " .. MAX_BODY) end)
  lazy_teardown(function()
    node.process:signal "term"
    local result, errors = node.process:wait(gateway.MS), node.process.errors
    gateway.finish()
    assert.same({ code = 143 }, result, errors)
    assert.is_nil(errors:match "phub error.*")
  end)

  local function ends_with(code, bytes)
    local client <close> = websocket.open(node, "ann")
    assert.same({ close = code }, client:write(bytes):next(), ("%q"):format(bytes:sub(1, 40)))
    assert.is_nil(client:frame())
  end

  it("begins with the RFC's handshake, and offers no extension", function()
    local client <close>, status, _, headers = websocket.connect(node, {
      Upgrade = "WebSocket", Connection = "keep-alive, Upgrade", ["Sec-WebSocket-Extensions"] = "permessage-deflate",
      Origin = "https://elsewhere.example",
    })
    assert.same({ true, 101 }, { client ~= nil, status })
    local accept = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
    assert.same({ upgrade = "websocket", connection = "Upgrade", ["sec-websocket-accept"] = accept }, headers)
  end)

  it("refuses other handshakes", function()
    for _, headers in ipairs {
      { Upgrade = false }, { Upgrade = "h2c" }, { Connection = "keep-alive" }, { ["Sec-WebSocket-Key"] = false },
      { ["Sec-WebSocket-Key"] = "c2hvcnQ=" }, { ["sec-websocket-key"] = "dGhlIHNhbXBsZSBub25jZQ==" },
    } do
      assert.equal(400, (select(2, websocket.connect(node, headers))))
    end
    local _, status, _, headers = websocket.connect(node, { ["Sec-WebSocket-Version"] = 8 })
    assert.same({ 426, "13" }, { status, headers["sec-websocket-version"] })
    assert.equal(405, (node:post "/_socket"))
    assert.matches("^HTTP/1.1 405", node:connect():send("HEAD", "/_socket"):line())
  end)

  it("reads and writes all forms of a length", function()
    local client <close> = websocket.open(node, "ann")
    for _, overhead in ipairs { #echo "", #'{"id":1,"result":""}' } do
      for _, size in ipairs { 125, 126, 127, 4088, 4096, 65535, 65536 } do
        local text = ("x"):rep(size - overhead)
        assert.equal(text, client:send(echo(text), "{}"):next().result)
      end
    end
    assert.is_string(client:send(echo(("x"):rep(MAX_BODY - #echo ""))):next().result)
  end)

  it("joins fragments, also inside a character, and answers pings between them", function()
    local client <close>, text = websocket.open(node, "ann"), echo "é€😀"
    client:write(frame(TEXT, "", MORE))
    for i = 1, #text do
      client:write(frame(0, text:sub(i, i), MORE) .. frame(PONG, "unasked") .. frame(PING, tostring(i)))
      assert.same({ pong = tostring(i) }, client:next())
    end
    assert.equal("é€😀", client:write(frame(0, "")):next().result)
  end)

  it("reads frames that arrive byte by byte", function()
    local client <close>, payload, text = websocket.open(node, "ann"), ("\xFF"):rep(125), ("x"):rep(200)
    local bytes = frame(PING, payload) .. frame(PING, "") .. frame(TEXT, echo(text))
    for byte in bytes:gmatch "." do client:write(byte) end
    assert.same({ { pong = payload }, { pong = "" } }, { client:next(), client:next() })
    assert.equal(text, client:next().result)
  end)

  it("fails with 1002 for a frame that breaks the protocol", function()
    ends_with(1002, frame(TEXT, "{}", { is_masked = false }))
    ends_with(1002, frame(PING, "", { is_masked = false }))
    for _, rsv in ipairs { 1, 2, 4 } do ends_with(1002, frame(TEXT, "{}", { rsv = rsv })) end
    for _, opcode in ipairs { 3, 7, 11, 15 } do ends_with(1002, frame(opcode, "")) end
    ends_with(1002, frame(PING, ("x"):rep(126)))
    ends_with(1002, frame(PING, "", MORE))
    ends_with(1002, frame(0, "{}"))
    ends_with(1002, frame(TEXT, "{", MORE) .. frame(TEXT, "}"))
    ends_with(1002, frame(TEXT, "x", { length = -1 }))
    ends_with(1002, "\x81\xFE\0\2\0\0\0\0{}") -- a length in a longer form than it needs
  end)

  it("fails with 1003 for a binary message", function() ends_with(1003, frame(BINARY, "{}")) end)

  it("fails with 1007 for invalid UTF-8", function()
    for _, bytes in ipairs { "\xFF", "\x80", "\xC0\xAF", "\xED\xA0\x80", "\xF4\x90\x80\x80", "\xE2\x82" } do
      ends_with(1007, frame(TEXT, echo(bytes)))
      ends_with(1007, frame(TEXT, "{}", MORE) .. frame(0, bytes))
      ends_with(1007, frame(CLOSE, "\3\232" .. bytes))
    end
  end)

  it("fails with 1009 for a message that is too large, without waiting for it", function()
    ends_with(1009, frame(TEXT, "x", { length = MAX_BODY + 1 }))
    ends_with(1009, frame(TEXT, "x", { length = math.maxinteger }))
    ends_with(1009, frame(TEXT, (" "):rep(MAX_BODY), MORE) .. frame(0, "x", { length = math.maxinteger }))
    ends_with(1009, frame(TEXT, (" "):rep(MAX_BODY), MORE) .. frame(0, " ", MORE))
    ends_with(1009, frame(TEXT, (" "):rep(10 * MAX_BODY)))
  end)

  it("answers a close frame with its code, unless that is invalid, and ignores what follows", function()
    local late = websocket.message { call = "wallet/late/deposit", args = { amount = 1 } }
    ends_with(1005, frame(CLOSE, "") .. late)
    ends_with(1002, frame(CLOSE, "x"))
    for _, code in ipairs { 1000, 1011, 3000, 4999 } do ends_with(code, frame(CLOSE, (">I2"):pack(code) .. "é")) end
    for _, code in ipairs { 0, 999, 1004, 1005, 1006, 1015, 2999, 5000 } do
      ends_with(1002, frame(CLOSE, (">I2"):pack(code)))
    end
    assert.equal(404, (node:get "/wallet/late"))
  end)

  it("takes little input before the token", function()
    local large, chatty = websocket.connect(node), websocket.connect(node)
    assert.equal(1009, large:write(frame(TEXT, "x", { length = 16385 })):close_code())
    assert.equal(4401, chatty:write(frame(PONG, ""):rep(2000)):close_code())
  end)
end)
