-- Nodes that return with empty directories take the place of their old storages, in any order of meetings.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local operated = require "spec.support.operated"
local testing = require "phub.testing"

local PROGRAM = [[
local Counter = require "phub.actor"("counter", { state = { n = 0 } })
function Counter:add() self.n = self.n + 1 end
]]

local function add_to_all()
  for name = 1, 12 do _G.assert(actor "counter"(name):add()) end
end

describe("two nodes with new disks", function()
  after_each(folders.remove)

  it("replace their old storages although one has joined through the other", function()
    local file = folders.new() .. "/app.lua"
    folders.write(file, PROGRAM)
    testing.seeds(3, function()
      local cluster <close> = testing.cluster { actors = file }
      cluster[1]:run(add_to_all)
      for node = 1, 2 do
        cluster[node]:kill()
        cluster[node]:erase()
      end
      cluster:sleep(1000)
      cluster:cut({ 1, 2 }, { 3 })
      for node = 1, 2 do cluster[node]:start() end
      cluster:sleep(60000)
      cluster.world:link(2, 3, true)
      cluster:sleep(60000)
      cluster:heal()
      cluster:sleep(60000)
      local problems = operated.problems(cluster[3])
      assert.is_nil(problems.missing_nodes)
      assert.is_table(problems.lost_states)
      cluster[1]:run(add_to_all)
    end)
  end)

  local function replace_unnoticed(before_healing)
    local file = folders.new() .. "/app.lua"
    folders.write(file, PROGRAM)
    testing.seeds(2, function()
      local cluster <close> = testing.cluster { actors = file }
      cluster[1]:run(add_to_all)
      cluster.world:link(2, 3, false)
      for _, node in ipairs { 3, 1 } do
        cluster[node]:kill()
        cluster[node]:erase()
      end
      for _, node in ipairs { 3, 1 } do cluster[node]:start() end
      cluster:sleep(1000)
      if before_healing then before_healing(cluster) end
      cluster:heal()
      cluster:sleep(60000)
      cluster[1]:run(add_to_all)
    end)
  end

  it("replace them although the survivor has not noticed their crashes yet", function()
    replace_unnoticed()
  end)

  it("replace them although one restarts before it meets the survivor", function()
    replace_unnoticed(function(cluster)
      cluster[3]:kill()
      cluster[3]:start()
    end)
  end)

  it("do not wait after an outage for an old storage that the survivor has missed", function()
    local file = folders.new() .. "/app.lua"
    folders.write(file, PROGRAM)
    local cluster <close> = testing.cluster { actors = file }
    cluster[1]:run(add_to_all)
    cluster:cut({ 1 }, { 2 }, { 3 })
    cluster:sleep(20000)
    cluster[3]:pause()
    cluster:heal()
    for node = 1, 2 do
      cluster[node]:kill()
      cluster[node]:erase()
      cluster[node]:start()
      cluster:sleep(20000)
    end
    cluster[1]:pause()
    cluster[3]:resume()
    cluster.world:call(2, "stop")
    cluster:sleep(3)
    for node = 1, 3 do cluster[node]:kill() end
    for node = 1, 3 do cluster[node]:start() end
    cluster:sleep(60000)
    cluster[1]:run(add_to_all)
  end)
end)
