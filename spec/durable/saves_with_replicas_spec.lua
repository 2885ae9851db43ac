-- A custom strategy raises the replication factor while children wait in their first `process.save` or `process.saved`.
local phub = require "phub"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"
local CHILDREN, SETTLE_MS = 9, 20000

local function setup(factor)
  local saver = { factor = factor, calls = 0, results = {} }
  function saver.start() return phub.gen_server.start_link(saver) end
  function saver.init() return {} end
  function saver.handle_cast(_, name)
    saver.calls = saver.calls + 1
    local _, err = phub.process[name](1)
    assert(not err or err.message:find "several instances", tostring(err))
    table.insert(saver.results, err and err.code or "ok")
  end
  package.loaded.saver = saver
  assert(phub.start_link { hub_id = "h", redundancy_strategy = {
    name = "changing",
    init = function() end,
    replication_factor = function() return saver.factor end,
    master_node = function(_, _, _, nodes) return nodes[1] end,
  } })
end

local function start_children()
  for i = 1, CHILDREN do assert(phub.start_child("h", { id = "c" .. i, start = { "saver", "start" } })) end
end

local function stop_children()
  for i = 1, CHILDREN do assert(phub.stop_child("h", "c" .. i, { awaitable = true }):await():format()) end
end

local function call_in_local_children(name)
  for i = 1, CHILDREN do
    for _, pid in ipairs(phub.get_pids("h", "c" .. i)) do
      if pid.node == phub.node.self() then phub.gen_server.cast(pid, name) end
    end
  end
  phub.process.yield()
end

local function raise_factor()
  package.loaded.saver.factor = 2
  phub.ask_again "h"
end

local function results_of_all_calls(cluster)
  local all_results = {}
  for _, node in ipairs(cluster) do
    local calls, results = node:run(function() return package.loaded.saver.calls, package.loaded.saver.results end)
    assert.equal(calls, #results, "a call still waits")
    table.move(results, 1, #results, #all_results + 1, all_results)
  end
  assert.is_true(#all_results >= CHILDREN)
  return all_results
end

local function assert_all_refused(cluster)
  for _, code in ipairs(results_of_all_calls(cluster)) do assert.equal("incompatible_strategies", code) end
end

local function cluster_with_children(factors)
  local cluster = testing.cluster { nodes = 0, seed = SEED }
  for _, factor in ipairs(factors) do cluster:add():run(setup, factor) end
  cluster:settle()
  cluster[1]:run(start_children)
  cluster:sleep(SETTLE_MS)
  cluster:slow(100, 100)
  return cluster
end

local function permutations(items)
  if #items == 1 then return { items } end
  local all = {}
  for i in ipairs(items) do
    local others = { table.unpack(items) }
    local first = table.remove(others, i)
    for _, rest in ipairs(permutations(others)) do table.insert(all, { first, table.unpack(rest) }) end
  end
  return all
end

for _, name in ipairs { "save", "saved" } do
  for _, factors in ipairs { { 1, 1, 1 }, { 1, 2, 2 }, { 2, 2, 1 } } do
    it(("process.%s fails when the factors %s become 2"):format(name, table.concat(factors, ", ")), function()
      local cluster <close> = cluster_with_children(factors)
      for _, node in ipairs(cluster) do
        node:run(call_in_local_children, name)
        node:run(raise_factor)
      end
      cluster:sleep(SETTLE_MS)
      assert_all_refused(cluster)

      for _, node in ipairs(cluster) do node:run(call_in_local_children, name) end
      cluster:sleep(SETTLE_MS)
      assert_all_refused(cluster)
      cluster[1]:run(stop_children)
    end)
  end
end

-- The rule: once every node has raised the factor, no call waits. A number is the node that raises it.
for _, steps in ipairs(permutations { 1, 2, 3, "call" }) do
  for _, pause_ms in ipairs { 150, SETTLE_MS } do
    local order = table.concat(steps, ", ")
    it(("answers each process.save after the steps %s, %d ms apart"):format(order, pause_ms), function()
      local cluster <close> = cluster_with_children { 1, 1, 1 }
      for _, step in ipairs(steps) do
        if step == "call" then
          for _, node in ipairs(cluster) do node:run(call_in_local_children, "save") end
        else
          cluster[step]:run(raise_factor)
        end
        cluster:sleep(pause_ms)
      end
      cluster:sleep(SETTLE_MS)
      for _, code in ipairs(results_of_all_calls(cluster)) do
        assert.is_true(code == "ok" or code == "incompatible_strategies", code)
      end
      cluster[1]:run(stop_children)
    end)
  end
end
