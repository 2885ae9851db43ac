-- A plain child becomes durable by a call with a key, or by the cast of an exactly_once sender.
local folders = require "spec.support.folders"
local phub = require "phub"
local tabs = require "spec.support.tabs"

local fixture = assert(loadfile("spec/durable/conversion_fixture.lua", "t", _ENV))()
local DURABLE = fixture.DURABLE
local new_cluster = fixture.new_cluster
local call = fixture.call
local is_durable = fixture.is_durable
local start_plain = fixture.start_plain
local it_keeps_its_state = fixture.it_keeps_its_state

describe("a plain child that is asked for as durable", function()
  after_each(folders.remove)

  it_keeps_its_state("call with a key", function() assert(phub.call("h", DURABLE, 2, { key = "k" }) == 7) end)

  it("gets the cast of an exactly_once sender, however late it converts", function()
    local OBSTACLES = {
      function() assert(phub.cast("h", "t", "pause")) end,
      function() assert(phub.call("h", "t", "spoil")) end,
    }
    local sender = tabs.spec("sender", true)
    sender.exactly_once = true
    for _, obstacle in ipairs(OBSTACLES) do
      local cluster <close> = new_cluster { has_database = true }
      start_plain(cluster)
      cluster[1]:run(obstacle)
      assert.equal(0, cluster[2]:run(call, sender, { cast = DURABLE }))
      cluster:sleep(tabs.PAUSE_MS)
      cluster[1]:run(call, "t", "clean")
      cluster:sleep(60000)
      assert.is_true(cluster[1]:run(is_durable, "t"))
      assert.equal(6, cluster[1]:run(call, "t", 0))
    end
  end)
end)
