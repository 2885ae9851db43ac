-- extra: many simulated repairs
-- Chosen kinds of damage in the files of actors. damage_histories_spec.lua has random ones.
local uv = require "luv"
local damaged = require "spec.app.support.damaged"
local folders = require "spec.support.folders"
local operated = require "spec.support.operated"
local os_process = require "spec.support.os_process"

local SEED = require "spec.support.seed"
local DAY_MS = 24 * 3600 * 1000

local function rot_rows(world, node, books)
  world:sql(node, ("UPDATE parts SET bundle = zeroblob(length(bundle)) WHERE number IN (SELECT min(p.number) " ..
    "FROM parts p JOIN children c ON c.number = child WHERE CAST(id AS TEXT) GLOB '%s' GROUP BY child)"):format(books))
end

local function holders_of(world, id)
  local count = "SELECT count(*) FROM parts JOIN children c ON c.number = child WHERE CAST(id AS TEXT) = '%s'"
  local nodes = {}
  for node = 1, world.size do
    if tonumber(world:sql(node, count:format(id))) > 0 then table.insert(nodes, node) end
  end
  return table.unpack(nodes)
end

local function zero_page(world, node, name, kind)
  world:sql(node, "PRAGMA wal_checkpoint(TRUNCATE)")
  local offset = world:sql(node, ("SELECT pgoffset FROM dbstat WHERE name = '%s' AND pagetype = '%s' " ..
    "ORDER BY path LIMIT 1"):format(name, kind or "leaf"))
  damaged.overwrite(world:path(node), assert(tonumber(offset)), ("\0"):rep(damaged.PAGE))
end

local function restart(world, while_down)
  for node = 1, world.size do world:crash(node) end
  while_down()
  for node = 1, world.size do world.cluster[node]:start() end
end

local function accept_losses(world)
  world.cluster[1]:run(function() require "phub.inspect.verification".all(nil, false, true) end)
end

local function assert_whole(world)
  world:await_repair()
  world.cluster:sleep(1000)
  for book, copies in pairs(world:count_copies()) do assert.equal(math.min(world.size, 2), copies, book) end
  world:add_to_all(1, 1)
  assert.is_false(world:has_reported_loss())
end

