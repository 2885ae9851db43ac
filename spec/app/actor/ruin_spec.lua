-- Losses that no operator has accepted, and actors whose copies are all damaged. verify_spec.lua has the commands.
local actor = require "phub.actor"
local core = require "phub.app.core"
local phub = require "phub"
local damaged = require "spec.app.support.damaged"
local folders = require "spec.support.folders"
local operated = require "spec.support.operated"

local SEED = require "spec.support.seed"

local function empty_disk(world, node)
  assert(os.rename(world:path(node, ""), folders.new() .. "/old"))
end

local function restart_all(world)
  for node = 1, world.size do world:crash(node) end
  for node = 1, world.size do world.cluster[node]:start() end
  world.cluster:sleep(10000)
end

describe("a loss", function()
  after_each(folders.remove)

  local function lose(world, id)
    local statement = "UPDATE children SET bundle = zeroblob(length(bundle)) WHERE CAST(id AS TEXT) = '%s'"
    for node = 1, 3 do world:sql(node, statement:format(id)) end
    for node = 1, 3 do world:verify(node) end
    world.cluster:sleep(10000)
  end

  local function assert_lost(world, ids)
    for node = 1, 3 do
      local status = world:status(node)
      assert.same({ ids, #ids }, { status.lost_children, status.unaccepted_losses })
    end
  end

  it("outlasts a crash of all nodes, and the replacement of each disk", function()
    local world <close> = damaged.cluster(3, SEED)
    lose(world, "even:2")
    restart_all(world)
    for node = 1, 3 do
      world:crash(node)
      empty_disk(world, node)
      world.cluster[node]:start()
      world.cluster:sleep(10000)
    end
    assert_lost(world, { "even:2" })
    assert.matches("including even:2", operated.problems(world.cluster[1]).lost_states.text)
    assert.same({ false, { { kind = "lost", id = "even:2" } } }, { world:back_up(1) })
  end)

  it("is accepted for an absent node too, and a later loss is not", function()
    local world <close> = damaged.cluster(3, SEED)
    lose(world, "even:2")
    world:crash(3)
    world.cluster[1]:run(function() require "phub.inspect.verification".all(nil, false, true) end)
    world.cluster:sleep(2000)
    world.cluster[3]:start()
    restart_all(world)
    assert_lost(world, {})
    lose(world, "even:4")
    assert_lost(world, { "even:4" })
  end)
end)

describe("a ruined actor", function()
  after_each(folders.remove)

  local function ruin(world)
    for node = 1, world.size do
      world:sql(node, "UPDATE parts SET bundle = zeroblob(length(bundle)) WHERE child IN " ..
        "(SELECT number FROM children WHERE CAST(id AS TEXT) = 'even:6')")
    end
    return world
  end

  -- No node has noticed the damage yet.
  local function ruined_world(size) return ruin(damaged.cluster(size, SEED)) end

  local function assert_refused(node, request)
    local code, message = node:run(function()
      local _, err = request()
      return err.code, err.message
    end)
    assert.equal("ruined", code, message)
    assert.matches("`phub stop even:6`.*keys and receipts", message)
  end

  local function call() return actor "even" "6":add(6, 1) end

  it("lets the keys of other actors expire, also beside a dead node", function()
    local world <close> = ruined_world(3)
    local function gain()
      core.hub_measure_uptime("actors", 30000)
      local _, before = core.hub_uptime "actors"
      core.sleep(30000)
      return select(2, core.hub_uptime "actors") - before
    end
    assert_refused(world.cluster[1], call)
    assert.near(30000, world.cluster[1]:run(gain), 10000)
    for dead = 1, 3 do
      world:crash(dead)
      assert.near(30000, world.cluster[dead % 3 + 1]:run(gain), 10000)
      world.cluster[dead]:start()
      world.cluster:sleep(10000)
    end
  end)

  for _, size in ipairs { 1, 3 } do
    it(("fails its calls and readers by name, also in other actors, on %d nodes"):format(size), function()
      local world <close> = ruined_world(size)
      for number = 1, size do
        local node = world.cluster[number]
        assert_refused(node, call)
        assert_refused(node, function() return actor "even" "6":count() end)
        assert_refused(node, function() return phub.cast("actors", "even:6", "hello") end)
        assert_refused(node, function() return phub.restart_child("actors", "even:6", { timeout = math.huge }) end)
        for _, method in ipairs { "add", "count" } do
          assert.equal("ruined", node:run(function() return actor "odd" "1":ask("6", method) end))
        end
      end
      assert.same({ 6 }, world:add(1, damaged.all_books(), 1))
    end)

    it(("is the only gap of a backup, before and after its discovery, on %d nodes"):format(size), function()
      local world <close> = ruined_world(size)
      for _ = 1, 2 do
        assert.same({ false, { { kind = "ruined", id = "even:6" } } }, { world:back_up(1) })
        world.cluster:sleep(10000)
      end
    end)
  end

  local function give_up(world)
    world.cluster[1]:run(function() _G.assert(phub.stop_child("actors", "even:6")) end)
    world.cluster:sleep(40000)
  end

  -- As `phub restore --only` does without --replace, from a backup in which the book is empty.
  local function restore(world)
    assert.equal("done", world.cluster[1]:run(function()
      local image, repair = require "phub.app.actor.image", require "phub.app.actor.repair"
      local piece = image.part(image.STATE, "", core.state_pack { n = 0, notes = "" })
      repair.answer("restore", "even:6", { op = "stage", upload = 1, piece = piece }, 5000)
      return (repair.answer("restore", "even:6", { op = "restore", upload = 1, pieces = 1, mark = 1 }, 5000))
    end))
    world.cluster:sleep(5000)
  end

  local function assert_problem_until_restore(world)
    local problem = operated.problems(world.cluster[1]).awaiting_restore
    assert.matches("even:6 .* odd:1", problem.text)
    assert.matches("phub restore FILE --only ID", problem.advice, 1, true)
    restore(world)
    assert.is_nil(operated.problems(world.cluster[1]).awaiting_restore)
  end

  local function cast_and_call() return actor "odd" "1":ask("6", "add", true) end

  it("keeps casts in their outbox until it is restored, and fails the calls behind them", function()
    local world <close> = ruined_world(3)
    local node = world.cluster[1]
    for _ = 1, 3 do
      assert.equal("ruined", node:run(cast_and_call))
      world.cluster:sleep(20000)
    end
    give_up(world)
    restart_all(world)
    assert.is_table(operated.problems(node).failing_casts)
    assert_problem_until_restore(world)
    assert.equal(3, world:call(1, { 6 }, 0)[6])
  end)

  it("is created again by a new call behind a waiting cast, once it is given up", function()
    local world <close> = ruined_world(1)
    assert.equal("ruined", world.cluster[1]:run(cast_and_call))
    give_up(world)
    assert.equal(3, world.cluster[1]:run(cast_and_call))
  end)

  it("keeps a call waiting that it may have executed, until it is restored", function()
    local world <close> = damaged.cluster(1, SEED)
    world.cluster[1]:run(function() actor "odd"("1", { timeout = 500 }):ask("6", "add_slowly") end)
    world:crash(1)
    ruin(world)
    world.cluster[1]:start()
    world.cluster:sleep(10000)
    assert_refused(world.cluster[1], call)
    give_up(world)
    restart_all(world)
    assert_problem_until_restore(world)
    assert.same({ [1] = 20, [6] = 1 }, world:call(1, { 1, 6 }, 0))
  end)

  -- The empty nodes know nothing of the actor, so the call starts it a second time.
  local function call_while_two_disks_are_lost(world, survivor, caller)
    for node = 1, 3 do world:crash(node) end
    for node = 1, 3 do
      if node ~= survivor then
        empty_disk(world, node)
        world.cluster[node]:start()
      end
    end
    world.cluster:sleep(2000)
    assert.is_nil((world.cluster[caller]:run(call)))
    world.cluster[survivor]:start()
    world.cluster:sleep(20000)
  end

  local function nodes_with_rows(world)
    local nodes = {}
    for node = 1, world.size do
      local count = world:sql(node, "SELECT count(*) FROM parts WHERE child IN " ..
        "(SELECT number FROM children WHERE CAST(id AS TEXT) = 'even:6')")
      if tonumber(count) > 0 then table.insert(nodes, node) end
    end
    return nodes
  end

  for copy = 1, 2 do
    for distance = 1, 2 do
      it(("stays so if empty nodes have started it again (copy %d, caller %d)"):format(copy, distance), function()
        local world <close> = ruined_world(3)
        local survivor = nodes_with_rows(world)[copy]
        call_while_two_disks_are_lost(world, survivor, (survivor + distance - 1) % 3 + 1)
        for number = 1, 3 do
          local node = world.cluster[number]
          assert_refused(node, call)
          assert_refused(node, function() return actor "even" "6":count() end)
          assert_refused(node, function() return actor "even".find {} end)
          assert_refused(node, function() return phub.restart_child("actors", "even:6") end)
        end
        give_up(world)
        restore(world)
        assert.equal(1, world.cluster[1]:run(call))
      end)
    end
  end

  it("keeps no new actor waiting while both nodes with its remains are down", function()
    local world <close> = ruined_world(5)
    local holders, caller = nodes_with_rows(world), 1
    for node = 1, 5 do world:verify(node) end
    assert_refused(world.cluster[1], call)
    for _, node in ipairs(holders) do
      world:crash(node)
      if node == caller then caller = caller + 1 end
    end
    world.cluster:sleep(10000)
    assert.same({ [101] = 1 }, world:call(caller, { 101 }, 1))
    assert.same({}, world:call(caller, { 6 }, 1))
  end)

  it("fails only the finds that need it", function()
    local world <close> = ruined_world(3)
    for node = 1, 3 do world:verify(node) end
    for number = 1, 3 do
      local node = world.cluster[number]
      assert_refused(node, function() return actor "even".find {} end)
      assert_refused(node, function() return actor "even".find { order = "n", limit = 1 } end)
      assert.same({ 6, 2 }, { node:run(function() return #actor "odd".find {}, #actor "even".find { limit = 2 } end) })
    end
  end)

  it("holds up no drain and no rolling restart", function()
    local world <close> = ruined_world(3)
    local cluster = world.cluster
    assert_refused(cluster[1], call)
    for number = 1, 3 do
      local node = cluster[number]
      cluster:sleep(5000)
      for _, problem in ipairs((select(2, operated.problems(node)))) do
        local is_of_operator = world.operator and problem.text:find(world.operator.name, 1, true) -- it runs no hub
        local is_of_child = problem.kind == "damaged_children" or problem.kind == "waiting_children"
        assert.is_true(is_of_child or is_of_operator ~= nil, problem.text)
      end
      local took = node:run(function()
        local began = core.now()
        _G.assert(phub.drain "actors")
        _G.assert(phub.stop "actors")
        return core.now() - began
      end)
      assert.is_true(took < 3000, "the leaving node has waited for progress")
      node:kill()
      cluster:sleep(5000)
      assert_refused(cluster[number % 3 + 1], call)
      assert.same({ false, { { kind = "ruined", id = "even:6" } } }, { world:back_up(number % 3 + 1) })
      node:start()
      cluster:sleep(5000)
      assert_refused(node, call)
      world:verify(number)
      assert.equal(0, world:status(number).findings, "the node has written new files again")
      assert.same({ 6 }, world:add(number, damaged.all_books(), 1))
    end
    assert.is_false(world:has_reported_loss())
  end)
end)
