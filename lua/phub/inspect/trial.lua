-- Whether a node that has restarted runs its children: the answer for `phub ready`, /ready and systemd.
--
-- Each hub tries its start functions (core/hub/host/trial.h). This module adds what no hub can see: a hub that the new code
-- has not started, and a stored actor type that it has renamed.
local core = require "phub.core"
local extension = require "phub.inspect.extension"
local readiness = require "phub.hub.readiness"
local rejections = require "phub.inspect.rejections"
local rows = require "phub.hub.rows"
local trial_hints = require "phub.inspect.trial_hints"

local trial = {}

---@class phub.trial.verdict  see ph_verdict
---@field module string
---@field name string  of the start function
---@field outcome "passed"|"pending"|"overdue"|"failed"|"unloadable"|"no_child"|"fails_elsewhere"|"newer_state"
---@field is_required boolean
---@field may_change boolean
---@field load_error? string
---@field example? string  the id of the child that is tried
---@field fault string
---@field reason any

---@class phub.trial.answer
---@field node_obstacle? string  why the node is not ready, apart from its hubs
---@field obstacle? string  why it has not passed its trial
---@field may_change? boolean  within seconds
---@field untried? string[]

local ACTORS_HUB, ACTOR_TYPES = "actors", "phub.actor.types"
local PATIENCE_MS = 500 -- less than the timeout of a probe in Kubernetes
local REST_MS = 1000

local STOP = "Do not restart another node. "
local OLD_CODE = STOP .. "Restart %s with the previous code, or with a fix."
local ROLLBACK = STOP .. "States on %s may already have a new version, which the previous code cannot read. Deploy " ..
  "a fix, or the previous code under a higher `state_version` (\"A deploy and its rollback\" in states.md)."
local CAPTURE = STOP .. "A stop of %s loses the states that it cannot hand over. Save what you need, and then " ..
  "deploy a fix."
local IF_MEANT = " If that is meant, run `phub ready --ignore rejected_children`."

local EXCUSES = {
  no_child = "no such child has stayed on the node, and none could be borrowed",
  fails_elsewhere = "its child fails on other nodes too",
  newer_state = "its child has a state of a newer version",
}

-- ---- what the hubs cannot see --------------------------------------------------------------------

local is_informed = setmetatable({}, { __mode = "k" }) ---@type table<phub.hub, true>
local expected_hubs ---@type table<string, phub.trial.hint>?  a child that has worked here, of each hub not started yet
local renamed ---@type phub.problem.finding?
local allows_renames = false
local inquiry ---@type phub.future.object?
local next_inquiry = 0

---@return boolean is_decided
local function look_for_rename()
  local found = extension.find_rename()
  if found == nil then return false end
  renamed = found or nil
  return not renamed
end

---@param hub phub.hub
---@param hints phub.trial.hint[]
---@return boolean is_complete
local function inform(hub, hints)
  local is_complete = true
  local stored = {} ---@type phub.trial.hint[]?
  if rows.exist(hub) and core.hub_elders(hub)[1] then stored = trial_hints.from_database(hub) end
  for _, list in ipairs { hints, stored or {} } do
    for _, hint in ipairs(list) do
      if not core.hub_take_hint(hub, hint.kind, hint.module, hint.name, hint.id) then is_complete = false end
    end
  end
  if hub.hub_id == ACTORS_HUB and not allows_renames and not look_for_rename() then is_complete = false end
  return is_complete and stored ~= nil
end

---@param by_hub table<string, phub.trial.hint[]>
---@return table<string, phub.trial.hint>  a dynamic child, if the hub has one
local function find_expected_hubs(by_hub)
  local expected = {}
  for hub_id, hints in pairs(by_hub) do
    for _, hint in ipairs(hints) do
      local is_better = not expected[hub_id] or not hint.is_static
      if hint.kind == "worked" and is_better then expected[hub_id] = hint end
    end
  end
  return expected
end

---@param hubs phub.hub[]
local function run_inquiry(hubs)
  local done = inquiry ---@cast done -nil
  local _ <close> = setmetatable({}, { __close = function()
    inquiry = nil
    done:resolve(true)
  end })
  local by_hub, is_complete = trial_hints.from_nodes()
  if is_complete then expected_hubs = expected_hubs or find_expected_hubs(by_hub) end
  for _, hub in ipairs(hubs) do
    is_informed[hub] = inform(hub, by_hub[hub.hub_id] or {}) and is_complete or nil
    if not is_informed[hub] then next_inquiry = core.now() + REST_MS end
  end
