-- Work that involves several nodes. They are simulated, so the figures are for all nodes together, without the kernel.
local testing = require "phub.testing"
local timing = require "spec.bench.breadth.timing"

local once = timing.once
local HOUR = 3600000
local STRATEGIES = "spec.bench.breadth.strategies"

local function on(node, name, ...)
  return node:run(function(module, fn, ...) return require(module)[fn](...) end, STRATEGIES, name, ...)
end

-- Fills two nodes, and adds a third. Returns the cluster, and the costs for a child.
local function play(kind, n)
  local cluster = testing.cluster { nodes = 2, timeout = HOUR, setup = { STRATEGIES, "start", { kind } } }
  local costs = {}
  costs.start = timing.cost(function() on(cluster[1], "fill", n) end) / n
  cluster:settle()
  costs.join = timing.cost(function()
    cluster:add()
    cluster:settle()
    on(cluster[3], "await_children", n // 6)
    for i = 1, 2 do on(cluster[i], "await_unlocked") end
  end) / n
  costs.call = timing.cost(function() on(cluster[1], "call", 500) end) / 500
  return cluster, costs
end

local function strategies(n)
  local all = {}
  for _, kind in ipairs { "built-in", "replication", "max_load", "handover", "own distribution", "own migration",
    "own synchronization", "own redundancy" } do
    local cluster <close>, costs = play(kind, n)
    all[kind] = costs
    local baseline = kind == "own redundancy" and "replication" or "built-in"
    for _, step in ipairs { "start", "join", "call" } do
      timing.report(kind .. ": " .. step, costs[step])
      if kind:find "^own" then timing.report(kind .. ": " .. step, all[baseline][step], baseline) end
    end
    assert(#cluster == 3)
  end
end

local function moves(n)
  local cluster <close> = play("built-in", n)
  once("migrate_child", 100, function() on(cluster[1], "migrate", 100, cluster[2].name) end)
  once("drain", n, function() cluster[3]:run(function() assert(require "phub".drain "h") end) end)
  once("undrain", n, function()
    cluster[3]:run(function() assert(require "phub".undrain "h") end)
    on(cluster[3], "await_children", n // 6)
  end)
  once("ask_again", n, function()
    cluster[1]:run(function() require "phub".ask_again "h" end)
    cluster:settle()
  end)
  once("a node stops", n, function() cluster[3]:stop() end)
  once("a node is killed", n, function()
    cluster[2]:kill()
    on(cluster[1], "await_children", n)
  end)
end

-- luacheck: globals PIDS
local function signals(n)
  local cluster <close> = testing.cluster { nodes = 2, timeout = HOUR, setup = function()
    local process, topic = require "phub.process", require "phub.topic"
    local function listen(i)
      topic.subscribe("topic" .. i)
      while true do process.receive() end
    end
    package.loaded.work = { same = function(i) return i end, spawn = function(count)
      local pids = {}
      for i = 1, count do pids[i] = process.spawn(listen, i) end
      return pids
    end }
  end }
  local function on_first(what, fn)
    once(what, n, function()
      cluster[1]:run(fn, n, cluster[2].name)
      cluster:sleep(100)
    end)
  end
  on_first("node.async", function(count, other)
    local phub, futures = require "phub", {}
    for i = 1, count do futures[i] = phub.node.async(other, "work", "same", i) end
    assert(phub.future.all(futures))
  end)
  on_first("spawn, with a subscription", function(count, other)
    PIDS = assert(require "phub.node".async(other, "work", "spawn", count):await())
  end)
  on_first("monitor and demonitor", function()
    local process, refs = require "phub.process", {}
    for i, pid in ipairs(PIDS) do refs[i] = process.monitor(pid) end
    process.sleep(100)
    for _, ref in ipairs(refs) do process.demonitor(ref) end
  end)
  on_first("link and unlink", function()
    local process = require "phub.process"
    for _, pid in ipairs(PIDS) do process.link(pid) end
    process.sleep(100)
    for _, pid in ipairs(PIDS) do process.unlink(pid) end
  end)
  on_first("publish to each topic", function(count)
    for i = 1, count do require "phub.topic".publish("topic" .. i, i) end
  end)
  once("a node joins", n, function()
    cluster:add()
    cluster:settle()
  end)
  once("their node is killed", n, function()
    cluster[2]:kill()
    cluster:settle()
  end)
end

return {
  { name = "strategies", counts = "children", size = 500, run = strategies, is_plain = true },
  { name = "moves", counts = "children", size = 1000, run = moves, is_plain = true },
  { name = "signals", counts = "remote processes", size = 2000, run = signals, is_plain = true },
}
