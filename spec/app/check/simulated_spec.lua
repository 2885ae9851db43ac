-- `testing.cluster { from = BACKUP }` and `cluster:deploy`.
local actor = require "phub.actor"
local checked = require "spec.app.support.checked"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local SAMPLE = "spec/app/samples/backup-1/bank.phub"

local function release(number)
  return checked.program(([[
    local Clock = actor("clock", { state = { rings = 0 } })
    Clock.RELEASE = %d
    function Clock:set(ms) actor.after(ms, "ring") end
    function Clock:ring() self.rings = self.rings + 1 end
    function Clock:get() return self.rings end
  ]]):format(number))
end

local function rings() return actor "clock" "a":get() end

local function releases(cluster)
  local list = {}
  for i, node in ipairs(cluster) do list[i] = node:run(function() return actor "clock".RELEASE end) end
  return list
end

describe("a simulated cluster", function()
  after_each(folders.remove)

  it("begins with the states, the timers and the time of a backup", function()
    local first <close> = testing.cluster { actors = release(1), nodes = 1, time = 2e12 }
    first[1]:run(function()
      assert(actor "clock" "a":ring())
      assert(actor "clock" "a":set(60000))
    end)
    local cluster <close> = testing.cluster { actors = release(1), from = checked.backup(first) }
    cluster:deploy(release(2))
    assert.equal(1, cluster[2]:run(rings))
    cluster:sleep(61000)
    assert.equal(2, cluster[3]:run(rings))
    assert.equal(2e6, cluster[3]:run(function() return os.time() // 1000 end))
  end)

  it("opens a backup of 0.4.0", function()
    local cluster <close> = testing.cluster { actors = "spec/app/support/bank.lua", from = SAMPLE }
    assert.is_true(cluster[1]:run(function() return actor "account".count {} end) > 0)
  end)

  it("deploys to some nodes, to all, and to those that start later", function()
    local cluster <close> = testing.cluster { actors = release(1) }
    cluster[1]:run(function() assert(actor "clock" "a":ring()) end)
    cluster:deploy(release(2), { nodes = { 2 } })
    cluster[3]:kill()
    cluster[3]:start()
    assert.same({ 1, 2, 1 }, releases(cluster))
    cluster:deploy(release(3))
    cluster:add()
    assert.same({ 3, 3, 3, 3 }, releases(cluster))
    assert.equal(1, cluster[1]:run(rings))
  end)

  it("names what is wrong with a backup or a deploy", function()
    local file = release(1)
    for pattern, options in pairs {
      ["actors is missing"] = { from = SAMPLE },
      ["no file of phub backup"] = { from = file, actors = file },
      ["leave out real"] = { from = SAMPLE, actors = file, real = true },
      ["leave out storage"] = { from = SAMPLE, actors = { file, storage = "postgresql:///app" } },
    } do
      assert.error_matches(function() testing.cluster(options) end, pattern)
    end
    local cluster <close> = testing.cluster { actors = file, nodes = 1 }
    assert.error_matches(function() cluster:deploy(file .. ".missing") end, "cannot open")
    assert.error_matches(function() cluster:deploy(file, { nodes = { 2 } }) end, "numbers of nodes")
    assert.same({ 1 }, releases(cluster))
  end)
end)
