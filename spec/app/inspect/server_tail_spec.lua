-- `phub tail` for servers with exactly_once, and beside actors.
local phub = require "phub"
local phub_command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local fixture = assert(loadfile("spec/inspect/server_tail_fixture.lua", "t", _ENV))()
local rooms = fixture.rooms
local tail = fixture.tail
local it_shows_callbacks = fixture.it_shows_callbacks
local it_runs_no_metamethod = fixture.it_runs_no_metamethod

describe("phub tail of a plain server", function()
  it_shows_callbacks("once", { durable = true, exactly_once = true })

  it("shows the actors of a node that defines their type after it has joined", function()
    local cluster <close> = testing.cluster { nodes = 2, setup = function()
      phub.process.sleep(200)
      local Counter = phub.actor("counter", { state = {} })
      function Counter.touch() return phub.node.self() end
      assert(phub.actor.start {})
    end }
    cluster[2]:stop()
    local read = tail(cluster[1], "counter")
    cluster[2]:start()
    cluster:sleep(50) -- the new node is asked every 20 ms
    cluster[2]:run(function()
      for i = 1, 20 do assert(phub.actor("counter")(tostring(i)):touch()) end
    end)
    local nodes = {}
    for i, line in ipairs(read()) do nodes[i] = line.node end
    assert.equal(20, #nodes)
    assert.matches(cluster[2].name, table.concat(nodes), 1, true)
  end)

  it_runs_no_metamethod("once", { durable = true, exactly_once = true })

  it("names the cause of a refusal, which is not the release", function()
    local cluster <close> = rooms(2)
    cluster[2]:run(function() phub.process.register("plain", phub.process.spawn(phub.process.receive)) end)
    local function refusal(...) return table.concat({ phub_command(cluster[1], { ... }) }, " ") end
    assert.matches("^1 .*plain is no gen_server", refusal("tail", "plain"))
    assert.matches("^1 .*no child or process has that name\n$", refusal("tail", "nobody"))
    assert.matches("^1 .*no node runs actors", refusal "tail")
    assert.matches("^1 .*runs no actors\n$", refusal("history", "room:1"))
  end)
end)
