-- Judges a journal: each child must have behaved like one server that never moved.
--
-- A start that hangs on a new node must be abandoned.
local endings = require "spec.moves.checks.endings"
local finishers = require "spec.moves.checks.finishers"
local History = require "spec.moves.checks.history"
local lineage = require "spec.moves.checks.lineage"
local messages = require "spec.moves.checks.messages"
local requests = require "spec.moves.checks.requests"
local selections = require "spec.moves.checks.selections"
local survival = require "spec.moves.checks.survival"
local timers = require "spec.moves.checks.timers"
local topics = require "spec.moves.checks.topics"
local updates = require "spec.moves.checks.updates"

local checks = {}

--- A start that hangs on a new node is abandoned, unless a leave may have left no other node.
local function check_hangs(history)
  for _, hang in ipairs(history.hang) do
    local may_be_alone = History.find(history.leave, function(leave) return leave.at < (hang.ended or 0) end)
    if hang.ended and not may_be_alone then history.fail("start-hangs", hang, "its start is never abandoned") end
  end
end

local function judge_child(history)
  check_hangs(history)
  requests.check_child(history)
  updates.check_child(history)
  local was_reset = history.child.turns_durable or (history.restart[1] and not history.child.durable)
  if was_reset or not lineage.check(history) then return end -- the other rules presume one lineage
  messages.check(history)
  timers.check(history)
  topics.check(history)
  endings.check(history)
end

---@return string[]  the first failure of each rule, which begins with the rule's name
function checks.judge(plan, journal)
  local failures, has_failed = {}, {}
  local function fail(rule, entry, format, ...)
    if has_failed[rule] then return end
    has_failed[rule] = true
    local subject = entry.child or entry.node
    table.insert(failures, ("%s: %s at %.1f ms: %s"):format(rule, subject, entry.at, format:format(...)))
  end
  local histories, node_entries = History.split(plan, journal, fail)
  for _, history in ipairs(histories) do
    if history.misplaced[1] then fail("labels", history.misplaced[1], "starts on a node without its labels") end
    selections.check_child(history)
  end
  if plan.pace then
    survival.check_leaves(plan, node_entries.leave, fail)
    for _, history in ipairs(histories) do survival.check_child(history) end
  else
    requests.check_drains(plan, node_entries.drain, fail)
    finishers.check(node_entries, fail)
    for _, history in ipairs(histories) do judge_child(history) end
  end
  return failures
end

return checks
