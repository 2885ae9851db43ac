-- Calls by child id go on while one node's Lua stands still and another node is killed.
-- timeout: 200
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local SLOWER = require "spec.support.slower"

local NODES, CALLERS, CHILDREN = 5, 3, 200
local BLOCK_S = 6 * SLOWER
local CALLS = 300 -- a second, by all callers
local TIMEOUT_MS = 3000 * SLOWER

local START = [[
  local specs = require "spec.support.census".specs("c", ...)
  return #phub.start_children("h", specs, { awaitable = true }):await().started
]]

-- The ids of the children that run on these nodes.
local IDS = [[
  local on, ids = {}, {}
  for _, name in ipairs(...) do on[name] = true end
  for id, instances in pairs(phub.process_list "h") do
    if on[next(instances)] then ids[#ids + 1] = id end
  end
  return ids
]]

-- Calls them at this rate, from as many processes as have 20 calls a second each.
local CALL = [[
  local ids, rate = ...
  local process, each_ms = phub.process, 50
  calls = { failed = {} }
  for _ = 1, math.ceil(rate * each_ms / 1000) do
    process.spawn(function()
      while not calls.over do
        local id, began = ids[math.random(#ids)], process.now()
        local answer, err = phub.gen_server.call({ hub = "h", child = id }, "where", 60000)
        local took = process.now() - began
        if not answer then calls.failed[#calls.failed + 1] = tostring(err) end
        process.sleep(math.max(0, each_ms - took))
      end
    end)
  end
]]

local CALLED = [[
  calls.over = true
  return calls.failed
]]

-- How long it takes until each of them has answered, ms.
local REACH = [[
  local began = phub.process.now()
  for _, id in ipairs(...) do
    repeat until phub.gen_server.call({ hub = "h", child = id }, "where", 60000)
  end
  return phub.process.now() - began
]]

describe("calls by child id", function()
  local c
  after_each(function() c:stop() end)

  -- Kills a node while the callers call each other's children, and another node may stand still. How long are the
  -- children of the dead node out of reach?
  local function failover(dies, stands_still)
    local names = {}
    for i = 1, CALLERS do names[i] = c[i].name end
    local theirs, ids = c[1]:eval(IDS, { dies.name }), c[1]:eval(IDS, names)
    assert.is_true(#theirs > 0 and #ids > 0)
    for i = 1, CALLERS do c[i]:eval(CALL, ids, CALLS / CALLERS) end
    local woken = stands_still and stands_still:send([[ os.execute("sleep " .. ...) ]], BLOCK_S)
    c[1]:eval [[ phub.process.sleep(1000) ]]
    dies:kill()
    local took = c[1]:eval_within(60000, REACH, theirs)
    if woken then woken(2000 * BLOCK_S) end
    for i = 1, CALLERS do
      local failed = c[i]:eval(CALLED)
      assert.same({}, failed)
    end
    return took
  end

  it("go on beside a node that stands still as beside one that is well", function()
    c = cluster.start(NODES, { node = ("{ heartbeat_interval = %d, heartbeat_timeout = %d }"):format(
      TIMEOUT_MS // 8, TIMEOUT_MS) })
    c:settle()
    assert.equal(CHILDREN, c[1]:eval(START, CHILDREN))
    local free = failover(c[NODES])
    local new = c:add()
    c:settle()
    eventually(function() return #c[1]:eval(IDS, { new.name }) > 0 end)
    local beside = failover(new, c[NODES - 1])
    assert.is_true(beside < free + TIMEOUT_MS, ("%.0f ms, and %.0f ms beside one that is well"):format(beside, free))
  end)
end)
