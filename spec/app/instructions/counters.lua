-- The ways of running requests under callgrind. Each writes the profile, and returns the instructions of one request.
local callgrind = require "spec.instructions.callgrind"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local counters = {}

local LIMIT_MS = 600000
local HTTP_RUNS, HTTP_ACTORS = 5, 20

local function interpret(operation, folder, args)
  return os_process.start(folder .. "/interpreter", {
    args = args,
    env = {
      GLIBC_TUNABLES = callgrind.SAME_ON_EVERY_CPU, OPENSSL_ia32cap = "0:0", LC_ALL = "C",
      PHUB_LOG = "error", PHUB_GATEWAY_SECRET = gateway.SECRET, OPERATION = operation.name,
    },
    within = callgrind.command(callgrind.profile_of(operation, folder), "--instr-atstart=no"),
  })
end

function counters.request(operation, folder)
  local args = { "spec/app/instructions/simulate.lua", operation.name, tostring(operation.count) }
  local program = interpret(operation, folder, args)
  assert(program:wait(callgrind.IDLE_LIMIT_MS).code == 0, program.errors)
  return callgrind.read_part(operation, callgrind.profile_of(operation, folder), 1)
end

local function count_real_node(operation, folder)
  local _ <close> = setmetatable({}, { __close = gateway.finish })
  local node = gateway.own(interpret(operation, folder, {
    "spec/app/instructions/serve.lua", "serve", "spec/app/instructions/app.lua", "--name",
      gateway.name() .. "@127.0.0.1",
    "--http", "127.0.0.1:0", "--storage", folders.new(), "--heartbeat-timeout", tostring(LIMIT_MS),
  }))
  local connection = gateway.at(tonumber(node:expect("^Serving.*:(%d+)$", LIMIT_MS)), gateway.SECRET):connect()
  local function post(path, key, body)
    assert(connection:send("POST", path, body or "{}", { ["Idempotency-Key"] = key }):response() == 200, node.errors)
  end
  for i = 1, 5 * HTTP_ACTORS do post(("/c/%d/add"):format(i % HTTP_ACTORS), "w" .. i) end
  post("/marks/1/set", "a", { name = "begin_count" })
  for i = 1, operation.count do post(("/c/%d/add"):format(i % HTTP_ACTORS), "k" .. i) end
  post("/marks/1/set", "b", { name = "end_count" })
  return callgrind.read_part(operation, callgrind.profile_of(operation, folder), 1)
end

-- Real timers make the runs differ, so the result is a median.
function counters.http(operation, folder)
  local counts = {}
  for i = 1, HTTP_RUNS do counts[i] = count_real_node(operation, folder) end
  table.sort(counts)
  return counts[(HTTP_RUNS + 1) // 2]
end

return counters
