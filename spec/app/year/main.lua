-- `make year`: plays the lives of some seeds, and shrinks those that fail. See doc/dev/testing.md.
local collisions = require "spec.app.year.collisions"
local entries = require "spec.app.year.entries"
local first_seed = require "spec.support.seed"
local Life = require "spec.app.year.life"
local Meetings = require "spec.app.year.meetings"
local plan = require "spec.app.year.plan"
local shrink = require "phub.app.testing.shrink"
local workspace = require "spec.support.workspace"

local LEAST_SEEDS_FOR_PAIRS = 10 -- with fewer lives, most pairs cannot meet

local function refuse(problem)
  io.stderr:write(problem, "\n")
  os.exit(2, true)
end

local function variable(name) return (os.getenv(name) or ""):match ".+" end

local function count_from(name, least, default)
  local given = variable(name) or default
  if given:find "^%d+$" and tonumber(given) >= least then return tonumber(given) end
  refuse(("%s: an integer of at least %d expected, got %q"):format(name, least, given))
end

local EVENTS, IS_TRACED = variable "EVENTS", count_from("TRACE", 0, "0") > 0
local IS_REPLAY = EVENTS ~= nil or IS_TRACED
local SEEDS = count_from("PHUB_SPEC_SEEDS", 1, IS_REPLAY and "1" or "100")
local SHRINK_SECONDS = count_from("SHRINK", 0, IS_REPLAY and "0" or "60")

local function draw_plan(seed)
  local drawn = plan.draw(seed)
  if not EVENTS then return drawn end
  local events = {}
  for number in EVENTS:gmatch "[^,]+" do
    local event, previous = drawn.events[tonumber(number)], events[#events]
    if not event or previous and previous.number >= event.number then refuse "EVENTS: ascending numbers expected" end
    table.insert(events, event)
  end
  return { settings = drawn.settings, events = events }
end

local function events_of(events, chosen_entries)
  local is_chosen, list = {}, {}
  for _, entry in ipairs(chosen_entries) do is_chosen[entry] = true end
  for _, event in ipairs(events) do list[#list + 1] = is_chosen[event.entry] and event or nil end
  return list
end

-- Whole entries go first, since most have nothing to do with the failure.
local function report_shrunk(failed, failure, folder)
  local settings, deadline = failed.settings, os.clock() + SHRINK_SECONDS
  local events = failed.events
  local function fails(sublist)
    if #sublist == #events then return true end
    local found = os.clock() < deadline and Life.play({ settings = settings, events = sublist }, folder)
    if not found or found.rule ~= failure.rule then return false end
    failure = found
    events = sublist
    return true
  end
  shrink(entries.all, function(chosen) return fails(events_of(events, chosen)) end)
  shrink(events, fails)
  local numbers = {}
  for i, event in ipairs(events) do numbers[i] = event.number end
  print(plan.describe { settings = settings, events = events })
  print("  " .. failure.text)
  print(("  PHUB_SPEC_SEED=%d make year TRACE=1 EVENTS=%s,"):format(settings.seed, table.concat(numbers, ",")))
end

local function play_all()
  local folder <close> = workspace.new()
  local meetings, failed = Meetings.new(entries.all), 0
  for seed = first_seed, first_seed + SEEDS - 1 do
    local drawn = draw_plan(seed)
    if IS_REPLAY then print(plan.describe(drawn)) end
    io.write(("seed %d: "):format(seed)) -- first, in case the process crashes
    local began = os.clock()
    local failure, events = Life.play(drawn, folder.path, IS_TRACED)
    print(failure and "FAILED " .. failure.text or ("ok, %.1f s"):format(os.clock() - began))
    meetings:add(events)
    if failure then failed = failed + 1 end
    if failure and SHRINK_SECONDS > 0 then report_shrunk(drawn, failure, folder.path) end
  end
  return failed, meetings
end

io.stdout:setvbuf "no"
local failed, meetings = play_all()
if not IS_REPLAY then
  local missing, pair_count = meetings:missing()
  print(("pairs of entries that never met: %d"):format(pair_count))
  for _, line in ipairs(SEEDS >= LEAST_SEEDS_FOR_PAIRS and missing or {}) do print("  " .. line) end
end
local must_cover = not EVENTS and failed == 0 and SEEDS >= collisions.LIVES
local uncovered = must_cover and meetings:missing(entries.incidents) or {}
for _, line in ipairs(uncovered) do print("FAILED: these incidents have to meet: " .. line) end
if must_cover and not uncovered[1] then print "each pair of incidents has met" end
print(("%.0f s of CPU time"):format(os.clock()))
print(("%d passed, %d failed"):format(SEEDS - failed, failed))
os.exit(failed == 0 and not uncovered[1])
