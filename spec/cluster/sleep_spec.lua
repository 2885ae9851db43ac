-- Sleeping and active wallets on three real nodes with storages, through a rolling restart and a kill of all nodes.
-- PHUB_SPEC_SLEEPERS=200000: with so many sleepers, and a hundredth as many active wallets.
-- timeout: 1800
local cluster = require "spec.support.cluster"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local size = require "spec.support.size"
local SLOWER = require "spec.support.slower"

local SLEEPERS = tonumber(os.getenv "PHUB_SPEC_SLEEPERS") or size(500, 1500)
local ACTIVE = math.max(50, SLEEPERS // 100)
local CLIENTS = math.max(2, ACTIVE // 100)
local LONG_MS = math.max(60000, 3 * SLEEPERS) * SLOWER

local HUB = [[{ hub_id = "h", storage = %q, partition_tolerance_strategy =
  phub.strategy.partition_tolerance.static_quorum { quorum_size = 2, startup_confirm = true } }]]

-- Each client adds 1 to its wallets in turn, until `load_.over` is set.
local LOAD = [[
  local active, clients, timeout = ...
  _G.load_ = { added = {}, failures = {}, calls = 0, longest = 0, running = clients }
  for client = 1, clients do
    phub.process.spawn(function()
      while not load_.over do
        for i = client, active, clients do
          local began = phub.process.now()
          local sum, err = phub.call("h", "active" .. i, { "add", 1 }, timeout)
          load_.calls, load_.longest = load_.calls + 1, math.max(load_.longest, phub.process.now() - began)
          load_.added[i] = (load_.added[i] or 0) + 1
          if sum ~= i + load_.added[i] then table.insert(load_.failures, ("active%d: %s"):format(i, sum or err)) end
          phub.process.sleep(10)
        end
      end
      load_.running = load_.running - 1
    end)
  end ]]

local END_LOAD = [[
  load_.over = true
  while load_.running > 0 do phub.process.sleep(10) end
  return { table.unpack(load_.failures, 1, math.min(#load_.failures, 5)) }, load_.calls, load_.longest ]]

local CHECK_BALANCES = [[
  local sleeper, sleepers, active = require "spec.support.sleeper", ...
  sleeper.each(sleepers, 200, function(i) assert(sleeper.call("sleeper" .. i, "add", 0) == i, i) end)
  sleeper.each(active, 200, function(i) assert(sleeper.call("active" .. i, "add", 0) == i + load_.added[i], i) end) ]]

describe("sleeping wallets on real nodes", function()
  local c, nodes, disks, front

  local function launch(i) nodes[i] = c:launch { hub = HUB:format(disks .. "/" .. i) } end

  local function await_ready(i) nodes[i].address = nodes[i].process:expect("^ready (%S+)$", LONG_MS) end

  local function await_rest()
    for _, node in ipairs(nodes) do
      node:eval_within(LONG_MS, [[ while #phub.nodes "h" < 2 or hub:is_locked() do phub.process.sleep(20) end ]])
    end
    front:eval_within(LONG_MS, [[ require "spec.support.sleeper".await_asleep("sleeper", ...) ]], SLEEPERS)
  end

  local function inits(node) return node:eval_within(LONG_MS, [[ return require "spec.support.sleeper".inits ]]) end

  after_each(function()
    for _, node in ipairs(c:live()) do node:kill() end
    os_process.finish()
    folders.remove()
  end)

  it("stay asleep in a rolling restart that fails no call, and keep their balances in an outage", function()
    c, nodes, disks = cluster.start(0), {}, folders.new()
    front = c:add { hub = [[{ hub_id = "h", runs_children = false }]] }
    for i = 1, 3 do launch(i) end
    for i = 1, 3 do await_ready(i) end
    front:eval_within(LONG_MS, [[
      local sleeper, sleepers, active = require "spec.support.sleeper", ...
      while #phub.nodes "h" < 3 do phub.process.sleep(20) end
      sleeper.open_all("sleeper", sleepers, { bytes = 1000 })
      sleeper.open_all("active", active, { bytes = 1000, after = 5000, uncounted = true }) ]], SLEEPERS, ACTIVE)
    await_rest()
    for _, node in ipairs(nodes) do node:eval [[ require "spec.support.sleeper".inits = 0 ]] end

    front:eval(LOAD, ACTIVE, CLIENTS, 5000 * SLOWER)
    for i = 1, 3 do
      assert.equal(0, inits(nodes[i]))
      nodes[i]:stop(LONG_MS)
      launch(i)
      await_ready(i)
      await_rest()
    end
    local failures, calls, longest = front:eval_within(LONG_MS, END_LOAD)
    print(("# %d calls, of which the longest took %.0f ms"):format(calls, longest))
    assert.same({}, failures)
    for _, node in ipairs(nodes) do assert.equal(0, inits(node)) end

    for _, node in ipairs(nodes) do node:pause() end
    for _, node in ipairs(nodes) do node:kill() end
    for i = 1, 3 do launch(i) end
    for i = 1, 3 do await_ready(i) end
    await_rest()
    for _, node in ipairs(nodes) do assert.equal(0, inits(node)) end
    front:eval_within(LONG_MS, CHECK_BALANCES, SLEEPERS, ACTIVE)
  end)
end)
