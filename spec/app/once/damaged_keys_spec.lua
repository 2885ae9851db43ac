-- How long a node reports damaged keys. sealed_storage_spec.lua tests how it finds them.
local core = require "phub.core"
local damaged_keys = require "phub.internal.damaged_keys"
local phub = require "phub"
local testing = require "phub.testing"

describe("a finding of damaged keys", function()
  it("outlasts a backup that began earlier, and expires after 25 hours", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = function()
      _G.assert(phub.start_link { hub_id = "h", storage = "postgresql:///keys" })
    end }
    local function children() return damaged_keys.children "h" end
    cluster[1]:run(function()
      damaged_keys.add("h", "before")
      local instant = core.wall() // 1000
      core.sleep(2000)
      damaged_keys.add("h", "during")
      damaged_keys.clear("h", instant)
    end)
    cluster:sleep(24 * 3600000)
    assert.same({ "during" }, cluster[1]:run(children))
    cluster:sleep(2 * 3600000)
    assert.same({}, cluster[1]:run(children))
  end)
end)
