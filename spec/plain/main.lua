-- `make plain`: runs random programs over the API of processes and hubs, and judges them. See doc/dev/testing.md.
local first_seed = require "spec.support.seed"
local Ledger = require "spec.plain.checks.ledger"
local plans = require "spec.plain.plan"
local report = require "spec.plain.report"
local settings = require "spec.plain.settings"
local workspace = require "spec.support.workspace"

local BATCH = 5
local CPU_SECONDS = os.getenv "LD_PRELOAD" and 1500 or 300 -- for a batch, with and without a sanitizer
local PLAYER = arg[0]:gsub("main%.lua$", "player.lua")
local MOST_BYTES = 3000 -- of a failure

local calls, failed = 0, 0

local function quote(word) return "'" .. word:gsub("'", [['\'']]) .. "'" end

local function conclude(seed, failure)
  if not failure then return end
  failed = failed + 1
  local skip = settings.skip ~= "" and " SKIP=" .. settings.skip or ""
  print(("FAILED seed %d: %s"):format(seed, failure:sub(1, MOST_BYTES)))
  print(("  PHUB_SPEC_SEED=%d make plain TRACE=1%s"):format(seed, skip))
end

---@return integer  the last seed that has been played
local function play_batch(first, last)
  local folder <close> = workspace.new()
  local errors = folder.path .. "/stderr" -- in the pipe, a crash's message would continue a line that it has cut off
  local player = assert(io.popen(("ulimit -c 0; ulimit -t %d; exec %s %s %d %d %s 2>%s"):format(
    CPU_SECONDS, quote(arg[-1]), quote(PLAYER), first, last, quote(folder.path), quote(errors))))
  local seed, ledger, failure, output = first, nil, nil, {}
  for line in player:lines "L" do
    local kind, text = report.parse(line)
    line = line:gsub("\n$", "")
    if settings.is_traced then print(line) end
    if kind == "seed" then
      seed = tonumber(text)
      ledger = Ledger.new(plans.draw(seed, settings.skipped))
    elseif kind == "call" then
      calls = calls + 1
    elseif kind == "note" then
      ledger:add(text:match "^(%S+) (%S+) (.*)")
    elseif kind == "fail" then
      failure = failure or text
    elseif kind == "end" then
      conclude(seed, failure or ledger:find_failure())
      failure, output = nil, {}
    elseif kind ~= "trace" then
      table.insert(output, line)
    end
  end
  local ok, how, status = player:close()
  for line in io.lines(errors) do
    if settings.is_traced then print(line) end
    table.insert(output, line)
  end
  table.insert(output, 1, ("a node crashes or spins (%s %d)"):format(how, status))
  if not ok then conclude(seed, table.concat(output, "\n")) end
  return seed
end

io.stdout:setvbuf "line"
local played, last_seed = first_seed - 1, first_seed + settings.seeds - 1
while played < last_seed do played = play_batch(played + 1, math.min(played + BATCH, last_seed)) end
print(("seeds %d to %d, %d calls"):format(first_seed, last_seed, calls))
print(("%d passed, %d failed"):format(settings.seeds - failed, failed))
os.exit(failed == 0)
