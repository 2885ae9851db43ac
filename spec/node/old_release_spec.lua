local testing = require "phub.testing"

describe("phub status", function()
  it("names a node of 0.5.0 as too old, instead of listing the problems of that node's own cluster", function()
    local cluster <close> = testing.cluster { nodes = 2 }
    cluster[2]:run(function()
      require "phub.inspect.problems".report = function()
        return { problems = {}, errors = {}, has_hub = true, obstacle = "hub h has no quorum" }
      end
    end)
    local problems = cluster[1]:run(function() return (require "phub.inspect.problems".all({}, 1000)) end)
    assert.equal(1, #problems)
    assert.matches("^n2@%S+ is refused: its release of phub is too old", problems[1].text)
  end)
end)

describe("a backup of PostgreSQL", function()
  it("is refused to the command of 0.5.0, which names no format", function()
    local _, err = require "phub.backup.node.postgres".steps.begin_backup { hub = "actors" }
    assert.matches("older than 0.6.0", err.message)
  end)
end)
