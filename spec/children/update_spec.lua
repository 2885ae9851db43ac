-- update_children: its arguments and results, and what it keeps under each strategy and storage.
-- quick: updates of children
local feeds = require "spec.support.feeds"
local folders = require "spec.support.folders"
local phub = require "phub"

local on = feeds.on
local ACME = { tag = "acme" }

local function replicated()
  local replication = phub.strategy.redundancy.replication
  return { redundancy_strategy = replication { replication_factor = 2, replication_model = "active_passive" } }
end

local function in_directories()
  local root = folders.new()
  return function() return { storage = root .. "/" .. phub.node.self() } end
end

local function in_database() return function() return { storage = "postgresql://db/feeds" } end end

local function count_starts(cluster)
  local count = 0
  for _, node in ipairs(cluster) do count = count + #on(node, "starts") end
  return count
end

local function restart_all(cluster)
  for _, node in ipairs(cluster) do node:kill() end
  for _, node in ipairs(cluster) do node:start() end
  cluster:sleep(30000)
end

after_each(folders.remove)

describe("an update", function()
  it("gives the selected children a new spec with their states, and skips them when it is repeated", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 4)
    assert.same({ changed = 2, unchanged = 0, down = {} }, on(cluster[2], "set_version", { "f1", "f3" }, 2))
    assert.same({ 2, 1, 2, 1 }, on(cluster[2], "versions", 4))
    assert.same({ changed = 2, unchanged = 2, down = {} }, on(cluster[3], "set_version", ACME, 2))
    local pids = on(cluster[3], "pids")
    assert.same({ changed = 0, unchanged = 4, down = {} }, on(cluster[3], "set_version", ACME, 2))
    assert.same(pids, on(cluster[3], "pids"))
    assert.same({ 2, 2, 2, 2 }, on(cluster[1], "versions", 4))
  end)

  it("changes metadata and the index of tags without a restart", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 4)
    local pids = on(cluster[1], "pids")
    local old, new = cluster[1]:run(function()
      assert(require "spec.support.feeds".set_metadata(ACME, "tag", "globex"))
      return next(phub.tag_query("feeds", "acme")), #phub.children("feeds", { tag = "globex" })
    end)
    assert.same({ nil, 4 }, { old, new })
    assert.same(pids, on(cluster[1], "pids"))
    assert.same({ tag = "globex" }, on(cluster[2], "child", "f1").metadata)
  end)

  it("has at most max_down children down at once", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 7)
    on(cluster[1], "begin", "set_version", ACME, "slow", { max_down = 3 })
    local most = cluster[2]:run(function()
      local most = 0
      for _ = 1, 80 do
        local down = 0
        for _, instances in pairs(phub.process_list "feeds") do down = down + (next(instances) and 0 or 1) end
        most = math.max(most, down)
        phub.process.sleep(100)
      end
      return most
    end)
    assert.equal(3, most)
    assert.equal(7, on(cluster[1], "await_outcome").changed)
  end)

  it("takes a time that is linear in the selected children", function()
    local function time_of(n)
      local cluster <close> = feeds.cluster(nil, { delays = { network = 0.05 } })
      on(cluster[1], "start_all", n)
      local began = cluster:now()
      assert.equal(n, on(cluster[1], "set_metadata", ACME, "plan", "gold", { max_down = n }).changed)
      return cluster:now() - began
    end
    assert.is_true(time_of(400) < 5 * time_of(100))
  end)

  it("does not pass an edited spec to child_data_alter again", function()
    local cluster <close> = feeds.cluster(function()
      local function mark(data)
        table.insert(data.spec.start[3], "mark")
        return data
      end
      return { hooks = { [phub.hook.child_data_alter] = { { id = "mark", fn = mark } } } }
    end)
    on(cluster[1], "start_all", 1)
    assert(on(cluster[1], "set_version", "f1", 2))
    assert.same({ "f1", 2, "mark" }, on(cluster[1], "child", "f1").spec.start[3])
  end)

  it("refuses a wrong edit, and leaves the child alone", function()
    local cluster <close> = feeds.cluster(function()
      return { child_specs = { require "spec.support.feeds".spec "static" } }
    end)
    on(cluster[1], "start_all", 1)
    local pids = on(cluster[1], "pids")
    local function refusal(id, edit)
      local result, err = cluster[2]:run(function() return phub.update_children("feeds", id, edit) end)
      assert.same({ nil, id, 0 }, { result, err.id, err.changed })
      return err.code, err.key, err.restored
    end
    local function refuses(code, key, edit) assert.same({ code, key, true }, { refusal("f1", edit) }) end
    refuses("invalid_child_spec", "id", function(child) child.spec.id = "other" end)
    refuses("invalid_child_spec", "durable", function(child) child.spec.durable = true end)
    refuses("invalid_child_spec", "restart", function(child) child.spec.restart = "often" end)
    refuses("invalid_argument", "edit", function(child) return child end)
    assert.equal("not_serialisable", (refusal("f1", function(child) child.metadata.fn = print end)))
    assert.equal("invalid_option", (refusal("f1", function(child) child.metadata.tag = 1 end)))
    assert.equal("invalid_option", (refusal("f1", function(child) child.metadata = "gold" end)))
    assert.matches("of update_children", select(2, on(cluster[2], "set_metadata", "f1", "tag", 1)).message)
    refuses("raised", nil, function() error "not healthy" end)
    assert.equal("no_child", (refusal("f2", function() end)))
    assert.equal("invalid_child_spec", (refusal("static", function(child) child.spec.shutdown = 1 end)))
    assert.equal("invalid_child_spec", (refusal("static", function(child) child.metadata.tag = "a" end)))
    assert.same(pids, on(cluster[1], "pids"))
    assert.same(ACME, on(cluster[1], "child", "f1").metadata)
  end)

  it("lists an unchanged child that is down, and corrects its spec", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 2)
    cluster[1]:run(function()
      local spec = phub.child_lookup("feeds", "f2")
      spec.start[3][2] = "fails"
      assert(not phub.restart_child("feeds", spec, { timeout = 500 }))
    end)
    assert.same({ changed = 2, unchanged = 0, down = {} }, on(cluster[1], "set_metadata", ACME, "plan", "gold"))
    assert.same({ changed = 0, unchanged = 2, down = { "f2" } }, on(cluster[1], "set_metadata", ACME, "plan", "gold"))
    local _, err = on(cluster[1], "set_version", "f2", "hangs", { timeout = 0 })
    assert.same({ "timeout", true }, { err.code, err.restored })
    assert.equal("fails", on(cluster[1], "child", "f2").spec.start[3][2])
    assert(on(cluster[1], "set_version", "f2", 3))
    assert.equal(3, on(cluster[1], "call", "f2").version)
  end)

  for _, durable in ipairs { false, true } do
    local kind = durable and "durable" or "plain"

    it(("waits while a %s child defers its moves"):format(kind), function()
      local cluster <close> = feeds.cluster()
      on(cluster[1], "start_all", 1, { durable = durable })
      on(cluster[1], "call", "f1", { stays = true })
      local pids = on(cluster[1], "pids")
      local _, err = on(cluster[1], "set_version", "f1", 2, { timeout = 1000 })
      assert.same({ "timeout", true, pids }, { err.code, err.restored, on(cluster[1], "pids") })
      assert(on(cluster[1], "set_metadata", "f1", "plan", "gold"))
      on(cluster[1], "begin", "set_version", "f1", 2)
      cluster:sleep(1000)
      on(cluster[1], "call", "f1", { stays = false })
      assert(on(cluster[1], "await_outcome"))
      assert.same({ 2 }, on(cluster[1], "versions", 1))
    end)

    it(("leaves the unread calls of a %s child that traps exits to its next instance"):format(kind), function()
      local cluster <close> = feeds.cluster()
      on(cluster[1], "start_all", 1, { durable = durable })
      on(cluster[2], "begin", "call", "f1", { traps = true, ms = 1000 })
      cluster:sleep(100)
      on(cluster[3], "begin", "call", "f1", { stays = true })
      cluster:sleep(100)
      assert(on(cluster[1], "set_version", "f1", 2))
      assert.same({ 1, 2 }, { on(cluster[2], "await_outcome").version, on(cluster[3], "await_outcome").version })
    end)

    it(("lets the callback of a %s child finish"):format(kind), function()
      local cluster <close> = feeds.cluster()
      on(cluster[1], "start_all", 1, { durable = durable })
      on(cluster[2], "begin", "call", "f1", { items = 5, ms = 1000 })
      cluster:sleep(100)
      assert(on(cluster[1], "set_version", "f1", 2))
      assert.equal(6, on(cluster[2], "await_outcome").count)
      local reply = on(cluster[1], "call", "f1")
      assert.same({ 6, 2 }, { reply.count, reply.version })
    end)
  end

  it("keeps the nodes of a guided child", function()
    local cluster <close> = feeds.cluster(function()
      return { distribution_strategy = phub.strategy.distribution.guided {} }
    end)
    on(cluster[1], "start_all", 1, nil, { child_mapping = { f1 = { cluster[3].name } } })
    assert(on(cluster[1], "set_version", "f1", 2))
    assert(on(cluster[1], "set_metadata", "f1", "plan", "gold"))
    assert.same({ count = 1, version = 2, node = cluster[3].name }, on(cluster[1], "call", "f1"))
  end)

  for _, sticky in ipairs { false, true } do
    it(sticky and "moves nothing for a sticky strategy" or "asks a custom strategy again for new metadata", function()
      local cluster <close> = feeds.cluster(function()
        local homes = { name = "homes", sticky = sticky, init = function() end }
        function homes.children_init() return true end
        function homes.belongs_to(_, hub, ids, _, nodes)
          local places = {}
          for _, id in ipairs(ids) do
            local _, _, metadata = hub:child_lookup(id, { with_metadata = true })
            places[id] = { metadata and metadata.home or nodes[1] }
          end
          return places
        end
        return { distribution_strategy = homes }
      end)
      on(cluster[1], "start_all", 1)
      assert(on(cluster[2], "set_metadata", "f1", "home", cluster[3].name))
      assert.same({ count = 1, version = 1, node = cluster[sticky and 1 or 3].name }, on(cluster[2], "call", "f1"))
    end)
  end
