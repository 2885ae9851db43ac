-- A table in several places of a state, with keys, with exactly_once and in actors.
local folders = require "spec.support.folders"
local graphs = require "spec.support.graphs"
local phub = require "phub"
local testing = require "phub.testing"

local fixture = assert(loadfile("spec/durable/sharing_fixture.lua", "t", _ENV))()
local SLEEP_MS = fixture.SLEEP_MS
local SHARED = fixture.SHARED
local SAVERS = fixture.SAVERS
local new_cluster = fixture.new_cluster
local call = fixture.call
local it_is_restored = fixture.it_is_restored
local it_stays_one = fixture.it_stays_one
local it_is_saved = fixture.it_is_saved

local EXPIRY_MS = 300000

local ONCE = { graphs.spec("once", "whole", { durable = true, exactly_once = true, sleep_after = SLEEP_MS }) }

describe("a table in several places of a state", function()
  after_each(folders.remove)

  for _, has_database in ipairs { false, true } do
    it_stays_one(ONCE, {}, has_database)
  end

  it_is_saved(ONCE)

  it("stays one while many idempotency keys expire", function()
    for _, has_database in ipairs { false, true } do
      local cluster <close> = new_cluster { nodes = 1, has_database = has_database }
      for _, spec in ipairs { SAVERS[1], ONCE[1] } do
        cluster[1]:run(function()
          call(spec, { share = true })
          for i = 1, 200 do assert(phub.call("h", spec, {}, { key = "k" .. i, key_lifetime = 1000 })) end
        end)
        cluster:sleep(EXPIRY_MS)
        assert.equal(SHARED, cluster[1]:run(call, spec), spec.id) -- it has slept since
      end
    end
  end)

  it_is_restored(ONCE)

  it("becomes two in an actor, with and without a crash", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    assert.same({ false, false }, cluster[1]:run(function()
      local Pair = phub.actor("pair", { state = { a = {}, b = {} } })
      function Pair:share() self.b = self.a end
      function Pair:is_shared() return self.a == self.b end
      assert(phub.actor.start { storage = "postgresql://db" })
      Pair "p":share()
      local before = Pair "p":is_shared()
      Pair "p":share()
      phub.process.kill(assert(phub.get_pid("actors", "pair:p")), "kill")
      return { before, Pair "p":is_shared() }
    end))
  end)

  it("is one in the directory that 0.10.0 has written", function()
    local folder = folders.new()
    assert(require "phub.core".make_storage_directory(folder .. "/1"))
    folders.write(folder .. "/1/hub.db", folders.read "spec/app/samples/shared-tables/hub.db")
    local cluster <close> = testing.cluster { nodes = 1, seed = 1 }
    cluster[1]:run(function()
      local sample = dofile "spec/app/samples/shared-tables/init.lua"
      sample.open(folder .. "/1")
      for _, spec in ipairs(sample.SPECS) do
        local text = assert(phub.call("graphs", spec.id, {}, 60000))
        assert(text == "{a={stored=true,},b=#2,}", text)
      end
    end)
  end)
end)
