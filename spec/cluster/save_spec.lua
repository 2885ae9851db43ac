-- skip: thread (simulated nodes have no threads)
-- Children that save by themselves: process.save and process.saved.
local cluster = require "spec.support.simulated"

local CHILDREN = 12

local START = [[
  local start, durable = ...
  local specs = {}
  for i = 1, 12 do specs[i] = { id = "c" .. i, start = { "spec.support.keeper", start }, durable = durable } end
  assert(assert(phub.start_children("h", specs, { awaitable = true })):await().status == "ok")
]]

local CALL_ALL = [[
  local answers = {}
  for i = 1, 12 do answers[i] = assert(phub.call("h", "c" .. i, ..., 60000)) end
  return answers
]]

local function all(value)
  local list = {}
  for i = 1, CHILDREN do list[i] = value end
  return list
end

describe("process.save", function()
  local c
  after_each(function() c:stop() end)

  local function start(nodes, how, options, durable)
    c = cluster.start(nodes, options):settle()
    c[1]:eval(START, how, durable)
  end

  -- The last node is no majority, so its operator forgets the others.
  local function kill(node)
    node:kill()
    local live = c:live()
    for _, other in ipairs(#live == 1 and c or {}) do
      if other ~= live[1] then live[1]:eval("phub.process.sleep(100) assert(phub.node.forget(...))", other.name) end
    end
    c:settle()
    c:live()[1]:eval "phub.process.sleep(100)"
  end

  it("keeps a value through errors, and the loss of one node after the other", function()
    start(3, "start")
    assert.same(all(1), c[1]:eval(CALL_ALL, "add"))
    c[1]:eval "for i = 1, 12 do phub.process.kill(phub.get_pid('h', 'c' .. i), 'oops') end phub.process.sleep(10)"
    assert.same(all(2), c[1]:eval(CALL_ALL, "add"))
    for i = 3, 2, -1 do
      kill(c[i])
      assert.same(all(6 - i), c[1]:eval(CALL_ALL, "add"))
    end
  end)

  it("has a value copied again that the next instance has not asked for", function()
    start(4, "start_late")
    c[1]:eval(CALL_ALL, "add")
    for i = 4, 2, -1 do kill(c[i]) end
    assert.same(all(2), c[1]:eval(CALL_ALL, "add"))
  end)

  for _, durable in ipairs { false, true } do
    it("serves a process that is no server, with durable = " .. tostring(durable), function()
      local ask = [[
        local answers = {}
        for i = 1, 12 do
          assert(phub.send("h", "c" .. i, phub.process.self()))
          answers[i] = assert(phub.process.receive(5000))
        end
        return answers
      ]]
      start(3, "start_plain", nil, durable)
      assert.same(all(1), c[1]:eval(ask))
      kill(c[2])
      assert.same(all(2), c[1]:eval(ask))
    end)
  end

  it("goes with a move that takes the rest of the state along", function()
    start(1, "start", { hub = [[{ hub_id = "h",
      migration_strategy = phub.strategy.migration.hot_swap { handover = true } }]] })
    c[1]:eval(CALL_ALL, "add")
    c:add()
    c:settle()
    c[1]:stop()
    assert.same(all { n = 1, unsaved = 1 }, c[2]:eval(CALL_ALL, "state"))
    c[2]:eval "for i = 1, 12 do phub.process.kill(phub.get_pid('h', 'c' .. i), 'oops') end phub.process.sleep(10)"
    assert.same(all { n = 1, unsaved = 0 }, c[2]:eval(CALL_ALL, "state"))
  end)

  it("ends with the stop of the child", function()
    start(2, "start")
    c[1]:eval(CALL_ALL, "add")
    c[1]:eval "for i = 1, 12 do assert(phub.stop_child('h', 'c' .. i, { awaitable = true })):await() end"
    c[1]:eval(START, "start")
    assert.same(all(1), c[1]:eval(CALL_ALL, "add"))
  end)

  it("refuses a value that cannot travel, and keeps the last one", function()
    start(2, "start")
    c[1]:eval(CALL_ALL, "add")
    local err = c[1]:eval(CALL_ALL, "print")[1]
    assert.same({ code = "not_serialisable", message = "process.save: value: function" }, err)
    kill(c[1])
    assert.same(all(2), c[2]:eval(CALL_ALL, "add"))
  end)

  it("is refused in a durable server, whose state is saved for it", function()
    start(1, "start", nil, true)
    assert.equal("invalid_argument", c[1]:eval(CALL_ALL, "add")[1].code)
  end)

  it("is refused with replication", function()
    start(2, "start_late", { hub = [[{ hub_id = "h",
      redundancy_strategy = phub.strategy.redundancy.replication {} }]] })
    assert.matches("several instances", c[1]:eval "return tostring(select(2, phub.call('h', 'c1', 'add')))")
  end)
end)
