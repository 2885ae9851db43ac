-- The ways of running an operation under callgrind. Each writes the profile, and returns the instructions of one operation.
local callgrind = require "spec.instructions.callgrind"
local os_process = require "spec.support.os_process"

local counters = {}

function counters.function_call(operation, folder)
  local profile = callgrind.profile_of(operation, folder)
  local program = os_process.script("spec/instructions/perform.lua", {
    args = { operation.name },
    env = { GLIBC_TUNABLES = callgrind.SAME_ON_EVERY_CPU, LC_ALL = "C", LD_PRELOAD = folder .. "/strcmp.so" },
    within = callgrind.command(profile, "--dump-before=difftime"),
  })
  assert(program:wait(callgrind.IDLE_LIMIT_MS).code == 0, program.errors)
  -- Part 1 ends at the first mark, part 2 at the second, and the file without a number at the end of the program.
  assert(os.remove(profile .. ".1"))
  assert(not os.remove(profile .. ".3"), "difftime was called outside the two marks")
  return callgrind.read_part(operation, profile, 2)
end

return counters
