require "phub" -- which gives errors their text
local stub = require "luassert.stub"
local testing = require "phub.testing"

describe("phub status", function()
  it("names a node that a hub refuses for its release", function()
    local function setup() assert(require "phub".start_link { hub_id = "h" }) end
    local cluster <close> = testing.cluster { nodes = 2, setup = setup }
    local problems = cluster[1]:run(function(old)
      local core = require "phub.core"
      local hub_stats = core.hub_stats
      function core.hub_stats(hub)
        local stats = hub_stats(hub)
        table.insert(stats.outdated_nodes, old)
        return stats
      end
      return (require "phub.inspect.problems".all({}, 1000))
    end, cluster[2].name)
    assert.equal(1, #problems)
    assert.matches("^n2@%S+ is refused: its release of phub is too old", problems[1].text)
  end)
end)

describe("the command, at a node that is too old,", function()
  local REFUSAL = " runs a phub older than 0.10.0; upgrade it, or use its own command"
  local function answering(answer) return { node = "old@host", ask = function() return answer end } end

  it("shows no status, unlike at later releases", function()
    local complain = stub(require "phub.command.base.print", "complain")
    finally(function() complain:revert() end)
    assert.equal(1, require "phub.command.status".run({}, answering { node = "old@host", version = "0.9.0" }))
    assert.matches("old@host" .. REFUSAL, complain.calls[1].refs[1], 1, true)
    for _, version in ipairs { "0.10.0", "0.11.1", "1.0.0" } do
      assert.truthy(require "phub.command.base.link".read_status(answering { version = version }, 0))
    end
  end)
end)
