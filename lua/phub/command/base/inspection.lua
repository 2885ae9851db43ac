-- Finds and describes the processes of a target, for `phub inspect` and the console.
local core = require "phub.core"
local outline = require "phub.inspect.values.outline"
local paths = require "phub.inspect.values.paths"
local relayed = require "phub.command.base.relayed"
local sorted_keys = require "phub.internal.sorted_keys"
local waits = require "phub.inspect.processes.waits"
local why = require "phub.inspect.why"

local inspection = {}

local READ_MS, ANSWER_MS = 3000, 10000
local HINDERED_READ_MS = 500 -- which will hardly succeed, and must not delay the reason
local MAX_TIMERS = 100
local IS_ROOT = { state = true, messages = true, children = true }

---@class phub.inspection.resting  a child without a process
---@field hub string
---@field id string
---@field waiting? string  see phub.why.answer
---@field why string
---@field is_hindered? true  see why.is_hindered
---@field wakes? integer  of a sleeper, as os.time
---@field saved_timers? { name: string, due?: integer, every?: integer }[]  likewise; in ms
---@field state? phub.outline  saved by a sleeper
---@field state_error? string  why that cannot be read
---@field part? { path: string, value: phub.outline }
---@field cuts phub.outline.cut[]

---@class phub.inspection
---@field reports (phub.processes.report|{ why: string?, is_hindered: true?, has_journal: boolean? })[]
---@field resting phub.inspection.resting[]
---@field gaps string[]  a sentence for each node that is left out
---@field is_unsure boolean  such a node has not answered
---@field failures? table[]  which the console adds

--- Adds a path to a query. One that does not begin with a root is a path in the state.
---@param query phub.processes.query
---@param path? string
---@return string? problem
function inspection.set_path(query, path)
  if not path and not query.skip then return nil end
  local steps = paths.parse(path or "state")
  if not steps then return 'a path such as state.players["ann lee"][3] or messages[1] expected' end
  query.root = IS_ROOT[steps[1].key] and table.remove(steps, 1).key or "state"
  query.steps = steps
  if query.root == "children" and steps[1] then return "a supervisor's child is inspected by its pid" end
end

--- A sentence for each node that has failed to answer.
---@param failed table<string, phub.error>
---@return string[]
function inspection.gaps(failed)
  local texts = {}
  for i, name in ipairs(sorted_keys(failed)) do texts[i] = failed[name].message end
  return texts
end

---@param timers table<string, { due?: integer, every?: integer }>
---@return table[]  the next ones
local function list_timers(timers)
  local list = {}
  for i, name in ipairs(sorted_keys(timers)) do
    list[i] = { name = name, due = timers[name].due, every = timers[name].every }
  end
  table.sort(list, function(a, b) return (a.due or math.huge) < (b.due or math.huge) end)
  return table.move(list, 1, MAX_TIMERS, 1, {})
end

-- A read of a saved state does not wake its child.
---@param child phub.inspection.resting
---@param query phub.processes.query
---@return phub.error?
local function add_saved_state(node, child, query)
  local entry
  local question = { "states", child.hub, { child.id }, child.is_hindered and HINDERED_READ_MS or READ_MS }
  local _, failure = node:ask(question, 2 * READ_MS, function(entries) entry = entries[1] end)
  failure = failure or entry and entry.err
  if failure and failure.code ~= "not_found" then child.state_error = failure.message end
  local saved = entry and entry.packed and core.state_unpack(entry.packed)
  if not saved or saved.state == nil then return nil end
  if not query.root then child.saved_timers = list_timers(saved.timers) end
  local part, err = outline.of_part(saved.state, "state", query.steps or {}, query, child.cuts)
  if query.root then child.part = part else child.state = part and part.value end
  return err
end

---@param answer phub.why.answer
---@param name string  of a node
---@return boolean
local function is_on_node(answer, name)
  for _, holder in ipairs(answer.nodes) do
    if holder.node == name then return true end
  end
  return false
end

