require "phub" -- which gives errors their text
local folders = require "spec.support.folders"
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

describe("the command, at a node of 0.5.0,", function()
  local link = { node = "old@host" }
  local answers = { plan = { hub = "actors", nodes = { link.node } }, hubs = { actors = { has_directory = true } } }
  function link.ask(_, question) return assert(answers[question[2]], "the command has gone on") end

  it("restores nothing, since that node would overlook sealed keys", function()
    local _, err = require "phub.backup.client.session".open(link)
    assert.matches("older than 0.6.0", err.message)
  end)

  it("takes no point for an archive, and says why", function()
    local open = stub(require "phub.command.base.link", "open", link)
    local complain = stub(require "phub.command.base.print", "complain")
    finally(function()
      open:revert()
      complain:revert()
      folders.remove()
    end)
    assert.equal(1, require "phub.command.archive.archiver"({ archive = folders.new() }, link, 0))
    assert.matches("old@host runs a phub older than 0.6.0", tostring(complain.calls[1].refs[1]))
  end)
end)
