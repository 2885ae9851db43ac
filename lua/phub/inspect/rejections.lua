-- Children that fail on this node: the problems, and the words for `phub why` and for the trial.
-- core/hub/children/rejections.c decides which failures count.
local activity = require "phub.inspect.processes.activity"
local ask = require "phub.peer.ask"
local core = require "phub.core"
local sorted_keys = require "phub.internal.sorted_keys"
local stacks = require "phub.inspect.processes.stacks"

local rejections = {}

---@class phub.rejection  the children with one fault on one node
---@field fault "install"|"migration"|"newer"|"capture"|"start"|"crash"|"handover"
---@field is_outage boolean  they run nowhere, or keep crashing
---@field count integer
---@field example string  the id of one of them
---@field reason any  of its last failure

local SLOW_START_MS = 10000

local FAULTS = {
  install = "cannot take over its state",
  migration = "cannot migrate its state",
  newer = "has a state of a newer version",
  capture = "cannot hand over its state",
  start = "cannot start",
  crash = "crashes",
  handover = "does not complete the handover of its state",
}

---@param reason any
---@return string # empty, or begins with a colon
function rejections.error_text(reason)
  if reason == nil then return "" end
  return ": " .. core.text(reason):gsub("%s*stack traceback:.*", ""):gsub("%s*\n%s*", " ")
end

---@param rejection { fault: string, example: string, reason: any }
---@return string
function rejections.describe(rejection)
  return ("%s %s there%s"):format(rejection.example, FAULTS[rejection.fault], rejections.error_text(rejection.reason))
end

local function is_program_frame(frame) return frame.is_program end

--- Where the code of a child that starts or runs on this node is at the moment.
---@param hub phub.hub
---@param id string
---@return string # empty, or " (at FILE:LINE)"
function rejections.place(hub, id)
  local names = stacks.names()
  local at = core.undisturbed(function()
    local pid, start = core.process_of_child(hub, id)
    local view = pid and core.process_view(pid)
    local task = view and view.task or start
    return task and activity.of_task(task, (stacks.read(task, names, is_program_frame))).at
  end)
  return at and (" (at %s)"):format(at) or ""
end

---@param count integer
---@param example string
---@param verb string  what the node does to the children
---@param cause string  begins with the example
---@return phub.problem.finding
local function to_finding(count, example, verb, cause)
  local children = count == 1 and "1 child" or count .. " children"
  return { text = ("%s %s %s: %s"):format(core.node_self(), verb, children, cause), count = count, child = example }
end

---@param rejection phub.rejection
---@param verb string
---@return phub.problem.finding
function rejections.to_finding(rejection, verb)
  return to_finding(rejection.count, rejection.example, verb, rejections.describe(rejection))
end

---@type phub.problem.kind
rejections.failing_children = {
  name = "failing_children", severity = "critical", allows_stop = true,
  advice = "Remove the cause, or deploy a fix. `phub why ID` explains a child, and `phub logs` has the tracebacks.",
  find = function(facts, report)
    for _, rejection in ipairs(core.hub_rejections(facts.hub)) do
      if rejection.is_outage then report(rejections.to_finding(rejection, "cannot run")) end
    end
    local errors = core.hub_unloadable(facts.hub)
    local ids = sorted_keys(errors)
    if ids[1] then
      report(to_finding(#ids, ids[1], "cannot run", ids[1] .. " has no code" .. rejections.error_text(errors[ids[1]])))
    end
    local slow = {}
    for _, id in ipairs(sorted_keys(core.hub_slow_starts(facts.hub, SLOW_START_MS))) do
      local _, _, _, waiting = core.child_lookup(facts.hub, id, { with_metadata = true })
      if waiting then table.insert(slow, id) end
    end
    if slow[1] then
      local cause = ("%s has been starting for over 10 s%s"):format(slow[1], rejections.place(facts.hub, slow[1]))
      report(to_finding(#slow, slow[1], "cannot run", cause))
    end
  end,
}

---@type phub.problem.kind
rejections.failing_moves = {
  name = "failing_moves", severity = "warning", allows_stop = true,
  advice = "Unless that is meant, remove the cause before you restart another node. `phub why ID` explains a child.",
  find = function(facts, report)
    for _, rejection in ipairs(core.hub_rejections(facts.hub)) do
      local has_own_problem = rejection.is_outage or rejection.fault == "capture"
      if not has_own_problem then report(rejections.to_finding(rejection, "has failed with")) end
    end
  end,
}

--- How the child fails on this node, or false.
---@param hub_id string
---@param id string
---@return string|false
function rejections.here(hub_id, id)
  local rejection = core.child_rejection(hub_id, id)
  if not rejection or rejection.is_outage then return false end -- `why` has the holder's own account
  return ("%s on %s%s"):format(FAULTS[rejection.fault], core.node_self(), rejections.error_text(rejection.reason))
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
