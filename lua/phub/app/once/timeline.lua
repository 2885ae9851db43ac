-- A journal for operators: its entries and sleeps in their order, and the cause of its error.
local causes = require "phub.internal.causes"
local core = require "phub.core"
local due_times = require "phub.app.once.replay.due_times"
local entries = require "phub.app.once.replay.entries"
local errors = require "phub.internal.error"
local run_ids = require "phub.app.once.run_ids"
local values = require "phub.app.once.base.values"

local timeline = {}

---@class phub.once.timeline_item  times are in ms since 1970
---@field kind "call"|"cast"|"step"|"start"|"stop"|"sleep"|"wait"
---@field text string
---@field is_cut? true  a value in the text is shortened
---@field state "done"|"failed"|"pending"
---@field hub? string
---@field child? string
---@field at? integer  when it has ended
---@field due? integer  of a sleep

---@class phub.once.timeline  of a callback that is running or suspended
---@field id string  see run_ids.lua
---@field message string
---@field is_cut? true  a value in the message is shortened
---@field began? number
---@field task? phub.once.task
---@field due? number  of the sleep or wait that the journal ends with
---@field wait? { text: string, is_cut?: true, problem?: string }  what that wait asks, and why its last read has failed
---@field cause? phub.cause  of the suspension
---@field journal phub.once.timeline_item[]  the last 200
---@field omitted? integer  earlier items

local MAX_ITEMS, MAX_RESULTS = 200, 20
local UNITS = { { "d", 86400000 }, { "h", 3600000 }, { "min", 60000 }, { "s", 1000 } }

--- Shows values, and sets `is_cut` in the table if it shortens one.
---@param flags { is_cut?: true }
---@return phub.once.show
function timeline.showing(flags)
  return function(value)
    local text, is_cut = values.show(value)
    flags.is_cut = flags.is_cut or is_cut
    return text
  end
end

-- A step whose result must not be shown, as that of phub.http, has a summary in it.
local function summary_of(results, show)
  if type(results[1]) == "table" and results[1].__summary then return results[1].__summary end
  local texts = {}
  for i = 1, math.min(results.n, MAX_RESULTS) do texts[i] = show(results[i]) end
  if results.n > MAX_RESULTS then table.insert(texts, ("and %d more"):format(results.n - MAX_RESULTS)) end
  return texts[1] and table.concat(texts, ", ") or "done"
end

-- The results of SQL may hold secrets too.
local function sql_summary(entry)
  local results = core.once_unpack(entry.outcome.reply)
  local rows = entry.is_query and results[1]
  if rows then return #rows == 1 and "1 row" or #rows .. " rows", "done" end
  if not (entry.is_query or entry.outcome.is_rolled_back) then return "committed", "done" end
  return errors.is(results[2]) and "failed with " .. tostring(results[2]) or "rolled back", "failed"
end

---@param entry phub.once.entry
---@param host phub.once.host
---@param show? phub.once.show  as for entries.text
---@return string
---@return "done"|"failed"|"pending"
function timeline.entry_text(entry, host, show)
  local text, outcome = entries.describe(entry, host, show), entry.result or entry.outcome
  if entry.marker then return text, "done" end
  if entry.refusal then return text .. ": refused", "failed" end
  if entry.sent then return text .. ": sent", "done" end
  if entry.kind == "cast" then return text .. ": not sent", "pending" end
  if entry.wait and not outcome then return text .. ": no result yet", "pending" end
  if not outcome or outcome.is_pending then return text .. ": outcome unknown", "pending" end
  if outcome.error ~= nil then return text .. ": failed with " .. core.text(outcome.error), "failed" end
  if entry.wait and core.once_unpack(outcome.reply).n == 0 then return text .. ": timed out", "done" end
  if entry.sql then
    local summary, state = sql_summary(entry)
    return text .. ": " .. summary, state
  end
  local describe = entry.kind == "call" and host.describe_reply or summary_of
  return text .. ": " .. entries.text(outcome.reply, describe, show), "done"
end

