local phub = require "phub"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

local kinds = {
  distribution = { "consistent_hashing", "guided", "centralized_load_balancer" },
  redundancy = { "singularity", "replication" },
  migration = { "cold_swap", "hot_swap" },
  synchronization = { "pubsub", "gossip" },
  partition_tolerance = { "divergence", "static_quorum", "dynamic_quorum", "majority_quorum" },
}
local required = { static_quorum = { quorum_size = 2 }, dynamic_quorum = { quorum_size = 50.5 } }

local function start(field, strategy)
  local hub, err = phub.start_link { hub_id = "strategies", [field] = strategy }
  if hub then phub.stop(hub) end
  return hub, err
end

describe("phub.strategy", function()
  after_each(os_process.finish)

  it("has no others: a mistyped name raises", function()
    assert.has_error(function() return phub.strategy.partition_tolerance.majority end,
      'phub.strategy.partition_tolerance has no "majority", '
      .. "only divergence, dynamic_quorum, majority_quorum, static_quorum")
  end)

  for kind, names in pairs(kinds) do
    for _, name in ipairs(names) do
      local field = kind .. "_strategy"
      local constructor = phub.strategy[kind][name]

      it(("has %s.%s, a callable table that never fails"):format(kind, name), function()
        assert.equal(constructor, require(("phub.strategy.%s.%s"):format(kind, name)))
        assert.equal("table", type(constructor))
        for _, options in ipairs { {}, { unknown = 1 }, "text", 42, { sync_interval = {} } } do
          assert.equal(name, constructor(options).name)
        end
        assert.equal(name, constructor().name)
      end)

      it(("refuses wrong options of %s at start_link, by name"):format(name), function()
        local options = {}
        for k, v in pairs(required[name] or {}) do options[k] = v end
        options.no_such_option = 1
        local hub, err = start(field, constructor(options))
        assert.is_nil(hub)
        assert.same({ "invalid_config", field .. ".no_such_option" }, { err.code, err.key })
        hub, err = start(field, constructor "text")
        assert.is_nil(hub)
        assert.same({ "invalid_config", field }, { err.code, err.key })
      end)

      it("runs " .. name, function()
        assert.is_truthy(start(field, constructor(required[name] or {})))
      end)
    end
  end

  it("makes strategies that are plain data: they have four fields, and can be sent", function()
    for kind, names in pairs(kinds) do
      for _, name in ipairs(names) do
        local strategy, fields = phub.strategy[kind][name](required[name]), {}
        for field, value in pairs(strategy) do fields[field] = value end
        assert.same({ kind = kind, name = name, version = 1, options = strategy.options }, fields)
        assert(phub.process.send(phub.process.self(), { strategy }))
        local got = phub.process.receive()[1]
        assert.same(fields, got)
        assert.is_nil(getmetatable(got))
      end
    end
  end)

  it("refuses values of a wrong kind", function()
    local cases = {
      { "migration", "hot_swap", { retention = "long" }, "retention" },
      { "migration", "hot_swap", { handover = 1 }, "handover" },
      { "migration", "hot_swap", { handover_data_wait = -1 }, "handover_data_wait" },
      { "redundancy", "replication", { replication_factor = 0 }, "replication_factor" },
      { "redundancy", "replication", { replication_factor = "many" }, "replication_factor" },
      { "redundancy", "replication", { replication_model = "passive" }, "replication_model" },
      { "synchronization", "pubsub", { sync_interval = 0 / 0 }, "sync_interval" },
      { "synchronization", "gossip", { recipients = 1.5 }, "recipients" },
      { "partition_tolerance", "static_quorum", {}, "quorum_size" },
      { "partition_tolerance", "dynamic_quorum", { quorum_size = 101 }, "quorum_size" },
      { "partition_tolerance", "majority_quorum", { initial_cluster_size = 0 }, "initial_cluster_size" },
      { "distribution", "centralized_load_balancer", { weight_decay_factor = 2 }, "weight_decay_factor" },
    }
    for _, case in ipairs(cases) do
      local kind, name, options, key = table.unpack(case)
      local hub, err = start(kind .. "_strategy", phub.strategy[kind][name](options))
      assert.is_nil(hub)
      assert.same({ "invalid_config", kind .. "_strategy." .. key }, { err.code, err.key })
    end
  end)

  it("takes a constructor as the strategy with its defaults", function()
    assert.is_truthy(start("synchronization_strategy", phub.strategy.synchronization.pubsub))
  end)

  it("refuses a strategy of another kind, and what is none", function()
    local hub, err = start("migration_strategy", phub.strategy.redundancy.singularity {})
    assert.is_nil(hub)
    assert.same({ "invalid_config", "migration_strategy" }, { err.code, err.key })
    for _, given in ipairs { "cold_swap", phub.strategy.migration, phub.strategy.redundancy } do
      hub, err = start("migration_strategy", given)
      assert.is_nil(hub)
      assert.same({ "invalid_config", "migration_strategy" }, { err.code, err.key })
    end
  end)

  it("refuses a file of votes that is none, cannot be written, or comes from a newer release", function()
    local majority_quorum = phub.strategy.partition_tolerance.majority_quorum
    local path = os.tmpname()
    local newer = "\x96\xaaphub votes\x02\0\0\1\x90"
    for _, text in ipairs { "", "nonsense", newer, newer .. "x", ("\xdd\xff\xff\xff\xff"):rep(10) } do
      local file = assert(io.open(path, "wb"))
      file:write(text)
      file:close()
      local hub, err = start("partition_tolerance_strategy", majority_quorum { file = path })
      assert.is_nil(hub)
      assert.same({ "invalid_config", "partition_tolerance_strategy.file" }, { err.code, err.key })
      assert.equal(text:sub(1, #newer) == newer, err.message:find "newer release" ~= nil, err.message)
    end
    os.remove(path)
    for _, name in ipairs { path .. "/votes", "/", "/proc/none/votes" } do
      local hub, err = start("partition_tolerance_strategy", majority_quorum { file = name })
      assert.is_nil(hub)
      assert.same({ "invalid_config", "partition_tolerance_strategy.file" }, { err.code, err.key })
    end
  end)

  it("refuses a file of votes that another hub of the node has", function()
    local majority_quorum = phub.strategy.partition_tolerance.majority_quorum
    local path = os.tmpname()
    os.remove(path)
    local function begin(id, file)
      return phub.start_link { hub_id = id, partition_tolerance_strategy = majority_quorum { file = file } }
    end
    local first = assert(begin("first", path))
    for _, file in ipairs { path, (path:gsub("/([^/]*)$", "/./%1")) } do
      local hub, err = begin("second", file)
      assert.is_nil(hub)
      assert.same({ "invalid_config", "partition_tolerance_strategy.file" }, { err.code, err.key })
      assert.matches("belongs to the hub first", err.message)
    end
    assert.equal("already_started", select(2, begin("first", path)).code)
    phub.stop(first)
    phub.stop(assert(begin("second", path)))
    os.remove(path)
  end)

  it("resets the size of a cluster", function()
    local majority_quorum = phub.strategy.partition_tolerance.majority_quorum
    local hub = assert(phub.start_link { hub_id = "votes", partition_tolerance_strategy = majority_quorum
      { initial_cluster_size = 3 } })
    assert.is_true(phub.is_partitioned(hub))
    assert.is_true(majority_quorum.reset_cluster_size("votes", 1))
    repeat phub.process.sleep(1) until not phub.is_partitioned(hub)
    phub.stop(hub)
    assert.equal("not_alive", select(2, majority_quorum.reset_cluster_size("votes", 1)).code)
    hub = assert(phub.start_link { hub_id = "votes" })
    assert.equal("not_supported", select(2, majority_quorum.reset_cluster_size(hub, 1)).code)
    for _, size in ipairs { 0, 1.5, "many" } do
      assert.is_false((pcall(majority_quorum.reset_cluster_size, hub, size)))
    end
    phub.stop(hub)
  end)

  local own = {
    distribution = { "belongs_to", "children_init" },
    redundancy = { "replication_factor", "master_node" },
    migration = { "handle_migration" },
    synchronization = { "propagate", "init_sync", "handle_synchronization" },
    partition_tolerance = { "toggle_lock", "toggle_unlock" },
  }

  local function made(kind, fields)
    local s = { name = "mine", init = type, replication_factor = function() return 1 end }
    for _, name in ipairs(own[kind]) do s[name] = s[name] or type end
    for name, value in pairs(fields or {}) do s[name] = value end
    return s
  end

  for kind, methods in pairs(own) do
    local field = kind .. "_strategy"

    it(("takes a %s strategy of the user's own, and names what is wrong with it"):format(kind), function()
      assert.is_truthy(start(field, made(kind)))
      local wrong = {
        name = { 1, "", "two words", ("x"):rep(65), next(phub.strategy[kind]) },
        version = { 0, 1.5, "1" },
        options = { 5, { callback = type } },
        init = { 5 },
      }
      for _, name in ipairs(methods) do wrong[name] = { "text" } end
      for name, values in pairs(wrong) do
        for _, value in ipairs(values) do
          local hub, err = start(field, made(kind, { [name] = value }))
          assert.is_nil(hub, name)
          local travels = name ~= "options" or type(value) ~= "table"
          assert.equal(travels and "invalid_config" or "not_serialisable", err.code)
          assert.equal(field .. "." .. name, err.key)
          if not travels then assert.matches(field .. ".options.callback: ", err.message, 1, true) end
        end
      end
      for _, name in ipairs { "name", "init", table.unpack(methods) } do
        local s = made(kind)
        s[name] = nil
        local hub, err = start(field, s)
        assert.is_nil(hub)
        assert.same({ "invalid_config", field .. "." .. name }, { err.code, err.key })
        assert.matches("missing", err.message)
      end
    end)

    it(("ends a start whose %s strategy cannot begin"):format(kind), function()
      for _, init in ipairs { function() error "it is late" end, function() phub.process.sleep(1) end } do
        local hub, err = start(field, made(kind, { init = init }))
        assert.is_nil(hub)
        assert.same({ "invalid_config", field .. ".init" }, { err.code, err.key })
        assert.is_truthy(err.message:find "it is late" or err.message:find "cannot wait", err.message)
        assert.is_false(phub.is_alive "strategies")
      end
    end)
  end

  it("lets a strategy of the user's own register hooks and read the hub as it begins", function()
    local heard, seen
    local strategy = made("distribution", { belongs_to = function(_, _, ids, _, nodes)
      return { [ids[1]] = nodes }
    end })
    function strategy.init(self, hub)
      self.count = 1
      seen = { hub.hub_id, #hub:nodes(), next(hub:process_list()) }
      assert(hub:register_hook_handlers(phub.hook.process_startups, { { id = "x", fn = function() heard = true end } }))
    end
    package.loaded["strategy_spec_child"] = {
      start = function() return phub.process.spawn_link(phub.process.receive) end,
    }
    local hub = assert(phub.start_link { hub_id = "strategies", distribution_strategy = strategy })
    assert.same({ "strategies", 0 }, seen)
    assert.is_nil(strategy.count)
    assert(hub:start_child({ id = "a", start = { "strategy_spec_child", "start" } }, { awaitable = true })):await()
    assert.is_true(heard)
    local _, err = hub:set_partitioned(true)
    assert.equal("not_supported", err.code)
    assert.matches("the partition tolerance strategy divergence decides that", err.message)
    hub:stop()
  end)

  it("takes former strategies of the user's own where one of phub's follows, and names what is wrong", function()
    local mine, phubs = made "distribution", phub.strategy.distribution.consistent_hashing
    assert.is_truthy(start("former_strategies", { distribution_strategy = mine }))
    for key, former in pairs {
      ["colour"] = { colour = mine },
      ["1"] = { mine },
      ["distribution_strategy"] = { distribution_strategy = phubs },
      ["migration_strategy"] = { migration_strategy = "cold_swap" },
      ["migration_strategy.handle_migration"] = { migration_strategy = mine },
    } do
      local hub, err = start("former_strategies", former)
      assert.is_nil(hub)
      assert.same({ "invalid_config", "former_strategies." .. key }, { err.code, err.key })
    end
    local hub, err = phub.start_link {
      hub_id = "strategies", distribution_strategy = mine, former_strategies = { distribution_strategy = mine } }
    assert.is_nil(hub)
    assert.same({ "invalid_config", "former_strategies.distribution_strategy" }, { err.code, err.key })
    assert.matches("distribution_strategy is not one of phub's", err.message)
  end)

  it("takes objects of a class that hides its metatable", function()
    local class = { __metatable = "hidden" }
    class.__index = class
    function class.children_init(self) return nil, self.name end
    class.init, class.belongs_to = type, type
    local hub = assert(phub.start_link { hub_id = "strategies",
      distribution_strategy = setmetatable({ name = "mine" }, class) })
    local _, err = hub:start_child { id = "a", start = { "strategy_spec_child", "start" } }
    hub:stop()
    assert.equal("mine", err.message)
  end)

  it("refuses options that are too large, by name", function()
    local hub, err = start("migration_strategy", made("migration", { options = { text = ("x"):rep(60000) } }))
    assert.is_nil(hub)
    assert.same({ "invalid_config", "migration_strategy.options" }, { err.code, err.key })
    assert.matches("60%d%d%d bytes, and at most 60000", err.message)
  end)

  it("says why a start was refused because children_init has failed", function()
    local hub = assert(phub.start_link { hub_id = "strategies", distribution_strategy = made("distribution",
      { children_init = function() error("it is late", 0) end }) })
    local _, err = hub:start_child { id = "a", start = { "strategy_spec_child", "start" } }
    assert.equal("invalid_placement", err.code)
    assert.matches("mine.children_init has failed: it is late", err.message, 1, true)
    hub:stop()
  end)

  it("hands on the error for which children_init refuses a start, as one that prints", function()
    local refusal
    local hub = assert(phub.start_link { hub_id = "strategies", distribution_strategy = made("distribution",
      { children_init = function() return nil, refusal end }) })
    local function refuse(with)
      refusal = with
      local _, err = hub:start_child { id = "a", start = { "strategy_spec_child", "start" } }
      return { err.code, tostring(err) }
    end
    local with_code, without = refuse { code = "full", message = "no room" }, refuse { room = 5 }
    hub:stop()
    assert.same({ "full", "full: no room" }, with_code)
    assert.same({ "invalid_placement", "invalid_placement: {room = 5}" }, without)
  end)

  it("gives children_init copies, which it may change", function()
    local given = { id = "a", start = { "strategy_spec_child", "start", { { n = 1 } } } }
    local options = { metadata = { tag = "x" }, child_metadata = { a = { list = { 1 } } } }
    local seen
    local hub = assert(phub.start_link { hub_id = "strategies", distribution_strategy = made("distribution",
      { children_init = function(_, _, specs, o)
        seen = { specs[1].id, specs[1].start[3][1].n, o.metadata.tag, o.child_metadata.a.list[1] }
        specs[1].id, specs[1].start[3][1].n, specs[2] = "b", 2, {}
        o.metadata.tag, o.child_metadata.a.list[1], o.timeout = "y", 2, 5
        return nil, "seen"
      end }) })
    for method, specs in pairs { start_child = given, start_children = { given } } do
      assert.equal("seen", select(2, hub[method](hub, specs, options)).message)
      assert.same({ "a", 1, "x", 1 }, seen)
      assert.same({ id = "a", start = { "strategy_spec_child", "start", { { n = 1 } } } }, given)
      assert.equal(given, specs[1] or specs)
      assert.is_nil(specs[2])
      assert.same({ metadata = { tag = "x" }, child_metadata = { a = { list = { 1 } } } }, options)
    end
    hub:stop()
  end)

  it("says that children_init has not returned true", function()
    for shown, answer in pairs { ["nil"] = function() end, ["false"] = function() return false end } do
      local hub = assert(phub.start_link { hub_id = "strategies", distribution_strategy = made("distribution",
        { children_init = answer }) })
      local _, err = hub:start_child { id = "a", start = { "strategy_spec_child", "start" } }
      hub:stop()
      assert.same({ "invalid_placement", "mine.children_init returned " .. shown .. " instead of true" },
        { err.code, err.message })
    end
  end)

  it("refuses a start that a strategy asks for again and again in its own method", function()
    local calls, spec = 0, { id = "a", start = { "strategy_spec_child", "start" } }
    local strategy = made("distribution", { children_init = function(_, hub, specs)
      calls = calls + 1
      return hub:start_child(specs[1])
    end })
    local hub = assert(phub.start_link { hub_id = "strategies", distribution_strategy = strategy })
    local started, err = hub:start_child(spec)
    assert.is_nil(started)
    assert.equal("invalid_placement", err.code)
    assert.is_true(calls > 1 and calls < 100)
    local before = calls
    assert.equal("invalid_placement", select(2, hub:start_child(spec)).code)
    assert.equal(2 * before, calls)
    hub:stop()
  end)

  it("says why children have no place: in their results, and on one line of the log", function()
    local p = os_process.lua [[
      local phub = require "phub"
      local nowhere = { name = "nowhere", init = type, children_init = type }
      function nowhere.belongs_to(_, _, ids)
        if ids[1] == "odd" then error("an odd id", 0) end
        local places = {}
        for _, id in ipairs(ids) do places[id] = {} end
        return places
      end
      phub.run(function()
        local hub = assert(phub.start_link { hub_id = "h", distribution_strategy = nowhere })
        local function start(specs) return assert(hub:start_children(specs, { awaitable = true })):await().errors end
        local specs = {}
        for i = 1, 300 do specs[i] = { id = "c" .. i, start = { "nothing", "start" } } end
        local errors = start(specs)
        print(#errors, errors[300].reason, errors[300].message)
        print(start { { id = "odd", start = { "nothing", "start" } } }[1].message)
        hub:stop()
      end)
    ]]
    assert.same({ code = 0 }, p:wait(), p.errors)
    assert.equal("300\tinvalid_placement\tnowhere.belongs_to gives it 0 nodes instead of 1 "
      .. "(to keep a child on certain nodes, give its spec `requires`)\n"
      .. "nowhere.belongs_to has failed: an odd id\n", p.out)
    local children, lines = 0, select(2, p.errors:gsub("\n", ""))
    for more in p.errors:gmatch "gives child c%d+ 0 nodes instead of 1 %b(), and (%d+) more no valid place: c%d+, " do
      children = children + 1 + more
    end
    assert.equal(300, children, p.errors)
    assert.is_true(lines < 30, p.errors)
  end)

  it("leaves a strategy alone for a while whose methods compute for ever", function()
    local p = os_process.lua [[
      local phub = require "phub"
      package.loaded.idle = { start = function() return phub.process.spawn_link(phub.process.receive) end }
      local calls = 0
      local own = { name = "own", init = type, children_init = type }
      function own.belongs_to(_, _, ids, _, nodes)
        local places = {}
        for _, id in ipairs(ids) do
          calls = calls + 1
          while id:find "bad" do end
          places[id] = nodes
        end
        return places
      end
      phub.run(function()
        assert(phub.node.start { name = "own" .. require "luv".os_getpid() .. "@127.0.0.1", unyieldable_timeout = 50 })
        local hub = assert(phub.start_link { hub_id = "h", distribution_strategy = own })
        local function start(...)
          local specs = {}
          for i, id in ipairs { ... } do specs[i] = { id = id, start = { "idle", "start" } } end
          local result = assert(hub:start_children(specs, { awaitable = true, timeout = 60000 })):await()
          return #result.started, result.errors[1] and result.errors[1].message
        end
        print(start("a", "bad1", "b", "c", "d"))
        calls = 0
        print(start("bad2", "bad3", "bad4", "bad5", "bad6", "bad7", "bad8"))
        print(calls)
        print(select(2, hub:start_child { id = "e", start = { "idle", "start" } }).message)
      end)
    ]]
    assert.same({ code = 0 }, p:wait(60000), p.errors)
    assert.equal("4\town.belongs_to has failed: unyieldable: ran too long where Lua cannot yield", p.out:match "[^\n]+")
    assert.matches("\n3\n.-own.children_init has failed: its methods have timed out three times", p.out)
  end)

  it("shows in the log what a method has returned, if that is wrong", function()
    local p = os_process.lua [[
      local phub = require "phub"
      phub.run(function()
        for i, answer in ipairs { "3", { 3 }, 0 } do
          local own = { name = "own", init = type, master_node = type }
          function own.replication_factor() return answer end
          phub.stop(assert(phub.start_link { hub_id = "h" .. i, redundancy_strategy = own }))
        end
      end)
    ]]
    assert.same({ code = 0 }, p:wait(), p.errors)
    for i, shown in ipairs { '"3"', "{3}", "0" } do
      local line = ("hub h%d: own.replication_factor has failed: it returned %s instead of a number"):format(i, shown)
      assert.is_truthy(p.errors:find(line, 1, true), p.errors)
    end
  end)

  it("warns of a lack of quorum only when children are stopped for it", function()
    local function log(code)
      local p = os_process.lua([[
        local phub = require "phub"
        package.loaded.idle = { start = function() return phub.process.spawn_link(phub.process.receive) end }
        local own = { name = "own", init = type, toggle_lock = type, toggle_unlock = type }
        phub.run(function()
          local hub = assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = own })
          local function partition(on)
            hub:set_partitioned(on)
            while hub:is_partitioned() ~= on do phub.process.sleep(1) end
          end
          ]] .. code .. [[

          partition(true)
          partition(false)
          hub:stop()
        end)
      ]])
      assert.same({ code = 0 }, p:wait(), p.errors)
      return p.errors
    end
    logs.assert_empty(log "")
    assert.matches("no quorum, its children are stopped\n.-there is a quorum again, its children may run\n$",
      log [[ hub:start_child({ id = "a", start = { "idle", "start" } }, { awaitable = true }):await() ]])
  end)

  it("refuses a hub whose strategy starts another one like it as it begins", function()
    local strategy, hubs, why = made "migration", 0, nil
    function strategy.init()
      hubs = hubs + 1
      local _, err = phub.start_link { hub_id = "strategies" .. hubs, migration_strategy = strategy }
      why = why or err and err.message
    end
    assert.is_truthy(start("migration_strategy", strategy))
    assert.is_true(hubs > 1 and hubs < 100)
    assert.matches("inside one another", why)
    for i = 1, hubs do phub.stop("strategies" .. i) end
  end)

  local function raises(message, fn, ...)
    local ok, err = pcall(fn, ...)
    assert.is_false(ok)
    assert.equal(message, (err:gsub("^.-:%d+: ", "")))
  end

  it("checks what is given to the methods of phub's strategies", function()
    local consistent_hashing = phub.strategy.distribution.consistent_hashing
    local hot_swap = phub.strategy.migration.hot_swap
    local hub = assert(phub.start_link { hub_id = "strategies" })
    local function belongs_to(...) return consistent_hashing:belongs_to(...) end
    local function migrate(strategy, ...) return strategy:handle_migration(...) end
    assert.same({ a = { "n" }, b = { "n" } }, belongs_to(hub, { "a", "b" }, 1, { "n" }))
    assert.same({}, belongs_to(hub, {}, 0, {}))
    for _, case in ipairs {
      { "#1 to 'belongs_to' (hub or its id expected, got table)", { "a" }, 1, { "n" } },
      { "#2 to 'belongs_to' (list of strings expected, got string)", hub, "a", 1, { "n" } },
      { "#2 to 'belongs_to' (string in place 2 expected, got number)", hub, { "a", 1, "b" }, 1, { "n" } },
      { "#3 to 'belongs_to' (an integer from 0 to 2147483647 expected, got nil)", hub, { "a" }, nil, { "n" } },
      { "#4 to 'belongs_to' (list of strings expected, got nil)", hub, { "a" }, 1 },
      { "#4 to 'belongs_to' (string in place 1 expected, got table)", hub, { "a" }, 1, { {} } },
    } do
      raises("bad argument " .. case[1], belongs_to, table.unpack(case, 2, 5))
    end
    for _, case in ipairs {
      { "#1 to 'handle_migration' (hub or its id expected, got nil)" },
      { "#2 to 'handle_migration' (list of children expected, got nil)", hub },
      { "#2 to 'handle_migration' ({ spec = } in place 1 expected, got string)", hub, { "a" } },
      { "#2 to 'handle_migration' (child spec in place 1 expected, got nil)", hub, { { id = "a" } } },
      { "#2 to 'handle_migration' (child id in place 1 expected, got nil)", hub, { { spec = {} } } },
    } do
      raises("bad argument " .. case[1], migrate, hot_swap, table.unpack(case, 2, 3))
    end
    local S = phub.strategy
    local replication, pubsub = S.redundancy.replication, S.synchronization.pubsub
    for _, case in ipairs {
      { "#2 to 'children_init' (list of child specs expected, got nil)", consistent_hashing },
      { "#3 to 'children_init' (table expected, got string)", consistent_hashing, {}, "x" },
      { "#2 to 'master_node' (string expected, got number)", replication, 1, {} },
      { "#3 to 'master_node' (list of strings expected, got string)", replication, "a", "x" },
      { "#3 to 'master_node' (list of at least one node expected, got table)", replication, "a", {} },
      { "#2 to 'propagate' (string expected, got table)", pubsub, {} },
      { "#2 to 'handle_synchronization' (string expected, got nil)", pubsub },
      { "#2 to 'toggle_lock' (string expected, got nil)", S.partition_tolerance.divergence },
    } do
      local strategy = case[2]
      raises("bad argument " .. case[1], strategy[case[1]:match "'(.-)'"], strategy, hub, table.unpack(case, 3, 4))
    end
    for _, method in ipairs { "propagate", "handle_synchronization" } do
      assert.equal("malformed", select(2, pubsub[method](pubsub, hub, "x")).code)
    end
    local bad_self = "calling 'handle_migration' on bad self (%s)"
    raises(bad_self:format 'retention: milliseconds (a number >= 0) expected, got "x"', migrate,
      hot_swap { retention = "x" }, hub, {})
    local expected = "a strategy expected, as in hot_swap:handle_migration(hub, ...)"
    for _, wrong in ipairs { {}, hub } do
      raises(bad_self:format(expected), hot_swap.handle_migration, wrong, hub, {})
    end
    hub:stop()
  end)

  for kind, methods in pairs(own) do
    it(("can be inherited by a %s strategy of the user's own"):format(kind), function()
      for name, base in pairs(phub.strategy[kind]) do
        local strategy = base(required[name])
        for _, method in ipairs { "init", table.unpack(methods) } do assert.is_function(strategy[method], method) end
        assert.is_truthy(start(kind .. "_strategy", setmetatable({ name = "mine" }, { __index = strategy })))
        strategy[methods[1]] = function() end -- phub would not call it
        local hub, err = start(kind .. "_strategy", strategy)
        assert.is_nil(hub)
        assert.same({ "invalid_config", kind .. "_strategy." .. methods[1] }, { err.code, err.key })
      end
    end)
  end

  it("answers a strategy of the user's own", function()
    local S, me = phub.strategy, phub.node.self()
    local guided, balancer = S.distribution.guided, S.distribution.centralized_load_balancer
    local plain = assert(phub.start_link { hub_id = "strategies" })
    local printers = assert(phub.start_link { hub_id = "printers", distribution_strategy = guided })
    local kitchen = assert(phub.start_link { hub_id = "kitchen", distribution_strategy = balancer })
    local specs = { { id = "a", start = { "strategy_spec_child", "start" } } }

    local bounded = S.distribution.consistent_hashing { max_load = 2 }
    assert.same({ a = { me } }, bounded:belongs_to(plain, { "a" }, 1, { "elsewhere", me }))
    local hashing = S.distribution.consistent_hashing
    assert.equal(3, #hashing:belongs_to(plain, { "a" }, "cluster_size", { "x", "y", me }).a)
    assert.same({ a = { me } }, balancer:belongs_to(kitchen, { "a" }, 1, { me }))
    assert.is_true(balancer:children_init(plain, specs, {}))
    assert.is_true(guided:children_init(printers, specs, { child_mapping = { a = { me } } }))
    assert.equal("missing_child_mapping", select(2, guided:children_init(printers, specs, {})).code)
    assert.equal("invalid_child_mapping",
      select(2, guided:children_init(printers, specs, { child_mapping = { a = { "elsewhere" } } })).code)
    for shown, mapping in pairs { ["a number"] = 5, ["a string"] = "a", ["a boolean"] = true } do
      local _, err = guided:children_init(printers, specs, { child_mapping = mapping })
      assert.same({ "invalid_child_mapping", "child_mapping" }, { err.code, err.key })
      assert.matches("{ node names } } expected, got " .. shown, err.message, 1, true)
    end
    assert.same({ a = { me } }, guided:belongs_to(printers, { "a" }, 1, { me }))

    assert.equal(1, S.redundancy.singularity:replication_factor(plain))
    for _, factor in ipairs { 3, "cluster_size" } do
      assert.equal(factor, S.redundancy.replication { replication_factor = factor }:replication_factor(plain))
    end
    assert.equal(me, S.redundancy.singularity:master_node(plain, "a", { "elsewhere", me }))

    local tolerance = S.partition_tolerance
    local two, dynamic = tolerance.static_quorum { quorum_size = 2 }, tolerance.dynamic_quorum { quorum_size = 51 }
    assert.same({ true, false }, { two:toggle_lock(plain, "x"), two:toggle_unlock(plain, "x") })
    assert.same({ false, true }, { tolerance.divergence:toggle_lock(plain, "x"),
      tolerance.divergence:toggle_unlock(plain, "x") })
    local votes = assert(phub.start_link { hub_id = "votes", partition_tolerance_strategy = tolerance.majority_quorum })
    assert.same({ false, true }, { tolerance.majority_quorum:toggle_lock(votes, "x"),
      tolerance.majority_quorum:toggle_unlock(votes, "x") })

    local other = "bad argument #1 to '%s' (hub that goes by %s expected, got one that goes by %s)"
    local without_init = "bad argument #1 to '%s' (hub that %s:init was called with expected, got another one)"
    for _, case in ipairs {
      { other, "belongs_to", guided, "consistent_hashing", { "a" }, 1, { me } },
      { other, "children_init", guided, "consistent_hashing", specs, {} },
      { without_init, "belongs_to", balancer, nil, { "a" }, 1, { me } },
      { without_init, "toggle_lock", dynamic, nil, "x" },
      { other, "toggle_unlock", tolerance.majority_quorum { file = "votes" }, "divergence", "x" },
    } do
      local message, method, strategy, now = table.unpack(case, 1, 4)
      raises(message:format(method, strategy.name, now), strategy[method], strategy, plain, table.unpack(case, 5, 7))
    end
    for _ = 1, 2 do
      balancer:init(plain)
      dynamic:init(plain)
      assert.same({ a = { me } }, balancer:belongs_to(plain, { "a" }, 1, { me }))
      assert.is_truthy(balancer.scoreboard(plain)[me])
      assert.is_false(dynamic:toggle_lock(plain, "x"))
    end
    for _, hub in ipairs { plain, printers, kitchen, votes } do hub:stop() end
    assert.equal("not_alive", select(2, two:toggle_lock(plain, "x")).code)
  end)

  it("compares as often as the inherited option sync_interval says", function()
    local calls, way = 0, setmetatable({ name = "way" }, { __index = phub.strategy.synchronization.pubsub
      { sync_interval = 5 } })
    function way.init_sync() calls = calls + 1 end
    local hub = assert(phub.start_link { hub_id = "strategies", synchronization_strategy = way })
    local waited = 0
    while calls < 3 and waited < 5000 do
      phub.process.sleep(5)
      waited = waited + 5
    end
    hub:stop()
    assert.is_true(calls >= 3, calls)
  end)

  it("refuses max_load together with several instances, or a number of them that it cannot know", function()
    local bounded = phub.strategy.distribution.consistent_hashing { max_load = 1.5 }
    for _, redundancy in ipairs { phub.strategy.redundancy.replication, made "redundancy" } do
      local hub, err = phub.start_link { hub_id = "strategies", distribution_strategy = bounded,
        redundancy_strategy = redundancy }
      assert.is_nil(hub)
      assert.same({ "incompatible_strategies", "redundancy_strategy" }, { err.code, err.key })
    end
  end)

  it("hands children to a migration strategy again after there was no memory for its process", function()
    local spawn, spawned = phub.process.spawn, 0
    local depart = require("phub.strategy.departures").new({}, {})
    phub.process.spawn = function() return nil, "no memory" end
    local first = pcall(depart, {}, "a", "n2@host")
    phub.process.spawn = function() spawned = spawned + 1 return true end
    local second = pcall(depart, {}, "a", "n2@host")
    phub.process.spawn = spawn
    assert.same({ false, true, 1 }, { first, second, spawned })
  end)

  it("leaves no monitor of nodes behind with the example witness.lua", function()
    local node, monitors = phub.node, 0
    local monitor, demonitor = node.monitor, node.demonitor
    function node.monitor(fn)
      monitors = monitors + 1
      return monitor(fn)
    end
    function node.demonitor(ref)
      monitors = monitors - 1
      return demonitor(ref)
    end
    local hub = assert(phub.start_link { hub_id = "strategies",
      partition_tolerance_strategy = require "examples.strategies.witness" })
    assert.equal(1, monitors)
    hub:stop()
    repeat phub.process.sleep(1) until monitors == 0
    node.monitor, node.demonitor = monitor, demonitor
  end)
end)
