-- The problems of a hub that would not survive the loss of one zone. problem_kinds.lua gives them their order.
local core = require "phub.core"
local zone = require "phub.peer.zone"

local zone_problems = {}

---@param report fun(finding: phub.problem.finding)
---@param zones phub.zone_stats
local function report_same_zone(report, zones)
  local n = zones.same_zone_states
  if n == 0 then return end
  report { text = ("%d %s both copies in one zone"):format(n, n == 1 and "state has" or "states have"), count = n }
end

--- True if the other zones are no majority, even when all their nodes run.
---@param zones phub.zone_stats
---@return boolean
local function is_dominant(zones) return zones.voters - zones.own_voters < zones.majority end

---@type phub.problem.kind
zone_problems.zone_repair = {
  name = "zone_repair", severity = "warning", is_shared = true,
  advice = "Wait until the replicas have moved. If this lasts, start absent nodes and repair failing disks.",
  find = function(facts, report)
    if facts.zones and facts.zones.is_strict then report_same_zone(report, facts.zones) end
  end,
}

---@type phub.problem.kind
zone_problems.same_zone = {
  name = "same_zone", severity = "warning", is_shared = true, allows_stop = true,
  advice = "The replicas move when another zone has a healthy node that is not drained.",
  find = function(facts, report)
    if facts.zones and not facts.zones.is_strict then report_same_zone(report, facts.zones) end
  end,
}

---@type phub.problem.kind
zone_problems.zone_majority = {
  name = "zone_majority", severity = "warning", allows_stop = true,
  advice = "Use at least three zones, each with fewer than half of the nodes.",
  find = function(facts, report)
    local zones = facts.zones
    if not zones or not zone.name or not is_dominant(zones) then return end
    report { text = ("would lose its majority with zone %s, which has %d of the %d voters"):format(
      zone.name, zones.own_voters, zones.voters) }
  end,
}

---@type phub.problem.kind
zone_problems.zone_needed = {
  name = "zone_needed", severity = "warning",
  advice = "Start each absent node. If one is gone for good, run `phub forget NODE` and lower the cluster size. " ..
    "A lower size applies once all nodes have it.",
  find = function(facts, report)
    local zones = facts.zones
    if not zones or not zone.name or is_dominant(zones) or facts.partitioned then return end
    local needed = math.max(zones.majority, zones.quorum)
    if zones.present_elsewhere >= needed then return end
    local storage = core.hub_verification(facts.hub)
    local absent = storage and table.concat(storage.absent_members, ", ") or ""
    report { text = ("would lose its majority with zone %s: it needs %d nodes, and other zones run %d%s"):format(
      zone.name, needed, zones.present_elsewhere, absent ~= "" and "; absent: " .. absent or "") }
  end,
}

return zone_problems
