-- Each budget of a user, the shares of the gateway's limits, and turns.
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local testing = require "phub.testing"

local KIB, MIB = 1 << 10, 1 << 20
local as = gateway.as

local function start(options) return gateway.run { secret = gateway.SECRET, gateway = options } end

local function assert_busy(pattern, status, body, headers)
  assert.same({ 503, "busy", "1" }, { status, body.error.code, headers["retry-after"] })
  assert.matches(pattern, body.error.message)
end

--- Sends calls that wait until their actors are released. Returns the connections of those that were admitted.
local function block(node, sub, count, name_of, refusals)
  local connections = {}
  for i = 1, count do
    connections[node:connect():send("POST", "/probe/" .. name_of(i) .. "/block", nil, sub and as(sub))] = true
  end
  eventually(function()
    for connection in pairs(connections) do
      if connection:has_input() then
        assert.equal(503, (connection:response()))
        connections[connection], refusals = nil, refusals - 1
      end
    end
    return refusals == 0, refusals
  end, gateway.MS)
  return connections
end

describe("a user's budget", function()
  after_each(gateway.finish)

  it("bounds stored keys and replies, keeps every stored key, and is restored when the keys expire", function()
    local node = start "budgets = { key_bytes = 1 << 20 }, timeout = 3000"
    local function read(sub, key, lifetime)
      local headers = as(sub, key)
      headers["Phub-Key-Lifetime"] = lifetime
      return node:post("/probe/a/text", { bytes = 100 * KIB }, headers)
    end
    for key = 1, 11 do assert.equal(200, (read("ann", key))) end
    assert_busy("key_bytes", read("ann", 12))
    for _ = 1, 3 do assert.equal(200, (read("ann", 1))) end
    assert.equal(422, (node:post("/probe/a/who", nil, as("ann", 1))))
    assert.equal(200, (read("ann", nil)))
    for key = 1, 20 do
      assert.equal(200, (read("bob", key % 2)))
      assert.equal(200, (node:post("/probe/a/text", { bytes = 100 * KIB }, { ["Idempotency-Key"] = key })))
    end
    local key = 0
    repeat key = key + 1 until read("cid", key, 1) == 503
    eventually(function() return read("cid", key, 1) == 200 end, gateway.MS)
    assert_busy("key_bytes", read("ann", 12))
  end)

  it("counts the keys of refused and failed calls, and of actors that do not exist", function()
    local node = start "budgets = { key_bytes = 40000 }"
    for sub, request in pairs {
      ann = function() return "/probe/a/refuse", { reason = ("x"):rep(4 * KIB) } end,
      bob = function(i) return "/probe/missing" .. i .. "/refuse", { reason = "no" } end,
      cid = function(i) return "/probe/failing" .. i .. "/fail" end,
    } do
      local admitted = 0
      for i = 1, 12 do
        local path, body = request(i)
        if node:post(path, body, as(sub, i)) ~= 503 then admitted = admitted + 1 end
      end
      assert.is_true(admitted >= 5 and admitted <= 10, sub .. " " .. admitted)
    end
  end)

  it("bounds replies under keys that the gateway has counted, but the actor no longer stores", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = gateway.APP }
    cluster[1]:run(function()
      local settings = require "phub.app.gateway.settings"
      local configure = settings.configure
      function settings.configure() return configure { budgets = { key_bytes = MIB } } end
    end)
    local function count_admitted(bytes, lifetime)
      local admitted = 0
      for key = 1, 30 do
        local reply = cluster[1]:request { path = "/probe/a/text", json = { bytes = bytes }, user = "ann",
          headers = { ["Idempotency-Key"] = key, ["Phub-Key-Lifetime"] = lifetime } }
        if reply.status == 200 then admitted = admitted + 1 end
      end
      return admitted
    end
    assert.equal(30, count_admitted(1, 60))
    assert.equal(0, count_admitted(2, 3600)) -- key_reused, which stores nothing
    cluster:sleep(600000)
    local admitted = count_admitted(100 * KIB, 3600)
    assert.is_true(admitted >= 10 and admitted <= 12, admitted)
  end)

  it("is not used up by calls that time out after one large reply", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = gateway.APP }
    local function post(path, json, key)
      return cluster[1]:request { method = "POST", path = "/probe/" .. path, json = json, user = "ann",
        headers = { ["Idempotency-Key"] = key } }.status
    end
    assert.equal(200, post("a/who", nil, "first"))
    assert.equal(200, post("a/text", { bytes = 8 * MIB }))
    assert.equal(504, post "a/block")
    for key = 1, 10 do
      assert.equal(504, post("a/who", nil, "who" .. key))
      assert.equal(504, post("a/text", { bytes = 1 }, "text" .. key))
    end
    assert.equal(200, post("b/who", nil, "last"))
  end)

  it("bounds calls in progress, and their memory", function()
    local node = start "budgets = { calls = 3, call_bytes = 1 << 20 }, timeout = 60000"
    local blocked = block(node, "ann", 5, function() return "slow" end, 2)
    assert_busy("budget calls", node:get("/wallet/ann", as "ann"))
    local large = node:connect():send("POST", "/probe/slow/echo", { value = ("x"):rep(300 * KIB) }, as "bob")
    eventually(function() return node:post("/probe/a/who", nil, as "bob") == 503 end, gateway.MS)
    assert_busy("budget call_bytes", node:post("/probe/a/who", nil, as "bob"))
    assert.equal(200, (node:post("/probe/control/release", { name = "slow" }, as "cid")))
    blocked[large] = true
    for connection in pairs(blocked) do assert.equal(200, (connection:response())) end
    for _, sub in ipairs { "ann", "bob" } do assert.equal(200, (node:post("/probe/a/who", nil, as(sub)))) end
  end)

  it("bounds streams and watched actors", function()
    local node = start "budgets = { streams = 2, watches = 3 }"
    local first = node:watch("actor=probe/a", as "ann")
    node:watch("actor=probe/a", as "ann")
    assert_busy("budget streams", node:get("/_watch?actor=probe/a", as "ann"))
    node:watch("actor=probe/a&actor=probe/b&actor=probe/c", as "bob")
    assert_busy("budget watches", node:get("/_watch?actor=probe/d", as "bob"))
    for _ = 1, 5 do node:watch "actor=probe/a" end
    first:close()
    eventually(function() return node:get("/_watch?actor=probe/a", as "ann") == 200 end, gateway.MS)
  end)

  it("bounds unsent views, and a stream goes on with the latest states when there is room again", function()
    local node = start "budgets = { unsent_bytes = 1 << 20 }"
    for _, name in ipairs { "a", "b", "c" } do node:post("/probe/" .. name .. "/set", { to = 1000 }) end
    local unread = node:watch("actor=probe/a", as "ann")
    local waiting = node:watch("actor=probe/b&actor=probe/c", as "bob")
    for _, sub in ipairs { "ann", "bob" } do
      eventually(function() return node:get("/probe/none", as(sub)) == 503 end, gateway.MS)
    end
    assert_busy("unsent_bytes", node:post("/probe/a/who", nil, as "ann"))
    assert.equal(1000, node:watch("actor=probe/a", as "cid"):event().view.n)
    unread:close()
    eventually(function() return node:post("/probe/a/who", nil, as "ann") == 200 end, gateway.MS)
    for _, name in ipairs { "b", "c" } do node:post("/probe/" .. name .. "/set", { to = 1 }) end
    local latest = {}
    repeat
      local event = waiting:event()
      latest[event.actor] = event.view.n
    until latest["probe/b"] == 1 and latest["probe/c"] == 1
  end)

  it("bounds unsent responses", function()
    local node = start "budgets = { unsent_bytes = 1 << 20 }"
    local unread = node:connect():send("POST", "/probe/a/text", { bytes = 15 * MIB }, as "ann")
    assert.matches("200", unread:line())
    assert_busy("unsent_bytes", node:get("/probe/a", as "ann"))
    assert.equal(200, (node:get("/probe/a", as "bob")))
    unread:close()
    eventually(function() return node:get("/probe/a", as "ann") == 200 end, gateway.MS)
  end)

  it("is an option of gateway.start and of phub serve", function()
    local check = require "phub.gateway".check
    assert.is_true(check { budgets = { key_bytes = 1 << 40 } })
    for _, wrong in ipairs { 5, { streams = 0 }, { stream = 1 }, { calls = "1" } } do
      assert.equal("budgets", select(2, check { budgets = wrong }).key)
    end
    local node = gateway.serve(gateway.APP, { secret = gateway.SECRET, args = { "--budget", "streams=1" } })
    node:watch("actor=probe/a", as "ann")
    assert_busy("budget streams %(1%)", node:get("/_watch?actor=probe/a", as "ann"))
    for _, wrong in ipairs { "streams", "stream=1", "streams=many" } do
      local process = gateway.phub { "serve", gateway.APP, "--budget", wrong }
      assert.not_equal(0, process:wait(gateway.MS).code)
      assert.matches("--budget: ", process.errors, 1, true)
    end
  end)
