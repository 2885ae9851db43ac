-- What the results of a server's callbacks mean, in each kind of child.
local phub = require "phub"
local testing = require "phub.testing"

local fixture = assert(loadfile("spec/process/server_results_fixture.lua", "t", _ENV))()
local describe_kind = fixture.describe_kind

describe_kind "plain"
describe_kind "durable"

describe("alter_handover_state", function()
  -- Returns the state of a durable child that has restarted, and the log.
  local function restored(saved, alter)
    local cluster <close> = testing.cluster { nodes = 1 }
    local state = cluster[1]:run(function()
      local box = { init = function() return {} end, alter_handover_state = assert(load(alter)) }
      function box.start() return phub.gen_server.start_link(box) end
      function box.prepare_handover_state() return saved end
      function box.handle_call(own, fails) return assert(not fails) and own end
      package.loaded.box = box
      assert(phub.start_link { hub_id = "h", storage = "postgresql://simulated/db" })
      local spec = { id = "a", start = { "box", "start" }, durable = true }
      assert(phub.call("h", spec, false))
      assert(not phub.call("h", spec, true))
      return assert(phub.call("h", spec, false))
    end)
    return state, tostring(cluster:log())
  end

  it("replaces a table only by a table", function()
    local ALTER = "local state, saved = ... state.saved = saved return "
    assert.same({ saved = { 1 } }, (restored({ 1 }, ALTER .. "require 'phub'.topic.subscribe 'news'")))
    local state, log = restored(5, ALTER .. "'done'")
    assert.same({ saved = 5 }, state)
    assert.matches("alter_handover_state has returned a string in the place of a new state", log)
  end)

  it("may pass on a saved state that is no table", function()
    assert.equal("closed", (restored("closed", "return (select(2, ...))")))
  end)
end)
