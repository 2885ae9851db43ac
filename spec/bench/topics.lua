-- Topics: one message to very many subscribers, and many messages to some.
local uv = require "luv"

local eventually = require "spec.support.eventually"
local measure = require "spec.bench.measure"
local work = require "spec.bench.work.topics"

local MOST, LEAST = 0.6, 0.8
local RUNS, TURNS = 9, 5

local COUNT = [[
  local n = 0
  for _ in pairs(phub.topic.subscribers(...)) do n = n + 1 end
  return n
]]

-- Starts n subscribers on all nodes together, and waits until every node knows them.
local function subscribe(b, c, name, n, confirm)
  for i, node in ipairs(c) do b:on(node, "topics.subscribe", name, n // #c + (i <= n % #c and 1 or 0), confirm) end
  for _, node in ipairs(c) do
    eventually(function() return node:eval(COUNT, name) == n end, 60000)
  end
end

-- Seconds until the last one has heard a message, and those that the busier node has computed.
local function one_message(b, c, name, here)
  local answers, last, cpu = {}, 0, 0
  for i, node in ipairs(c) do
    answers[i] = node:send("return require 'spec.bench.work.topics'.heard(...)", here)
    node:eval "" -- it waits by now
  end
  local start = b:on(c[1], "topics.publish", name)
  for _, answer in ipairs(answers) do
    local at, computed = answer(60000)
    last, cpu = math.max(last, at), math.max(cpu, computed)
  end
  return last - start, cpu
end

local function one_to_all(b, n)
  local c, runs, cpu = b:cluster(2), {}, {}
  subscribe(b, c, "all", n)
  for i = 1, RUNS do runs[i], cpu[i] = one_message(b, c, "all", n // 2) end
  local seconds = measure.median(runs)
  b:row { key = "topic_all", what = "one message to all subscribers", nodes = 2, n = n, unit = "s", value = seconds,
    runs = runs, limit = { what = "CPU of the busier node", value = measure.median(cpu), runs = cpu } }
  b:check(("one message to %d subscribers on two nodes is heard by all within %g s"):format(n, MOST),
    seconds <= MOST, ("%.0f ms"):format(seconds * 1000))
  c:leave()
end

local function cpu_of_nodes(c)
  local sum = 0
  for _, node in ipairs(c) do sum = sum + measure.cpu_of(node.process.pid) end
  return sum
end

local function many_to_some(b, n)
  local c, seconds, per_cpu = b:cluster(3), b.seconds / 2, {}
  subscribe(b, c, "some", n, true)
  local function publish()
    local before = cpu_of_nodes(c)
    local count, elapsed = b:on(c[1], "topics.publish_for", "some", seconds)
    per_cpu[#per_cpu + 1] = count * n / (cpu_of_nodes(c) - before)
    return count / elapsed
  end
  local alone, rate = measure.in_turns(TURNS, function() return work.alone(seconds, n) end, publish)
  for _, node in ipairs(c) do assert(b:on(node, "topics.missed") == 0, "a subscriber has missed messages") end
  b:row { key = "topic_rate", what = "messages that all subscribers hear", nodes = 3, n = n, unit = "/s", value = rate,
    limit = { what = "callbacks on all cores", value = math.min(#c, #uv.cpu_info()) * alone } }
  b.report:check_ratio(b:row { key = "topic_deliveries", what = "deliveries per second of CPU time", nodes = 3, n = n,
    unit = "/s", value = measure.median(per_cpu), runs = per_cpu,
    limit = { what = "callbacks alone", value = alone * n } }, LEAST)
  c:leave()
end

return function(b)
  one_to_all(b, b.full and 1000000 or 10000)
  many_to_some(b, 1000)
end
