-- skip: valgrind (simulated clusters take too long)
-- Changes of child_specs without a version: the cases that histories_spec.lua does not generate.
local phub = require "phub"
local world = require "spec.statics.world"

for _, kind in ipairs { "directories", "database" } do
  describe("a program with one node, in " .. kind, function()
    it("runs an edited child only with its new argument", function()
      local w <close> = world.new(kind, { { a = "old", plain = "old" } })
      w:call(1, "a", 5)
      w:restart(1, { a = "new", plain = "new" })
      assert.same({ "new", 5 }, { w:call(1, "a") })
      assert.same({ "new", "new" }, w:starts(1))
    end)

    it("never starts a removed child, whose state a rollback finds", function()
      local w <close> = world.new(kind, { { a = "old", plain = "old" } })
      w:call(1, "a", 5)
      for _ = 1, 2 do
        w:restart(1, {})
        w.cluster:sleep(600000)
        assert.equal("no_child", w:call(1, "a"))
        assert.same({}, w:starts(1))
        assert.same({}, w.cluster[1]:run(function() return phub.process_list("h", "global") end))
      end
      w:restart(1, { a = "old" })
      assert.same({ "old", 5 }, { w:call(1, "a") })
    end)

    it("hands a removed child's state to start_child, until a stop", function()
      local w <close> = world.new(kind, { { a = "static" } })
      w:call(1, "a", 5)
      w:restart(1, {}, { a = "dynamic" })
      assert.same({ "dynamic", 5 }, { w:call(1, "a") })
      w:restart(1, {})
      assert.same({ "dynamic", 5 }, { w:call(1, "a") })
      w:stop_child(1, "a")
      w:restart(1, { a = "static" })
      assert.same({ "static", 0 }, { w:call(1, "a") })
    end)

    it("leaves a stopped child stopped until its spec changes", function()
      local w <close> = world.new(kind, { { a = "old" } })
      w:call(1, "a", 5)
      w:stop_child(1, "a")
      w:restart(1, { a = "old" })
      assert.equal("no_child", w:call(1, "a"))
      w:restart(1, { a = "new" })
      assert.same({ "new", 0 }, { w:call(1, "a") })
    end)
  end)
end

it("the state of a removed child outlives all nodes that had it", function()
  local list = { a = "x" }
  local w <close> = world.new("directories", { list, list, list })
  w:call(1, "a", 5)
  for i = 1, 3 do w:restart(i, {}) end
  for i = 1, 3 do
    w:start(i + 3, {})
    w:settle()
    w.cluster[i]:stop()
    w:forget(i + 3, i)
    w:settle()
  end
  w:restart(4, list)
  assert.same({ "x", 5 }, { w:call(4, "a") })
end)

it("a child that only an absent node lists stays, and the log names that node", function()
  local w <close> = world.new("memory", { { plain = "x" }, {}, {} })
  w.cluster[1]:stop()
  w:restart(2, {})
  assert.equal("x", (w:call(2, "plain")))
  assert.truthy(w.cluster:log():find("plain stays until " .. w.cluster[1].name, 1, true))
end)

for _, kind in ipairs { "memory", "directories", "database" } do
  it("a deploy turns a static child into one that the program starts, in " .. kind, function()
    local list = { a = "static" }
    local w <close> = world.new(kind, { list, list, list })
    w:call(1, "a", 5)
    for i = 1, 3 do
      assert.same({ "static", 5 }, { w:call(1, "a") })
      w:restart(i, {}, { a = "dynamic" })
    end
    assert.same({ "dynamic", 5 }, { w:call(1, "a") })
  end)
end

it("a directory under a new node name is the same node", function()
  local w <close> = world.new("directories", { { a = "x", b = "x" } })
  w.cluster[1]:stop()
  w.folders[2] = w.folders[1]
  w:start(2, { a = "y" })
  w.cluster:sleep(60000)
  assert.equal("y", (w:call(2, "a")))
  assert.equal("no_child", w:call(2, "b"))
end)

it("a list that needs several messages arrives, and is stored", function()
  local list = {}
  for i = 1, 120 do list["c" .. i] = ("x"):rep(1000) end
  local w <close> = world.new("directories", { list, {} })
  for i = 1, 2 do w.cluster[i]:kill() end
  for i = 1, 2 do w:start(i, i == 1 and { c120 = "y" } or {}) end
  w:settle()
  w:restart(2, {})
  assert.equal("y", (w:call(2, "c120")))
  assert.equal("no_child", w:call(2, "c1"))
  w:restart(1, list)
  w:restart(2, {})
  for id, argument in pairs(list) do assert.equal(argument, (w:call(2, id))) end
end)
