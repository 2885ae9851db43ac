-- Selectors: children, stop_children and restart_children, and the older lookups. All nodes are simulated.
-- extra: many clusters
local folders = require "spec.support.folders"
local phub = require "phub"
local sleeper = require "spec.support.sleeper"
local testing = require "phub.testing"

local process = phub.process
local DATABASE = "postgresql://db/h"

-- A worker's start takes 20 ms, and fails while `worker.broken` has its id.
local function define_worker()
  local worker = { broken = {}, starts = {} }
  package.loaded.worker = worker
  function worker.start(id) return phub.gen_server.start_link(worker, id) end
  function worker.init(id)
    table.insert(worker.starts, id)
    assert(not worker.broken[id], "on purpose")
    process.sleep(20)
    return {}
  end
  function worker.handle_call() return true end
  function worker.handle_cast(_, selector) phub.restart_children("h", selector, { max_down = 2 }) end
end

local function spec_of(id) return { id = id, start = { "worker", "start", { id } } } end

local function start(ids, metadata)
  local specs = {}
  for i, id in ipairs(ids) do specs[i] = spec_of(id) end
  assert(assert(phub.start_children("h", specs, { metadata = metadata, awaitable = true })):await():format())
end

local function numbered(prefix, count)
  local ids = {}
  for i = 1, count do ids[i] = ("%s%04d"):format(prefix, i) end
  return ids
end

