-- Readers behind a gateway: one user's share of those that take long, their timeout, and their results as JSON.
-- quick: live queries
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local testing = require "phub.testing"
local websocket = require "spec.app.support.websocket"

local APP = [[
  local phub = require "phub"
  local Gate = phub.actor("gate", {
    reads = { "pass", "begun", "status" }, public = { pass = "", begun = "", status = "", open = "" },
    allow = function() return true end,
  })
  local is_open, begun = false, 0
  function Gate.pass()
    begun = begun + 1
    while not is_open do phub.process.sleep(5) end
  end
  function Gate.begun() return begun end
  function Gate.status() return { begun = begun } end
  function Gate.open() is_open = true end ]]

local STATUSES = {
  list = 200, text = 200, empty_object = 200, labelled = 200, error = 200, large = 200, deep = 200, self = 200,
  too_deep = 500, object = 500, pid = 500, not_utf8 = 200, not_finite = 500,
}

local function serve_results()
  local phub = require "phub"
  local function nested(levels) return levels > 0 and { nested(levels - 1) } or 1 end
  local large = {}
  for i = 1, 5000 do large[i] = i / 4 end
  local results = {
    list = { { n = 1 }, "two" },
    text = '{"looks": "like JSON"}',
    empty_object = { phub.json.object() },
    labelled = setmetatable({ 1 }, { __jsontype = "array" }),
    error = { require "phub.internal.error".new("exit", "has failed", { reason = "a secret" }) },
    large = large,
    deep = nested(63),
    too_deep = nested(64),
    object = { setmetatable({ secret = 1 }, { __index = {} }) },
    pid = { phub.process.self() },
    not_utf8 = { "\255" },
    not_finite = { math.huge },
  }
  local Shelf = phub.actor("shelf", {
    state = { n = 1 }, reads = { "reader" }, public = { reader = "kind: string", method = "kind: string" },
  })
  function Shelf:reader(kind) return results[kind] or self end
  Shelf.method = Shelf.reader
  phub.actor.start { cluster_size = 2, storage = "postgresql://simulated" }
end

describe("readers behind a gateway", function()
  after_each(function()
    gateway.finish()
    folders.remove()
  end)

  it("run eight at a time for one user, beside those of others", function()
    local file, connections = folders.new() .. "/gate.lua", {}
    folders.write(file, APP)
    local node = gateway.serve(file, { secret = gateway.SECRET })
    for i = 1, 20 do connections[i] = node:connect():send("GET", "/gate/" .. i .. "/pass", nil, gateway.as "ann") end
    local function begun() return (select(2, node:get("/gate/a/begun", gateway.as "bob"))) end
    eventually(function() return begun() >= 8 end, gateway.MS)
    assert.equal(8, begun())
    node:post "/gate/a/open"
    for _, connection in ipairs(connections) do assert.equal(200, (connection:response())) end
    assert.equal(20, begun())
  end)

  it("answer with a table over a WebSocket too", function()
    local file = folders.new() .. "/gate.lua"
    folders.write(file, APP)
    local client = websocket.open(gateway.serve(file, { secret = gateway.SECRET }), "ann")
    assert.same({ result = { begun = 0 } }, client:ask { call = "gate/a/status" })
  end)

  it("answer as methods do, whether the actor's node or the gateway writes the JSON", function()
    local cluster <close> = testing.cluster { nodes = 2, setup = serve_results }
    cluster[1]:run(function() require "phub.actor" "shelf" "awake":method "list" end)
    for kind, status in pairs(STATUSES) do
      local expected = cluster[1]:request { path = "/shelf/awake/method", json = { kind = kind }, backend = true }
      assert.equal(status, expected.status, kind)
      for _, path in ipairs { "/shelf/awake/reader?kind=", "/shelf/absent/reader?kind=" } do
        for i = 1, 2 do
          local reply = cluster[i]:request { path = path .. kind, backend = true }
          assert.equal(status, reply.status, kind)
          if status == 200 then assert.equal(expected.body, reply.body, kind) end
        end
      end
    end
    local function read_in_lua() return require "phub.actor" "shelf" "awake":reader "list" end
    assert.same({ { n = 1 }, "two" }, cluster[2]:run(read_in_lua))
  end)

  it("get 503 at the timeout, since they have no unknown outcome", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = function()
      assert(load(APP))()
      require "phub.actor".start()
    end }
    local reply = cluster[1]:request { path = "/gate/a/pass", user = { sub = "ann" } }
    assert.same({ 503, "timeout" }, { reply.status, reply.json.error.code })
  end)

  it("leave nothing to the next call of a WebSocket when they are killed at the timeout", function()
    local file = folders.new() .. "/gate.lua"
    folders.write(file, APP)
    local node = gateway.run { app = file, secret = gateway.SECRET, gateway = "timeout = 1000" }
    local client = websocket.open(node, "ann")
    local answer = client:send({ id = 1, call = "gate/a/pass" }, { call = "gate/a/open" }):next()
    assert.same({ 1, 503, "timeout" }, { answer.id, answer.status, answer.error.code })
    client.id = 1
    eventually(function() return client:ask { call = "gate/a/pass" }.status == nil end, gateway.MS)
  end)
end)
