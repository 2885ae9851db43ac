-- LUA lua_client_scripts.lua JSON_MODULE: tests of phub_client against scripted sockets, for every version of Lua.
package.path = "lua/?.lua;" .. package.path
local phub_client = require "phub_client"
local json = require(arg[1])

local function text_of(value)
  if type(value) == "number" then return ("%.14g"):format(value) end
  if type(value) ~= "table" then return tostring(value) end
  local parts = {}
  for key, item in pairs(value) do parts[#parts + 1] = text_of(key) .. "=" .. text_of(item) end
  table.sort(parts)
  return "{" .. table.concat(parts, ", ") .. "}"
end

local function same(expected, actual)
  if text_of(expected) == text_of(actual) then return end
  error(("\nexpected %s\n but got %s"):format(text_of(expected), text_of(actual)), 2)
end

local function failure(members, status, code)
  return ('{%s"status":%d,"error":{"code":"%s","message":"no"}}'):format(members, status, code)
end

-- A client, and the functions with which a test plays its gateway. `seen` has what the callbacks got.
local function scripted(options)
  local world = { seconds = 0, sockets = {}, seen = {} }
  options = options or {}
  options.url, options.json = options.url or "wss://phub.invalid/api/", json
  function options.now() return world.seconds end
  function options.open(url, on)
    local socket = { url = url, on = on, sent = {}, heartbeats = 0 }
    function socket.send(text)
      if text == "{}" then socket.heartbeats = socket.heartbeats + 1 end
      if text ~= "{}" then table.insert(socket.sent, (json.decode(text))) end
    end
    function socket.close() socket.is_closed = true end
    world.socket, world.sockets[#world.sockets + 1] = socket, socket
    return socket
  end
  local client = phub_client.connect(options)

  function world.pass(seconds)
    world.seconds = world.seconds + seconds
    client:update()
  end
  function world.say(...)
    for _, text in ipairs { ... } do world.socket.on.message(text) end
    client:update()
  end
  function world.take()
    local sent = world.socket.sent
    world.socket.sent = {}
    return sent
  end
  function world.open()
    world.pass(0)
    world.pass(2)
    world.socket.on.open()
    client:update()
    world.hello = world.take()[1]
  end
  function world.accept(more)
    world.open()
    world.say(('{"ready":true,"max_bytes":1000,"nonce":"n%d"%s}'):format(#world.sockets, more or ""))
    return world.take()
  end
  function world.note(value, err)
    if value == nil then value = err and err.code .. (err.key and " " .. err.key or "") or "nil" end
    table.insert(world.seen, value)
  end
  function world.watch(name)
    local seen = {}
    local function note(value) table.insert(seen, value or "nil") end
    return seen, client:actor("a", name):watch {
      on_view = note, on_event = function(...) note { ... } end, on_missed = function() note "missed" end,
      on_error = function(err) note(err.code) end,
    }
  end
  return world, client:actor("a", "b"), client
end

local tests = {}

tests["chains the calls to one actor, and sends them again in order with their keys"] = function()
  local world, actor = scripted { token = "t" }
  actor:call("m", { i = 1 }, world.note)
  actor:call("m", { i = 2 }, world.note, { key = "own" })
  same({
    { id = 1, call = "a/b/m", args = { i = 1 }, key = "n1-0", key_lifetime = 600 },
    { id = 2, call = "a/b/m", args = { i = 2 }, key = "own", key_lifetime = 86400, after = 1 },
  }, world.accept())
  same({ "wss://phub.invalid/api/_socket", { token = "t" } }, { world.socket.url, world.hello })
  world.say(failure('"id":1,', 504, "timeout"))
  actor:call("m", nil, world.note)
  world.pass(1)
  world.say(failure('"id":2,', 503, "busy"))
  same({}, world.take())
  world.pass(1)
  local again = world.take()
  same({ 3, 3, 4, "n1-4" }, { again[1].id, again[2].after, again[3].after, again[3].key })
  world.socket.on.close()
  again = world.accept()
  same({ "n1-0", "own", "n1-4" }, { again[1].key, again[2].key, again[3].key })
  world.say('{"id":1,"result":false}', '{"id":2,"result":null}', failure('"id":3,', 422, "refused"))
  same({ false, "nil", "refused" }, world.seen)
end

tests["has at most 32 unanswered calls to an actor"] = function()
  local world, actor = scripted()
  for _ = 1, 40 do actor:call "m" end
  same(32, #world.accept())
  world.say '{"id":1,"result":1}'
  same(1, #world.take())
end

tests["tells a call that did not run from one with an unknown outcome"] = function()
  local world, actor = scripted()
  actor:call("m", nil, world.note, { timeout = 1000 })
  actor:call("m", { text = ("x"):rep(1000) }, world.note)
  actor:call("m", nil, world.note, { key = "k", timeout = 2500 })
  actor:call("m", nil, world.note, { key = "l" })
  actor:view(world.note)
  world.accept()
  world.pass(1)
  world.socket.on.close()
  world.open()
  world.socket.on.close()
  world.say(failure("", 401, "unauthorized"))
  same({ "unreachable", "too_large", "unknown_outcome k", "unknown_outcome l", "unauthorized" }, world.seen)
end

tests["does not send a call again after half of its key's lifetime by the wall clock"] = function()
  local world, actor = scripted()
  actor:call("m", nil, world.note)
  world.accept()
  world.socket.on.close()
  local time = os.time
  rawset(os, "time", function() return time() + 300 end)
  local sent = world.accept()
  rawset(os, "time", time)
  same({ {}, { "unknown_outcome n1-0" } }, { sent, world.seen })
end

tests["sends heartbeats, and turns to the next gateway after silence and after repeated failures"] = function()
  local world, actor = scripted { url = { "ws://one.invalid", "ws://two.invalid" } }
  actor:call "m"
  world.accept()
  world.pass(4.9)
  same({ 1, 1 }, { world.socket.heartbeats, #world.sockets })
  world.pass(0.2)
  world.accept()
  for id = 1, 3 do
    world.say(failure(('"id":%d,'):format(id), 503, "partitioned"))
    world.pass(1)
  end
  same(1, #world.accept())
  local silent, failing, last = world.sockets[1], world.sockets[2], world.sockets[3]
  same({ true, true }, { silent.is_closed, failing.is_closed })
  same({ false, true }, { failing.url == silent.url, last.url == silent.url })
end

tests["reconnects after a failing send or a message that is not JSON, and ignores the old socket"] = function()
  local world, actor = scripted()
  actor:call("m", nil, world.note)
  world.accept()
  world.say "<html>"
  world.accept()
  world.sockets[1].on.message '{"id":1,"result":"stale"}'
  world.socket.send = error
  world.pass(2)
  world.accept()
  world.say '{"id":1,"result":"fresh"}'
  same({ 3, { "fresh" } }, { #world.sockets, world.seen })
end

tests["shares a watch, and reports a gap after the first view of a new socket"] = function()
  local world = scripted()
  local early = world.watch "b"
  same({ { watch = "a/b" } }, world.accept())
  world.say('{"actor":"a/b","view":null}', '{"actor":"a/b","view":1}', '{"actor":"a/b","event":"e","data":null}',
    '{"actor":"a/b","missed":true}', "{}", '{"actor":"a/b","unknown":1}')
  local late = world.watch "b"
  world.pass(0)
  world.say('{"actor":"a/b","error":{"code":"view_failed"}}', '{"actor":"a/b","view":2}')
  same({}, world.take())
  world.socket.on.close()
  world.accept()
  world.say('{"actor":"a/b","view":2}', failure('"actor":"a/b",', 503, "busy"))
  world.pass(2)
  same({ { watch = "a/b" } }, world.take())
  world.say('{"actor":"a/b","view":3}', failure('"actor":"a/b",', 403, "forbidden"), '{"actor":"a/b","view":4}')
  same({ "nil", 1, { "e" }, "missed", "view_failed", 2, "missed", 3, "missed", "forbidden" }, early)
  same({ 1, "view_failed", 2, "missed", 3, "missed", "forbidden" }, late)
end

tests["does not take the messages of an ended watch for those of the next"] = function()
  local world = scripted()
  local old, stop = world.watch(7.0)
  world.accept()
  stop()
  world.pass(0)
  local new = world.watch(7)
  world.pass(0)
  same({ { id = 1, unwatch = "a/7" }, { watch = "a/7" } }, world.take())
  world.say('{"actor":"a/7","view":1}', '{"id":1,"result":true}', '{"actor":"a/7","view":2}')
  same({ {}, { 2 } }, { old, new })
end

tests["waits for a token, renews it, and keeps a watch after a refused one"] = function()
  local token
  local world = scripted { token = function() return token end }
  local seen = world.watch "b"
  world.pass(1)
  same(0, #world.sockets)
  token = "old"
  world.open()
  world.say(failure("", 401, "unauthorized"))
  same({ { { watch = "a/b" } }, { "unauthorized" } }, { world.accept ',"expires_in":2', seen })
  token = "new"
  world.pass(1)
  same({ { token = "new" } }, world.take())
end

tests["continues after a failing callback, and fails its calls when it is closed"] = function()
  local world, actor, client = scripted()
  actor:call("m", nil, function() error "a bug" end)
  actor:view(world.note)
  actor:call("m", nil, world.note)
  world.accept()
  assert(not pcall(world.say, '{"id":1,"result":1}', failure('"id":2,', 404, "no_actor")))
  client:close()
  same({ { "nil", "unknown_outcome n1-2" }, true }, { world.seen, world.socket.is_closed })
end

tests["passes any UTF-8, and refuses other bytes and wrong arguments"] = function()
  local world, actor, client = scripted { on_error = error }
  local name = 'a"\\\n\1/ \195\169\226\130\172\240\159\152\128\244\143\191\191'
  client:actor("a", name):call("m", { text = name })
  local bad = { "\128", "\195", "\192\128", "\224\128\128", "\237\160\128", "\244\144\128\128", "\195\169\255" }
  for _, text in ipairs(bad) do assert(not pcall(client.actor, client, "a", text)) end
  if arg[1] ~= "phub.json" then -- which refuses such text itself
    actor:call("m", { text = "\255" }, world.note)
    world.pass(0)
    same({ "bad_request" }, world.seen)
  end
  local sent = world.accept()
  same({ 1, "a/" .. name .. "/m", name }, { #sent, sent[1].call, sent[1].args.text })
  for _, wrong in ipairs {
    function() client:actor("a", 1.5) end, function() client:actor("a/b", "c") end, function() actor:call "m/n" end,
    function() actor:call("m", 5) end, function() actor:watch { onView = print } end,
    function() scripted { url = "http://phub.invalid" } end, function() scripted { token = 5 } end,
    function() scripted { tokn = "t" } end, function() scripted { url = "ws://phub.invalid/_socket" } end,
  } do
    assert(select(2, pcall(wrong)):find "phub_client: .* expected")
  end
end

tests["ends the previous user's calls and views, and goes on watching as the next"] = function()
  local token = "e30.eyJzdWIiOiJhbm4ifQ.c2ln" -- ann
  local world, actor = scripted { token = function() return token end }
  local seen = world.watch "b"
  actor:call("m", nil, world.note)
  world.accept()
  token = "e30.eyJleHAiOjEsInN1YiI6ImFubiJ9.c2ln" -- ann, renewed
  world.say '{"actor":"a/b","view":1}'
  token = nil
  world.say '{"actor":"a/b","view":2}'
  same(true, world.socket.is_closed)
  actor:call("m", nil, world.note)
  token = "e30.eyJpc3MiOiJ4Iiwic3ViIjoiYW5uIn0.c2ln" -- ann of another issuer
  actor:call("m", nil, world.note)
  same({ 2, token }, { #world.accept(), world.hello.token })
  world.say('{"actor":"a/b","view":1}', '{"id":1,"result":"done"}')
  same({ { 1, 1, "missed" }, { "unknown_outcome n1-0", "user_changed", "done" } }, { seen, world.seen })
end

tests["neither calls nor watches as the previous user while the function token fails"] = function()
  local login = { token = "e30.eyJzdWIiOiJhbm4ifQ.c2ln" } -- ann
  local world, actor = scripted { token = function() return login.token end }
  local seen = world.watch "b"
  world.accept()
  login = nil
  actor:call("m", nil, world.note)
  pcall(world.say, '{"actor":"a/b","view":1}')
  same({ {}, {}, true }, { world.take(), seen, world.socket.is_closed })
  same(false, (pcall(world.pass, 2)))
  login = { token = "e30.eyJzdWIiOiJib2IifQ.c2ln" } -- bob
  same({ { { watch = "a/b" } }, { "user_changed" } }, { world.accept(), world.seen })
end

tests["takes the gateway's intervals, joins parts, and does not take its own pause for silence"] = function()
  local world = scripted()
  local seen = world.watch "b"
  same({ { liveness = 1 }, { watch = "a/b" } }, world.accept ',"liveness":null')
  world.say('{"liveness":{"heartbeat":10000,"ack":10000}}', '+{"actor":"a/b",')
  for _ = 1, 12 do world.pass(1) end
  same(1, world.socket.heartbeats)
  world.pass(20)
  world.say('+"view"', "=:1}")
  same({ 1 }, seen)
  world.pass(20)
  world.pass(20)
  same(true, world.sockets[1].is_closed)
end

tests["reports its state and a watch that keeps failing"] = function()
  local states = {}
  local world, _, client = scripted { timeout = 3000, on_state = function(state) table.insert(states, state) end }
  local seen = world.watch "b"
  for _ = 1, 4 do
    world.open()
    world.socket.on.close()
    client:update()
  end
  world.accept()
  world.say '{"actor":"a/b","view":1}'
  client:close()
  same({ { "connecting", "offline", "online", "idle" }, { "unreachable", 1 } }, { states, seen })
end

tests["is idle while nobody is signed in"] = function()
  local states, token = {}, nil
  local function note(state) table.insert(states, state) end
  local world = scripted { token = function() return token end, on_state = note }
  world.watch "b"
  world.pass(2)
  same({}, states)
  token = "t"
  world.accept()
  token = nil
  for _ = 1, 3 do world.pass(2) end
  same({ "connecting", "online", "connecting", "idle" }, states)
end

tests["sends other claims before the next watch, or within a second, but not a mere renewal"] = function()
  local north = "e30.eyJzdWIiOiJhbm4ifQ.c2ln"
  local token = north
  local world = scripted { token = function() return token end }
  local _, stop = world.watch "b"
  world.accept()
  token = "e30.eyJleHAiOjEsInN1YiI6ImFubiJ9.c2ln" -- with exp
  world.pass(1)
  same({}, world.take())
  token = "e30.eyJzdWIiOiJhbm4iLCJvcmciOjF9.c2ln" -- with org
  stop()
  local seen = world.watch "c"
  world.pass(0)
  same({ { id = 1, unwatch = "a/b" }, { token = token }, { watch = "a/c" } }, world.take())
  token = north
  world.pass(1)
  world.say(failure('"actor":"a/c",', 403, "forbidden")) -- for the second token
  same({ { { id = 2, unwatch = "a/c" }, { token = north }, { watch = "a/c" } }, {} }, { world.take(), seen })
end

tests["shows no view or event of earlier claims"] = function()
  local token = "e30.eyJzdWIiOiJhbm4ifQ.c2ln"
  local world = scripted { token = function() return token end }
  local seen = world.watch "b"
  world.accept()
  world.say '{"actor":"a/b","view":1}'
  token = "e30.eyJzdWIiOiJhbm4iLCJvcmciOjF9.c2ln" -- with org
  for _ = 1, 2 do world.say('{"actor":"a/b","view":2}', '{"actor":"a/b","event":"old"}') end
  same({ 1 }, seen)
  world.say('{"id":1,"result":true}', '{"ready":true,"max_bytes":1000,"nonce":"n"}', '{"actor":"a/b","view":2}')
  same({ 1, 2, "missed" }, seen)
end

tests["keeps its watches if a claim differs in every token"] = function()
  local answers = 0
  local function token()
    answers = answers + 1
    return ("e30.eyJzdWIiOiJhbm4iLCJvcmciOj%s9.c2ln"):format(answers % 2 == 0 and "F" or "J")
  end
  local world = scripted { token = token }
  local seen = world.watch "b"
  world.accept()
  for i = 1, 3 do world.say(('{"actor":"a/b","view":%d}'):format(i)) end
  same({ 1, 2, 3 }, seen)
end

tests["reopens a watch that began while a claim was changing, once that has settled"] = function()
  local TOKENS = { "e30.eyJzdWIiOiJhbm4iLCJvcmciOjF9.c2ln", "e30.eyJzdWIiOiJhbm4iLCJvcmciOjJ9.c2ln" } -- with org 1 and 2
  for _, last in ipairs(TOKENS) do
    local answers, settled = 0, nil
    local function token()
      answers = answers + 1
      return settled or TOKENS[answers % 2 + 1]
    end
    local world = scripted { token = token }
    world.watch "b"
    world.accept()
    local function ask_for_tokens(times)
      for _ = 1, times do
        world.say '{"actor":"a/b","view":1}'
        world.pass(1)
      end
    end
    ask_for_tokens(6)
    world.watch "c"
    world.pass(0)
    world.take()
    settled = last
    ask_for_tokens(3)
    local is_reopened = false
    for _, sent in ipairs(world.take()) do is_reopened = is_reopened or sent.unwatch == "a/c" end
    same(true, is_reopened)
  end
end

tests["keeps its watches if an unknown claim is the time"] = function()
  local time, real_time = 1800000000, os.time
  local function token() -- {"sub":"ann","t":180000000N}
    return ("e30.eyJzdWIiOiJhbm4iLCJ0IjoxODAwMDAwMDA%sfQ.c2ln"):format(("wxyz012345"):sub(time % 10 + 1):sub(1, 1))
  end
  rawset(os, "time", function() return time end)
  local world, reopened = scripted { token = token }, 0
  world.watch "b"
  world.accept()
  for _ = 1, 8 do
    time = time + 1
    for _ = 1, 2 do world.pass(1) end
    for _, sent in ipairs(world.take()) do reopened = reopened + (sent.unwatch and 1 or 0) end
  end
  rawset(os, "time", real_time)
  same(1, reopened)
end

tests["watches a reader through refusals, and sends no target that is too long"] = function()
  local world, actor = scripted()
  local function note_status(err) world.note(err.status) end
  for _, text in ipairs { "1&", ("x"):rep(1024) } do
    actor:watch { read = "page", args = { text = text, last = 2 }, on_view = world.note, on_error = note_status }
  end
  local target = "/a/b/page?last.json=2&text.json=%221%26%22"
  same({ { watch = target } }, world.accept())
  for _, rest in ipairs { '"view":1', '"error":{"code":"forbidden"}', '"error":{"code":"refused"}', '"view":1' } do
    world.say(('{"actor":"%s",%s}'):format(target, rest))
  end
  same({ 400, 1, 403, 422, 1 }, world.seen)
  for _, wrong in ipairs { { args = {} }, { read = 1 }, { read = "page", on_event = print } } do
    same(false, (pcall(actor.watch, actor, wrong)))
  end
end

tests["ends a queued call on time, with the last cause, and keeps the order of the others"] = function()
  local world, actor = scripted { on_state = function() end }
  for i = 1, 100 do actor:call("m", { i = i }, world.note, { timeout = i % 2 == 0 and 1000 or nil }) end
  world.pass(0)
  world.socket.on.close "no network"
  world.pass(0.9)
  same(0, #world.seen)
  world.pass(0.1)
  same({ 50, "unreachable" }, { #world.seen, world.seen[50] })
  local sent = world.accept()
  same({ 32, 1, 63 }, { #sent, sent[1].args.i, sent[32].args.i })
  world.say('{"id":1,"result":1}')
  same(65, world.take()[1].args.i)
end

-- The instructions of 100 frames in which nothing happens, after `fill` has made that many calls or watches.
local function idle_instructions(fill, count, is_online)
  local world, _, client = scripted { on_state = function() end }
  for i = 1, count do fill(client, i) end
  if is_online then world.accept() else world.pass(0) end
  local instructions = 0
  debug.sethook(function() instructions = instructions + 1 end, "", 1)
  for _ = 1, 100 do world.pass(0.001) end
  debug.sethook()
  return instructions
end

tests["does no work in an idle frame for its queued calls and its watches"] = function()
  if rawget(_G, "jit") then return end -- compiled code calls no hook
  for _, fill in ipairs {
    function(client) client:actor("a", "b"):call "m" end,
    function(client, i) client:actor("a", i):call "m" end,
    function(client, i) client:actor("a", i):watch {} end,
  } do
    for _, is_online in ipairs { false, true } do
      same(idle_instructions(fill, 50, is_online), idle_instructions(fill, 500, is_online))
    end
  end
end

rawset(math, "random", nil)
local count = 0
for name, test in pairs(tests) do
  local ok, err = xpcall(test, debug.traceback)
  if not ok then error(name .. ": " .. tostring(err), 0) end
  count = count + 1
end
print(count .. " passed")