describe("damaged files", function()
  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  it("cost only the unreadable copies when both nodes of a pair have bad rows", function()
    local world <close> = damaged.cluster(2, SEED)
    restart(world, function()
      rot_rows(world, 1, "*:[1-4]")
      rot_rows(world, 2, "*:[5-9]")
    end)
    assert.is_table(operated.problems(world.cluster[2]).storage_damaged)
    assert_whole(world)
    assert.is_nil((world.cluster:log():find "new member"))
  end)

  it("are not taken for those of another hub if they have lost the end of its name, and its record", function()
    local world <close> = damaged.cluster(3, SEED)
    for node, name in ipairs { "x''", "x'616374000000'" } do
      world:crash(node)
      world:sql(node, "DELETE FROM records; UPDATE storage SET hub = " .. name)
      world.cluster[node]:start()
      world.cluster:sleep(1000)
      assert_whole(world)
    end
  end)

  it("are repaired when only a backup has read them", function()
    local world <close> = damaged.cluster(3, SEED)
    rot_rows(world, 1, "even:*")
    assert.is_true(world:back_up(2))
    world:await_pass(1)
    assert_whole(world)
  end)

  it("are found by the weekly pass, which continues after a restart", function()
    local world <close> = damaged.cluster(2, SEED)
    local cluster, node = world.cluster, world.cluster[1]
    for _ = 1, 10 do world:add_to_all(1, 50) end
    cluster:sleep(2000)
    node:set_time(node:run(function() return os.time() end) * 1000 + 8 * DAY_MS)
    while world:status(1).percent < 40 do
      assert.is_true(cluster:now() < 120000)
      cluster:sleep(30)
    end
    node:stop()
    rot_rows(world, 1, "even:*")
    node:start()
    assert.is_true(world:status(1).percent >= 40)
    assert.is_true(world:status(1).age_seconds > 7 * DAY_MS // 1000)
    cluster:sleep(70000)
    assert.is_true(world:status(1).age_seconds < 100)
    assert_whole(world)
  end)

  for _, index in ipairs { "sqlite_autoindex_children_1", "parts_of_child" } do
    it("cost a single node nothing if the page belongs to the index " .. index, function()
      local world <close> = damaged.cluster(1, SEED)
      zero_page(world, 1, index)
      world:verify(1)
      assert.is_true(world:status(1).findings > 0)
      assert_whole(world)
      restart(world, function() zero_page(world, 1, index) end)
      assert_whole(world)
    end)
  end

  it("cost a single node only the actors on a bad page, and it reports that", function()
    local world <close> = damaged.cluster(1, SEED)
    restart(world, function() zero_page(world, 1, "children") end)
    local whole = 0
    for _, total in pairs(world:call(1, damaged.all_books(), 0)) do
      assert.is_true(total == 0 or total == 20)
      whole = whole + total // 20
    end
    assert.is_true(whole >= damaged.BOOKS - 3 and whole < damaged.BOOKS)
    assert.is_true(world:has_reported_loss())
    assert.matches("^damaged%-", folders.names(world:path(1, ""))[1])
  end)

  it("keep a single node's actors if the records of the cluster are lost", function()
    local world <close> = damaged.cluster(1, SEED)
    restart(world, function() world:sql(1, "DELETE FROM records WHERE length(key) = 1") end)
    world:add_to_all(1, 1)
    assert.is_true(world:has_reported_loss())
  end)

  it("found no second cluster on nodes that have lost their lists of members", function()
    local world <close> = damaged.cluster(3, SEED)
    for node = 1, 3 do world:crash(node) end
    for node = 1, 2 do
      world:sql(node, "DELETE FROM records WHERE length(key) = 1")
      world.cluster[node]:start()
    end
    world.cluster:sleep(30000)
    assert.same({}, world:call(1, { 1, 2 }, 0))
    world.cluster[3]:start()
    world:add_to_all(1, 1)
    accept_losses(world) -- a majority has lost its votes
    world:await_repair()
  end)

  it("keep the readable rows of an actor without a replica, which does not start", function()
    local world <close> = damaged.cluster(1, SEED)
    restart(world, function() rot_rows(world, 1, "*:[12]") end)
    for _ = 1, 2 do
      assert.same({ 1, 2 }, world:add(1, damaged.all_books(), 0))
      world:await_pass(1)
      assert.equal(2, operated.problems(world.cluster[1]).damaged_children.count)
      restart(world, function() end)
    end
    assert.is_true(tonumber(world:sql(1, "SELECT count(*) FROM parts WHERE instr(bundle, CAST('<2:' AS BLOB))")) > 0)
  end)

  for _, is_called in ipairs { false, true } do
    it("are no problem once the actor is given up" .. (is_called and " after a failed call" or ""), function()
      local world <close> = damaged.cluster(1, SEED)
      local node = world.cluster[1]
      rot_rows(world, 1, "even:2")
      if is_called then assert.same({ 2 }, world:add(1, { 2 }, 0)) end
      world:verify(1)
      assert.equal(1, operated.problems(node).damaged_children.count)
      node:run(function() assert(require "phub".stop_child("actors", "even:2")) end)
      assert.is_nil(operated.problems(node).damaged_children)
      world:await_repair()
    end)
  end

  it("are searched by a pass whose progress begins at zero", function()
    local world <close> = damaged.cluster(1, SEED)
    world:verify(1)
    assert.equal(damaged.BOOKS, world:status(1).copies)
    local status = world.cluster[1]:run(function()
      require "phub.core".hub_verify "actors"
      return require "phub.core".hub_verification "actors"
    end)
    assert.same({ true, 0, 0 }, { status.running, status.copies, status.percent })
  end)

  local LAST_COPIES = {
    ["both copies have bad rows"] = function(world)
      for node = 1, 3 do rot_rows(world, node, "even:2") end
      for node = 1, 3 do world:verify(node) end
    end,
    ["its other disk is lost later"] = function(world)
      local first, second = holders_of(world, "even:2")
      rot_rows(world, first, "even:2")
      world:crash(second)
      world:verify(first)
      for _, name in ipairs(folders.names(world:path(second, ""))) do assert(os.remove(world:path(second, name))) end
      world.cluster[second]:start()
    end,
  }
  for cause, damage in pairs(LAST_COPIES) do
    it("keep an actor from starting afresh, until it is given up, if " .. cause, function()
      local world <close> = damaged.cluster(3, SEED)
      local cluster = world.cluster
      damage(world)
      for _ = 1, 2 do
        cluster:sleep(10000)
        assert.same({ 2 }, world:add(1, damaged.all_books(), 0))
        local reported = 0
        for node = 1, 3 do reported = reported + world:status(node).irreparable_copies end
        assert.equal(1, reported)
        assert.is_number((holders_of(world, "even:2")))
        assert.is_false(world:back_up(1))
        restart(world, function() end)
      end
      cluster:sleep(10000)
      assert.matches("child even:2 cannot start", cluster:log())
      cluster[1]:run(function() assert(require "phub".stop_child("actors", "even:2")) end)
      cluster:sleep(2000)
      world.least[2], world.most[2] = 0, 0
      world:add_to_all(1, 20)
      assert_whole(world)
    end)
  end

  it("are a reported problem if two of three disks are emptied", function()
    local world <close> = damaged.cluster(3, SEED)
    restart(world, function()
      for node = 1, 2 do
        for _, name in ipairs(folders.names(world:path(node, ""))) do assert(os.remove(world:path(node, name))) end
      end
    end)
    world.cluster:sleep(10000)
    assert.equal(damaged.BOOKS, #world:call(1, damaged.all_books(), 0))
    assert.is_table(operated.problems(world.cluster[1]).lost_states)
  end)

  it("cost nothing if the node with the other copy is only down", function()
    local world <close> = damaged.cluster(3, SEED)
    local first, second = holders_of(world, "even:2")
    rot_rows(world, first, "even:2")
    world:crash(second)
    world:verify(first)
    assert.same({ 2 }, world:add(first, { 2 }, 0))
    world.cluster[second]:start()
    assert_whole(world)
  end)

  -- SQLite's version for writing, phub's format, and the application's id.
  for _, flip in ipairs { { 18, 1 }, { 60, 128 }, { 63, 1 }, { 63, 2 }, { 63, 4 }, { 70, 8 } } do
    local offset, bit = flip[1], flip[2]
    it(("cost a single node nothing if byte %d of the header changes by %d"):format(offset, bit), function()
      local world <close> = damaged.cluster(1, SEED)
      local function damage()
        local byte = folders.read(world:path(1)):byte(offset + 1)
        damaged.overwrite(world:path(1), offset, string.char(byte ~ bit))
      end
      world.cluster[1]:stop()
      damage()
      world.cluster[1]:start()
      assert_whole(world)
      world:sql(1, "PRAGMA wal_checkpoint(TRUNCATE)")
      damage()
      world:verify(1)
      assert_whole(world)
    end)
  end

  for _, size in ipairs { 1, 3 } do
    it(("let %d nodes whose logs are all short start from what is there, and report it"):format(size), function()
      local world <close> = damaged.cluster(size, SEED)
      local sizes = {}
      for node = 1, size do sizes[node] = uv.fs_stat(world:path(node, "hub.db-wal")).size end
      world:call(1, damaged.all_books(), 1)
      restart(world, function()
        for node = 1, size do damaged.truncate(world:path(node, "hub.db-wal"), sizes[node]) end
      end)
      world:add_to_all(1, 1)
      assert.is_true(world:has_reported_loss())
      assert.is_table(operated.problems(world.cluster[1]).lost_states)
      accept_losses(world)
      world:await_repair()
    end)
  end

  it("are replaced at the next start if a crash has interrupted that", function()
    local world <close> = damaged.cluster(1, SEED)
    world.cluster[1]:stop()
    folders.write(world:path(1, "hub.db.next"), folders.read(world:path(1)))
    damaged.truncate(world:path(1), 3000)
    world.cluster[1]:start()
    assert_whole(world)
  end)
end)
