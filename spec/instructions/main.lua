-- Counts the instructions of common operations with callgrind, and compares the counts with baseline.txt.
-- doc/dev/testing.md describes the method.
--
--   main.lua check|record BUILD FOLDER [NAME...]
--
-- BUILD describes the compiler and its flags. FOLDER has the program of interpreter.c, and receives a profile
-- NAME.callgrind of each operation. `check` counts `http` only if it is named.
local counters = require "spec.instructions.counters"
local operations = require "spec.instructions.operations"

if package.searchpath("spec.app.instructions.operations", package.path) then
  for name, counter in pairs((require "spec.app.instructions.counters")) do counters[name] = counter end
  for _, operation in ipairs((require "spec.app.instructions.operations")) do table.insert(operations, operation) end
end

local BASELINE = "spec/instructions/baseline.txt"
local TOLERANCE = 0.02

local mode, build, folder = arg[1], arg[2], arg[3]
local names = { table.unpack(arg, 4) }

local function refuse(message)
  io.stderr:write("instructions: ", message, "\n")
  os.exit(2)
end

---@return instructions.operation[]
local function chosen_operations()
  local by_name, all, chosen = {}, {}, {}
  for i, operation in ipairs(operations) do
    by_name[operation.name], all[i] = operation, operation.name
    if #names == 0 and operation.counter ~= "http" then chosen[#chosen + 1] = operation end
  end
  for i, name in ipairs(names) do
    chosen[i] = by_name[name]
      or refuse(("no operation '%s'; ONLY takes some of: %s"):format(name, table.concat(all, " ")))
  end
  return chosen
end

---@param operation instructions.operation
---@return integer instructions  for doing it once
local function count(operation) return counters[operation.counter or "function_call"](operation, folder) end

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
    lines[#lines + 1] = ("%-18s %7d"):format(operation.name, count(operation))
    print(lines[#lines])
  end
  local file <close> = assert(io.open(BASELINE, "w"))
  assert(file:write(table.concat(lines, "\n"), "\n"))
  return true
end

-- Returns whether a count passes, and the text to print beside it.
local function compare(measured, stored, tolerance)
  if not stored then return false, "not in the baseline" end
  local change = measured / stored - 1
  local text = ("baseline %7d  %+5.1f %%"):format(stored, 100 * change)
  return change <= tolerance, change < -tolerance and text .. "  (record the gain: make instructions-baseline)" or text
end

local function check()
  local baseline_build, baseline = read_baseline()
  local chosen, failed = chosen_operations(), 0
  for _, operation in ipairs(chosen) do
    local measured = count(operation)
    local ok, text = compare(measured, baseline[operation.name], operation.tolerance or TOLERANCE)
    if build ~= baseline_build then ok, text = false, "not comparable" end
    print(("%-6s %-18s %7d  %s"):format(ok and "ok" or "FAILED", operation.name, measured, text))
    io.stdout:flush()
    if not ok then failed = failed + 1 end
  end
  if build ~= baseline_build then
    print(("The baseline is for '%s', and this build is '%s'."):format(baseline_build, build))
    print "To compare with this build, run `make instructions-baseline` without your change first."
  elseif failed > 0 then
    print(("A count has grown by more than its tolerance. The profiles are in %s."):format(folder))
    print "If the cost is intended, run `make instructions-baseline` and give the reason in the commit."
  end
  print(("%d passed, %d failed"):format(#chosen - failed, failed))
  return failed == 0
end

os.exit(assert(({ check = check, record = record })[mode], "check or record?")())