---@param self phub.once.instance
---@param message phub.once.input
---@param show? phub.once.show  as for entries.text
---@return string
function timeline.message_text(self, message, show)
  if not message.body then return message.callback end
  local text, is_own = entries.text(message.body, self.host.describe_message, show)
  return is_own and text or ("%s with %s"):format(message.callback, text)
end

-- ---- Causes

local function qualified(id, name) return id:match "^[^:]*" .. "." .. name end

--- "TYPE.METHOD" of a packed message to this id; nil if the host knows no methods.
---@param self phub.once.instance
---@param id string
---@param body string
---@return string?
function timeline.method_name(self, id, body)
  local method = self.host.method_of(core.once_unpack(body))
  return method and qualified(id, method)
end

--- nil unless the child is suspended.
---@param self phub.once.instance
---@return phub.cause?
function timeline.cause(self)
  local head = self.journal and self.journal.head
  if not head or not head.error or head.abandoned then return nil end
  local task = self.host.describe_task(self.state)
  if task then return causes.new("task", qualified(task.owner, task.name), head.error, head.place) end
  local name = timeline.method_name(self, self.id, head.message.body)
  if self.journal.unreadable and not name then return causes.new("start", self.id:match "^[^:]*", head.error) end
  return causes.new(name and "method" or "callback", name or head.message.callback, head.error, head.place)
end

-- ---- The journal

local function length_text(ms)
  for _, unit in ipairs(UNITS) do
    if ms >= unit[2] then return ("%.4g %s"):format(ms / unit[2], unit[1]) end
  end
  return ms .. " ms"
end

local function sleep_item(sleep)
  local count = sleep.repeats and ("%d sleeps"):format(sleep.repeats + 1) or "a sleep"
  local text = ("%s of %s%s"):format(count, length_text(sleep.ms), sleep.is_interrupted and ": cancelled" or "")
  return { kind = "sleep", text = text, state = sleep.at and "done" or "pending", at = sleep.at, due = sleep.due }
end

local function entry_item(entry, host)
  local item = { kind = entry.wait and "wait" or entry.kind, hub = entry.hub, child = entry.child, at = entry.at }
  item.text, item.state = timeline.entry_text(entry, host, timeline.showing(item))
  return item
end

-- The entries and the sleeps. A sleep stands before the action that has followed it.
local function in_order(journal)
  local list, sleeps = {}, journal.sleeps or {}
  local actions, number = 0, 1
  for _, entry in ipairs(journal.entries) do
    if entries.is_action(entry) then actions = actions + 1 end
    while sleeps[number] and sleeps[number].gap < actions do
      table.insert(list, sleeps[number])
      number = number + 1
    end
    table.insert(list, entry)
  end
  return table.move(sleeps, number, #sleeps, #list + 1, list)
end

---@param self phub.once.instance
---@return phub.once.timeline?
function timeline.of(self)
  local journal, run = self.journal, self.run
  local message = journal and journal.head.message or run and run.message
  if not message then return nil end
  local records, items = journal and in_order(journal) or {}, {}
  local omitted = math.max(#records - MAX_ITEMS, 0)
  for number = omitted + 1, #records do
    local record = records[number]
    table.insert(items, record.kind and entry_item(record, self.host) or sleep_item(record))
  end
  local attempt_began = run and core.wall() - math.floor(core.now() - run.began_at)
  local waiting = journal and due_times.open_wait(journal)
  local wait = waiting and { problem = run and run.wait_problem }
  if waiting and wait then
    wait.text = entries.text(waiting.body, self.host.describe_message, timeline.showing(wait))
  end
  local described = {
    id = run_ids.of_callback(self),
    began = message.notes and message.notes[0] or attempt_began,
    task = self.host.describe_task(self.state),
    due = journal and due_times.of(journal),
    wait = wait,
    cause = timeline.cause(self),
    journal = items,
    omitted = omitted > 0 and omitted or nil,
  }
  described.message = timeline.message_text(self, message, timeline.showing(described))
  return described
end

return timeline
