-- What the counters share: the command of callgrind, and its profiles.
local folders = require "spec.support.folders"

local callgrind = {}

callgrind.IDLE_LIMIT_MS = 3000000 -- CI counts at idle priority, and its tests may leave almost no CPU time for long
-- The C library chooses memcpy and its relatives by the CPU's features. These settings leave the SSE2 versions.
callgrind.SAME_ON_EVERY_CPU = "glibc.cpu.hwcaps=-AVX512VL,-AVX512F,-AVX2,-AVX,-AVX_Fast_Unaligned_Load,-SSSE3,"
  .. "-SSE4_1,-SSE4_2,-ERMS,-FMA,-Fast_Copy_Backward,Fast_Unaligned_Copy"

function callgrind.profile_of(operation, folder) return ("%s/%s.callgrind"):format(folder, operation.name) end

function callgrind.command(profile, option)
  return { "valgrind", "-q", "--tool=callgrind", option, "--callgrind-out-file=" .. profile }
end

function callgrind.read_part(operation, profile, part)
  assert(os.rename(profile .. "." .. part, profile))
  return math.floor(tonumber(folders.read(profile):match "\ntotals: (%d+)") / operation.count + 0.5)
end

return callgrind
