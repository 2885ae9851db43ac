-- Batches: casts to one target that share a `prepare`, a checkpoint, an `execute`, an answer and a release.
--
-- A batch exists only in memory. Each of its casts has its own outbox record, ticket and receipt, so after any doubt
-- either side can continue with single casts.
--
-- The target runs one cast for each message that it sends to itself. So other messages, moves and stops wait for one
-- callback, and not for the batch.
local core = require "phub.core"
local inbox = require "phub.app.once.delivery.inbox"
local values = require "phub.app.once.base.values"

local batches = {}

---@class phub.once.outgoing_batch
---@field ids string[]
---@field casts string  a packed list of phub.once.batched_cast

---@alias phub.once.batched_cast { [1]: string, [2]: string, [3]: phub.once.origin? }  id, body and origin

---@class phub.once.batch  on the target
---@field ticket integer
---@field casts phub.once.batched_cast[]
---@field sender { hub: string, id: string }
---@field needs boolean  the casts were sent with a spec
---@field caller phub.ref
---@field deadline number
---@field delivered integer  how many casts have run

local MIN_CASTS, MAX_CASTS, MAX_BYTES = 2, 512, 1 << 20
local GROWTH = 16 -- from the casts that one batch has delivered to the size of the next one
local ANSWER_MS = 1000 -- after which no further cast begins, so that slow casts leave the outbox too

local next = core.unordered_next

-- ---- The sender

local function is_same(a, b)
  if a == b then return true end
  local packed = core.once_pack(a, "spec")
  return packed ~= nil and core.equals_packed(b, packed)
end

-- A cast that has failed goes alone. So does one with another spec, which may have to start the next child.
---@param item phub.once.item
---@param previous phub.once.message
---@return boolean
local function may_join(item, previous)
  local message = item.message
  if message.kind ~= "cast" or item.failure or message.awaits_restore then return false end
  return is_same(previous.to, message.to) and is_same(previous.metadata, message.metadata)
end

---@param queue phub.once.queue
---@param limit integer
---@return phub.once.outgoing_batch?
local function gather(queue, limit)
  local previous = queue[queue.first].message
  local ids, casts, bytes = {}, {}, 0
  for number = 1, math.min(queue.last - queue.first + 1, limit) do
    local item = queue[queue.first + number - 1]
    local message = item.message
    bytes = bytes + #message.body
    if bytes > MAX_BYTES or not may_join(item, previous) then break end
    previous = message
    ids[number] = message.id
    casts[number] = { message.id, message.body, message.origin }
  end
  if #ids < MIN_CASTS then return nil end
  local packed = core.once_pack(casts, "casts")
  if not packed then return gather(queue, #ids // 2) end -- they exceed max_message
  return { ids = ids, casts = packed }
end

--- The casts at the front of a queue; nil if its first message has to go alone.
---@param queue phub.once.queue
---@return phub.once.outgoing_batch?
function batches.gather(queue) return gather(queue, queue.batch_limit or MAX_CASTS) end

--- The rest of a batch is sent again, so batches shrink while the target gets through only a few casts of each.
---@param queue phub.once.queue
---@param delivered? integer  nil: the target has not taken the batch
function batches.adapt(queue, delivered)
  queue.batch_limit = delivered and math.min(GROWTH * (delivered + 1), MAX_CASTS) or MIN_CASTS
end

-- ---- The target

local function answer(self, caller, delivered, last)
  core.server_reply(caller, { delivered = delivered, holder = self.pid, last = last })
  self:flush()
end

-- The sender has to see an error, such as that of an abandoned cast.
local function is_delivered(self, id)
  local receipt = self.receipts[id]
  return receipt ~= nil and receipt.outcome.error == nil
end

--- inbox.prepare for a batch. If its first casts have run already, only they are answered.
---@param self phub.once.instance
---@param ids string[]
---@param caller phub.ref
function batches.prepare(self, ids, caller)
  local delivered = 0
  while is_delivered(self, ids[delivered + 1]) do delivered = delivered + 1 end
  if delivered > 0 then return answer(self, caller, delivered) end
  inbox.prepare(self, ids[1], caller, ids)
end

--- For an `execute` whose first ticket was valid.
---@param self phub.once.instance
---@param envelope table
---@param caller phub.ref
---@param needs boolean
---@return phub.once.batch
function batches.begin(self, envelope, caller, needs)
  local batch = { ticket = envelope.ticket, casts = core.once_unpack(envelope.casts), sender = envelope.sender,
    needs = needs, caller = caller, deadline = core.now() + ANSWER_MS, delivered = 0 }
  self.batches = self.batches or {}
  self.batches[batch.ticket] = batch
  return batch
end

--- Answers after the next commit, and drops the casts that have not run.
---@param self phub.once.instance
---@param batch phub.once.batch
---@param last? table  the answer for the cast behind the delivered ones, which has failed or was refused
function batches.finish(self, batch, last)
  self.running_batch = nil
  self.batches[batch.ticket] = nil
  for number = batch.delivered + 1, #batch.casts do inbox.redeem(self, batch.casts[number][1], batch.ticket) end
  if not next(self.tickets) then self.tickets = {} end -- or `next` would scan its free slots after every message
  answer(self, batch.caller, batch.delivered, last)
end

--- After the callback of a cast. The next cast runs only if this one has a receipt, and so cannot run again after it.
---@param self phub.once.instance
---@param is_exiting boolean
function batches.advance(self, is_exiting)
  local batch = self.running_batch
  if not batch then return end -- a failure has finished it
  self.running_batch = nil
  if not is_delivered(self, batch.casts[batch.delivered + 1][1]) then return batches.finish(self, batch) end
  batch.delivered = batch.delivered + 1
  local is_over = is_exiting or batch.delivered == #batch.casts or core.now() >= batch.deadline
  if is_over then return batches.finish(self, batch) end
  local is_sent = core.server_cast(self.pid, values.envelope { op = "continue", ticket = batch.ticket }, 0)
  if not is_sent then batches.finish(self, batch) end
end

---@param self phub.once.instance
---@param ids string[]
function batches.release(self, ids)
  for _, id in ipairs(ids) do inbox.release(self, id) end
  if not next(self.receipts) then self.receipts = {} end -- as with the tickets
end

return batches
