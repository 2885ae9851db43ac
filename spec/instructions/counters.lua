-- The ways of running an operation under callgrind. Each writes the profile, and returns the instructions of one operation.
local folders = require "spec.support.folders"
local gateway = require "spec.support.gateway"
local os_process = require "spec.support.os_process"

local counters = {}

local LIMIT_MS = 600000
local IDLE_LIMIT_MS = 3000000 -- CI counts at idle priority, and its tests may leave almost no CPU time for long
local HTTP_RUNS, HTTP_ACTORS = 5, 20
-- The C library chooses memcpy and its relatives by the CPU's features. These settings leave the SSE2 versions.
local SAME_ON_EVERY_CPU = "glibc.cpu.hwcaps=-AVX512VL,-AVX512F,-AVX2,-AVX,-AVX_Fast_Unaligned_Load,-SSSE3,-SSE4_1,"
  .. "-SSE4_2,-ERMS,-FMA,-Fast_Copy_Backward,Fast_Unaligned_Copy"

local function profile_of(operation, folder) return ("%s/%s.callgrind"):format(folder, operation.name) end

local function callgrind(profile, option)
  return { "valgrind", "-q", "--tool=callgrind", option, "--callgrind-out-file=" .. profile }
end

local function read_part(operation, profile, part)
  assert(os.rename(profile .. "." .. part, profile))
  return math.floor(tonumber(folders.read(profile):match "\ntotals: (%d+)") / operation.count + 0.5)
end

function counters.function_call(operation, folder)
  local profile = profile_of(operation, folder)
  local program = os_process.script("spec/instructions/perform.lua", {
    args = { operation.name },
    env = { GLIBC_TUNABLES = SAME_ON_EVERY_CPU, LC_ALL = "C", LD_PRELOAD = folder .. "/strcmp.so" },
    within = callgrind(profile, "--dump-before=difftime"),
  })
  assert(program:wait(IDLE_LIMIT_MS).code == 0, program.errors)
  -- Part 1 ends at the first mark, part 2 at the second, and the file without a number at the end of the program.
  assert(os.remove(profile .. ".1"))
  assert(not os.remove(profile .. ".3"), "difftime was called outside the two marks")
  return read_part(operation, profile, 2)
end

local function interpret(operation, folder, args)
  return os_process.start(folder .. "/interpreter", {
    args = args,
    env = {
      GLIBC_TUNABLES = SAME_ON_EVERY_CPU, OPENSSL_ia32cap = "0:0", LC_ALL = "C",
      PHUB_LOG = "error", PHUB_GATEWAY_SECRET = gateway.SECRET, OPERATION = operation.name,
    },
    within = callgrind(profile_of(operation, folder), "--instr-atstart=no"),
  })
end

function counters.request(operation, folder)
  local args = { "spec/instructions/simulate.lua", operation.name, tostring(operation.count) }
  local program = interpret(operation, folder, args)
  assert(program:wait(IDLE_LIMIT_MS).code == 0, program.errors)
  return read_part(operation, profile_of(operation, folder), 1)
end

local function count_real_node(operation, folder)
  local _ <close> = setmetatable({}, { __close = gateway.finish })
  local node = gateway.own(interpret(operation, folder, {
    "spec/instructions/serve.lua", "serve", "spec/instructions/app.lua", "--name", gateway.name() .. "@127.0.0.1",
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
  return read_part(operation, profile_of(operation, folder), 1)
end

-- Real timers make the runs differ, so the result is a median.
function counters.http(operation, folder)
  local counts = {}
  for i = 1, HTTP_RUNS do counts[i] = count_real_node(operation, folder) end
  table.sort(counts)
  return counts[(HTTP_RUNS + 1) // 2]
end

return counters