end

-- An orchestrator may start the nodes that such a hub waits for only after this one is ready.
---@param hub phub.hub
---@return boolean
local function needs_information(hub)
  local stats = not is_informed[hub] and core.hub_stats(hub)
  if not stats or stats.blockage or stats.mismatched or stats.missing_nodes > 0 then return false end
  for _, name in ipairs(core.nodes(hub, { include_local = true }) or {}) do
    if name == core.node_self() then return true end
  end
  return false -- an observer runs no children
end

-- An inquiry that takes long goes on in the background.
local function inquire()
  local hubs = {}
  for _, hub in ipairs(core.hubs()) do
    local _, is_opening = core.hub_verdicts(hub)
    if needs_information(hub) and not is_opening and not readiness.of_hub(hub) then table.insert(hubs, hub) end
  end
  local is_needed = hubs[1] or not expected_hubs
  if is_needed and not inquiry and core.now() >= next_inquiry then
    inquiry = core.future_new()
    core.spawn(function() run_inquiry(hubs) end)
  end
  if inquiry then inquiry:await(PATIENCE_MS) end
end

-- A hub with only static children may have been dropped from the code. The program has had its time to start that
-- hub, and has started another.
---@param hint phub.trial.hint
---@return boolean
local function is_dropped(hint)
  return hint.is_static == true and core.hubs()[1] ~= nil and not readiness.is_starting()
end

---@return table<string, phub.trial.hint>
local function find_missing_hubs()
  for _, hub in ipairs(expected_hubs and core.hubs() or {}) do expected_hubs[hub.hub_id] = nil end
  return expected_hubs or {}
end

-- ---- words ---------------------------------------------------------------------------------------

---@param verdict phub.trial.verdict
---@return string
local function name_function(verdict)
  if verdict.module == ACTOR_TYPES then return "the type " .. verdict.name end
  return ("%s.%s"):format(verdict.module, verdict.name)
end

-- The removal of a type is judged by `look_for_rename`, so that the rollback of an added one passes.
---@param verdict phub.trial.verdict
---@return boolean
local function stops_deploy(verdict)
  local is_removed_type = verdict.outcome == "unloadable" and verdict.module == ACTOR_TYPES
  return verdict.is_required and verdict.outcome ~= "passed" and not EXCUSES[verdict.outcome] and not is_removed_type
end

---@param hub phub.hub
---@param verdict phub.trial.verdict  any but one that has passed
---@return string
local function explain(hub, verdict)
  if EXCUSES[verdict.outcome] then return EXCUSES[verdict.outcome] end
  if verdict.outcome == "failed" then return rejections.describe(verdict) end
  if verdict.outcome == "unloadable" then
    return "its code does not load" .. rejections.error_text(verdict.load_error)
  end
  if not verdict.example then return "its code has not been loaded yet" end
  local place = verdict.outcome == "overdue" and rejections.place(hub, verdict.example) or ""
  return ("%s has not come up and stayed up yet%s"):format(verdict.example, place)
end

-- All hubs of a node get the same code back.
---@return string
local function choose_way_back()
  for _, hub in ipairs(core.hubs()) do
    if core.hub_has_raised_versions(hub) then return ROLLBACK:format(core.node_self()) end
  end
  return OLD_CODE:format(core.node_self())
end

---@type phub.problem.kind
trial.rejected_children = {
  name = "rejected_children", severity = "critical", only_asked_node = true,
  advice = OLD_CODE:format "this node",
  find = function(facts, report)
    for _, verdict in ipairs((core.hub_verdicts(facts.hub))) do
      if stops_deploy(verdict) and verdict.outcome ~= "pending" then
        local text = ("%s rejects the children of %s: %s"):format(core.node_self(), name_function(verdict),
          explain(facts.hub, verdict))
        report { text = text, child = verdict.example, advice = choose_way_back() .. IF_MEANT }
      end
    end
    local function is_capture(rejection) return rejection.fault == "capture" end
    for _, finding in ipairs(rejections.to_findings(core.hub_rejections(facts.hub), "rejects", is_capture)) do
      finding.advice = CAPTURE:format(core.node_self())
      report(finding)
    end
    if renamed and facts.hub.hub_id == ACTORS_HUB then
      report { text = renamed.text, child = renamed.child, advice = choose_way_back() .. IF_MEANT }
    end
  end,
}

