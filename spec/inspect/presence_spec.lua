-- What commands learn of other nodes than the one that they ask.
local phub = require "phub"
local simulated_command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local function start_hub(id) assert(phub.start_link { hub_id = id }) end

local function read_states(...)
  local seen, states = {}, {}
  for _, name in ipairs { ... } do seen[name] = "up" end
  for name, node in pairs(require "phub.inspect.presence".all(seen, 700).nodes) do states[name] = node.state end
  return states
end

describe("the presence of nodes", function()
  it("tells a lost node from one that has left, also without a common hub, until it is forgotten", function()
    local cluster <close> = testing.cluster { nodes = 3 }
    local one, two, three = cluster[1].name, cluster[2].name, cluster[3].name
    local function states() return cluster[1]:run(read_states, one, two, three) end
    assert.same({ [one] = "up", [two] = "up", [three] = "up" }, states())
    cluster[2]:kill()
    cluster[3]:stop()
    cluster:sleep(60000)
    assert.same({ [one] = "up", [two] = "lost" }, states())
    cluster[1]:run(function(name) assert(phub.node.forget(name)) end, two)
    assert.same({ [one] = "up" }, states())
    assert.equal("gone", cluster[1]:run(read_states, "earlier@host")["earlier@host"])
  end)

  it("is asked of each node without the names of those that are up", function()
    local cluster <close> = testing.cluster { nodes = 3 }
    cluster[2]:run(function()
      local presence = require "phub.inspect.presence"
      local here = presence.here
      function presence.here(seen)
        presence.asked = seen
        return here(seen)
      end
    end)
    cluster[1]:run(read_states, cluster[1].name, cluster[2].name, cluster[3].name, "earlier@host")
    local asked = cluster[2]:run(function() return require "phub.inspect.presence".asked end)
    assert.same({ ["earlier@host"] = "up" }, asked)
  end)
end)

describe("phub status", function()
  it("lists the hubs that only other nodes run", function()
    local cluster <close> = testing.cluster { nodes = 2 }
    cluster[1]:run(start_hub, "yard")
    cluster[2]:run(start_hub, "rooms")
    cluster[2]:run(function() require "spec.support.inspected".open "hall" end)
    cluster:settle()
    local _, text = simulated_command(cluster[1], { "status" })
    assert.matches("\nrooms +all +1 .*\nyard +all +0 ", text)
  end)
end)
