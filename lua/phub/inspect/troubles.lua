-- The problems of single processes: callbacks that seem to be stuck, and mailboxes that keep growing.
-- Both are guesses, by the rules in lua/src/node/troubles.c and core/proc/growth.h.
local activity = require "phub.inspect.processes.activity"
local core = require "phub.core"
local mailboxes = require "phub.inspect.processes.mailboxes"
local program = require "phub.internal.program"
local stacks = require "phub.inspect.processes.stacks"
local waits = require "phub.inspect.processes.waits"

local troubles = {}

local NAMED_PROCESSES = 3 -- of each symptom

---@alias phub.troubles.symptom "deadlock"|"spins"|"blocks"|"hangs"|"grows"

---@type table<phub.troubles.symptom, { one: string, several: string }>
local TEXTS = {
  deadlock = { one = "is in a deadlock", several = "are in deadlocks" },
  spins = { one = "has computed for over 30 s without a wait", several = "have computed for over 30 s without a wait" },
  blocks = {
    one = "has been in one callback for over 30 s, and callers have given up",
    several = "have been in one callback for over 30 s, and callers have given up",
  },
  hangs = { one = "has been in one wait for over 5 minutes", several = "have been in one wait for over 5 minutes" },
  grows = { one = "has a mailbox that keeps growing", several = "have mailboxes that keep growing" },
}

---@param view phub.processes.view
---@param callback? string
---@return string?  "FILE:LINE", if the program has defined it
local function find_definition(view, callback)
  local fn = view.module and callback and rawget(view.module, callback)
  if not program.has_function(fn) then return nil end
  local info = debug.getinfo(fn, "S")
  return ("%s:%d"):format(info.short_src, info.linedefined)
end

--- A server between two callbacks has no stack, and a tail call leaves no line of the program.
--- The definition of the next or the current callback then takes the place of that line.
---@param pid phub.pid
---@param view phub.processes.view
---@return phub.processes.activity
local function locate(pid, view)
  local frames = view.task and stacks.read(view.task, {}, function(frame) return frame.is_program end) or {}
  local doing = activity.of(pid, view, frames)
  if view.module and not view.task then
    view.request = core.process_messages(pid, 1, 0)[1]
    doing.callback = activity.callback(view)
  end
  if not stacks.innermost(frames) then doing.at = find_definition(view, doing.callback) end
  return doing
end

---@param pid phub.pid
---@param symptom phub.troubles.symptom
---@return phub.problem.finding?  nil: the process has ended
local function describe(pid, symptom)
  local view = core.process_view(pid)
  if not view then return nil end
  local doing = locate(pid, view)
  local who = view.id and "child " .. view.id or "process " .. mailboxes.process_text(pid)
  local text = who .. " " .. TEXTS[symptom].one
  if symptom == "grows" then text = ("%s (%d unread)"):format(text, view.mailbox) end
  if doing.callback or doing.at then text = text .. "," end
  if doing.callback then text = text .. " in " .. doing.callback end
  if doing.at then text = text .. " at " .. doing.at end
  if doing.call then text = text .. ", where it waits for " .. waits.text(doing.call) end
  return { text = text, child = view.id }
end

---@param report fun(finding: phub.problem.finding)
---@param symptom phub.troubles.symptom
---@param pids phub.pid[]
local function report_processes(report, symptom, pids)
  for i = 1, math.min(#pids, NAMED_PROCESSES) do
    local finding = describe(pids[i], symptom)
    if finding then report(finding) end
  end
  local rest, ids = #pids - NAMED_PROCESSES, {}
  if rest < 1 then return end
  for i = NAMED_PROCESSES + 1, #pids do ids[#ids + 1] = (core.process_view(pids[i]) or {}).id end
  local texts = TEXTS[symptom]
  local text = rest == 1 and "1 more process " .. texts.one or ("%d more processes %s"):format(rest, texts.several)
  report { text = text, count = rest, children = ids[1] and ids }
end

---@type phub.problem.kind
troubles.stuck_callback = {
  name = "stuck_callback", severity = "warning", allows_stop = true,
  advice = "`phub inspect ID` shows the stack. A `callback_timeout` ends such callbacks, and `math.huge` declares " ..
    "that they are intended.",
  find = function(facts, report)
    local stuck = core.stuck_callbacks(facts.hub.hub_id, facts.is_first_hub)
    for _, symptom in ipairs { "deadlock", "spins", "blocks", "hangs" } do
      report_processes(report, symptom, stuck[symptom] or {})
    end
  end,
}

---@type phub.problem.kind
troubles.growing_mailbox = {
  name = "growing_mailbox", severity = "warning", allows_stop = true,
  advice = "`phub inspect ID` shows the messages. Spread the work, or have the senders use `call`, which slows " ..
    "them down.",
  find = function(facts, report)
    local pids = core.growing_mailboxes(facts.hub.hub_id, facts.is_first_hub).grows or {}
    table.sort(pids, function(a, b) return (core.mailbox_length(a) or 0) > (core.mailbox_length(b) or 0) end)
    report_processes(report, "grows", pids)
  end,
}

return troubles
