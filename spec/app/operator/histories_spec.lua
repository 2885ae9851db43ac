-- Generated histories: an operator follows the manual's procedures in random order, and undoes some of them.
-- No acknowledged write may be lost, no loss may be reported, and `phub ready` has to succeed after each step.
-- PHUB_SPEC_SEEDS=n runs more histories. TRACE=1 adds the cluster's log to a failure.
local folders = require "spec.support.folders"
local new_site = require "spec.app.operator.site"
local procedures = require "spec.app.operator.procedures"
local size = require "spec.support.size"
local testing = require "phub.testing"

local random = math.random

local FIRST_SEED = require "spec.support.seed"
local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or size(6, 40)
local PROCEDURES = 5
local PAUSES_MS = { 0, 0, 0, 0, 5000, 5000, 30000, 30000 }
local LONG_PAUSE_MS = 660000 -- members drop a peer that nothing has named for ten minutes

local NAMES = {}
for name in pairs(procedures) do NAMES[#NAMES + 1] = name end
table.sort(NAMES)

local function call_some(site)
  local requests = {}
  for number = 1, site.counters do
    if random(3) == 1 then requests[number] = random(12) == 1 and "remove" or random(0, 2) end
  end
  site:call(site.members[random(#site.members)], requests)
end

local function pause(site)
  site:sleep(random(25) == 1 and LONG_PAUSE_MS or PAUSES_MS[random(#PAUSES_MS)])
end

local function play(site, name)
  site:note("%s", name)
  local undo = procedures[name](site)
  if undo == false then return false end
  if random(3) > 1 then call_some(site) end
  pause(site)
  if undo and random(2) == 1 then
    site:note("undo %s", name)
    undo()
    if random(3) > 1 then call_some(site) end
  end
  return true
end

local function play_history(seed)
  local sizes = { 1, 2, 3, 3, 3, 4, 5 }
  local zones = random(2) == 1 and { "a", "b", "c" } or nil
  local site <close> = new_site { seed = seed, size = sizes[random(#sizes)], spares = 3, zones = zones }
  local played = 0
  while played < PROCEDURES do
    if play(site, NAMES[random(#NAMES)]) then played = played + 1 end
  end
  site:verify()
end

describe("an operator who follows the manual", function()
  after_each(folders.remove)

  for seed = FIRST_SEED, FIRST_SEED + SEEDS - 1 do
    it("loses no state, with seed " .. seed, function() testing.seeds(1, play_history, seed) end)
  end
end)