end)

describe("an update of replicas", function()
  it("replaces one at a time, and keeps the active state", function()
    local cluster <close> = feeds.cluster(replicated)
    on(cluster[1], "start_all", 3)
    on(cluster[1], "begin", "set_version", ACME, "slow", { max_down = 3 })
    local fewest = cluster[2]:run(function()
      local fewest = 2
      for _ = 1, 60 do
        for i = 1, 3 do fewest = math.min(fewest, #phub.get_pids("feeds", "f" .. i)) end
        phub.process.sleep(100)
      end
      return fewest
    end)
    assert.equal(1, fewest)
    assert.equal(3, on(cluster[1], "await_outcome").changed)
    assert.equal(12, count_starts(cluster))
    assert.same({ "slow", "slow", "slow" }, on(cluster[1], "versions", 3))
  end)

  it("is finished by its repetition if the caller has died with the child's node", function()
    local cluster <close> = feeds.cluster(replicated)
    on(cluster[1], "start_all", 1)
    local holders = {}
    for _, node in ipairs(cluster) do holders[#holders + 1] = on(node, "starts")[1] and node or nil end
    on(holders[1], "begin", "set_version", "f1", "slow")
    cluster:sleep(500)
    holders[1]:kill()
    cluster:sleep(20000)
    assert.equal(1, #on(holders[2], "starts"))
    assert.same({ changed = 0, unchanged = 1, down = {} }, on(holders[2], "set_version", "f1", "slow"))
    assert.equal("slow", on(holders[2], "starts")[2].version)
    assert.same({ "slow" }, on(holders[2], "versions", 1))
  end)
end)

for name, storage in pairs { directories = in_directories, PostgreSQL = in_database } do
  describe("with " .. name .. ", an update", function()
    for _, durable in ipairs { false, true } do
      it(("of %s children outlasts a full outage"):format(durable and "durable" or "plain"), function()
        local cluster <close> = feeds.cluster(storage())
        on(cluster[1], "start_all", 3, { durable = durable })
        assert(on(cluster[1], "set_version", ACME, 2))
        assert.same({ 2, 2, 2 }, on(cluster[1], "versions", 3))
        assert(on(cluster[1], "set_metadata", ACME, "plan", "gold", { max_down = 3 }))
        restart_all(cluster)
        for i = 1, 3 do
          assert.same({ tag = "acme", plan = "gold" }, on(cluster[2], "child", "f" .. i).metadata)
          local reply = on(cluster[2], "call", "f" .. i)
          assert.same({ durable and i or 0, 2 }, { reply.count, reply.version })
        end
      end)
    end

    it("wakes a sleeper for a new spec, and lets it sleep again", function()
      local cluster <close> = feeds.cluster(storage())
      on(cluster[1], "start_all", 2, { durable = true, sleep_after = 1000 })
      local function expect_sleep()
        cluster:sleep(5000)
        for i = 1, 2 do assert.equal("asleep", on(cluster[1], "child", "f" .. i).waiting) end
      end
      assert(on(cluster[1], "set_metadata", ACME, "plan", "silver")) -- while they are awake
      expect_sleep()
      assert.same({ changed = 2, unchanged = 0, down = {} }, on(cluster[1], "set_metadata", ACME, "plan", "gold"))
      expect_sleep()
      if name == "directories" then assert.equal(2, count_starts(cluster)) end
      local starts = count_starts(cluster)
      assert.equal(2, on(cluster[1], "set_version", ACME, 2).changed)
      assert.is_true(count_starts(cluster) >= starts + 2)
      expect_sleep()
      local _, err = on(cluster[1], "set_version", ACME, "fails", { timeout = 1000 })
      assert.same({ "timeout", "f1", true }, { err.code, err.id, err.restored })
      expect_sleep()
      restart_all(cluster)
      assert.equal("gold", on(cluster[1], "child", "f1").metadata.plan)
      assert.same({ 2, 2 }, on(cluster[1], "versions", 2))
    end)
  end)
end

describe("restart_child", function()
  it("logs that a new spec drops a state which an update would keep", function()
    local cluster <close> = feeds.cluster()
    on(cluster[1], "start_all", 1)
    local line = "child f1 restarts with a new spec and a fresh state"
    local function is_logged() return cluster:log():find(line) ~= nil end
    cluster[1]:run(function() assert(phub.restart_child("feeds", (phub.child_lookup("feeds", "f1")))) end)
    assert(on(cluster[1], "set_version", "f1", 2))
    assert.is_false(is_logged())
    on(cluster[1], "call", "f1", { items = 1 })
    cluster[1]:run(function() assert(phub.restart_child("feeds", require "spec.support.feeds".spec "f1")) end)
    assert.is_true(is_logged())
    assert.equal(0, on(cluster[1], "call", "f1").count)
  end)
end)
