-- A restore of actors beside a node of an old release.
require "phub" -- which gives errors their text
local folders = require "spec.support.folders"
local testing = require "phub.testing"

describe("a restore", function()
  after_each(folders.remove)

  it("is not planned beside a node of 0.7.0, which cannot store a mark, although a backup is", function()
    local folder = folders.new()
    local function setup()
      local storage = folder .. "/" .. require "phub".node.self():match "%d+"
      require "phub.actor".start { cluster_size = 2, storage = storage }
    end
    local cluster <close> = testing.cluster { nodes = 2, setup = setup }
    cluster:settle()
    local function plan(is_backup)
      local ask = require "phub.peer.ask"
      local all = ask.all
      function ask.all(...)
        local answers, silent = all(...)
        for node, hubs in pairs(answers) do hubs.actors.marks_restores = node:find "^n1@" and true end
        return answers, silent
      end
      local made, err = require "phub.backup.node.plan"(nil, is_backup)
      return made and #made.nodes or err.message
    end
    assert.matches("^n2@%S+ runs a phub older than 0.9.0", cluster[1]:run(plan, false))
    assert.equal(2, cluster[1]:run(plan, true))
  end)
end)
