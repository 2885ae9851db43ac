-- Children that fail on one node although others can run them: the problems, and the words for `phub why`.
-- core/hub/children/rejections.c decides which failures count.
local ask = require "phub.peer.ask"
local core = require "phub.core"

local rejections = {}

---@class phub.rejection  the children with one fault on one node
---@field fault "install"|"migration"|"capture"|"start"|"crash"|"handover"
---@field stops_deploy boolean
---@field count integer
---@field example string  the id of one of them
---@field reason any  of its last failure

local FAULTS = {
  install = "cannot take over its state",
  migration = "cannot migrate its state",
  capture = "cannot hand over its state",
  start = "cannot start",
  crash = "crashes right after each start",
  handover = "does not complete the handover of its state",
}

local STOP = "Do not restart another node. "
local OLD_CODE = STOP .. "Restart %s with the previous code, or with a fix."
local ROLLBACK = STOP .. "States on %s may already have a new version, which the previous code cannot read. Deploy " ..
  "a fix, or the previous code under a higher `state_version` (\"A deploy and its rollback\" in states.md)."
local CAPTURE = STOP .. "A stop of %s loses the states that it cannot hand over. Save what you need, and then " ..
  "deploy a fix."

---@param rejection phub.rejection
---@return string
local function error_text(rejection)
  if rejection.reason == nil then return "" end
  return ": " .. core.text(rejection.reason):gsub("%s*stack traceback:.*", "")
end

---@param rejection phub.rejection
---@param verb string  what the node does to the children
---@return phub.problem.finding
local function to_finding(rejection, verb)
  local children = rejection.count == 1 and "1 child" or rejection.count .. " children"
  local text = ("%s %s %s: %s %s there%s"):format(core.node_self(), verb, children, rejection.example,
    FAULTS[rejection.fault], error_text(rejection))
  return { text = text, count = rejection.count, child = rejection.example }
end

-- All hubs of a node get the same code back.
---@param rejection phub.rejection
---@return string  with a place for the node's name
local function choose_way_back(rejection)
  if rejection.fault == "capture" then return CAPTURE end
  for _, hub in ipairs(core.hubs()) do
    if core.hub_has_raised_versions(hub) then return ROLLBACK end
  end
  return OLD_CODE
end

---@type phub.problem.kind
rejections.rejected_children = {
  name = "rejected_children", severity = "critical", only_asked_node = true,
  advice = OLD_CODE:format "this node",
  find = function(facts, report)
    for _, rejection in ipairs(core.hub_rejections(facts.hub)) do
      if rejection.stops_deploy then
        local finding = to_finding(rejection, "rejects")
        finding.advice = choose_way_back(rejection):format(core.node_self())
        report(finding)
      end
    end
  end,
}

---@type phub.problem.kind
rejections.failing_moves = {
  name = "failing_moves", severity = "warning", allows_stop = true,
  advice = "Unless that is meant, remove the cause before you restart another node. `phub why ID` explains a child.",
  find = function(facts, report)
    for _, rejection in ipairs(core.hub_rejections(facts.hub)) do
      if not rejection.stops_deploy then report(to_finding(rejection, "has failed with")) end
    end
  end,
}

--- How the child fails on this node, or false.
---@param hub_id string
---@param id string
---@return string|false
function rejections.here(hub_id, id)
  local rejection = core.child_rejection(hub_id, id)
  return rejection and ("%s on %s%s"):format(FAULTS[rejection.fault], core.node_self(), error_text(rejection)) or false
end

--- How the child fails on each node that rejects it, as what follows its id in a sentence.
---@param hub_id string
---@param id string
---@param timeout number  ms
---@return string[]?  nil: on none
function rejections.of_child(hub_id, id, timeout)
  local texts = {}
  for _, text in pairs(ask.all({ "rejection_here", hub_id, id }, timeout)) do
    if text then table.insert(texts, text) end
  end
  table.sort(texts)
  return texts[1] and texts
end

return rejections
