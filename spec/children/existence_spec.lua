-- Who may say that a child does not exist, and what an id passes on from one child to the next.
local once = require "spec.support.once"
local testing = require "phub.testing"
local phub = require "phub"

local OBSERVER, DATABASE = 4, "postgresql://shop"

local function setup(mode)
  local box, tolerance = {}, phub.strategy.partition_tolerance
  function box.start(label) return phub.gen_server.start_link(box, label) end
  function box.init(label)
    phub.process.trap_exit(true)
    return { label = label, notes = {} }
  end
  function box.handle_call(state) return state.label .. ":" .. table.concat(state.notes, ",") end
  function box.handle_cast(state, note) state.notes[#state.notes + 1] = note end
  box.handle_info = box.handle_cast
  function box.terminate() phub.process.sleep(300) end
  function box.spec(id, label) return { id = id, start = { "box", "start", { label } }, durable = mode ~= "plain" } end
  package.loaded.box = box
  assert(phub.start_link {
    hub_id = "h",
    runs_children = not phub.node.self():find "^n4@",
    storage = mode == "database" and DATABASE or nil,
    partition_tolerance_strategy = mode == "quorum" and tolerance.dynamic_quorum { quorum_size = 51 } or nil,
  })
end

local function read(id, label)
  local reply, err = phub.call("h", label and package.loaded.box.spec(id, label) or id, "read", 3000)
  return reply or err.code
end

local function new_cluster(mode)
  local cluster = testing.cluster { nodes = OBSERVER, timeout = 600000, setup = function() setup(mode) end }
  assert.equal("old:", cluster[1]:run(read, "first", "old"))
  cluster:sleep(6000)
  return cluster
end

-- The operations that deny the child.
local function denials(id)
  local options, control, found = { timeout = 300 }, require "phub.inspect.control", {}
  local function note(name, _, err)
    if err and (err.code == "no_child" or err.code == "not_found") then found[#found + 1] = name end
  end
  note("restart", phub.restart_child("h", id, options))
  note("migrate", phub.migrate_child("h", id, nil, options))
  note("call", phub.call("h", id, "read", options))
  note("state", require "phub.hub.states".replace("h", id, { packed = "\x80" }, 300))
  note("command", control.is_durable(id))
  return table.concat(found, " ")
end

local function export()
  local page, err = require "phub.hub.states".ids("h", 0)
  return page and "lists" or err.code
end

describe("with a quorum, a live durable child is not denied", function()
  it("by an observer that has lost its members", function()
    local cluster <close> = new_cluster "quorum"
    cluster:cut({ 1, 2, 3 }, { OBSERVER })
    cluster:sleep(20000)
    assert.equal("", cluster[OBSERVER]:run(denials, "first"))
    assert.not_equal("lists", cluster[OBSERVER]:run(export))
  end)

  for _, node in ipairs { 3, OBSERVER } do
    it(("by node %d when it restarts empty behind a partition, also after founding_timeout"):format(node), function()
      local cluster <close> = new_cluster "quorum"
      cluster[node]:kill()
      cluster:sleep(20000)
      cluster:cut({ 1, 2, 3 + OBSERVER - node }, { node })
      cluster[node]:start()
      for _ = 1, 2 do
        assert.equal("", cluster[node]:run(denials, "first"))
        assert.equal(node == OBSERVER and "timeout" or "partitioned", cluster[node]:run(export))
        cluster:sleep(20000)
      end
      cluster:heal()
      cluster:sleep(30000)
      assert.equal("old:", cluster[node]:run(read, "first"))
      assert.equal("lists", cluster[node]:run(export))
    end)
  end

  it("by a node that has just been cut off", function()
    local cluster <close> = new_cluster "quorum"
    cluster:cut({ 1, 2, OBSERVER }, { 3 })
    local id = cluster[1]:run(function()
      local me = phub.process.self()
      for i = 1, 40 do
        phub.process.spawn(function()
          if read("box" .. i, "new") == "new:" then phub.process.send(me, "box" .. i) end
        end)
      end
      return phub.process.receive()
    end)
    assert.equal("", cluster[3]:run(denials, id))
  end)
end)

for _, mode in ipairs { "plain", "quorum", "database" } do
  describe("in the mode " .. mode, function()
    it("every operation denies a child that does not exist", function()
      local cluster <close> = new_cluster(mode)
      for _, node in ipairs(cluster) do
        assert.equal("restart migrate call state command", node:run(denials, "nobody"))
      end
    end)

    it("a message with a spec never starts the spec of a child that is being stopped", function()
      local cluster <close> = new_cluster(mode)
      for i = 1, 16 do
        local label = cluster[i % OBSERVER + 1]:run(function(id, how, pause)
          assert(read(id, "old") == "old:")
          local stopping = assert(phub.stop_child("h", id, { awaitable = true }))
          phub.process.sleep(pause)
          phub[how]("h", package.loaded.box.spec(id, "new"), "note")
          assert(stopping:await().status == "ok")
          phub.process.sleep(1000)
          return read(id, "new"):match "%a+"
        end, "box" .. i, i <= 8 and "call" or "cast", (i - 1) % 8 < 4 and 0 or 100)
        assert.equal("new", label)
      end
    end)

    it("a plain message does not reach the next child of the id", function()
      local cluster <close> = new_cluster(mode)
      for i = 1, 12 do
        assert.equal("new:", cluster[i % OBSERVER + 1]:run(function(id)
          assert(read(id, "old") == "old:")
          phub.process.spawn(phub.restart_child, "h", id)
          phub.process.sleep(100)
          assert(phub.cast("h", id, "cast") and phub.send("h", id, "sent"))
          assert(phub.stop_child("h", id))
          local options = { awaitable = true, check_existing = false }
          assert(phub.start_child("h", package.loaded.box.spec(id, "new"), options):await().status == "ok")
          phub.process.sleep(1000)
          return read(id)
        end, "box" .. i))
      end
    end)
  end)
end

it("with a database, a start that has failed does not run after a crash of its requester", function()
  testing.seeds(4, function()
    local cluster <close> = testing.cluster { nodes = 3, setup = function() setup "database" end }
    assert.is_false(pcall(cluster[1].run, cluster[1], function()
      local job = { id = "job", start = { "later", "start" } }
      local result = assert(phub.start_child("h", job, { awaitable = true })):await()
      if result.status == "error" then os.exit(1) end
    end))
    cluster:sleep(30000)
    assert.equal("no_child", cluster[2]:run(read, "job"))
  end)
end)

for storage, options in pairs(once.storages) do
  it(("with %s, a cast that waits on a paused node does not reach the next child of the id"):format(storage), function()
    local function slow_start(code) function code.init() phub.process.sleep(1000) end end
    local plain = { exactly_once = false }
    local cluster <close> = once.placed(slow_start, { a = 3 }, options, plain)
    cluster:crash "a"
    cluster:sleep(100)
    cluster:slow(20, 20)
    assert.is_true(cluster[3]:run(phub.cast, "h", "a", { "add", 1 }))
    cluster[3]:pause()
    assert.equal(10, cluster[1]:run(function()
      assert(phub.stop_child("h", "a", { awaitable = true, timeout = 60000 }):await().status == "ok")
      return phub.call("h", once.spec("a", plain), { "add", 10 }, 60000)
    end))
    cluster[3]:resume()
    cluster:sleep(20000)
    assert.equal(10, cluster:state "a".n)
  end)
end

describe("with a database, a cast that is accepted as its child falls asleep", function()
  local CHILDREN = 12

  local function slow_child(code)
    function code.init()
      phub.process.trap_exit(true)
      phub.process.sleep(100)
    end
    function code.terminate() phub.process.sleep(200) end
  end

  -- Runs the action for all children at once, and adds up the results.
  local function sum(action)
    local me, total = phub.process.self(), 0
    for i = 1, CHILDREN do
      phub.process.spawn(function() phub.process.send(me, action("x" .. i)) end)
    end
    for _ = 1, CHILDREN do total = total + phub.process.receive() end
    return total
  end

  local function count(id)
    return assert(phub.call("h", once.spec(id, { exactly_once = false, sleep_after = 1000 }), { "get" }, 60000)).n
  end

  local function cast(id)
    assert(phub.cast("h", id, { "add", 1 }))
    phub.process.sleep(20)
    return 1
  end

  local function replace(id)
    assert(phub.stop_child("h", id, { awaitable = true, timeout = 60000 }):await().status == "ok")
    return count(id)
  end

  local function deliveries(meanwhile)
    local cluster <close> = once.cluster(slow_child, once.storages.PostgreSQL)
    cluster[1]:run(sum, count)
    cluster:slow(20, 20)
    cluster:sleep(1220)
    cluster[3]:run(sum, cast)
    meanwhile(cluster)
    cluster:sleep(30000)
    return cluster[1]:run(sum, count)
  end

  it("arrives if nothing fails", function()
    assert.equal(CHILDREN, deliveries(function() end))
  end)

  it("does not reach the next child after a pause of its sender", function()
    assert.equal(0, deliveries(function(cluster)
      cluster[3]:pause()
      cluster[1]:run(sum, replace)
      cluster[3]:resume()
    end))
  end)

  it("does not reach the next child after a partition", function()
    assert.equal(0, deliveries(function(cluster)
      cluster:cut({ 1, 2, "database" }, { 3 })
      cluster[1]:run(sum, replace)
      cluster:heal()
    end))
  end)
end)