--- The ids of all pages, or the code of the error.
local function list(selector, options)
  local ids = {}
  options = options or {}
  repeat
    local page, err = phub.children("h", selector, options)
    if not page then return err.code end
    assert(#page <= (options.limit or math.huge) and (page[1] or not options.after), "a page of a wrong size")
    for _, child in ipairs(page) do table.insert(ids, child.id) end
    options.after = page.next
  until not page.next
  return ids
end

local function code_of(_, err) return err and err.code end

local function keys_of(found)
  return require "phub.internal.sorted_keys"(assert(found))
end

--- Three members. A fourth node has no hub until a spec starts one there.
local function new_cluster(storage, configure)
  local root = storage == "directories" and folders.new_in_memory() .. "/"
  return testing.cluster { nodes = 4, setup = function()
    define_worker()
    function _G.start_hub(observes)
      local config = { hub_id = "h", runs_children = not observes, storage = storage == "database" and DATABASE or nil }
      if root and not observes then config.storage = root .. phub.node.self() end
      if configure then configure(config) end
      assert(phub.start_link(config))
    end
    if not phub.node.self():find "^n4@" then _G.start_hub() end
  end }
end

local function observe() _G.start_hub(true) end

for _, storage in ipairs { "no storage", "directories", "database" } do
  describe("selectors with " .. storage, function()
    after_each(folders.remove)

    it("match by all of their fields, in pages in the order of the bytes", function()
      local cluster <close> = new_cluster(storage)
      local ids = { "a", "a\0", "a\0b", "aB", "aa", "a\255", "a\255\255", "b", ("b"):rep(1024), "c" }
      cluster[1]:run(start, { "`\255\255", "c" }, { tag = "globex" })
      cluster[1]:run(start, { table.unpack(ids, 1, 4) }, { tag = "acme", plan = { seats = 4 }, trial = false })
      cluster[1]:run(start, { table.unpack(ids, 5, 9) }, { tag = "acme", plan = { seats = 4, gold = true } })
      local function expect(first, last, selector)
        for _, limit in ipairs { 1, 3, 100 } do
          assert.same({ table.unpack(ids, first, last) }, cluster[2]:run(list, selector, { limit = limit }))
        end
      end
      expect(1, 9, { tag = "acme" })
      expect(1, 7, { prefix = "a" })
      expect(2, 3, { prefix = "a\0" })
      expect(6, 7, { prefix = "a\255" })
      expect(9, 9, { prefix = ids[9] })
      expect(1, 4, { metadata = { plan = { seats = 4.0 } } })
      expect(1, 4, { metadata = { trial = false, tag = "acme" } })
      expect(8, 9, { tag = "acme", prefix = "b" })
      expect(1, 0, { tag = "globex", prefix = "a" })
      expect(1, 0, { prefix = ids[9] .. "b" })
      assert.same({ "b", ids[9] }, cluster[2]:run(list, { prefix = "b" }, { after = "a" }))
      assert.same({ 11, 11 }, { #cluster[2]:run(list), #cluster[2]:run(list, { prefix = "" }) })
      for number = 1, 3 do
        local here = cluster[number]:run(function() return keys_of(phub.process_list("h", "local")) end)
        assert.same(here, cluster[2]:run(list, { node = cluster[number].name }))
      end
      assert.same({}, cluster[2]:run(list, { node = "gone@nowhere" }))
      cluster[2]:run(function()
        local _, instances = phub.child_lookup("h", "c")
        local child = { id = "c", spec = spec_of "c", metadata = { tag = "globex" }, instances = instances }
        assert(require "phub.hub.selection".is_same({ child }, phub.children("h", { prefix = "c" })))
      end)
    end)

    it("list sleepers without waking them, and restart and stop them", function()
      local cluster <close> = new_cluster(storage)
      cluster[1]:run(function()
        for _, id in ipairs { "s1", "s2" } do
          assert(phub.call("h", sleeper.spec(id), { "add", 5 }, { metadata = { tag = "acme", seats = 2 } }))
        end
        start({ "other" }, { tag = "globex" })
      end)
      cluster:sleep(5000)
      cluster[2]:run(function()
        for _ = 1, 2 do
          local page = assert(phub.children("h", { tag = "acme" }))
          assert(#page == 2 and page[2].waiting == "asleep" and not next(page[2].instances) and page[2].spec.durable)
          assert(table.concat(keys_of(phub.tag_query("h", "acme"))) == "s1s2")
          assert(phub.metadata_query("h", "seats").s2.value == 2)
          process.sleep(100)
        end
        assert(assert(phub.restart_children("h", { tag = "acme" })).changed == 2)
        assert(sleeper.call("s1", "add", 0) == 5)
        process.sleep(5000)
        assert(#assert(assert(phub.stop_children("h", { tag = "acme" }, { awaitable = true })):await():format()) == 2)
      end)
      assert.same({ "other" }, cluster[3]:run(list))
    end)

    it("list a static child that no node can start", function()
      local cluster <close> = new_cluster(storage, function(config)
        local missing = { "missing", "start" }
        config.child_specs = { { id = "b", start = missing }, { id = "d", start = missing } }
      end)
      cluster[1]:run(start, { "a", "c" })
      for limit = 1, 4 do assert.same({ "a", "b", "c", "d" }, cluster[2]:run(list, nil, { limit = limit })) end
    end)

    it("list a child that another node has just started", function()
      local cluster <close> = new_cluster(storage)
      cluster[4]:run(observe)
      cluster:settle()
      for number = 1, 3 do cluster.world:delay(number, 4, 300, 300) end
      cluster[1]:run(start, { "new" })
      assert.same({ "new" }, cluster[4]:run(list))
    end)

    it("fail on a node that is cut off, also before it has noticed", function()
      local cluster <close> = new_cluster(storage)
      cluster[4]:run(observe)
      cluster[1]:run(start, { "a" }, { tag = "acme" })
      cluster:cut({ 4 }, { 1, 2, 3, "database" })
      for _ = 1, 2 do
        local expected = storage == "database" and "storage_failed" or "timeout"
        assert.equal(expected, cluster[4]:run(list, nil, { timeout = 1000 }))
        assert.equal(expected, cluster[4]:run(function()
          return code_of(phub.stop_children("h", { tag = "acme" }, { timeout = 1000 }))
        end))
        cluster:sleep(20000)
      end
      cluster:heal()
      cluster:sleep(20000)
      assert.same({ "a" }, cluster[4]:run(list))
    end)
  end)
end

describe("children", function()
  it("lists each lasting child once while others come and go, and a node crashes", function()
    local cluster <close> = new_cluster()
    local lasting = numbered("x", 1100)
    cluster[1]:run(start, lasting, { tag = "acme" })
    assert.same(lasting, cluster[1]:run(list, { tag = "acme" }))
    local seen, after = {}, nil
    for number = 1, 11 do
      local page = assert(cluster[1]:run(phub.children, "h", { tag = "acme" }, { limit = 100, after = after }))
      for _, child in ipairs(page) do seen[#seen + 1] = #child.id == 5 and child.id or nil end
      after = page.next
      cluster[2]:run(start, { page[100].id .. "+", page[1].id .. "+" })
      cluster[2]:run(phub.stop_child, "h", page[1].id .. "+")
      if number == 5 then cluster[3]:kill() end
    end
    assert.same(lasting, seen)
    assert.is_nil(after)
  end)

  it("fails without a quorum, and otherwise answers for its side of a partition", function()
    for _, has_quorum in ipairs { true, false } do
      local cluster <close> = new_cluster(nil, function(config)
        local quorum = phub.strategy.partition_tolerance.static_quorum { quorum_size = 2 }
        config.partition_tolerance_strategy = has_quorum and quorum or nil
      end)
      cluster[1]:run(start, { "a" })
      cluster:cut({ 1 }, { 2, 3, 4 })
      cluster:sleep(40000)
      assert.same(has_quorum and "partitioned" or { "a" }, cluster[1]:run(list))
      assert.same({ "a" }, cluster[2]:run(list))
    end
  end)

  it("answers on a node that has been left alone, but not on one that has met nobody of its join", function()
    local cluster <close> = testing.cluster { nodes = 3, setup = function()
      define_worker()
      assert(phub.start_link { hub_id = "h" })
    end }
    cluster[1]:run(start, { "a" })
    cluster[3]:stop()
    cluster[2]:stop()
    cluster[2]:start()
    cluster:sleep(3000)
    cluster[1]:stop()
    assert.same({ "a" }, cluster[2]:run(list))
    cluster[2]:stop()
    cluster[2]:start()
    cluster:sleep(20000)
    assert.equal("timeout", cluster[2]:run(list))
  end)

  it("fails for a node that holds rows of the database and is not reached", function()
    local cluster <close> = new_cluster "database"
    cluster[1]:run(start, numbered("x", 9))
    cluster:cut({ 4 }, { 1, 2, 3 })
    cluster:sleep(20000)
    cluster[4]:run(observe)
    assert.equal(9, #cluster[4]:run(list))
    assert.equal("timeout", cluster[4]:run(list, { node = cluster[1].name }, { timeout = 1000 }))
  end)

  it("refuses what is no selector, and changes nothing", function()
    local cluster <close> = new_cluster()
    cluster[1]:run(start, { "a" })
    local function refusal(name, ...)
      return cluster[1]:run(function(...) return code_of(phub[name]("h", ...)) end, ...)
    end
    for _, selector in ipairs { { tags = "x" }, { tag = 1 }, { metadata = {} }, { node = true }, { prefix = {} } } do
      for _, name in ipairs { "children", "stop_children", "restart_children" } do
        assert.equal("invalid_argument", refusal(name, selector))
      end
    end
    assert.equal("invalid_argument", refusal("children", {}))
    assert.equal("invalid_argument", refusal("restart_children", {}))
    assert.equal("no_children", refusal("stop_children", {}))
    assert.equal("invalid_argument", refusal("restart_children", { "a", tag = "x" }))
    assert.equal("children_not_list", refusal("stop_children", { "a", tag = "x" }))
    assert.equal("invalid_option", refusal("children", nil, { limit = 0 }))
    assert.equal("invalid_option", refusal("restart_children", "a", { max_down = 0 }))
    assert.equal("invalid_option", refusal("stop_children", { prefix = "" }, { timeout = "soon" }))
    assert.error_matches(function() refusal("children", "a") end, "bad argument #2 to 'children'")
    assert.error_matches(function() refusal("restart_children", nil) end, "bad argument #2 to 'restart_children'")
    assert.same({ "a" }, cluster[1]:run(list))
  end)

  it("gives a stop that matches no child an empty result", function()
    local cluster <close> = new_cluster()
    cluster[1]:run(function()
      assert(phub.stop_children("h", { tag = "nobody" }) == "stop_initiated")
      local result = assert(phub.stop_children("h", { tag = "nobody" }, { awaitable = true })):await()
      assert(result.status == "ok" and #assert(result:format()) == 0)
    end)
  end)
end)

describe("the older lookups", function()
  for _, name in ipairs { "process_list", "tag_query", "metadata_query", "registry_dump", "process_registry" } do
    it(name .. " waits until a new hub has met its cluster, unless it cannot wait", function()
      local cluster <close> = new_cluster()
      cluster[1]:run(start, { "a", "b" }, { tag = "tag" })
      local at_once, later = cluster[4]:run(function()
        local function look_up() return table.concat(keys_of(phub[name]("h", name:find "query" and "tag" or nil))) end
        observe()
        return (("x"):gsub("x", look_up)), look_up()
      end)
      assert.same({ "", "ab" }, { at_once, later })
    end)
  end

  it("fail if a new hub does not meet a node that is connected", function()
    local cluster <close> = new_cluster()
    cluster[1]:run(start, { "a" })
    cluster.world:delay(1, 4, 7000, 7000)
    assert.same({ "table", "timeout" }, cluster[4]:run(function()
      observe()
      return { type(phub.process_list("h", "local")), code_of(phub.process_list "h") }
    end))
  end)

  it("omit the sleepers of a database only where they cannot wait", function()
    local cluster <close> = new_cluster "database"
    cluster[1]:run(phub.call, "h", sleeper.spec "s", { "add", 1 }, { metadata = { tag = "acme" } })
    cluster[1]:run(start, { "w" }, { tag = "acme" })
    cluster:sleep(5000)
    assert.same({ "w", "sw" }, cluster[1]:run(function()
      local function look_up() return table.concat(keys_of(phub.tag_query("h", "acme"))) end
      return { (("x"):gsub("x", look_up)), look_up() }
    end))
  end)
end)

describe("restart_children", function()
  local function starts(cluster)
    local ids = {}
    for number = 1, 3 do
      local here = cluster[number]:run(function() return require "worker".starts end)
      for _, id in ipairs(here) do ids[id] = (ids[id] or 0) + 1 end
    end
    return ids
  end

  local function set_broken(cluster, id)
    for number = 1, 3 do cluster[number]:run(function() require "worker".broken[id] = true end) end
  end

  it("has max_down children down at once, and no more", function()
    local cluster <close> = new_cluster()
    local ids = numbered("x", 12)
    cluster[1]:run(start, ids)
    for _, max_down in ipairs { 1, 4 } do
      local result, most = cluster[1]:run(function()
        local options = { max_down = max_down > 1 and max_down or nil }
        local rolling, most = phub.future.async(phub.restart_children, "h", { prefix = "x" }, options), 0
        while not rolling:is_done() do
          local down = 0
          for _, id in ipairs(ids) do down = down + (phub.get_pid("h", id) and 0 or 1) end
          most = math.max(most, down)
          process.sleep(2)
        end
        return assert(rolling:await()), most
      end)
      assert.same({ changed = 12, unchanged = 0, down = {} }, result)
      assert.equal(max_down, most)
    end
    for _, id in ipairs(ids) do assert.equal(3, starts(cluster)[id]) end
  end)

  it("begins no restart after a failure, and names the child", function()
    local cluster <close> = new_cluster()
    cluster[1]:run(start, { "a", "b", "c", "d" })
    set_broken(cluster, "b")
    local _, err = cluster[1]:run(phub.restart_children, "h", { prefix = "" }, { timeout = 500 })
    assert.same({ "timeout", "b", 1 }, { err.code, err.id, err.changed })
    assert.matches("on purpose", tostring(err))
    assert.same({ 2, 1, 1 }, { starts(cluster).a, starts(cluster).c, starts(cluster).d })
  end)

  it("takes an id or a list, whose children must exist, and skips a selected child that ends meanwhile", function()
    local cluster <close> = new_cluster()
    cluster[1]:run(start, { "a", "b", "c" })
    assert.equal(1, cluster[1]:run(phub.restart_children, "h", "a").changed)
    assert.equal(2, cluster[1]:run(phub.restart_children, "h", { "c", "b", "c" }, { max_down = 3 }).changed)
    local _, err = cluster[1]:run(phub.restart_children, "h", { "a", "nobody", "b" })
    assert.same({ "no_child", "nobody", 1 }, { err.code, err.id, err.changed })
    assert.equal(2, cluster[1]:run(function()
      local rolling = phub.future.async(phub.restart_children, "h", { prefix = "" })
      process.sleep(10)
      assert(phub.stop_child("h", "c"))
      return assert(rolling:await()).changed
    end))
  end)

  it("ends with its caller", function()
    local cluster <close> = new_cluster()
    cluster[1]:run(start, { "a", "b" })
    cluster[1]:run(function()
      local caller = process.spawn(phub.restart_children, "h", { prefix = "" })
      process.sleep(10)
      process.kill(caller, "kill")
    end)
    cluster:sleep(1000)
    assert.same({ a = 2, b = 1 }, starts(cluster))
  end)

  it("restarts its caller last", function()
    local cluster <close> = new_cluster()
    cluster[1]:run(start, { "a", "b", "c", "d" })
    cluster[1]:run(phub.cast, "h", "a", { prefix = "" })
    cluster:sleep(1000)
    assert.same({ a = 2, b = 2, c = 2, d = 2 }, starts(cluster))
  end)

  it("restarts the replicas of a child one at a time, and selects it by any of its nodes", function()
    local cluster <close> = new_cluster(nil, function(config)
      config.redundancy_strategy = phub.strategy.redundancy.replication { replication_factor = 3 }
    end)
    cluster[1]:run(start, { "a" })
    assert.same({ 1, 2 }, cluster[1]:run(function(node)
      local rolling, least = phub.future.async(phub.restart_children, "h", { node = node }, { max_down = 8 }), 3
      while not rolling:is_done() do
        least = math.min(least, #phub.get_pids("h", "a"))
        process.sleep(2)
      end
      return { assert(rolling:await()).changed, least }
    end, cluster[2].name))
    assert.same({ a = 6 }, starts(cluster))
  end)

  it("restarts and stops static children, and keeps the nodes of guided ones", function()
    local static <close> = new_cluster(nil, function(config) config.child_specs = { spec_of "a" } end)
    assert.equal(1, static[1]:run(phub.restart_children, "h", { prefix = "a" }).changed)
    static[1]:run(function()
      assert(phub.stop_children("h", { prefix = "a" }, { awaitable = true }):await():format())
    end)
    assert.same({}, static[1]:run(list))
    static:close()
    local guided <close> = new_cluster("database", function(config)
      config.distribution_strategy = phub.strategy.distribution.guided()
    end)
    guided[1]:run(function(node)
      local options = { awaitable = true, child_mapping = { a = { node } } }
      assert(phub.start_child("h", spec_of "a", options):await():format())
      assert(assert(phub.restart_children("h", { node = node })).changed == 1)
      local child = assert(phub.children "h")[1]
      assert(child.instances[node] and child.spec.nodes == nil)
    end, guided[2].name)
  end)
end)

describe("the command with a selector", function()
  local json = require "dkjson"
  local simulated_command = require "spec.support.simulated_command"
  local cluster, run

  local function expect(code, ...)
    local seen, text = run(cluster[1], { ... })
    assert.equal(code, seen, text)
    return text
  end

  local function ps(...)
    local ids = {}
    for i, row in ipairs(json.decode(expect(0, "ps", "--json", ...))) do ids[i] = row.id end
    return table.concat(ids, " ")
  end

  before_each(function()
    cluster = new_cluster "database"
    cluster[1]:run(start, { "a1", "a2" }, { tag = "acme", plan = "gold" })
    cluster[1]:run(start, { "g1" }, { tag = "globex", plan = "gold" })
    cluster[1]:run(phub.call, "h", sleeper.spec "a3", { "add", 1 }, { metadata = { tag = "acme" } })
    cluster:sleep(5000)
    run = simulated_command.session(cluster)
  end)
  after_each(function() cluster:close() end)

  it("lists the children that match, also the sleepers of a database", function()
    assert.matches("\nh +a3 +%(asleep%)\n", expect(0, "ps", "--tag", "acme"))
    assert.equal("a1 a2 g1", ps("--meta", "plan=gold"))
    assert.equal("a1 a2", ps("--meta", "plan=gold", "--meta", "tag=acme"))
    assert.equal("g1", ps("--prefix", "g"))
    assert.equal(ps("--node", cluster[2].name), ps("--prefix", "", "--node", cluster[2].name))
  end)

  it("shows a list that may be incomplete as such, and changes nothing by it", function()
    cluster.database:stop()
    assert.matches("a2.*the list of hub h may be incomplete", expect(1, "ps", "--tag", "acme"))
    assert.matches("nothing was changed", expect(1, "stop", "--tag", "acme", "--yes"))
    assert.matches("nothing was changed", expect(1, "restart", "--tag", "acme"))
  end)

  it("stops only after a confirmation of the count", function()
    assert.matches("this stops 3 children of hub h.*%-%-yes", expect(1, "stop", "--tag", "acme"))
    assert.equal("a1 a2 a3 g1", ps("--prefix", ""))
    local outcome = json.decode(expect(0, "stop", "--tag", "acme", "--yes", "--json"))
    assert.same({ hub = "h", selected = 3, stopped = { "a1", "a2", "a3" }, failed = {} }, outcome)
    assert.equal("g1", ps("--prefix", ""))
    assert.equal("no child matches\n", expect(0, "stop", "--tag", "acme"))
  end)

  it("restarts until a child fails, and shows its progress", function()
    assert.equal("restarted 3 children\n", expect(0, "restart", "--tag", "acme", "--max-down", "2"))
    cluster[1]:run(start, numbered("x", 100))
    assert.matches("restarted: %d+ of 100.*restarted 100 children", expect(0, "restart", "--prefix", "x"))
    for number = 1, 3 do cluster[number]:run(function() require "worker".broken.a2 = true end) end
    local before = cluster[1]:run(phub.get_pid, "h", "g1")
    local text = expect(1, "restart", "--prefix", "")
    assert.matches("a2: .*on purpose.*restarted 1 of 104 children", text)
    assert.not_matches("restarted: 2", text)
    assert.equal(tostring(before), tostring(cluster[1]:run(phub.get_pid, "h", "g1")))
  end)

  it("skips a child that has ended since it was selected", function()
    cluster[1]:run(start, numbered("x", 40))
    cluster[1]:run(function()
      process.spawn(function()
        while phub.get_pid("h", "x0001") do process.sleep(1) end
        phub.stop_child("h", "x0040")
      end)
    end)
    local code, text = simulated_command(cluster[1], { "stop", "--prefix", "x", "--yes" }, 100)
    assert.equal(0, code, text)
    assert.matches("stopped 39 of 40 children", text)
  end)

  it("needs --hub if children of several hubs match", function()
    cluster[1]:run(function()
      assert(phub.start_link { hub_id = "other" })
      assert(phub.call("other", spec_of "a9", true))
    end)
    assert.matches("choose h or other with %-%-hub", expect(2, "stop", "--prefix", "a", "--yes"))
    assert.equal("stopped 1 child\n", expect(0, "stop", "--prefix", "a", "--hub", "other", "--yes"))
    assert.equal("a1 a2 a3", ps("--prefix", "a"))
  end)

  it("refuses a wrong command line", function()
    assert.matches("too few arguments", expect(2, "stop", "--yes"))
    assert.matches("cannot be combined", expect(2, "stop", "a1", "--tag", "acme", "--yes"))
    assert.matches("selects all children", expect(2, "stop", "--prefix", "", "--yes"))
    assert.matches("KEY=TEXT", expect(2, "restart", "--meta", "plan"))
    assert.matches("given twice", expect(2, "ps", "--meta", "plan=a", "--meta", "plan=b"))
    assert.matches("whole name", expect(2, "restart", "--node", "n1"))
    assert.matches("%-%-max%-down", expect(2, "restart", "--tag", "acme", "--max-down", "0"))
    assert.matches("do not apply to %-%-busy", expect(2, "ps", "--busy", "--prefix", "a"))
    assert.equal("a1 a2 a3 g1", ps("--prefix", ""))
  end)
end)
