-- Readers that take long: one user's share of them, and their timeout.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.support.gateway"
local testing = require "phub.testing"

local APP = [[
  local phub = require "phub"
  local Gate = phub.actor("gate", {
    reads = { "pass", "begun" }, public = { pass = "", begun = "", open = "" }, allow = function() return true end,
  })
  local is_open, begun = false, 0
  function Gate.pass()
    begun = begun + 1
    while not is_open do phub.process.sleep(5) end
  end
  function Gate.begun() return begun end
  function Gate.open() is_open = true end ]]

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

  it("get 503 at the timeout, since they have no unknown outcome", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = function()
      assert(load(APP))()
      require "phub.actor".start()
    end }
    local reply = cluster[1]:request { path = "/gate/a/pass", user = { sub = "ann" } }
    assert.same({ 503, "timeout" }, { reply.status, reply.json.error.code })
  end)
end)