---@param found phub.inspection
---@param answer phub.why.answer
---@param omits_times? boolean
---@return phub.error?
local function add_child(found, node, answer, query, omits_times)
  local has_process = false
  for _, report in ipairs(found.reports) do
    if report.hub == answer.hub and report.id == answer.id then
      for _, holder in ipairs(answer.nodes) do -- the report has their call and their queue
        holder.call = nil
        holder.mailbox = nil
        report.has_journal = holder.once and true or report.has_journal
      end
      report.why = why.text(answer, omits_times)
      report.is_hindered = why.is_hindered(answer) or nil
      has_process = true
    end
  end
  if has_process or query.node and not is_on_node(answer, query.node) then return nil end
  local child = { hub = answer.hub, id = answer.id, waiting = answer.waiting, why = why.text(answer, omits_times),
    is_hindered = why.is_hindered(answer) or nil, cuts = {} }
  child.wakes = (answer.nodes[1] or answer).wakes
  local wants_state = not query.root or query.root == "state"
  local err = answer.waiting == "asleep" and wants_state and add_saved_state(node, child, query) or nil
  if not (err and query.root) then table.insert(found.resting, child) end
  return err
end

---@param found phub.inspection
---@return boolean
local function has_contents(found)
  for _, child in ipairs(found.resting) do
    if child.part then return true end
  end
  return found.reports[1] ~= nil
end

---@param node phub.command.link|phub.console.node
---@param target string
---@param query phub.processes.query
---@param omits_times? boolean  as for why.text
---@return phub.inspection?
---@return phub.error?
function inspection.read(node, target, query, omits_times)
  local findings, err = node:ask({ "processes", "inspect", target, query }, ANSWER_MS)
  if not findings then return nil, err end
  local found = { reports = findings.reports, resting = {}, gaps = inspection.gaps(findings.failed), is_unsure = false }
  for _, failure in pairs(findings.failed) do found.is_unsure = found.is_unsure or failure.code ~= "not_supported" end
  local may_be_child = findings.knowers[1] or not found.reports[1] and not target:find "^<.*>$"
  local knower = findings.knowers[1] and relayed(node, findings.knowers[1]) or node
  local refusal = findings.refusal
  for _, answer in ipairs(may_be_child and knower:ask { "why", target, query.hub } or {}) do
    local may_lack_path = findings.refusal and not answer.waiting -- it would be listed as having no process
    if not may_lack_path then refusal = add_child(found, knower, answer, query, omits_times) or refusal end
  end
  if refusal and not has_contents(found) then return nil, refusal end
  return found
end

-- ---- In words

---@param ms number
---@return string
function inspection.duration(ms)
  if ms < 1000 then return ("%d ms"):format(ms // 1) end
  if ms < 120000 then return ("%.1f s"):format(ms / 1000) end
  if ms < 7200000 then return ("%d min"):format(ms // 60000) end
  return ("%.1f h"):format(ms / 3600000)
end

local DOING = {
  idle = "is idle", computing = "computes", runnable = "waits for its turn", receiving = "waits for a message",
  sleeping = "sleeps", held = "is held until its move or a commit is over", waiting = "waits",
}

---@param call phub.why.call
---@return string
local function call_text(call)
  if call.async then return "waits for " .. waits.text(call) end
  local callee = call.child and ("child %s of hub %s"):format(call.child, call.hub) or call.process or "a process"
  if not call.node then return ("waits to send a call to %s"):format(callee) end
  return ("waits for the reply of %s%s"):format(callee, callee:find "^<" and "" or " on " .. call.node)
end

---@param activity phub.processes.activity
---@return string
function inspection.activity_text(activity)
  local text = activity.call and call_text(activity.call) or DOING[activity.state]
  if activity.state == "waiting" and activity.waits_in then text = text .. " in " .. activity.waits_in end
  local times = {}
  times[#times + 1] = activity.ms and inspection.duration(activity.ms) .. " so far"
  times[#times + 1] = activity.timeout_ms and inspection.duration(activity.timeout_ms) .. " left"
  return times[1] and ("%s (%s)"):format(text, table.concat(times, ", ")) or text
end

---@param frame phub.processes.frame
---@return string
function inspection.frame_text(frame)
  local place = frame.file and ("%s:%d"):format(frame.file, frame.line) or "[C]"
  return frame.name and ("%s in %s"):format(place, frame.name) or place
end

---@param timer { name?: string, ms?: integer, every_ms?: integer }
---@return string
function inspection.due_text(timer)
  local text = timer.ms and "in " .. inspection.duration(timer.ms) or "never"
  return timer.every_ms and ("%s, then every %s"):format(text, inspection.duration(timer.every_ms)) or text
end

return inspection
