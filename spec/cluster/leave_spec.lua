-- quick: leaving nodes
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local name_number = require "spec.support.name_number"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"
local saver = require "spec.support.saver"

local CHILDREN = 60
local CALL_MS = 4000 -- longer than a state may take to be handed over when no node leaves

local START = [[
  local specs = {}
  for i = 1, ... do
    specs[i] = { id = "c" .. i, start = { "spec.support.children", "start", { {} } } }
  end
  return phub.start_children("h", specs, { awaitable = true }):await().status
]]

describe("nodes that leave at once", function()
  for _, count in ipairs { 1, 2, 3 } do
    it(("do not wait for each other to take children over (%d of %d)"):format(count, count), function()
      -- A node that waits for this timeout fails the test.
      local c = cluster.start(count, { hub = [[{ hub_id = "h", dsup_shutdown_timeout = 3600000 }]] })
      c:settle()
      assert.equal("ok", c[1]:eval(START, CHILDREN))
      for _, node in ipairs(c) do
        node.process:close_stdin()
      end
      for _, node in ipairs(c) do
        node:stop()
      end
      c:stop()
    end)
  end

  -- The new instances have yet to get their state.
  it("save no state but the right one, while children move", function()
    local c = cluster.start(2, { hub = [[{
      hub_id = "h", migration_strategy = require "phub.strategy".migration.hot_swap { handover = true } }]] }):settle()
    c[1]:eval([[
      local specs = require "spec.support.saver".specs(...)
      assert(phub.start_children("h", specs, { awaitable = true })):await()
      for _, spec in ipairs(specs) do assert(phub.call("h", spec.id, 5)) end
    ]], CHILDREN)
    for _, node in ipairs(c) do node:eval [[ require "spec.support.saver".hands = 500 ]] end
    c:add():eval [[ while require "spec.support.saver".begun == 0 do phub.process.yield() end ]]
    for _, node in ipairs(c) do node.process:close_stdin() end
    local outputs = {}
    for i, node in ipairs(c) do
      node:stop()
      outputs[i] = node.process.out
    end
    local saved = saver.saved(outputs)
    for i = 1, CHILDREN do
      local counts = saved["c" .. i] or {}
      assert.is_truthy(counts[5], "c" .. i .. " is not saved")
      assert.is_nil(next(counts, next(counts)), "c" .. i .. " is also saved without its state")
    end
    c:stop()
  end)
end)

