-- timeout: 600
-- Three real nodes under load from the JavaScript client (load.mjs), through kills, a rolling restart and a pause.
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

local KILLS = os.getenv "PHUB_SPEC_FULL" and 30 or 3

local function survives(args)
  local nodes = gateway.cluster(gateway.APP, args)
  local load = gateway.javascript("spec/app/gateway/load.mjs", nodes[1].url, nodes[2].url, nodes[3].url)
  local function await_progress()
    load:write "\n"
    load:expect("^progress$", gateway.MS)
  end
  for round = 1, KILLS + #nodes do
    local node = nodes[round % #nodes + 1]
    await_progress()
    node.process:signal(round <= KILLS and "kill" or "term")
    assert.same(round <= KILLS and { signal = 9 } or { code = 143 }, node.process:wait(gateway.MS))
    if round % 2 == 1 then await_progress() end
    node:start():await_ready()
  end
  nodes[2].process:signal "stop"
  await_progress()
  nodes[2].process:signal "cont"
  await_progress()
  load:close_stdin()
  nodes[1].process:kill() -- the notices of the last changes may be lost
  nodes[1]:start()
  assert.same({ code = 0 }, load:wait(gateway.MS), load.errors)
  print(load:expect "%d+ transfers")
end

describe("every call succeeds once, and views advance to the latest state,", function()
  local postgres
  after_each(function()
    if postgres then postgres:stop() end
    postgres = nil
    gateway.finish()
  end)

  it("with directories", function() survives {} end)

  it("with PostgreSQL", function()
    postgres = servers.postgres()
    survives { "--storage", postgres.url }
  end)
end)
