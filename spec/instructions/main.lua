-- Counts the instructions of common operations with callgrind, and compares the counts with baseline.txt.
-- doc/dev/testing.md describes the method.
--
--   main.lua check|record BUILD FOLDER [NAME...]
--
-- BUILD describes the compiler and its flags. FOLDER receives a profile NAME.callgrind of each operation.
local os_process = require "spec.support.os_process"
local operations = require "spec.instructions.operations"

local BASELINE = "spec/instructions/baseline.txt"
local TOLERANCE = 0.02
local LIMIT_MS = 600000
-- The C library chooses memcpy and its relatives by the CPU's features. These settings leave the SSE2 versions.
local SAME_ON_EVERY_CPU = "glibc.cpu.hwcaps=-AVX512VL,-AVX512F,-AVX2,-AVX,-AVX_Fast_Unaligned_Load,-SSSE3,-SSE4_1,"
  .. "-SSE4_2,-ERMS,-FMA,-Fast_Copy_Backward,Fast_Unaligned_Copy"

local mode, build, folder = arg[1], arg[2], arg[3]
local names = { table.unpack(arg, 4) }

local function refuse(message)
  io.stderr:write("instructions: ", message, "\n")
  os.exit(2)
end

---@return instructions.operation[]
local function chosen_operations()
  if #names == 0 then return operations end
  local by_name, all, chosen = {}, {}, {}
  for i, operation in ipairs(operations) do by_name[operation.name], all[i] = operation, operation.name end
  for i, name in ipairs(names) do
    chosen[i] = by_name[name]
      or refuse(("no operation '%s'; ONLY takes some of: %s"):format(name, table.concat(all, " ")))
  end
  return chosen
end

---@param operation instructions.operation
---@return integer instructions  for doing it once
local function count(operation)
  local profile = ("%s/%s.callgrind"):format(folder, operation.name)
  local program = os_process.script("spec/instructions/perform.lua", {
    args = { operation.name },
    env = { GLIBC_TUNABLES = SAME_ON_EVERY_CPU, LC_ALL = "C" },
    within = { "valgrind", "-q", "--tool=callgrind", "--dump-before=difftime", "--callgrind-out-file=" .. profile },
  })
  assert(program:wait(LIMIT_MS).code == 0, program.errors)
  -- Part 1 ends at the first mark, part 2 at the second, and the file without a number at the end of the program.
  assert(os.remove(profile .. ".1"))
  assert(os.rename(profile .. ".2", profile))
  assert(not os.remove(profile .. ".3"), "difftime was called outside the two marks")
  local file <close> = assert(io.open(profile))
  return math.floor(tonumber(file:read "a":match "\ntotals: (%d+)") / operation.count + 0.5)
end

---@return string build, table<string, integer> counts
local function read_baseline()
  local file <close> = assert(io.open(BASELINE))
  local text, counts = file:read "a", {}
  for name, number in text:gmatch "\n([%w_]+) +(%d+)" do counts[name] = tonumber(number) end
  return text:match "\nbuild: ([^\n]*)", counts
end

local function record()
  if #names > 0 then refuse "a baseline has all operations: leave out ONLY" end
  local lines = { "# Instructions per operation. `make instructions-baseline` writes this file.", "build: " .. build }
  for _, operation in ipairs(operations) do
    lines[#lines + 1] = ("%-18s %6d"):format(operation.name, count(operation))
    print(lines[#lines])
  end
  local file <close> = assert(io.open(BASELINE, "w"))
  assert(file:write(table.concat(lines, "\n"), "\n"))
  return true
end

-- Returns whether a count passes, and the text to print beside it.
local function compare(measured, stored)
  if not stored then return false, "not in the baseline" end
  local change = measured / stored - 1
  local text = ("baseline %6d  %+5.1f %%"):format(stored, 100 * change)
  return change <= TOLERANCE, change < -TOLERANCE and text .. "  (record the gain: make instructions-baseline)" or text
end

local function check()
  local baseline_build, baseline = read_baseline()
  local chosen, failed = chosen_operations(), 0
  for _, operation in ipairs(chosen) do
    local measured = count(operation)
    local ok, text = compare(measured, baseline[operation.name])
    if build ~= baseline_build then ok, text = false, "not comparable" end
    print(("%-6s %-18s %6d  %s"):format(ok and "ok" or "FAILED", operation.name, measured, text))
    io.stdout:flush()
    if not ok then failed = failed + 1 end
  end
  if build ~= baseline_build then
    print(("The baseline is for '%s', and this build is '%s'."):format(baseline_build, build))
    print "To compare with this build, run `make instructions-baseline` without your change first."
  elseif failed > 0 then
    print(("A count may grow by %g %%. The profiles are in %s."):format(100 * TOLERANCE, folder))
    print "If the cost is intended, run `make instructions-baseline` and give the reason in the commit."
  end
  print(("%d passed, %d failed"):format(#chosen - failed, failed))
  return failed == 0
end

os.exit(assert(({ check = check, record = record })[mode], "check or record?")())