-- How many messages its children have heard, and their numbers.
local HEARD = [[
  local count, numbers = 0, {}
  for _, list in pairs(require "spec.support.listener".heard) do
    count = count + #list
    for _, message in ipairs(list) do numbers[#numbers + 1] = message end
  end
  return count, numbers
]]

describe("a node that leaves", function()
  local c

  before_each(function()
    c = cluster.start(2)
    c:settle()
    assert.equal("ok", c[1]:eval([[
      local specs = {}
      for i = 1, ... do
        specs[i] = { id = "c" .. i, start = { "spec.support.listener", "start", { "c" .. i, 30 } } }
      end
      return phub.start_children("h", specs, { awaitable = true }):await().status
    ]], CHILDREN))
  end)

  after_each(function() c:stop() end)

  it("loses no cast that it has accepted", function()
    local accepted = c[1]:eval([[
      local accepted, stopped = 0, false
      phub.process.spawn(function() phub.node.stop() stopped = true end)
      while not stopped do
        for i = 1, ... do
          if phub.cast("h", "c" .. i, accepted + 1) then accepted = accepted + 1 end
        end
        phub.process.yield()
      end
      return accepted
    ]], CHILDREN)
    assert.is_true(accepted > CHILDREN)
    local seen = {}
    eventually(function()
      local count = 0
      seen = {}
      for _, node in ipairs(c) do
        for _, number in ipairs(select(2, node:eval(HEARD))) do
          assert(not seen[number], "heard twice")
          seen[number] = true
          count = count + 1
        end
      end
      return count == accepted, ("%d of %d"):format(count, accepted)
    end)
  end)

  it("gets the replies to all that others have done for it", function()
    local result = c[1]:eval([[
      local result = { replies = 0, errors = {} }
      for i = 1, ... do
        phub.process.spawn(function()
          repeat
            local reply, err = phub.call("h", "c" .. i, 50)
            if reply == "done" then result.replies = result.replies + 1 end
            if err then result.errors[err.code] = true end
          until err
        end)
      end
      phub.process.sleep(100)
      phub.node.stop()
      phub.process.sleep(100)
      return result
    ]], CHILDREN)
    assert.same({ not_alive = true }, result.errors)
    assert.equal(result.replies, (c[1]:eval(HEARD)) + (c[2]:eval(HEARD)))
  end)
end)

describe("a call under way when its child's node leaves", function()
  for _, swap in ipairs { "hot_swap { handover = true, handover_data_wait = 100 }", "cold_swap { handover = true }" } do
    it("is answered, though it takes long, and the child goes on with its state: " .. swap, function()
      local c = cluster.start(2, { hub = ([[{
        hub_id = "h", migration_strategy = require "phub.strategy".migration.%s }]]):format(swap) }):settle()
      local there = c[2]:eval([[
        assert(phub.start_children("h", require "spec.support.saver".specs(20, ...), { awaitable = true })):await()
        for id, at in pairs(phub.process_list "h") do if not at[phub.node.self()] then return id end end
      ]], CALL_MS)
      local answer = c[2]:send([[ return phub.call("h", ..., 7, 20000) ]], there)
      eventually(function() return c[1]:eval [[ return require "spec.support.saver".working > 0 ]] end)
      c[1]:stop()
      assert.equal(7, (answer()))
      assert.equal(7, (c[2]:eval([[ return phub.call("h", ..., 0) ]], there)))
      c:stop()
    end)
  end
end)

-- What a signal does is in the specs above.
describe("a program that ends by itself", function()
  local HUB = [[{ hub_id = "h", migration_strategy = require "phub.strategy".migration.hot_swap { handover = true } }]]
  local NODE = [[
    local phub = require "phub"
    local process = phub.process
    local name, peer = ...
    local function work()
      assert(phub.node.start { name = name, cookie = os.getenv "SPEC_COOKIE", join = { peer } })
      local hub = assert(phub.start_link(]] .. HUB .. [[))
      while not next(hub:process_list "local") or hub:is_locked() do process.sleep(5) end
      local ids = hub:process_list "local"
      for id in pairs(ids) do assert(hub:call(id, 5)) end
    end
  ]]
  local WAYS = {
    { "as the function of phub.run returns", "phub.run(work)", 0 },
    { "as its main chunk does", "work()", 0 },
    { "after phub.run, later", "phub.run(work) phub.run(process.sleep, 10) collectgarbage()", 0 },
    { "by phub.halt", "phub.run(function() work() phub.halt(3) process.sleep(1e6) end)", 3 },
    { "by phub.halt in its main chunk", "work() phub.halt(4)", 4 },
    { "by an error", "phub.run(function() work() error 'on purpose' end)", 1 },
  }
  for i, way in ipairs(WAYS) do
    it("leaves, and its children keep their state: " .. way[1], function()
      local c = cluster.start(1, { hub = HUB })
      c[1]:eval([[
        local specs = require "spec.support.saver".specs(...)
        assert(phub.start_children("h", specs, { awaitable = true })):await()
        for _, spec in ipairs(specs) do assert(phub.call("h", spec.id, 5)) end
      ]], CHILDREN)
      local name = ("ends%d-%d@127.0.0.1"):format(name_number, i)
      local p = os_process.lua(NODE .. way[2], { args = { name, c[1].address } })
      assert.same({ code = way[3] }, p:wait())
      local sum = c[1]:eval([[
        local sum = 0
        for i = 1, ... do sum = sum + assert(phub.call("h", "c" .. i, 0, 10000)) end
        return sum ]], CHILDREN)
      assert.is_true(sum > 5 * CHILDREN, ("%d of more than %d"):format(sum, 5 * CHILDREN))
      logs.assert_empty(c[1].process.errors)
      c:stop()
    end)
  end
end)