end)

describe("users cannot use up", function()
  after_each(gateway.finish)

  it("the calls to one actor", function()
    local node = start "max_calls = 16, timeout = 60000"
    local function shared() return "shared" end
    block(node, "ann", 20, shared, 13)
    assert_busy("share of .* max_calls", node:post("/probe/shared/who", nil, as "ann"))
    block(node, "bob", 20, shared, 16)
    for i, sub in ipairs { "cid", "dan", "eve" } do block(node, sub, 5, shared, 2 + i) end
    block(node, nil, 5, shared, 3)
  end)

  it("the connections", function()
    local node = start "max_connections = 16"
    local function open_streams(sub)
      for count = 0, math.huge do
        local connection = node:connect()
        if connection:send("GET", "/_watch?actor=probe/a", nil, as(sub)):response() == 503 then
          connection:close()
          return count
        end
      end
    end
    for user, share in ipairs { 7, 4, 2, 1, 0 } do assert.equal(share, open_streams("user" .. user)) end
    assert.equal(200, (node:post "/vault/a/open"))
  end)

  it("the room for transfers, since a user who holds much of it loses a transfer first", function()
    local node = start ""
    local body = (" "):rep(MIB - 1)
    local function begin_upload(headers)
      headers["Content-Length"] = MIB
      return node:connect():send("POST", "/probe/a/who", body, headers)
    end
    local slow = begin_upload(as "bob")
    local greedy, ann = {}, as "ann"
    for i = 1, 100 do greedy[i] = begin_upload(ann) end
    assert.equal(503, (greedy[1]:response()))
    assert.equal(200, (slow:write " ":response()))
  end)
end)

