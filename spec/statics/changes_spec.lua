-- skip: valgrind (simulated clusters take too long)
-- Changes of child_specs without a version: the cases that histories_spec.lua does not generate.
-- quick: static children
local phub = require "phub"
local testing = require "phub.testing"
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

it("an entry that no running node has gives way after five minutes", function()
  local list = { a = "old" }
  local w <close> = world.new("directories", { list, list, list })
  w:call(1, "a", 5)
  w:start(4, { a = "new" })
  w.cluster:sleep(320000)
  w.cluster[4]:kill()
  w.cluster:sleep(240000)
  assert.same({ "new", 5 }, { w:call(1, "a") })
  w.cluster:sleep(90000)
  assert.same({ "old", 5 }, { w:call(1, "a") })
end)

it("an observer that has left decides only about the children that no member lists", function()
  local list = { a = "new", b = "x" }
  local w <close> = world.new("memory", { list, list })
  w:observe({ a = "old", b = "x", plain = "x" }):stop()
  w:settle()
  assert.equal("new", (w:call(1, "a")))
  for i = 1, 2 do w:restart(i, { a = "new" }) end
  assert.equal("no_child", w:call(1, "b"))
  assert.equal("x", (w:call(1, "plain")))
end)

it("an observer that was cut off still lists its children", function()
  local w <close> = world.new("memory", { { a = "x" }, { a = "x" } })
  w:observe { a = "x" }
  w.cluster:cut({ 1, 2 }, { 3 })
  w.cluster:sleep(20000)
  w.cluster:heal()
  w.cluster:sleep(30000)
  for i = 1, 2 do w:restart(i, {}) end
  assert.equal("x", (w:call(1, "a")))
end)

describe("with a database", function()
  it("a deploy during a full outage edits and removes children", function()
    local list = { a = "old", b = "old" }
    local w <close> = world.new("database", { list, list, list })
    local function deploy(new_list)
      for i = 1, 3 do w.cluster[i]:kill() end
      for i = 1, 3 do w:start(i, new_list) end
      w.cluster:sleep(60000)
    end
    w:call(1, "a", 5)
    w:call(1, "b", 6)
    deploy { a = "new" }
    assert.same({ "new", 5 }, { w:call(1, "a") })
    assert.equal("no_child", w:call(1, "b"))
    deploy(list)
    assert.same({ "old", 6 }, { w:call(1, "b") })
  end)

  -- A node without the child misses an edit and a stop. Returns the world and that node's number.
  local function stop_beside_cut_node(seed)
    local list = { a = "old" }
    local w = world.new("database", { list, list, list }, seed)
    local holder = 1
    while #w:starts(holder) == 0 do holder = holder + 1 end
    local edited, cut = holder % 3 + 1, (holder + 1) % 3 + 1
    w.cluster:cut({ holder, edited }, { cut })
    w.cluster:sleep(20000)
    w:restart(edited, { a = "new" })
    w:stop_child(edited, "a")
    w.cluster:sleep(30000)
    return w, cut
  end

  local function heal_and_expect_no_child(w)
    w.cluster:heal()
    w.cluster:sleep(30000)
    for i = 1, 3 do assert.equal("no_child", w:call(i, "a")) end
  end

  it("a node with an older entry does not restart a stopped child behind a partition", function()
    testing.seeds(3, function(seed)
      local w <close>, cut = stop_beside_cut_node(seed)
      assert.equal("no_child", w:call(cut, "a"))
      heal_and_expect_no_child(w)
    end)
  end)

  it("a stop holds again after a partition in which a restart has looked like a rollback", function()
    testing.seeds(3, function(seed)
      local w <close>, cut = stop_beside_cut_node(seed)
      w:restart(cut, { a = "old" })
      w.cluster:sleep(30000)
      heal_and_expect_no_child(w)
    end)
  end)
end)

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
