-- extra: keeps real nodes under heavy load
-- A greedy user of each kind beside an ordinary one, under a cap on memory. The budgets are about a tenth of the defaults.
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local MIB = 1 << 20
local IS_SANITIZED = os.getenv "LD_PRELOAD" ~= nil -- a sanitizer reserves terabytes, and keeps freed memory
local CAP, ROUNDS = 320 * MIB, 4
local OPTIONS = [[timeout = 10000, budgets = {
  calls = 32, call_bytes = 10 << 20, key_bytes = 8 << 20, streams = 32, watches = 500, unsent_bytes = 4 << 20 }]]
local BODY = '{"value":[' .. ("{},"):rep(30000) .. "{}]}"

local function resident(node, field)
  return folders.read(("/proc/%d/status"):format(node.process.pid)):match((field or "VmRSS") .. ":%s*(%d+)") * 1024
end

local function short_key(sub, key)
  local headers = gateway.as(sub, key)
  headers["Phub-Key-Lifetime"] = 1
  return headers
end

local function watch_many(i)
  local query = {}
  for j = 1, 100 do query[j] = ("actor=probe/w%d-%d"):format(i, j) end
  return "GET", "/_watch?" .. table.concat(query, "&")
end

-- The requests of each user in one round. No response is read. Without budgets, the keys alone would exceed the cap.
local GREEDY = {
  keys = { 50, function(i) return "POST", "/probe/document/text", { bytes = 2 * MIB }, short_key("keys", i) end },
  streams = { 30, function() return "GET", "/_watch?actor=probe/large" end },
  watches = { 3, watch_many },
  views = { 30, function() return "GET", "/probe/huge" end }, -- larger than the kernel's buffers
  calls = { 30, function(i) return "POST", "/probe/slow" .. i % 4 .. "/block" end },
  bodies = { 10, function() return "POST", "/probe/slow0/echo", BODY end },
}

local function send_round(node, round, connections)
  for sub, user in pairs(GREEDY) do
    for i = 1, user[1] do
      local method, path, body, headers = user[2](round * user[1] + i)
      connections[node:connect():send(method, path, body, headers or gateway.as(sub))] = sub
    end
  end
end

local function await_refusals(connections)
  local unread, refused = {}, {}
  for connection in pairs(connections) do unread[connection] = true end
  eventually(function()
    for connection in pairs(unread) do
      if connection:has_input() then
        unread[connection] = nil
        if connection:line():find " 503 " then refused[connections[connection]] = true end
      end
    end
    for sub in pairs(GREEDY) do
      if not refused[sub] then return false, sub .. " has met no budget" end
    end
    return true
  end, gateway.MS)
end

describe("beside greedy users", function()
  teardown(gateway.finish)

  it("an ordinary user's calls and views all succeed, and the node's memory returns to its base", function()
    local within = not IS_SANITIZED and { "prlimit", "--data=" .. CAP } or nil
    local node = gateway.run { secret = gateway.SECRET, gateway = OPTIONS, within = within }
    local function heap() return (select(2, node:post "/heavy/a/heap")) end
    node:post("/probe/large/set", { to = 1000 })
    node:post("/probe/huge/set", { to = 6000 })
    node:connect():send("POST", "/probe/document/text", { bytes = 2 * MIB }, short_key("keys", 0)):line()
    local ann = gateway.as "ann"
    local stream = node:watch("actor=wallet/ann", ann)
    assert.is_nil(stream:event().view)
    local base_heap, base_resident, connections = heap(), resident(node), {}

    for round = 1, ROUNDS do
      send_round(node, round, connections)
      assert.equal(round, (select(2, node:post("/wallet/ann/deposit", { amount = 1 }, gateway.as("ann", round)))))
      assert.equal(round, stream:event().view.balance)
      assert.equal(round, select(2, node:get("/wallet/ann", ann)).balance)
      assert.equal(200, (node:post("/probe/document/who", nil, ann)))
      local large <close> = node:watch("actor=probe/large", ann)
      assert.is_true(#large.socket:receive(MIB) == MIB)
    end
    await_refusals(connections)

    for connection in pairs(connections) do connection:close() end
    for i = 0, 3 do node:post("/probe/control/release", { name = "slow" .. i }) end
    eventually(function()
      local grown = resident(node) - base_resident
      return IS_SANITIZED or grown < (resident(node, "VmHWM") - base_resident) / 3, grown
    end, gateway.MS)
    eventually(function()
      uv.sleep(250) -- each check collects the garbage
      local grown = heap() - base_heap
      return grown < 2 * MIB, grown
    end, gateway.MS)
    assert.matches("\nphub_gateway_streams 1\n.*\nphub_gateway_watched_actors 1\n", node:metrics())
    assert.is_nil(node.process.errors:match "phub error.*")
  end)
end)
