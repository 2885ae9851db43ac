-- Live pages: the CPU time of three nodes for one write that 1,000 users watch over WebSockets at one gateway.
local uv = require "luv"
local gateway = require "spec.app.support.gateway"
local measure = require "spec.bench.measure"
local os_process = require "spec.support.os_process"
local websocket = require "spec.app.support.websocket"

local WATCHERS, PAGE = 1000, 20
local MOST_RATIO = 1.2
local CASES = {
  { key = "view", actor = "viewed/a", what = "a view" },
  { key = "page", actor = "paged/a", reader = "page", what = "a shared page" },
  { key = "guarded", actor = "guarded/a", reader = "page", what = "a shared page whose allow takes the state" },
  { key = "personal", actor = "paged/b", reader = "own_page", what = "a page for each user" },
}

local function cpu_of(nodes)
  local sum = 0
  for _, node in ipairs(nodes) do sum = sum + measure.cpu_of(node.process.pid) end
  return sum
end

local function post(node, case, number) assert(node:post("/" .. case.actor .. "/post", { number = number }) == 200) end

-- The clients read nothing until the gateway has written all, since waking them would count as the gateway's time.
local function cost_of_write(nodes, clients, case, number)
  for _, client in ipairs(clients) do client:send "{}" end
  uv.sleep(100)
  local before = cpu_of(nodes)
  post(nodes[1], case, number)
  uv.sleep(150)
  for _, client in ipairs(clients) do
    repeat until select(2, client:frame()):find('"number":' .. number, 1, true)
  end
  return cpu_of(nodes) - before
end

return function(b)
  os_process.sh(('prlimit --pid %d --nofile="$(ulimit -H -n)"'):format(uv.os_getpid()))
  local nodes = gateway.cluster("spec/app/bench/work/live.lua", { "--client-heartbeat", "20000" })
  local clients, costs = {}, {}
  for i = 1, WATCHERS do
    clients[i] = websocket.open(nodes[1], "user" .. i)
    assert(clients[i]:send { liveness = 1 }:next().liveness)
  end
  for _, case in ipairs(CASES) do
    for number = 1, PAGE do post(nodes[1], case, number) end
    local target = case.reader and ("/%s/%s"):format(case.actor, case.reader) or case.actor
    for _, client in ipairs(clients) do client:send { watch = target } end
    for _, client in ipairs(clients) do assert(#client:next().view == PAGE) end
    costs[case.key] = {}
  end
  local function run_rounds(cases, rounds)
    for round = 1, rounds do
      for _, case in ipairs(cases) do costs[case.key][round] = cost_of_write(nodes, clients, case, 1000 + round) end
    end
  end
  run_rounds({ table.unpack(CASES, 1, 3) }, b.full and 51 or 11)
  run_rounds({ CASES[4] }, 5) -- apart, since its garbage would count for the others
  gateway.finish()

  for _, case in ipairs(CASES) do
    b:row { key = "live_" .. case.key, what = "CPU of a write to " .. case.what, nodes = #nodes, n = WATCHERS,
      unit = "s", value = measure.median(costs[case.key]) }
  end
  local ratio = measure.median(costs.page) / measure.median(costs.view)
  b.report:check("a shared page costs about as much as a view", ratio <= MOST_RATIO, ("%.2f times"):format(ratio))
end
