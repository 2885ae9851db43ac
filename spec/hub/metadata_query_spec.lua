local phub = require "phub"
local testing = require "phub.testing"
local children = require "spec.support.children"

describe("metadata_query", function()
  local function start(id, metadata)
    local future = assert(phub.start_child("h", children.spec(id), { metadata = metadata, awaitable = true }))
    assert(future:await():format())
  end

  local function values(key)
    local found = {}
    for id, match in pairs(phub.metadata_query("h", key)) do found[id] = match.value end
    return found
  end

  describe("on one node", function()
    local hub
    before_each(function() hub = assert(phub.start_link { hub_id = "h" }) end)
    after_each(function() assert(hub:stop()) end)

    it("returns the children that have the key, whatever its value", function()
      start("number", { shard = 3, tag = "red" })
      start("false", { shard = false })
      start("table", { shard = { from = 1 } })
      start("nested", { other = { shard = 1 }, name = "shard" })
      start("bare")
      assert.same({ number = 3, ["false"] = false, table = { from = 1 } }, values "shard")
      local instances = { [phub.node.self()] = hub:get_pid "number" }
      assert.same({ number = { instances = instances, value = "red" } }, hub:metadata_query "tag")
    end)

    it("compares keys as a table does", function()
      start("a", { [1] = "integer", ["1"] = "string", [false] = "boolean", ["a\0b"] = "bytes" })
      start("list", { "first" })
      start("owned", { [hub.pid] = "pid" })
      assert.same({ owned = "pid" }, values(hub.pid))
      assert.same({ a = "integer", list = "first" }, values(1.0))
      assert.same({ a = "string" }, values "1")
      assert.same({ a = "boolean" }, values(false))
      assert.same({ a = "bytes" }, values "a\0b")
      assert.same({}, values "a")
      assert.same({}, values(0 / 0))
    end)

    it("returns copies, and follows stops and starts", function()
      start("a", { range = { 1, 2 } })
      values "range".a[1] = 7
      assert.same({ a = { 1, 2 } }, values "range")
      assert(hub:stop_child("a", { awaitable = true })):await()
      assert.same({}, values "range")
      start("a", { range = 5 })
      assert.same({ a = 5 }, values "range")
    end)

    it("includes a child that has no instance", function()
      local spec = { id = "slow", start = { "spec.support.children", "slow", { 50 } } }
      local found
      local handler = { id = "query", fn = function() found = hub:metadata_query "shard" end }
      assert(hub:register_hook_handlers(phub.hook.pre_children_start, { handler }))
      assert(hub:start_child(spec, { metadata = { shard = 1 }, awaitable = true })):await()
      assert.same({ slow = { instances = {}, value = 1 } }, found)
    end)
  end)

  it("gives every node all instances of a replicated child", function()
    local cluster <close> = testing.cluster { setup = function()
      local replication = phub.strategy.redundancy.replication { replication_factor = 2 }
      assert(phub.start_link { hub_id = "h", redundancy_strategy = replication })
    end }
    cluster[1]:run(start, "a", { shard = 3 })
    cluster:sleep(1000)
    for i = 1, 3 do
      assert.same({ value = 3, instances = 2 }, cluster[i]:run(function()
        local match, count = phub.metadata_query("h", "shard").a, 0
        for _ in pairs(match.instances) do count = count + 1 end
        return { value = match.value, instances = count }
      end))
    end
  end)
end)
