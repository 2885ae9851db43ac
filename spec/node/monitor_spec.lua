local phub = require "phub"
local testing = require "phub.testing"

-- Two nodes go down together. The monitor's function links to a process that ends with this reason, and waits.
local function count_events(reason)
  local cluster <close> = testing.cluster { nodes = 3 }
  cluster[1]:run(function(exit_reason)
    _G.events = 0
    phub.node.monitor(function()
      _G.events = _G.events + 1
      phub.process.spawn_link(function()
        phub.process.sleep(100)
        if exit_reason then error(exit_reason) end
      end)
      phub.process.sleep(200)
    end)
  end, reason)
  cluster[2]:kill()
  cluster[3]:kill()
  cluster:sleep(30000)
  return cluster[1]:run(function() return _G.events end), cluster:log()
end

describe("node.monitor", function()
  it("passes on the events that arrive while its function waits", function()
    local count, log = count_events(nil)
    assert.equal(2, count)
    assert.not_matches("node.monitor:", log, 1, true)
  end)

  it("does so too if an exit signal ends the function, and logs that", function()
    local count, log = count_events "the pager is broken"
    assert.equal(2, count)
    assert.matches("node%.monitor: [^\n]*the pager is broken", log)
  end)
end)
