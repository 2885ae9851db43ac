-- Children with exactly_once in a hub with a database.

local fixture = assert(loadfile("spec/database/database_fixture.lua", "t", _ENV))()
local spec = fixture.spec
local stop = fixture.stop
local call = fixture.call
local listed = fixture.listed
local cluster_of = fixture.cluster_of

-- ---- On the nodes ------------------------------------------------------------------------------

-- ---- In the spec -------------------------------------------------------------------------------

describe("a hub with a database", function()
  for _, has_code in ipairs { true, false } do
    it(("stops a sleeper with exactly_once %s its code"):format(has_code and "by waking" or "without"), function()
      local cluster <close> = cluster_of(2)
      cluster[1]:run(call, spec("c", { exactly_once = true, sleep_after = 1000 }), "add")
      cluster:sleep(3000)
      assert.same({}, cluster[1]:run(listed))
      for _, node in ipairs(cluster) do
        node:run(function() package.loaded.alarm = has_code and package.loaded.alarm or nil end)
      end
      assert.equal("ok", cluster[1]:run(stop, "c"))
      assert.equal("no_child", cluster[2]:run(call, "c", "add"))
    end)
  end
end)
