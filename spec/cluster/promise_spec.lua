-- Promise 1: kill -9 of any one node the instant an awaited start resolves loses no child.
local uv = require "luv"
local cluster = require "spec.support.cluster"
local os_process = require "spec.support.os_process"
local tally = require "spec.support.tally"

local CHILDREN = 3000
local ROUNDS = 1

-- The requester kills by itself, in the statement after the one that waits for the future.
local START = [[
  local uv, census = require "luv", require "spec.support.census"
  local victim, count = ...
  local result, err = phub.start_children("h", census.specs("c", count), { awaitable = true }):await()
  if result and result.status == "ok" then uv.kill(victim, "sigkill") end
  return result and result.status, result and #result.started, result and #result.errors, tostring(err)
]]

-- The ids among many that belong to the node that is asked.
local MINE = [[
  local census = require "spec.support.census"
  local result = phub.start_children("h", census.specs("c", ...), { awaitable = true }):await()
  local mine, all = {}, {}
  for _, entry in ipairs(result.started) do
    all[#all + 1] = entry.id
    if entry.instances[phub.node.self()] then mine[#mine + 1] = entry.id end
  end
  assert(#phub.stop_children("h", all, { awaitable = true }):await().stopped == #all)
  return mine
]]

-- Specs so large that what another node does not read stays here, and dies with this one.
local START_LARGE = [[
  local uv, specs = require "luv", {}
  for i, id in ipairs(...) do
    specs[i] = { id = id, start = { "spec.support.census", "start", { id, id:rep(1000) } } }
  end
  local result = phub.start_children("h", specs, { awaitable = true, timeout = 60000 }):await()
  if result.status == "ok" then uv.kill(uv.os_getpid(), "sigkill") end
  return tostring(result.errors[1].reason)
]]

describe("an awaited start while the other node is stopped for a while", function()
  it("survives the loss of the requester the instant it resolves", function()
    local c = cluster.start(2)
    finally(function()
      for _, node in ipairs(c:live()) do node:resume() end
      c:stop()
      os_process.finish()
    end)
    tally.hubs(c)
    local ids = c[1]:eval_within(30000, MINE, CHILDREN)
    tally.settle(c, {})
    c[2]:pause()
    c[1]:send(START_LARGE, ids)
    -- it must not resolve before the other has what it rests on; if it does, it is gone by then
    local till = uv.hrtime() + 1e9
    while uv.hrtime() < till and uv.kill(c[1].process.pid, 0) == 0 do
      uv.run "nowait"
      uv.sleep(5)
    end
    c[2]:resume()
    assert.same({ signal = 9 }, c[1].process:wait(60000))
    c[1].dead = true
    tally.settle(c, ids)
    assert.is_true(tally.registries(c))
  end)
end)

describe("an awaited start of 3,000 children on three nodes", function()
  local c

  after_each(function()
    if c then c:stop() end
    os_process.finish()
  end)

  local function round(victim)
    c = cluster.start(3)
    tally.hubs(c)
    local ids = tally.ids("c", CHILDREN)
    local node = c[victim]
    local answer = c[1]:send(START, node.process.pid, CHILDREN)
    if victim == 1 then
      assert.same({ signal = 9 }, node.process:wait())
    else
      assert.same({ "ok", CHILDREN, 0, "nil" }, { answer() })
      assert.same({ signal = 9 }, node.process:wait())
    end
    node.dead = true
    tally.settle(c, ids)
    -- What ran on the survivors ran on; what ran on the dead one began once more, once.
    local begun = {}
    for _, survivor in ipairs(c:live()) do
      for _, entry in ipairs(tally.journal(survivor)) do
        begun[entry.id] = (begun[entry.id] or 0) + 1
        assert.is_nil(entry.ended, entry.id .. " was ended on " .. survivor.name)
      end
    end
    for _, id in ipairs(ids) do assert.equal(1, begun[id], id) end
    assert.is_true(tally.registries(c))
    c:stop()
  end

  for victim, who in ipairs { "the requester", "the second node", "the third node" } do
    it("survives the loss of " .. who .. " the instant it resolves", function()
      for _ = 1, ROUNDS do round(victim) end
    end)
  end
end)
