-- Random joins, stops, drains and moves keep each acknowledged write exactly once, with timers and subscriptions.
-- The only exceptions are the limits of "When a move fails" in doc/hubs/moving.md, and the log must name each.
local draw_plan = require "spec.handover.plan"
local run_history = require "spec.handover.history"
local size = require "spec.support.size"
local testing = require "phub.testing"

local FIRST_SEED = require "spec.support.seed"
local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or size(18, 500) -- a multiple of the paces

-- The outages are too short for the limit of a minute of refusals.
local function has_reached_limit(plan, log, id)
  local reason = log:match("child " .. id .. " [may ]*loses? its state: ([^\n]*)")
  if not reason then return false end
  local is_standby_refusal = plan.pace.has_outages and reason:find "^its standby cannot take it over"
  assert(plan.pace.stop_ms or is_standby_refusal, ("%s loses its state: %s"):format(id, reason))
  return true
end

local function entries_of(id, diary)
  local entries = {}
  for _, entry in ipairs(diary.entries) do
    assert(not entries[entry], ("%s has %s twice"):format(id, entry))
    entries[entry] = true
  end
  return entries
end

local function check_whole(id, diary, entries, acknowledged)
  for _, write in ipairs(acknowledged) do
    if write.id == id and not entries[write.entry] then error(("%s has silently lost %s"):format(id, write.entry)) end
  end
  if not id:find "^server" then return end
  assert(diary.has_timer, id .. " has lost its timer")
  assert(diary.is_subscribed, id .. " has lost its subscription")
end

local seeds = {
  7000028, -- the list of voters changes while a new node has a bare quorum of leases
  7000262, -- a node leaves just after the first start of the only standby has failed
  62131870, -- several stops run out of time before their nodes have lost their votes
}
for seed = FIRST_SEED, FIRST_SEED + SEEDS - 1 do table.insert(seeds, seed) end

for _, seed in ipairs(seeds) do
  local plan = draw_plan(seed)
  it(("with seed %d (%s), moves keep all states"):format(seed, plan.pace.name), function()
    local cluster <close> = testing.cluster { nodes = 0, seed = seed, timeout = 200000 }
    local acknowledged, diaries = run_history(cluster, plan)
    local log = cluster:log()
    for _, id in ipairs(plan.ids) do
      local diary = assert(diaries[id], id .. " does not answer")
      local entries = entries_of(id, diary)
      if not has_reached_limit(plan, log, id) then check_whole(id, diary, entries, acknowledged) end
    end
  end)
end
