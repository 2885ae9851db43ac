-- The list of problems, and the other ways in which a node says what is wrong.
local testing = require "phub.testing"
local operated = require "spec.support.operated"

local serve, problems = operated.serve, operated.problems

local function why(id) return require "phub.inspect.why".text(require "phub.inspect.answers".why(id)[1]) end

describe("the list of problems", function()
  it("shows a hub that waits for its founders, which are needed together only once", function()
    local cluster <close> = testing.cluster { nodes = 2, timeout = 200000 }
    local options = { quorum = 2, founding_size = 3 }
    for _, node in ipairs(cluster) do assert(node:run(serve, options)) end
    cluster:sleep(60000)
    assert.matches("needs 3 members to found its cluster, and has 2$", problems(cluster[1]).founding.text)
    assert.matches("waits for 3 members", cluster[1]:run(why, "p1"))
    assert(cluster:add():run(serve, options))
    operated.await_success(cluster[3])
    cluster[3]:kill()
    operated.deposit(cluster[1], 1, 1)
  end)
end)
