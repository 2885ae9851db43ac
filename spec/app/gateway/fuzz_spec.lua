-- Mutations of valid input, for everything that the gateway parses.
local core = require "phub.core"
local input = require "phub.app.gateway.http.input"
local signature = require "phub.internal.signature"
local token = require "phub.app.gateway.auth.token"
local gateway = require "spec.app.support.gateway"

local SEED = require "spec.support.seed"
local ROUNDS = os.getenv "PHUB_SPEC_FULL" and 40000 or 1500
local PIECES = {
  "%", "%00", "%2F", "/", "/..", "?", "&", "=", ".", ":", ",", ";", " ", "\0", "\r\n", "\n ", "\xFF", '"', "\\",
  "{", "[", "9", "-", "a: b\r\n", "Content-Length: 5\r\n", "Expect: 100-continue\r\n", "a=b; ",
}

local function bytes(most)
  return ((" "):rep(math.random(0, most)):gsub(".", function() return string.char(math.random(0, 255)) end))
end

local function mutate(text)
  for _ = 1, math.random(3) do
    local at, piece = math.random(0, #text), math.random(4) == 1 and bytes(2) or PIECES[math.random(#PIECES)]
    if math.random(20) == 1 then piece = piece:rep(math.random(1 << math.random(15))) end
    text = text:sub(1, at) .. piece .. text:sub(at + math.random(3))
  end
  return text
end

describe("with the seed " .. SEED, function()
  before_each(function() math.randomseed(SEED) end)
  after_each(gateway.finish)

  it("base64url agrees with another implementation", function()
    for _ = 1, ROUNDS do
      local plain = bytes(20)
      local text = gateway.base64url(plain)
      assert(core.base64url_encode(plain) == text and core.base64url_decode(text) == plain, text)
      text = mutate(text)
      assert((core.base64url_decode(text) ~= nil) == (#text % 4 ~= 1 and not text:find "[^%w_-]"), text)
    end
  end)

  it("no changed token is valid, and signed nonsense never gives an incomplete user", function()
    local verifier = { secrets = { gateway.SECRET } }
    local valid = assert(token.sign({ sub = "ann", exp = 10 }, gateway.SECRET))
    assert.same({ sub = "ann", exp = 10 }, token.verify(valid, verifier, 5))
    for _ = 1, ROUNDS do
      local text = mutate(valid)
      assert(text == valid or not token.verify(text, verifier, 5), text)
      text = valid:match "^.-%." .. gateway.base64url(mutate '{"sub":"ann","exp":10,"nbf":1}')
      local user = token.verify(text .. "." .. gateway.base64url(core.hmac_sha256(gateway.SECRET, text)), verifier, 5)
      assert(not user or #user.sub > 0 and user.exp > 5, text)
    end
  end)

  it("escaped text comes out of a URL unchanged, and arguments have their declared types", function()
    local params = signature.parse "a: integer, b: string?"
    for _ = 1, ROUNDS do
      local name = mutate "a+é"
      local escaped = require "socket.url".escape(name)
      local path, query = input.target(("/%s?x=%s"):format(escaped, escaped))
      assert(utf8.len(name) and path[1] == name and query.x[1] == name or not path, escaped)
      local args = signature.bind(params, input.object(mutate '{"a": 100, "b": "text"}') or {})
      assert(not args or math.type(args[1]) == "integer" and type(args[2] or "") == "string")
      local parsed, problem = signature.parse(mutate "a: integer, b: string?":sub(1, 200))
      assert(parsed or problem)
    end
  end)

  it("a gateway answers or closes each connection, and logs no error", function()
    local node = gateway.run { secret = gateway.SECRET, gateway = 'static = "examples/lobby", io_timeout = 500' }
    local HEAD = " HTTP/1.1\r\nHost: a\r\nCookie: a=b; c=d\r\nAuthorization: Bearer " .. gateway.SECRET .. "\r\n"
    local REQUESTS = {
      "POST /probe/a/echo" .. HEAD .. 'Phub-Key-Lifetime: 9\r\nContent-Length: 15\r\n\r\n{"value":[1,2]}',
      "POST /probe/a/who" .. HEAD .. "Idempotency-Key: k\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n",
      "GET /_watch?actor=probe/a&actor=wallet%2Fb&token=a.b.c" .. HEAD .. "\r\n",
      "GET /lobby.html" .. HEAD .. "\r\nHEAD /wallet/a" .. HEAD .. "\r\n",
    }
    local seen = {}
    for _ = 1, ROUNDS, 300 do
      local sent = {}
      for _ = 1, 300 do
        local request = mutate(REQUESTS[math.random(#REQUESTS)])
        local connection = node:connect():write(request)
        connection.socket:shutdown "send"
        sent[connection] = request
      end
      for connection, request in pairs(sent) do
        local status = (connection:line() or ""):match "^HTTP/1%.%d (%d+)" or "closed"
        assert(status ~= "500" and status ~= "504", request)
        seen[status] = true
        connection:close()
      end
    end
    assert.is_true(seen["200"] and seen["400"] and seen["401"] and seen["404"])
    node.process:signal "term"
    assert.same({ code = 143 }, node.process:wait(gateway.MS), node.process.errors)
    assert.is_nil(node.process.errors:match "phub error.*")
  end)
end)
