-- extra: needs Node
-- timeout: 600
-- Three real nodes under load from WebSockets (socket_peer.py), through kills, pauses and a rolling restart.
local gateway = require "spec.app.support.gateway"
local seed_random = require "spec.support.seed_random"
local websocket = require "spec.app.support.websocket"

local ROUNDS = os.getenv "PHUB_SPEC_FULL" and 6 or 1

describe("over WebSockets to three nodes that fail,", function()
  after_each(gateway.finish)

  it("each keyed call takes effect once and in order, and each gap in the events is reported", function()
    seed_random()
    local nodes = gateway.cluster(websocket.APP)
    local load = websocket.python("load", nodes[1].url, nodes[2].url, nodes[3].url)
    local function await_progress()
      load:write "\n"
      load:expect("^progress$", gateway.MS)
    end
    local function restart(node, signal, result)
      await_progress()
      node.process:signal(signal)
      assert.same(result, node.process:wait(gateway.MS))
      if math.random(2) == 1 then await_progress() end
      node:start():await_ready()
    end
    for _ = 1, ROUNDS do
      for i = 1, 2 do restart(nodes[i], "kill", { signal = 9 }) end
      local paused = nodes[math.random(#nodes)]
      await_progress()
      paused.process:signal "stop"
      await_progress()
      paused.process:signal "cont"
      for _, node in ipairs(nodes) do node:await_ready() end
      for _, node in ipairs(nodes) do restart(node, "term", { code = 143 }) end
    end
    await_progress()
    load:close_stdin()
    nodes[3].process:kill() -- the last events may be lost, and no later one shows the gap
    nodes[3]:start()
    assert.same({ code = 0 }, load:wait(gateway.MS), load.errors)
    print(load:expect "%d+ calls.*")
  end)
end)