describe("a user's turn", function()
  it("goes on from one request to the next, although the user holds nothing in between", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    local order = cluster[1]:run(function()
      local process = require "phub.process"
      local turns = require "phub.app.gateway.limits.turns"
      local budgets = require "phub.app.gateway.limits.budgets".new(nil, 128)
      local steps = {}
      process.spawn(function() steps[#steps + 1] = "other" end)
      for _ = 1, 4 do
        local lease <close> = budgets:lease "ann"
        turns.spend(lease.account, 3)
        steps[#steps + 1] = "ann"
      end
      return steps
    end)
    assert.same({ "ann", "ann", "other", "ann", "ann" }, order)
  end)
end)

-- The large requests arrive while the node is stopped, and the small ones are pipelined. Times are the node's CPU time, so
-- the result does not depend on how this machine schedules the client.
describe("a small call waits for only a few of another user's", function()
  local LARGE, SMALL = 30, 400
  after_each(gateway.finish)

  for what, request in pairs {
    bodies = { "POST", "/heavy/a/take", '{"value":[' .. ("{},"):rep(15000) .. "{}]}" },
    views = { "GET", "/heavy/a" },
    ["live views"] = { "GET", "/_watch?actor=heavy/a" },
  } do
    it("large " .. what, function()
      local node, bob = start "timeout = 60000", as "bob"
      node:post("/heavy/a/take", { value = 1 })
      local small, large = node:connect(), {}
      local function clock() return (select(2, small:send("POST", "/heavy/clock/clock", nil, bob):response())) end
      for i = 1, LARGE do large[i] = node:connect() end
      local began = clock()
      node.process:signal "stop"
      for _, connection in ipairs(large) do connection:send(request[1], request[2], request[3], as "ann") end
      for _ = 1, SMALL do small:send("POST", "/heavy/clock/clock", nil, bob) end
      node.process:signal "cont"
      local previous, longest = began, 0
      for _ = 1, SMALL do
        local _, now = small:response()
        previous, longest = now, math.max(longest, now - previous)
      end
      for _, connection in ipairs(large) do
        assert.is_string(connection:line())
        if what == "live views" then repeat until connection:line():find "^data: " end
      end
      local total = clock() - began
      assert.is_true(longest < total / 3, longest .. " of " .. total)
    end)
  end
end)
