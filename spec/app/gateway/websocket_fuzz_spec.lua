-- Random and mutated input for /_socket: messages, fragments, and the bytes of a connection.
local frames = require "phub.app.gateway.websocket.frames"
local gateway = require "spec.app.support.gateway"
local message = require "phub.app.gateway.websocket.message"
local websocket = require "spec.app.support.websocket"
local eventually = require "spec.support.eventually"

local SEED = require "spec.support.seed"
local ROUNDS = os.getenv "PHUB_SPEC_FULL" and 100000 or 3000
local PIECES = {
  '"', "\\", "{", "}", "[", "]", ",", ":", "/", "null", "-", "9", "1e99", ".5", "\0", "\xFF", "\\u0000", "\\ud800", "é",
  '"id":1,', '"args":{},', '"after":1,', '"watch":"a/b",', '"key":"",', '"token":"",',
}
local MESSAGES = {
  '{"id":1,"call":"probe/a/echo","args":{"value":[1,{"a":"b"}]},"key":"k","key_lifetime":60,"after":0}',
  '{"call":"probe/a/types","args":{"s":"s","i":1,"n":2.5},"traceparent":"00-1-2-01","tracestate":"a=b"}',
  '{"id":2,"view":"wallet/ann"}', '{"watch":"wallet/ann"}',
  '{"unwatch":"wallet/ann"}', '{"watch":"log/a"}', "{}",
}
local TYPES = {
  token = "string", user = "string", watch = "string", unwatch = "string", view = "string", call = "string",
  key = "string", id = "integer", after = "integer", key_lifetime = "integer", args = "table",
  traceparent = "string", tracestate = "string",
}

local function pick(list) return list[math.random(#list)] end

local function mutate(text)
  for _ = 1, math.random(0, 2) do
    local at, piece = math.random(0, #text), math.random(4) == 1 and string.char(math.random(0, 255)) or pick(PIECES)
    if math.random(30) == 1 then piece = piece:rep(math.random(1 << math.random(11))) end
    text = text:sub(1, at) .. piece .. text:sub(at + math.random(3))
  end
  return text
end

--- Cuts a text at random places. Pieces may be empty.
local function cut(text)
  local pieces, from = {}, 1
  repeat
    local to = math.random(2) == 1 and #text or math.random(from - 1, #text)
    pieces[#pieces + 1], from = text:sub(from, to), to + 1
  until from > #text and math.random(3) > 1
  return pieces
end

--- The frames of a text, with pings between them.
local function fragments(text)
  local list, pieces = {}, cut(text)
  for i, piece in ipairs(pieces) do
    if math.random(4) == 1 then list[#list + 1] = { opcode = websocket.PING, payload = "ping", is_final = true } end
    list[#list + 1] = { opcode = i == 1 and websocket.TEXT or 0, payload = piece, is_final = i == #pieces }
  end
  return list
end

local function bytes_of(text)
  local list = fragments(text)
  for i, frame in ipairs(list) do list[i] = websocket.frame(frame.opcode, frame.payload, frame) end
  return table.concat(list)
end

describe("with the seed " .. SEED, function()
  before_each(function() math.randomseed(SEED) end)
  after_each(gateway.finish)

  it("a message is refused, or has members of the right types", function()
    for _ = 1, ROUNDS do
      local text = mutate(pick(MESSAGES))
      local given, kind, problem = message.parse(text)
      assert(not (kind and problem) and (not kind or given[kind]), text)
      for name, value in pairs(given) do
        assert((math.type(value) or type(value)) == TYPES[name] and (kind or name == "id"), text)
      end
    end
  end)

  it("a message comes out of its fragments and their pieces unchanged, if it is small enough and UTF-8", function()
    for _ = 1, ROUNDS do
      local text, assembly = mutate(pick(MESSAGES)), frames.assembly()
      local max_bytes, opcode, result = #text + math.random(-1, 3), nil, nil
      for _, frame in ipairs(fragments(text)) do
        local missing = #frame.payload
        for _, piece in ipairs(cut(frame.payload)) do
          missing = missing - #piece
          if opcode == false then break end
          opcode, result = frames.add(assembly, max_bytes, piece, frame.opcode, frame.is_final, missing)
          if missing == 0 then break end
        end
        assert(opcode == false or frame.opcode ~= websocket.PING or result == "ping", text)
      end
      assert(result == (#text > max_bytes and 1009 or not utf8.len(text) and 1007 or text), text)
    end
  end)

  local function stops_cleanly(node)
    eventually(function() return node:metrics():find "\nphub_gateway_streams 0\n" end, gateway.MS)
    node.process:signal "term"
    assert.same({ code = 143 }, node.process:wait(gateway.MS), node.process.errors)
    assert.is_nil(node.process.errors:match "phub error.*")
  end

  it("a socket outlives any text, and releases what it has held", function()
    local node = websocket.node "timeout = 60000"
    local client = websocket.open(node, "ann")
    for round = 1, ROUNDS // 100 do
      for _ = 1, 50 do
        local text = mutate(pick(MESSAGES))
        local is_harmless = utf8.len(text) and select(2, message.parse(text)) ~= "token"
        for _, piece in ipairs(is_harmless and cut(bytes_of(text)) or {}) do client:write(piece) end
      end
      client:send { id = 1 << 40 | round, call = "probe/a/who" }
      repeat
        local answer = client:next()
        assert(not answer.close and answer.status ~= 500, answer.close)
      until answer.id == 1 << 40 | round
    end
    client:close()
    stops_cleanly(node)
  end)

  it("a gateway closes each connection with changed bytes, and logs no error", function()
    local node, token = websocket.node "timeout = 60000", ('{"token":"%s"}'):format(websocket.token "ann")
    local seen = {}
    for _ = 1, ROUNDS // 10 do
      local client <close> = assert(websocket.connect(node))
      local bytes = bytes_of(mutate(pick(MESSAGES))) .. bytes_of(pick(MESSAGES)) .. websocket.frame(websocket.CLOSE, "")
      client:write(math.random(5) == 1 and mutate(bytes_of(token) .. bytes) or bytes_of(token) .. mutate(bytes))
      client.socket:shutdown "send"
      seen[client:close_code()] = true
    end
    assert.same({ true, true }, { seen[1002], seen[1005], seen[1011] })
    stops_cleanly(node)
  end)
end)
