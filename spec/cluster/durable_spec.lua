-- State that outlives its node: children with `durable = true`.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local CHILDREN = 20
local HOUR = 3600000

-- Calls each child so many times, and returns the last answers.
local ADD = [[
  local count, times = ...
  local last = {}
  for i = 1, count do
    for _ = 1, times do last[i] = assert(phub.call("h", "c" .. i, "add", 60000)) end
  end
  return last
]]

describe("a durable child", function()
  local c
  after_each(function()
    if c then c:stop() end
    c = nil
  end)

  local function start(nodes, count, how)
    c = cluster.start(nodes):settle()
    c[1]:eval([[
      local specs = require "spec.support.counter".specs(...)
      for _, spec in ipairs(specs) do spec.durable = true end
      assert(assert(phub.start_children("h", specs, { awaitable = true })):await().status == "ok")
    ]], count, how)
  end

  -- What was sent to a node before the others know that it has gone gets no answer.
  local function kill(node)
    node:kill()
    local live = c:live()
    eventually(function()
      for _, other in ipairs(live) do
        if #other:sees() >= #live then return false end
      end
      return true
    end)
    if #live > 1 then return end
    for _, other in ipairs(c) do -- the last node is no majority
      if other ~= live[1] then live[1]:eval("assert(phub.node.forget(...))", other.name) end
    end
  end

  local function runs_on(id)
    for _, node in ipairs(c:live()) do
      if node:eval("return phub.process_list('h', 'local')[...] ~= nil", id) then return node end
    end
  end

  it("keeps what callers were told when kill -9 takes its node", function()
    start(3, CHILDREN)
    local last = c[1]:eval(ADD, CHILDREN, 5)
    for i = 3, 2, -1 do
      kill(c[i])
      local now = c[1]:eval_within(60000, ADD, CHILDREN, 1)
      for id = 1, CHILDREN do assert.equal(last[id] + 1, now[id]) end
      last = now
    end
  end)

  it("keeps its state through an error, and every node's restart", function()
    start(2, CHILDREN, "start_sum")
    c[1]:eval(ADD, CHILDREN, 2)
    for i = 1, CHILDREN do
      c[1]:eval("phub.process.kill((phub.get_pid('h', 'c' .. ...)), 'oops')", i)
    end
    local last = c[1]:eval_within(60000, ADD, CHILDREN, 1)
    for id = 1, CHILDREN do assert.equal(3, last[id]) end
    for _ = 1, 2 do
      c:add()
      c:settle()
      c:live()[1]:stop(60000)
    end
    last = c:live()[1]:eval_within(60000, ADD, CHILDREN, 1)
    for id = 1, CHILDREN do assert.equal(4, last[id]) end
  end)

  it("is not given up by a node that stood still when the other one dies", function()
    start(2, CHILDREN)
    c[1]:eval(ADD, CHILDREN, 3)
    local id = c[1]:eval "return (next(phub.process_list('h', 'local')))"
    local blocked = c[2]:send "os.execute 'sleep 2'"
    c[1]:eval("return assert(phub.call('h', (...), 'add'))", id)
    kill(c[1])
    blocked()
    assert.is_true(c[2]:eval_within(60000, "return assert(phub.call('h', (...), 'add', 60000))", id) >= 4)
  end)

  it("keeps its timers", function()
    c = cluster.start(3):settle()
    c[1]:eval [[
      local spec = { id = "a", start = { "spec.support.alarm", "start" }, durable = true }
      assert(assert(phub.start_child("h", spec, { awaitable = true })):await().status == "ok")
    ]]
    local function ask(node, ...)
      return node:eval("return assert(phub.call('h', 'a', ..., 60000))", { ... })
    end
    ask(c[1], "later", HOUR)
    local old = runs_on "a"
    kill(old)
    local left = ask(c:live()[1], "later")
    assert.is_true(left > 0 and left <= HOUR, left)
  end)

  it("begins with its last state when one cannot travel, whose caller hears of an exit", function()
    start(2, 1)
    c[1]:eval(ADD, 1, 3)
    local code, reason = c[1]:eval [[
      local _, err = phub.call("h", "c1", "unable")
      return err.code, err.reason[2]
    ]]
    assert.equal("exit", code)
    assert.matches("cannot save its state: state.callback: function", reason)
    assert.same({ 4 }, c[1]:eval(ADD, 1, 1))
  end)

  it("keeps a state that it refuses, and tries again until it is stopped", function()
    start(2, 1, "start_failing")
    assert.equal(2, c[1]:eval "phub.cast('h', 'c1', 2) return assert(phub.call('h', 'c1', 'state')).n")
    c[1]:eval "phub.process.kill((phub.get_pid('h', 'c1')), 'oops')"
    eventually(function()
      return c[1]:eval "return select(4, phub.child_lookup('h', 'c1', { with_metadata = true })) == 'state'"
    end)
    local refusals = "return require 'spec.support.counter'.refused"
    eventually(function() return c[1]:eval(refusals) + c[2]:eval(refusals) >= 2 end)
    c[1]:eval "assert(phub.stop_child('h', 'c1', { awaitable = true })):await()"
    assert.equal("no_child", c[2]:eval "return select(2, phub.call('h', 'c1', 'add')).code")
  end)

  it("is refused where it makes no sense", function()
    c = cluster.start(1, { hub = [[{ hub_id = "h", redundancy_strategy = phub.strategy.redundancy.replication {} }]] })
    local function refused(fields)
      local code, key = c[1]:eval([[
        local spec = { id = "a", start = { "spec.support.counter", "start" } }
        for k, v in pairs(...) do spec[k] = v end
        local _, err = phub.start_child("h", spec)
        return err.code, err.key
      ]], fields)
      assert.equal("durable", key)
      return code
    end
    assert.equal("incompatible_strategies", refused { durable = true })
    assert.equal("invalid_child_spec", refused { durable = 1 })
    assert.equal("invalid_child_spec", refused { durable = true, type = "supervisor" })
  end)
end)
