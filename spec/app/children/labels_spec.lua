-- Labels beside the application layer.
local command = require "spec.support.simulated_command"
local once = require "spec.support.once"
local phub = require "phub"
local testing = require "phub.testing"

local EU, US = { group = "eu" }, { group = "us" }

local function add(id) return assert(phub.call("h", once.spec(id, { requires = EU }), { "add", 1 }, 30000)) end

it("an exactly_once child that waits for a node with its labels can be read and stopped", function()
  local cluster <close> = testing.cluster { nodes = 3, labels = { EU, US, US }, timeout = 120000, setup = function()
    assert(phub.start_link { hub_id = "h", storage = "postgresql:///test" })
  end }
  cluster:settle()
  cluster[2]:run(add, "stopped")
  cluster[2]:run(add, "kept")
  cluster[1]:stop()
  cluster:settle()
  assert.matches('"n": ?1', (select(2, command(cluster[2], { "state", "get", "kept" }))))
  cluster[2]:run(function() assert(phub.stop_child("h", "stopped", { awaitable = true }):await():format()) end)
  cluster[1]:start()
  assert.equal(2, cluster[2]:run(add, "kept"))
  assert.is_nil((cluster[2]:run(phub.child_lookup, "h", "stopped")))
end)
