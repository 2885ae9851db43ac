-- How much an outbox holds, compared with its limits. backpressure.lua enforces them.
local values = require "phub.app.once.base.values"

local backlog = {}

--- One share of an outbox. The limits are multiples of it. Only tests change it.
backlog.share = { casts = 10000, bytes = 16 << 20 }

local LONG, FULL_QUEUE, OVERFULL_QUEUE, FULL_OUTBOX = 0.5, 1, 2, 5
local NAMED_QUEUES = 3

--- The instances on this node whose outbox has held half a share.
---@type table<phub.once.instance, true>
backlog.watched = setmetatable({}, { __mode = "k" })

---@alias phub.once.amount { count?: integer, bytes?: integer }  a queue or a whole outbox

---@param amount phub.once.amount
---@return number
local function shares(amount)
  return math.max((amount.count or 0) / backlog.share.casts, (amount.bytes or 0) / backlog.share.bytes)
end

--- False if the outbox is far from every limit.
---@param self phub.once.instance
---@return boolean
function backlog.is_long(self)
  local box, share = self.outbox, backlog.share
  return box.count >= LONG * share.casts or box.bytes >= LONG * share.bytes
end

---@param queue phub.once.queue
---@return boolean
function backlog.is_queue_full(queue) return shares(queue) >= FULL_QUEUE end

---@param queue phub.once.queue
---@return boolean
function backlog.is_queue_overfull(queue) return shares(queue) >= OVERFULL_QUEUE end

---@param self phub.once.instance
---@return boolean
function backlog.is_outbox_full(self) return shares(self.outbox) >= FULL_OUTBOX end

---@class phub.once.queue_summary
---@field hub string
---@field child string
---@field casts integer
---@field bytes integer

--- The queues that are closest to their limit, the longest first.
---@param self phub.once.instance
---@return phub.once.queue_summary[]
function backlog.longest(self)
  local queues, summaries = {}, {}
  for _, queue in next, self.queues do
    if shares(queue) > 0 then table.insert(queues, queue) end
  end
  table.sort(queues, function(a, b)
    if shares(a) == shares(b) then return a.name < b.name end
    return shares(a) > shares(b)
  end)
  for rank = 1, math.min(#queues, NAMED_QUEUES) do
    local queue = queues[rank]
    local message = queue[queue.first].message
    summaries[rank] = { hub = message.hub, child = values.id_of(message.to), casts = queue.count, bytes = queue.bytes }
  end
  return summaries
end

---@class phub.once.backlog
---@field is_full boolean  some calls are refused
---@field casts integer  in the whole outbox
---@field longest phub.once.queue_summary

--- nil unless a queue or the whole outbox is at least half full.
---@param self phub.once.instance
---@return phub.once.backlog?
function backlog.describe(self)
  local longest = backlog.longest(self)[1]
  if not longest then return nil end
  local of_queue = shares { count = longest.casts, bytes = longest.bytes } / FULL_QUEUE
  local fill = math.max(of_queue, shares(self.outbox) / FULL_OUTBOX)
  if fill < LONG then return nil end
  return { is_full = fill >= 1, casts = self.outbox.count, longest = longest }
end

return backlog
