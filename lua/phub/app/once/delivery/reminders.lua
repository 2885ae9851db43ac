-- A release may be lost, so a target asks the senders of old receipts whether they have saved the outcome.
--
-- The sender's node answers, because the sender may be in a long callback. If the target's node does not run the sender's
-- hub, another node passes the question on.
--
-- While the reply waits for the reports of other children, the target asks instead whether these still exist.
local ask = require "phub.peer.ask"
local backoff = require "phub.internal.backoff"
local core = require "phub.app.core"
local values = require "phub.app.once.base.values"

local reminders = {}

local PAUSES = backoff(5, 300) -- in ticks
local MOST_UNDER_WAY, ASK_MS = 256, 10000

---@type table<phub.once.receipt, { since: number, pause: integer }>  in ticks
local schedules = setmetatable({}, { __mode = "k" })
---@type table<string, string>  by hub: the node that has last answered for it
local relays = {}

-- ---- The sender

--- False once the sender can never send the message again.
---@param self phub.once.instance
---@param id string
---@return boolean
function reminders.needs(self, id)
  if self.journal and self.journal.unreadable then return true end
  for _, entry in ipairs(self.journal and self.journal.entries or {}) do
    if entry.id == id and entry.kind == "call" and not entry.outcome then return true end
  end
  return self.outbox.casts[id] ~= nil or not self:checkpoint()
end

-- ---- A node of the sender's hub

--- Only a certain answer counts.
---@param hub string
---@param child string
---@param id string
---@return boolean?  nil: the hub does not run on this node
function reminders.is_unneeded(hub, child, id)
  if not core.is_alive(hub) then return nil end
  local kind, err = values.kind_of(hub, child, ASK_MS)
  if kind == "plain" then return true end
  -- A child that has lost exactly_once may have yet to read its records. It answers an envelope when it has finished them.
  local pid, needed = kind == "exactly_once" and core.get_pid(hub, child), nil
  if pid then
    needed = ask.some({ pid.node }, { "once", "needs", hub, child, id }, ASK_MS)[pid.node]
  elseif kind then
    needed, err = core.hub_call(hub, child, values.envelope { op = "needs", id = id }, ASK_MS)
  end
  return needed == false or err ~= nil and err.code == "no_child"
end

-- ---- The target

local function ask_other_nodes(sender, id)
  local nodes = relays[sender.hub] and { relays[sender.hub] } or core.node_list()
  for node, answer in next, (ask.some(nodes, { "once", "is_unneeded", sender.hub, sender.id, id }, 3 * ASK_MS)) do
    relays[sender.hub] = node
    if answer then return true end
  end
  relays[sender.hub] = nil
  return false
end

local function is_unneeded(sender, id)
  local answer = reminders.is_unneeded(sender.hub, sender.id, id)
  if answer ~= nil then return answer end
  return ask_other_nodes(sender, id)
end

-- A child lives until its report has run. So one that has got all its messages, and is gone, will never report.
local function replace_lost_reports(self, awaited)
  for id, substitute in next, awaited do
    local may_be_gone = not self.queues[values.address(self.hub, id)] and not core.get_pid(self.hub, id)
    local err = may_be_gone and self:is_alive() and select(2, core.child_await(self.hub, id, ASK_MS))
    if err and err.code == "no_child" then core.server_call(self.pid, substitute, ASK_MS) end
  end
end

local function remind(self, id, receipt, schedule)
  local awaited = not receipt.outcome and self.host.awaited_reports(self.state)
  self.reminders, schedule.since = self.reminders + 1, math.huge
  self:spawn(function()
    if awaited then
      replace_lost_reports(self, awaited)
    elseif is_unneeded(receipt.sender, id) then
      core.server_cast(self.pid, values.envelope { op = "release", id = id })
    end
    schedule.pause = PAUSES:after(schedule.pause)
    self.reminders, schedule.since = self.reminders - 1, self.ticks
  end)
end

--- Asks about the receipts that are due. While a stop waits for them, all are.
---@param self phub.once.instance
function reminders.tick(self)
  local is_urgent = self.ended and self.ended.stopped
  for id, receipt in next, self.receipts do
    local schedule = schedules[receipt] or { since = self.ticks, pause = PAUSES.first }
    schedules[receipt] = schedule
    local is_due = schedule.since + (is_urgent and 0 or schedule.pause) <= self.ticks
    if is_due and self.reminders < MOST_UNDER_WAY then remind(self, id, receipt, schedule) end
  end
end

return reminders
