-- Children that fail on this node: the problems, and the words for `phub why` and for the trial.
-- core/hub/children/rejections.c decides which failures count.
local activity = require "phub.inspect.processes.activity"
local ask = require "phub.peer.ask"
local causes = require "phub.internal.causes"
local core = require "phub.core"
local groups = require "phub.inspect.groups"
local sorted_keys = require "phub.internal.sorted_keys"
local stacks = require "phub.inspect.processes.stacks"

local rejections = {}

---@class phub.rejection  the fault of one child on one node
---@field fault "install"|"migration"|"newer"|"capture"|"start"|"crash"|"handover"
---@field is_outage boolean  it runs nowhere, or keeps crashing
---@field example string  its id
---@field reason any  of its last failure
---@field worker? string  that has crashed under the child's supervision

local SLOW_START_MS = 10000
local LOOP_CRASHES = 3 -- in a row, as for a child that is restarted
local NAMED_CAUSES = 20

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

---@param rejection { fault: string, example: string, reason: any, worker?: string }
---@return string
function rejections.describe(rejection)
  local subject = rejection.worker and ("the worker %s of %s"):format(rejection.worker, rejection.example)
  return ("%s %s there%s"):format(subject or rejection.example, FAULTS[rejection.fault],
    rejections.error_text(rejection.reason))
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

---@param ids string[]
---@param verb string  what the node does to the children
---@param cause string  names the first of them
---@return phub.problem.finding
local function to_finding(ids, verb, cause)
  local children = ids[2] and #ids .. " children" or "1 child"
  return { text = ("%s %s %s: %s"):format(core.node_self(), verb, children, cause), count = #ids, child = ids[1],
    children = ids }
end

--- A finding for each cause.
---@param all phub.rejection[]
---@param verb string
---@param is_wanted? fun(rejection: phub.rejection): boolean  default: all are
---@return phub.problem.finding[]
function rejections.to_findings(all, verb, is_wanted)
  local by_key, firsts, findings, others = {}, {}, {}, {}
  table.sort(all, function(a, b) return a.example < b.example end)
  for _, rejection in ipairs(all) do
    if not is_wanted or is_wanted(rejection) then
      local reason, name = rejection.reason, rejection.worker and "worker" or rejection.fault
      local cause = causes.new("callback", name, core.text(reason), causes.place_of(reason))
      firsts[cause.key] = firsts[cause.key] or rejection
      groups.add(by_key, rejection.example, cause)
    end
  end
  for rank, group in ipairs(groups.sorted(by_key)) do
    local text, place = rejections.describe(firsts[group.cause.key]), group.cause.place
    if place and not text:find(place, 1, true) then text = ("%s (at %s)"):format(text, place) end
    if rank <= NAMED_CAUSES then
      findings[rank] = to_finding(group.children, verb, text)
    else
      table.move(group.children, 1, #group.children, #others + 1, others)
    end
  end
  if others[1] then table.insert(findings, to_finding(others, verb, "these have further causes")) end
  return findings
end

local function report_all(report, findings)
  for _, finding in ipairs(findings) do report(finding) end
end

local function is_outage(rejection) return rejection.is_outage end

-- A child that cannot hand its state over has a problem of its own.
local function is_failed_move(rejection) return not rejection.is_outage and rejection.fault ~= "capture" end

---@type phub.problem.kind
rejections.failing_children = {
  name = "failing_children", severity = "critical", allows_stop = true,
  advice = "Remove the cause, or deploy a fix. `phub why ID` explains a child, and `phub logs` has the tracebacks.",
  find = function(facts, report)
    report_all(report, rejections.to_findings(core.hub_rejections(facts.hub), "cannot run", is_outage))
    local errors = core.hub_unloadable(facts.hub)
    local ids = sorted_keys(errors)
    if ids[1] then
      report(to_finding(ids, "cannot run", ids[1] .. " has no code" .. rejections.error_text(errors[ids[1]])))
    end
    local slow = {}
    for _, id in ipairs(sorted_keys(core.hub_slow_starts(facts.hub, SLOW_START_MS))) do
      local _, _, _, waiting = core.child_lookup(facts.hub, id, { with_metadata = true })
      if waiting then table.insert(slow, id) end
    end
    if slow[1] then
      local cause = ("%s has been starting for over 10 s%s"):format(slow[1], rejections.place(facts.hub, slow[1]))
      report(to_finding(slow, "cannot run", cause))
    end
  end,
}

---@type phub.problem.kind
rejections.failing_moves = {
  name = "failing_moves", severity = "warning", allows_stop = true,
  advice = "Unless that is meant, remove the cause before you restart another node. `phub why ID` explains a child.",
  find = function(facts, report)
    report_all(report, rejections.to_findings(core.hub_rejections(facts.hub), "has failed with", is_failed_move))
  end,
}

---@type phub.problem.kind
rejections.crash_loop = {
  name = "crash_loop", severity = "warning", allows_stop = true,
  advice = "Deploy a fix. `phub logs` has the tracebacks. The problem ends 30 s after the last crash.",
  find = function(facts, report)
    report_all(report, rejections.to_findings(core.hub_crashes(facts.hub, LOOP_CRASHES), "has a crash loop in"))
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
