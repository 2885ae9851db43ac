-- What only clusters store, as earlier releases have written it.
local core = require "phub.core"
local folders = require "spec.support.folders"
local simulated_command = require "spec.support.simulated_command"
local tickets = require "spec.app.support.tickets"

local SAMPLES = "spec/app/samples/cluster-%s/%s/%d.db"
local sample = dofile "spec/app/samples/cluster-0.9.0/init.lua"

-- Only the first `kept` nodes get their directories; by default all.
local function open(release, name, size, kept)
  local folder = folders.new()
  for n = 1, kept or size do
    assert(core.make_storage_directory(folder .. "/" .. n))
    folders.write(("%s/%d/hub.db"):format(folder, n), folders.read(SAMPLES:format(release, name, n)))
  end
  return sample.cluster(folder, size)
end

local function assert_no_damage(cluster) assert.is_nil(cluster:log():match "[^\n]*damage[^\n]*") end

for _, release in ipairs { "0.7.0", "0.8.0", "0.9.0" } do
  describe("the directories of " .. release, function()
    after_each(folders.remove)

    it("keep a standing cache, and the replies of its actor", function()
      local cluster <close> = open(release, "caches", 3)
      local bytes = {}
      for n = 1, 3 do -- each runs alone, so no other node can have filled its cache
        bytes[n] = cluster:add():run(function() return core.hub_caches "actors".bytes end)
        cluster[n]:kill()
      end
      assert.same({ 0, 0 }, { bytes[1], bytes[3] })
      assert.is_true(bytes[2] > sample.REPLIES * sample.REPLY_BYTES)

      for n = 1, 2 do cluster[n]:start() end
      local replies = cluster[2]:run(tickets.sell_range, "main", 1, sample.REPLIES, { padding = sample.REPLY_BYTES })
      for n = 1, sample.REPLIES do
        assert.equal(("<k%d is ticket %d>"):format(n, n) .. ("."):rep(sample.REPLY_BYTES), replies[n])
      end
      assert.equal(sample.REPLIES, cluster[2]:run(tickets.count, "main"))
      assert_no_damage(cluster)
    end)

    it("keep the horizons of two absent importers, so only the older actors wait for these", function()
      local cluster <close> = open(release, "horizons", 5)
      for _ = 1, 3 do cluster:add() end
      assert.equal("<k1 is ticket 1>", cluster[1]:run(tickets.sell, "new", "k1"))

      local waiting = 0
      for name = 1, sample.BOOTHS do
        local reply = cluster[1]:run(tickets.sell, name, "k2", { timeout = 1000 })
        if reply == "timeout" then waiting = waiting + 1 else assert.equal("<k2 is ticket 2>", reply) end
      end
      assert.is_true(waiting > 0)

      for _ = 4, 5 do cluster:add() end
      for name = 1, sample.BOOTHS do assert.equal("<k2 is ticket 2>", cluster[1]:run(tickets.sell, name, "k2")) end
      assert_no_damage(cluster)
    end)
  end)
end

for _, release in ipairs { "0.8.0", "0.9.0" } do
  describe(("the marks of a restore that %s has not finished"):format(release), function()
    after_each(folders.remove)

    it("keep all nodes from serving, since one of them lacks the backup", function()
      local cluster <close> = open(release, "marks", 3)
      for _ = 1, 3 do cluster:add() end
      cluster:sleep(5000)
      for _, node in ipairs(cluster) do
        assert.equal("timeout", node:run(tickets.sell, 1, "k2", { timeout = 3000 }))
        local _, text = simulated_command(node, { "status" })
        assert.matches("Stop all nodes, empty their directories, and restore again", text, 1, true)
      end
    end)

    it("let the restore finish once the directory of that node is lost", function()
      local cluster <close> = open(release, "marks", 3, 2)
      for _ = 1, 3 do cluster:add() end
      for name = 1, sample.BOOTHS do assert.equal("<k2 is ticket 2>", cluster[3]:run(tickets.sell, name, "k2")) end
      assert_no_damage(cluster)
    end)
  end)
end
