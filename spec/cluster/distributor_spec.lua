-- skip: thread (simulated nodes have no threads)
-- Migration strategies that start children elsewhere and end them here themselves, by phub.distributor.
local logs = require "spec.support.logs"
local cluster = require "spec.support.simulated"
local eventually = require "spec.support.eventually"

local COUNT = 60

-- `body` gets distributor, hub, children, node and ids.
local function hub(handover, body)
  return { hub = ([[(function()
    local distributor = require "phub.distributor"
    local own = { name = "own", handover = %s, init = function() end }
    function own.handle_migration(_, hub, children, node)
      local ids = {}
      for i, child in ipairs(children) do ids[i] = child.spec.id end
      %s
    end
    return { hub_id = "h", migration_strategy = own }
  end)()]]):format(handover, body) }
end

local INIT = "assert(distributor.children_redist_init(hub, node, children)) "
local TERMINATE = [[
  local pids = hub:process_list "local"
  for _, entry in ipairs(assert(distributor.children_terminate(hub, ids))) do
    assert(entry.result == "ok", entry.result)
    assert(not phub.process.alive(pids[entry.id]), entry.id .. " has not ended")
  end ]]

describe("a migration strategy that uses the distributor", function()
  local c
  after_each(function() c:stop() end)

  local function begin()
    c[1]:eval([[
      local specs = require "spec.support.saver".specs(...)
      assert(phub.start_children("h", specs, { awaitable = true })):await()
      for _, spec in ipairs(specs) do assert(phub.call("h", spec.id, 5)) end
    ]], COUNT)
  end

  local function here(node)
    return node:eval [[ local n = 0 for _ in pairs(phub.process_list("h", "local")) do n = n + 1 end return n ]]
  end

  -- How many children run, and what they have counted together.
  local function counted()
    return c[1]:eval([[
      local n, sum = 0, 0
      for i = 1, ... do
        local count = phub.call("h", "c" .. i, 0, 10000)
        if count then n, sum = n + 1, sum + count end
      end
      return n, sum ]], COUNT)
  end

  for order, body in pairs { ["starts them first"] = INIT .. TERMINATE, ["ends them first"] = TERMINATE .. INIT } do
    for _, handover in ipairs { "true", "false" } do
      it(("moves all children, and %s; handover = %s"):format(order, handover), function()
        c = cluster.start(2, hub(handover, body)):settle()
        begin()
        local joined = c:add()
        eventually(function() return here(joined) > COUNT // 6 end)
        local n, sum = counted()
        assert.equal(COUNT, n)
        if handover == "true" then assert.equal(5 * COUNT, sum) end
        joined:stop()
        n, sum = counted()
        assert.equal(COUNT, n)
        if handover == "true" then assert.equal(5 * COUNT, sum) end
        for _, node in ipairs(c) do logs.assert_empty(node.process.errors) end
      end)
    end
  end

  it("ends those for good that it does not start again", function()
    c = cluster.start(2, hub("false", TERMINATE .. [[ _G.ended = #ids ]])):settle()
    begin()
    local joined = c:add()
    local function ended()
      local n = 0
      for _, node in ipairs(c) do n = n + (node:eval "return _G.ended or 0") end
      return n
    end
    eventually(function() return ended() > 0 and #joined:sees() == 2 end)
    eventually(function()
      local known = c[1]:eval [[ local n = 0 for _ in pairs(phub.process_list "h") do n = n + 1 end return n ]]
      return known == COUNT - ended(), known
    end)
    assert.equal(0, joined:eval [[ return require "spec.support.saver".begun ]])
  end)
end)
