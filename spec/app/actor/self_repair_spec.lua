-- What a cluster can rely on once a node has repaired its damaged files.
local damaged = require "spec.app.support.damaged"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local SEED = require "spec.support.seed"

describe("a repaired node", function()
  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  for absent = 2, 3 do
    it(("serves all actors after a crash from which node %d does not return"):format(absent), function()
      local world <close> = damaged.cluster(3, SEED)
      local cluster = world.cluster
      local sleepers = {}
      for i = 1, 30 do sleepers[i] = 2 * i end
      assert.same({}, world:add(1, sleepers, 20))
      world:crash(3)
      cluster:sleep(5000)
      assert.same({}, world:add(1, sleepers, 3))
      cluster:sleep(5000)
      for node = 1, 2 do world:crash(node) end
      world:sql(1, "UPDATE parts SET bundle = zeroblob(length(bundle)) WHERE child IN " ..
        "(SELECT number FROM children WHERE CAST(id AS TEXT) GLOB 'even:*')")
      for node = 1, 2 do cluster[node]:start() end
      cluster:sleep(8000)
      for _, name in ipairs(folders.names(world:path(3, ""))) do assert(os.remove(world:path(3, name))) end
      cluster[3]:start()
      world:await_repair()
      cluster:sleep(10000)
      for node = 1, 3 do world:crash(node) end
      for node = 1, 3 do
        if node ~= absent then cluster[node]:start() end
      end
      cluster:sleep(10000)
      assert.same({}, world:add(1, sleepers, 1))
      assert.is_false(world:has_reported_loss())
    end)
  end
end)
