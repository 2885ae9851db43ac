-- The wait for the nodes of `join` before the first state is saved.
local testing = require "phub.testing"

local function cluster_without_third_node()
  local join = {}
  local cluster = testing.cluster { nodes = 0, timeout = 200000, node = { join = join } }
  for i = 1, 3 do join[i] = ("n%d@seed%d"):format(i, cluster.seed) end
  for _ = 1, 2 do cluster:add():run(function() require "spec.support.purse".start_hub(2) end) end
  return cluster
end

describe("while a node that `join` names is absent", function()
  local calls = {
    ["starts a durable child"] = function() return require "spec.support.purse".call("p", 1, 9000) end,
    ["makes a plain child save"] = function()
      local spec = { id = "k", start = { "spec.support.keeper", "start_late" } }
      return require "phub".call("h", spec, "add", 9000)
    end,
  }
  for name, call in pairs(calls) do
    it("the founding does not use up the timeout of a call that " .. name, function()
      local cluster <close> = cluster_without_third_node()
      assert.equal(1, (cluster[2]:run(call)))
      assert.matches("founded, although nodes that `join` names have not answered", cluster:log(), 1, true)
    end)
  end

  it("calls to another hub time out as usual", function()
    local cluster <close> = cluster_without_third_node()
    local code, ms = cluster[2]:run(function()
      local phub = require "phub"
      package.loaded.mute = { start = function() return phub.process.spawn_link(phub.process.sleep, math.huge) end }
      phub.process.spawn(require "spec.support.purse".call, "p", 1)
      assert(phub.start_link { hub_id = "other" })
      phub.process.sleep(8000)
      assert(phub.start_child("other", { id = "m", start = { "mute", "start" } }, { awaitable = true })):await()
      local began = phub.process.now()
      local _, err = phub.call("other", "m", 1, 100)
      return err.code, phub.process.now() - began
    end)
    assert.equal("timeout", code)
    assert.near(100, ms, 1)
  end)
end)
