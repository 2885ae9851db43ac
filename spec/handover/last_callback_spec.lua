-- A move lets the running callback of a durable server end, also if the server does not trap exits.
local phub = require "phub"

local fixture = assert(loadfile("spec/handover/last_callback_fixture.lua", "t", _ENV))()
local begin = fixture.begin
local it_ends_its_callback = fixture.it_ends_its_callback
local it_is_interrupted = fixture.it_is_interrupted

local KINDS = {
  ["by default"] = {},
  ["that traps exits"] = { traps = true },
  ["that uses process.save"] = { saves = true },
  ["that uses process.save under hot_swap"] = { saves = true, hot = true },
}

for name, storage in pairs { ["in memory"] = false, ["with PostgreSQL"] = "postgresql://test" } do
  describe("a durable server " .. name, function()
    for kind, options in pairs(KINDS) do
      it_ends_its_callback(kind, options, storage)
    end

    it("that hangs leaves half of a short stop for the handover, also if the stop begins later", function()
      local scene <close> = begin(math.huge, { storage = storage or nil, stop_ms = 6000 })
      scene:migrate()
      scene:leave()
      local outcome = scene:outcome()
      assert.same({ "exit", 1, 2 }, { outcome.first, outcome.payments, outcome.seconds })
      assert.not_matches("not everything could be handed over", scene.cluster:log())
    end)

    it("that hangs does not delay stop_child", function()
      local scene <close> = begin(math.huge, { storage = storage or nil })
      scene:migrate()
      scene.cluster[2]:run(function() assert(phub.stop_child("h", "t")) end)
      assert.equal(0, scene:outcome().seconds)
    end)
  end)
end

describe("a callback that does not end", function()
  for shutdown, seconds in pairs { default = 29, infinity = 29, [3000] = 3, brutal_kill = 0 } do
    it(("delays a leave by %d s with shutdown = %s"):format(seconds, shutdown), function()
      local scene <close> = begin(math.huge, { shutdown = shutdown ~= "default" and shutdown or nil })
      scene:leave()
      local outcome = scene:outcome()
      assert.same({ "exit", 1, seconds }, { outcome.first, outcome.payments, outcome.seconds })
      assert.equal(seconds > 0, scene.cluster:log():find "child t moves from its last commit" ~= nil)
    end)
  end

  it_is_interrupted("durable", {})

  it("keeps its child, which goes on accepting casts, whatever its `shutdown`", function()
    local scene <close> = begin(math.huge, { shutdown = "brutal_kill" })
    scene:migrate()
    scene.cluster:sleep(700000)
    assert.equal(scene.cluster[1].name, scene:holder())
    assert.is_true(scene.cluster[3]:run(function() return phub.cast("h", "t", 0) end))
  end)

  it("ends as soon as its node has lost the quorum", function()
    local scene <close> = begin(math.huge, { quorum = { quorum_size = 2, leases = false } })
    scene:migrate()
    scene.cluster[2]:kill()
    scene.cluster[3]:kill()
    repeat scene.cluster:sleep(100) until scene.cluster[1]:run(function() return phub.is_partitioned "h" end)
    scene.cluster:sleep(100)
    assert.is_true(scene.cluster:now() - scene.began < 9000)
    assert.is_number(scene.cluster[1]:run(function() return package.loaded.till.ended_at end))
  end)
end)

describe("a server whose move waits", function()
  it("moves between two callbacks, although it is never idle", function()
    local scene <close> = begin(12000, {})
    scene.cluster[3]:run(function()
      for _ = 1, 3 do assert(phub.cast("h", "t", 12000)) end
    end)
    assert.equal(1, scene:drain(60000).moved)
    assert.is_true(scene.cluster:now() - scene.began < 24000)
    assert.equal(5, scene:outcome().payments)
  end)

  it("finishes a callback that begins just after its move has begun", function()
    for delay = 0, 6 do
      local scene <close> = begin(0, {})
      scene.cluster[1]:run(function()
        local pid = phub.get_pid("h", "t")
        phub.process.spawn(phub.drain, "h")
        phub.process.sleep(delay)
        package.loaded.till.ended_at = nil
        phub.gen_server.cast(pid, 12000)
      end)
      scene.cluster:sleep(20000)
      local ended_at = scene.cluster[1]:run(function() return package.loaded.till.ended_at end)
      assert.equal(ended_at and 3 or 2, scene.cluster[2]:run(function() return (phub.call("h", "t", "count")) end))
      assert.not_equal(scene.cluster[1].name, scene:holder())
    end
  end)

  it("works on if the move is withdrawn meanwhile", function()
    local scene <close> = begin(12000, {})
    assert(scene.cluster[1]:run(function()
      phub.process.spawn(phub.drain, "h")
      phub.process.sleep(1000)
      assert(phub.undrain "h")
      return phub.migrate_child("h", "t", phub.node.self())
    end))
    local name = scene.cluster[1].name
    assert.same({ first = name, second = name, payments = 2, seconds = 11 }, scene:outcome())
  end)
end)
