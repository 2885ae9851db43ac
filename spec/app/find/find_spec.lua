-- Type.find on simulated nodes.
local folders = require "spec.support.folders"
local items = require "spec.app.support.items"
local testing = require "phub.testing"
local seed_random = require "spec.support.seed_random"

local names, numbered = items.names, items.numbered

for _, storage in ipairs { "directory", "database" } do
  describe("find with a " .. storage, function()
    local cluster
    local function find(query, node) return cluster[node or 1]:run(items.find, query) end
    local function in_method(chunk) return cluster[2]:run(function() return _G.Item("me"):run(chunk) end) end

    before_each(function() cluster = items.cluster(storage) end)
    after_each(function()
      cluster:close()
      folders.remove()
    end)

    it("has an empty page in a new hub, also on an observer", function()
      assert.same({}, find())
      assert.same({}, find({}, 4))
    end)

    it("pages through sleepers from any node, and wakes none", function()
      cluster[1]:run(items.put, numbered(9))
      cluster:sleep(5000)
      for _, node in ipairs(cluster) do node:run(function() _G.starts = 0 end) end
      local query = { where = { { "a", ">=", 2 }, { "a", "<", 8 } }, order = "-a", limit = 3 }
      local page = find(query)
      assert.equal("i7 i6 i5", names(page))
      query.after, query.select = page.next, {}
      assert.same({ { name = "i4", fields = {} }, { name = "i3", fields = {} }, { name = "i2", fields = {} } },
        find(query, 4))
      for _, node in ipairs(cluster) do assert.equal(0, node:run(function() return _G.starts end)) end
    end)

    it("lists only actors that exist", function()
      cluster[1]:run(items.put, { empty = {}, gone = { a = 1 } })
      assert.equal("empty gone", names(find()))
      assert.equal("refused", select(2, in_method "return nil, 'no'").code)
      for _, node in ipairs(cluster) do
        node:run(function()
          local plain = { init = function() return { a = 1 } end, handle_call = function() return true end }
          package.loaded.plain = { start = function() return require "phub".gen_server.start_link(plain) end }
        end)
      end
      cluster[1]:run(function()
        for id, durable in pairs { ["item:plain"] = false, ["item:durable"] = true } do
          assert(_G.hub:call({ id = id, start = { "plain", "start" }, durable = durable }, 1))
        end
        assert(_G.Item("gone"):remove())
      end)
      assert.equal("empty", names(find()))
    end)

    it("does not see the changes of the method that calls it, and is no effect of that method", function()
      cluster[1]:run(items.put, { me = { a = 1 } })
      assert.same({ { name = "me", fields = { a = 1 } } }, in_method "(...).a = 2 return assert(Item.find {})")
      local _, err = in_method "(...).a = 3 assert(Item.find {}) assert(Item('other'):run 'return nil, \"no\"')"
      assert.equal("refused", err.code)
      assert.equal(2, in_method "return (...).a")
    end)

    it("gives a replay the recorded page, and is not held up by a waiting method", function()
      cluster[1]:run(items.put, { me = {} })
      cluster[4]:run(function()
        _G.Item("me", { cast = true }):run [[
          local self = ...
          self.seen = #assert(Item.find {})
          assert(Item("other"):put {})
          require "phub".process.sleep(5000) ]]
      end)
      cluster:sleep(1000)
      assert.equal("me other", names(find { timeout = 500 }))
      for i = 1, 3 do cluster[i]:kill() end
      for i = 1, 3 do cluster[i]:start() end
      cluster:sleep(30000)
      assert.equal("me", names(find { where = { { "seen", "=", 1 } } }))
    end)

    it("is repeated by the replay of a method that its failure has suspended", function()
      local _, err = in_method [[
        assert(Item("other"):put { a = 1 });
        (...).seen = #assert(Item.find { min_version = not is_repaired and 2 or nil }) ]]
      assert.is_true(err.suspended)
      for _, node in ipairs(cluster) do node:run(function() _G.is_repaired = true end) end
      cluster:sleep(120000)
      assert.equal("me", names(find { where = { { "seen", "=", 1 } } }))
    end)

    it("fails with min_version while any older state exists", function()
      assert.same({}, find { min_version = 2 })
      cluster[1]:run(items.put, numbered(1))
      assert.equal("i1", names(find { min_version = 1 }))
      assert.equal("older_state", select(2, find({ where = { { "a", "=", 5 } }, min_version = 2 }, 4)).code)
    end)

    it("waits for a partition to heal, or fails", function()
      cluster[1]:run(items.put, numbered(5))
      cluster:cut({ 1 }, { 2, 3, "database" }, { 4 })
      cluster:sleep(10000)
      for _, node in ipairs { 1, 4 } do
        assert.equal(storage == "directory" and "partitioned" or "storage_failed", select(2, find({}, node)).code)
      end
      cluster:heal()
      assert.equal(5, #find { timeout = 30000 })
    end)
  end)
end

describe("a find after all nodes have crashed", function()
  after_each(folders.remove)

  it("reads sleepers before their claims, and shows later changes", function()
    local cluster <close> = items.cluster "directory"
    local SLEEPERS, LATENCY_MS = 1500, 200
    cluster[1]:run(items.put, numbered(SLEEPERS))
    cluster:sleep(5000)
    cluster[1]:run(items.put, { i1 = { a = -1 } })
    cluster:sleep(5000)
    for i = 1, 3 do cluster[i]:kill() end
    cluster:slow(LATENCY_MS, LATENCY_MS)
    for i = 1, 3 do cluster[i]:start() end
    local query = { order = "a", limit = 3, timeout = 60000 }
    assert.equal(SLEEPERS, cluster[1]:run(items.count, { timeout = 60000 }))
    assert.equal("i1 i2 i3", names(cluster[1]:run(items.find, query)))
    cluster[2]:run(items.put, { i9 = { a = -2 }, i2 = { a = 10 } })
    assert.equal("i9 i1 i3", names(cluster[3]:run(items.find, query)))
    cluster:sleep(60000)
    assert.equal("i9 i1 i3", names(cluster[3]:run(items.find, query)))
  end)
end)

describe("the first find among sleepers", function()
  after_each(folders.remove)

  -- Runs on a node. A scan reports its work, which includes each state that it has loaded.
  local function count_work()
    local methods = debug.getregistry()["phub.selection"]
    local scan = methods.scan
    local function add(work, ...)
      _G.work = _G.work + (work or 0)
      return work, ...
    end
    _G.work = 0
    function methods.scan(...) return add(scan(...)) end
  end

  local function work_of_find(cluster)
    for i = 1, 3 do cluster[i]:run(function() _G.work = 0 end) end
    assert.equal("i1 i2 i3", names(cluster[1]:run(items.find, { order = "a", limit = 3 })))
    local sum = 0
    for i = 1, 3 do sum = sum + cluster[i]:run(function() return _G.work end) end
    return sum
  end

  -- The work of the first and of the second find, among sleepers that also have these values.
  local function work_of_finds(values, restarts)
    local cluster <close> = items.cluster("directory", count_work)
    local states = numbered(30)
    for _, state in pairs(states) do
      for key, value in pairs(values) do state[key] = value end
    end
    cluster[1]:run(items.put, states)
    cluster:sleep(60000)
    if restarts then
      for i = 1, 3 do cluster[i]:kill() end
      for i = 1, 3 do cluster[i]:start() end
      cluster:sleep(60000)
    end
    return work_of_find(cluster), work_of_find(cluster)
  end

  for when, restarts in pairs { ["once they sleep"] = false, ["after a restart"] = true } do
    it("loads no state " .. when .. ", however large the values that are no fields", function()
      local first, second = work_of_finds({ text = ("x"):rep(5000) }, restarts)
      assert.equal(second, first)
    end)

    it("loads those with large fields " .. when .. ", since these leave memory", function()
      local text = ("x"):rep(200)
      local first, second = work_of_finds({ b = text, c = text, d = text }, restarts)
      assert.is_true(first > second)
    end)
  end
end)

describe("the rounds of a find", function()
  after_each(folders.remove)

  -- `change(answer, round, groups)` falsifies the answers of node 2.
  local function find_with(change, query)
    local cluster <close> = items.cluster "directory"
    cluster[1]:run(items.put, numbered(30))
    cluster[2]:run(function()
      local scan, round = require "phub.app.find.scan", 0
      local here = scan.here
      function scan.here(hub, plan, groups, ms)
        local answer = assert(here(hub, plan, groups, ms))
        round = round + 1
        change(answer, round, groups)
        return answer
      end
    end)
    return names(cluster[1]:run(items.find, query))
  end

  it("use ordinary reads where a holder's epochs are not the highest", function()
    assert.equal("i1 i2 i3", find_with(function(answer, _, groups)
      for group, sum in pairs(answer.epochs.read) do answer.epochs.read[group] = sum + 1 end
      for _, row in ipairs(groups[1] == "scan" and answer.rows or {}) do row.fields.a = -row.fields.a end
    end, { order = "a", limit = 3 }))
  end)

  it("ask again for rows that stale ones have pushed out of an answer", function()
    assert.equal("i1 i2 i3 i4 i5 i6 i7 i8 i9", find_with(function(answer, round)
      for i = 1, round == 1 and 10 or 0 do
        answer.rows[i] = { name = "stale" .. i, fields = { a = i - 100 } }
        answer.ids.read[require "phub.app.find.scan".group_of({ type = "item" }, "stale" .. i)] = 1
      end
    end, { order = "a", limit = 9 }))
  end)

  it("report no empty hub before all founders are present", function()
    local folder = folders.new()
    local cluster <close> = testing.cluster { nodes = 2 }
    for i, node in ipairs(cluster) do node:run(items.start, { cluster_size = 3, storage = folder .. "/" .. i }) end
    cluster:sleep(120000)
    assert.is_nil((cluster[1]:run(items.find)))
    cluster:add():run(items.start, { cluster_size = 3, storage = folder .. "/3" })
    assert.same({}, cluster[1]:run(items.find))
  end)

  it("let calls run between the slices of a scan", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = { "spec.app.support.items", "start", { {} } } }
    cluster[1]:run(items.put, numbered(600))
    assert.is_true(cluster[1]:run(function()
      local page, calls = require "phub.app.find.task".spawn(_G.Item.find, { order = "a", limit = 1 }), 0
      while not page:is_done() do calls = calls + assert(_G.Item("i1"):run "return 1") end
      return calls
    end) >= 5)
  end)
end)

describe("the input of find", function()
  local query, cursor = require "phub.app.find.query", require "phub.app.find.cursor"

  it("is refused with the name of what is wrong", function()
    local many = {}
    for i = 1, 17 do many[i] = { "f" .. i, "=", i } end
    for key, values in pairs {
      where = { 1, { "a" }, { { "a'b", "=", 1 } }, many }, order = { "", "-", "a b", "--a", 1 }, sort = { "a" },
      limit = { 0, 1001, 1.5, "1" }, select = { "a", { "a.b" }, { a = true } }, min_version = { 0 }, timeout = { -1 },
      after = { "", "zz", 1, false, ("0"):rep(1e6), cursor.write("a", { name = "x", value = 1 }) },
    } do
      for _, value in ipairs(values) do
        local _, err = query.plan("item", { [key] = value })
        assert.same({ "invalid_argument", key }, { err.code, err.key })
      end
    end
    for _, value in ipairs { 0 / 0, math.huge, "\0", "\xFF", "\u{D800}", ("x"):rep(256), print, {}, { from = 1 } } do
      assert.equal("where.a", select(2, query.plan("item", { where = { { "a", "=", value } } })).key)
    end
    for _, range in ipairs { { 1 }, { to = 1 }, { from = false }, { from = 1, below = "a" }, { below = {} } } do
      assert.equal("where.a", select(2, query.plan("item", { where = { a = range } }, true)).key)
    end
  end)

  it("has only field values in its cursor, however that is damaged", function()
    seed_random()
    for _, value in ipairs { "é'", 1.5, 1e308, math.mininteger, true, false } do
      local text = cursor.write("-a", { name = "\0\xFF", value = value })
      assert.same({ name = "\0\xFF", value = value }, cursor.read("-a", text))
      for _ = 1, 500 do
        local at = math.random(#text)
        local damaged = text:sub(1, at - 1) .. ("%x"):format(math.random(0, 15)) .. text:sub(at + math.random(3))
        local state = { a = (cursor.read("-a", damaged) or {}).value }
        assert.equal(state.a, require "spec.app.support.find_model".fields(state).a)
      end
    end
  end)

  it("is checked when a type is declared", function()
    for pattern, options in pairs {
      ["index: lists"] = { index = { "a", "b" } },
      ["1 to 4"] = { index = { { "a", "b", "c", "d", "e" } } },
      ["field names"] = { index = { { "a'" } } },
      ["lists.all: a table"] = { lists = { all = print } },
      ["parameter limit"] = { lists = { all = { params = "limit: integer", query = print } } },
      ["x must be a string"] = { lists = { all = { params = "x: any", query = print } } },
      ['got "parms"'] = { lists = { all = { parms = "", query = print } } },
    } do
      assert.error_matches(function() require "phub.actor"("wrong", options) end, pattern)
    end
  end)
end)
