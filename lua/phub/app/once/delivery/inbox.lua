-- The receiving side: receipts, which answer a repeated message, and tickets, which keep late duplicates out.
--
-- A message from another child runs only with a ticket, which is good for one execution by this instance. The sender
-- uses a ticket only after it has checked its fence. So a copy that arrives after its receipt was dropped has no valid
-- ticket, however late it is, and a message that changes nothing needs no receipt.
local core = require "phub.app.core"
local instances = require "phub.app.once.base.instance"
local keys = require "phub.app.once.delivery.keys"

local inbox = {}

---@class phub.once.receipt
---@field outcome? phub.once.outcome  nil: the callback has returned `noreply`
---@field sender? { hub: string, id: string }  of a message from another child
---@field digest? integer  of a message with a key
---@field owner? integer  of a key, since 0.10.0: see phub.sender
---@field expires? integer  of a key, by the child's clock

---@class phub.once.from  the `from` of a call that has a receipt; it can be saved in a state
---@field hub string
---@field child string
---@field call? string  the message id
---@field key? string
---@field exactly_once? true

local TICKET_TICKS = 60

local last_ticket = core.once_random() -- so that no other run of a node issues the same ones

--- Keeps a receipt, atomically with the next save.
---@param self phub.once.instance
---@param from phub.once.from
---@param receipt phub.once.receipt
function inbox.keep(self, from, receipt)
  if from.key then return keys.put(self, from.key, receipt) end
  assert((self.receipts[from.call] or receipt) == receipt, "a message has run although it had a receipt")
  self.receipts[from.call] = receipt
  self:put(instances.RECEIPT .. from.call, receipt)
end

--- Answers a caller after the next save, or later if the receipt has no outcome yet.
---@param self phub.once.instance
---@param receipt phub.once.receipt
---@param caller phub.ref
function inbox.answer(self, receipt, caller)
  if receipt.outcome then
    core.server_reply(caller, { outcome = receipt.outcome, holder = receipt.sender and self.pid })
  else
    self.waiters[receipt] = self.waiters[receipt] or {}
    table.insert(self.waiters[receipt], caller)
  end
end

--- Keeps the receipt of a message that has run, and answers its caller.
---@param self phub.once.instance
---@param message phub.once.input
---@param outcome? phub.once.outcome  nil: the reply comes later
---@param caller? phub.ref
function inbox.conclude(self, message, outcome, caller)
  local from = message.from --[[@as phub.once.from]]
  local key = from.key
  local expires = key and keys.expiry(self, message.lifetime)
  local needs_only_record = key and outcome and outcome.reply and not self.open_keys[key]
  if needs_only_record then
    ---@cast outcome -nil
    local digest, reply = message.digest, outcome.reply
    ---@cast key -nil
    ---@cast expires -nil
    ---@cast digest -nil
    ---@cast reply -nil
    keys.put_reply(self, key, expires, digest, reply, message.owner)
    if caller then core.server_reply(caller, { outcome = outcome }) end
    return
  end
  local receipt = { outcome = outcome, sender = message.sender, digest = message.digest, expires = expires }
  if message.owner then receipt.owner = message.owner end
  inbox.keep(self, from, receipt)
  if caller then inbox.answer(self, receipt, caller) end
end

--- Gives a call that was left with `noreply` its outcome. As with any call, the first reply counts.
---@param self phub.once.instance
---@param from phub.once.from
---@param outcome phub.once.outcome
function inbox.resolve(self, from, outcome)
  local receipt = from.key and select(2, keys.find_unsealed(self, from.key)) or self.receipts[from.call]
  if not receipt or receipt.outcome then return end
  receipt.outcome = outcome
  inbox.keep(self, from, receipt)
  for _, caller in ipairs(self.waiters[receipt] or {}) do inbox.answer(self, receipt, caller) end
  self.waiters[receipt] = nil
end

---@param self phub.once.instance
---@param outcome phub.once.outcome
function inbox.resolve_all(self, outcome)
  for id in next, self.receipts do inbox.resolve(self, { hub = self.hub, child = self.id, call = id }, outcome) end
  for _, key in ipairs(keys.take_unanswered(self)) do
    inbox.resolve(self, { hub = self.hub, child = self.id, key = key }, outcome)
  end
end

local function share_ticket(self, ids, ticket)
  for _, id in ipairs(ids) do
    if self.receipts[id] then return end
    self.tickets[id] = ticket
  end
end

--- Answers the first half of a transmission. A ticket shows nothing of the state, so it waits for no commit.
---@param self phub.once.instance
---@param id string
---@param caller phub.ref
---@param batch? string[]  the ids of a batch that begins with this message. Their tickets have the same value
function inbox.prepare(self, id, caller, batch)
  local receipt = self.receipts[id]
  if receipt then
    inbox.answer(self, receipt, caller)
    self:flush()
  else
    last_ticket = last_ticket + 1
    local ticket = { value = last_ticket, tick = self.ticks }
    self.tickets[id] = ticket
    if batch then share_ticket(self, batch, ticket) end
    core.once_answer(caller, { ticket = last_ticket, takes_batch = batch and true })
  end
end

--- Uses a ticket up. False: it is not valid.
---@param self phub.once.instance
---@param id string
---@param ticket integer
---@return boolean
function inbox.redeem(self, id, ticket)
  local issued = self.tickets[id]
  if not issued or issued.value ~= ticket then return false end
  self.tickets[id] = nil
  return true
end

--- The sender has saved the outcome. The removal rides with the next save.
---@param self phub.once.instance
---@param id string
function inbox.release(self, id)
  if not self.receipts[id] then return end
  self.receipts[id] = nil
  self:put(instances.RECEIPT .. id, nil)
end

--- Drops unused tickets.
---@param self phub.once.instance
function inbox.tick(self)
  for id, ticket in next, self.tickets do
    if self.ticks - ticket.tick > TICKET_TICKS then self.tickets[id] = nil end
  end
end

return inbox
