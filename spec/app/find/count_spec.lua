-- Type.count on simulated nodes. faults_spec.lua and postgres_spec.lua judge counts beside their pages.
-- quick: counts
local folders = require "spec.support.folders"
local items = require "spec.app.support.items"
local testing = require "phub.testing"

for _, storage in ipairs { "directory", "database" } do
  describe("count with a " .. storage, function()
    local cluster
    local function count(query, node) return cluster[node or 1]:run(items.count, query) end
    local function in_method(chunk) return cluster[2]:run(function() return _G.Item("me"):run(chunk) end) end

    before_each(function() cluster = items.cluster(storage) end)
    after_each(function()
      cluster:close()
      folders.remove()
    end)

    it("counts sleepers from any node, over all pages, and wakes none", function()
      assert.equal(0, count())
      cluster[1]:run(items.put, items.numbered(9))
      cluster:sleep(5000)
      for _, node in ipairs(cluster) do node:run(function() _G.starts = 0 end) end
      local query = { where = { { "a", ">=", 2 }, { "a", "<", 8 } }, order = "-a", limit = 2 }
      query.after = cluster[1]:run(items.find, query).next
      for number, node in ipairs(cluster) do
        local of_texts = count({ where = { { "a", "=", "1" } } }, number)
        assert.same({ 9, 6, 0 }, { count({}, number), count(query, number), of_texts })
        assert.equal(0, node:run(function() return _G.starts end))
      end
    end)

    it("refuses a malformed query, and older states with min_version", function()
      cluster[1]:run(items.put, items.numbered(1))
      assert.equal("invalid_argument", select(2, count { wehre = {} }).code)
      assert.equal("older_state", select(2, count { min_version = 2 }).code)
      assert.error_matches(function() cluster[1]:run(function() _G.Item:count() end) end, "call count with a dot")
    end)

    it("is no effect of a method, and does not see its changes", function()
      cluster[1]:run(items.put, { me = { a = 1 } })
      assert.equal(1, in_method '(...).a = 2 return Item.count { where = { { "a", "=", 1 } } }')
      local _, err = in_method "(...).a = 3 assert(Item.count {}) assert(Item('other'):run 'return nil, \"no\"')"
      assert.equal("refused", err.code)
      assert.equal(2, in_method "return (...).a")
    end)
  end)
end

describe("count", function()
  after_each(folders.remove)

  it("gives way to a method or constant of its name, and works beside a field", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = function()
      local actor = require "phub.actor"
      local Own, Constant = actor("own", {}), actor("constant", {})
      local Counter = actor("counter", { state = { count = 0 } })
      function Own.count(_) return "mine" end
      function Own:twice() return self:count() .. Own.count(self) end
      Constant.count = 5
      function Counter:add()
        self.count = self.count + 1
        return self.count
      end
      actor.start {}
    end }
    cluster[1]:run(function()
      local actor = require "phub.actor"
      local Own, Counter = actor "own", actor "counter"
      assert.same({ "mine", "minemine", 5 }, { Own(1):count(), Own(1):twice(), actor "constant".count })
      assert.same({ 1, 2, 1 }, { Counter(1):add(), Counter(1):add(), Counter(2):add() })
      assert.same({ 2, 1 }, { Counter.count(), Counter.count { where = { { "count", "=", 2 } } } })
      assert.error_matches(function() Counter:add() end, "the type counter has no field count")
    end)
  end)
end)