---@param hint phub.trial.hint
---@return string  follows "hub ID: "
local function describe_missing_hub(hint)
  return ("%s has not started this hub, although children such as %s ran there"):format(core.node_self(), hint.id)
end

--- The problems of hubs that this node ran before its restart, and does not run now.
---@return phub.problem[]
function trial.missing_hubs()
  local list = {}
  for hub_id, hint in pairs(readiness.is_starting() and {} or find_missing_hubs()) do
    if not is_dropped(hint) then
      table.insert(list, { kind = "rejected_children", severity = "critical", hub = hub_id, count = 1,
        text = describe_missing_hub(hint), advice = choose_way_back() .. IF_MEANT, allows_stop = true,
        nodes = { core.node_self() } })
    end
  end
  return list
end

-- ---- verdicts ------------------------------------------------------------------------------------

---@param answer phub.trial.answer
---@param hub phub.hub
local function add_hub(answer, hub)
  local verdicts, is_opening = core.hub_verdicts(hub)
  local waits_for = is_opening and "its first children"
  for _, verdict in ipairs(verdicts) do
    local text = verdict.outcome ~= "passed" and ("hub %s: %s: %s"):format(hub.hub_id, name_function(verdict),
      explain(hub, verdict)) or nil
    if verdict.outcome == "pending" then
      waits_for = "a child of " .. name_function(verdict) .. " to come up and stay up"
    elseif stops_deploy(verdict) then
      answer.obstacle = text
    elseif text then
      table.insert(answer.untried, text)
    end
    if verdict.may_change then answer.may_change = true end
  end
  if is_opening then answer.may_change = true end
  if waits_for then answer.obstacle = answer.obstacle or ("hub %s waits for %s"):format(hub.hub_id, waits_for) end
end

local has_passed = false
local is_accepted = {} ---@type table<string, true>  by the kind of problem

-- Otherwise the node's next start, even after a crash, would wait for the operator again.
---@param ignored table<string, true>
local function accept(ignored)
  local kind = ignored.rejected_children and "rejected_children" or "undeclared_type"
  if is_accepted[kind] then return end
  extension.accept_renames()
  if ignored.rejected_children then trial_hints.withdraw() end
  is_accepted[kind] = true
end

--- Drives the trial on, and judges it. An operator who ignores its problems also lets the node pass for /ready.
---@param ignored table<string, true>  kinds of problems
---@return phub.trial.answer
function trial.press(ignored)
  local answer = { node_obstacle = readiness.of_node(), untried = {} }
  if ignored.undeclared_type or ignored.rejected_children then
    allows_renames = true
    next_inquiry = 0
    renamed = nil
    if not answer.node_obstacle then accept(ignored) end
  end
  if ignored.rejected_children then
    has_passed = true
    expected_hubs = {}
    return answer
  end
  if answer.node_obstacle then return answer end
  for _, hub in ipairs(core.hubs()) do core.hub_press_trial(hub) end
  inquire()
  answer.obstacle = renamed and renamed.text
  for _, hub in ipairs(core.hubs()) do add_hub(answer, hub) end
  for hub_id, hint in pairs(find_missing_hubs()) do
    local text = ("hub %s: %s"):format(hub_id, describe_missing_hub(hint))
    if is_dropped(hint) then table.insert(answer.untried, text) else answer.obstacle = text end
  end
  local lacks_answers = not expected_hubs
  for _, hub in ipairs(core.hubs()) do lacks_answers = lacks_answers or needs_information(hub) end
  if lacks_answers and not answer.obstacle then
    answer.obstacle = "the node is finding out which children it has to try"
    answer.may_change = true
  end
  table.sort(answer.untried)
  return answer
end

--- Why the node should get no requests, or nil. Once it has passed its trial, only readiness.obstacle counts.
---@return string?
function trial.obstacle()
  local obstacle = readiness.obstacle()
  if obstacle or has_passed then return obstacle end
  local answer = trial.press {}
  obstacle = answer.node_obstacle or answer.obstacle or readiness.obstacle()
  has_passed = has_passed or not obstacle
  return obstacle
end

return trial
