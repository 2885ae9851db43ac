-- The sending side: a queue for each target, and a courier process that delivers its messages in order.
--
-- Casts are records of their own. A call is saved in the journal, and only takes its place in the queue, behind the
-- earlier casts. The courier sends a message again until its outcome is known.
local backlog = require "phub.app.once.delivery.backlog"
local backoff = require "phub.internal.backoff"
local batches = require "phub.app.once.delivery.batches"
local cancels = require "phub.app.once.delivery.cancels"
local conversion = require "phub.hub.conversion"
local core = require "phub.app.core"
local instances = require "phub.app.once.base.instance"
local passive = require "phub.app.once.base.passive"
local shutdown = require "phub.app.once.base.shutdown"
local values = require "phub.app.once.base.values"

local outbox = {}

---@class phub.once.message  what a callback sends
---@field kind "call"|"cast"|"send"|"cancel"  a send is treated like a cast to a child without exactly_once
---@field id string
---@field hub string
---@field to string|phub.hub_child_spec
---@field body string  packed
---@field metadata? phub.metadata
---@field origin? phub.once.origin
---@field is_unsent? boolean  of a call: no instance has asked the target to execute it
---@field awaits_restore? true  its target was ruined. It must not create a fresh one, which a restore would overwrite

---@class phub.once.item
---@field message phub.once.message
---@field record? string  of a cast: its name
---@field done? phub.future.object  of a call: gets the last phub.once.result
---@field failure? string  of a cast: why its last attempt has failed
---@field attempts? integer
---@field is_being_checked? boolean  of a call: see deadlock.lua
---@field has_begun? boolean  likewise

--- What a transmission has achieved:
---
---   answered   the message has its outcome
---   batched    the first casts of a batch have run
---   plain      the target has no exactly_once, and has not got the message
---   stopping   the target is being stopped, and the cast's spec starts a child without exactly_once after it
---   failed     the cast has failed without effect, and has to be sent again
---   unknown    the message may have run, and has to be sent again
---@class phub.once.result
---@field tag "answered"|"batched"|"plain"|"stopping"|"failed"|"unknown"
---@field outcome? phub.once.outcome  if answered
---@field holder? phub.pid  if answered or batched: the process that keeps the receipts
---@field delivered? integer  if batched: how many
---@field last? phub.once.result  if batched: of the cast behind those, if it has failed or was refused
---@field failure? string  if failed
---@field ruin? phub.error  if failed because all copies of the target are damaged
---@field awaits_target? true  if failed because the target is ruined, or not restored yet

---@class phub.once.queue
---@field name string
---@field first integer
---@field last integer
---@field courier? phub.pid  nil while it waits for its portion
---@field count? integer  of its casts
---@field bytes? integer  likewise
---@field batch_limit? integer  see batches.adapt
---@field [integer] phub.once.item

local ATTEMPT_MS = 60000
local PORTION = 64 -- couriers that start together
local PAUSES = backoff(10, 1000)
local FAILURE_PAUSES = backoff(PAUSES.first, 30000, 10)

-- Errors with which a child is not started. They say nothing about an earlier transmission.
local NOT_STARTED = {
  start_failed = true, invalid_child_spec = true, invalid_option = true, incompatible_strategies = true,
  not_serialisable = true, too_large = true, missing_child_mapping = true, invalid_placement = true,
  not_supported = true,
}

--- The instances on this node that have had a failing cast.
---@type table<phub.once.instance, true>
outbox.failing = setmetatable({}, { __mode = "k" })

-- ---- One transmission

local PLAIN, STOPPING, UNKNOWN = { tag = "plain" }, { tag = "stopping" }, { tag = "unknown" }
local NOT_RESTORED = { tag = "failed", awaits_target = true,
  failure = "the ruined actor was stopped: restore it, or call a method that creates it" }

--- The result of a message that the target has answered, or that has failed for good.
---@param outcome phub.once.outcome
---@param holder? phub.pid
---@return phub.once.result
function outbox.answered(outcome, holder) return { tag = "answered", outcome = outcome, holder = holder } end

local function failed(failure) return { tag = "failed", failure = failure } end

-- The target answers false if the ticket is not valid.
local function result_of(answer)
  if not answer or answer.is_paused then return UNKNOWN end
  if answer.outcome then return outbox.answered(answer.outcome, answer.holder) end
  if answer.delivered then
    local last = answer.last and result_of(answer.last)
    return { tag = "batched", delivered = answer.delivered, holder = answer.holder, last = last }
  end
  if answer.is_empty then return NOT_RESTORED end
  return answer.failure and failed(answer.failure) or assert(answer.plain and PLAIN, "an answer of no known kind")
end

local function request(message, target, envelope)
  local options = message.metadata ~= nil and { timeout = ATTEMPT_MS, metadata = message.metadata } or ATTEMPT_MS
  return core.hub_call(message.hub, target, values.envelope(envelope), options)
end

local function is_absent(err) return err ~= nil and err.code == "no_child" end

local function refused_unsent(err) return outbox.answered { error = err, unchanged = true } end

-- A ruined target cannot say whether it has executed a call. So only an unsent call fails, and all else waits.
local function explain_ruin(message, err)
  if message.is_unsent then return refused_unsent(err) end
  return { tag = "failed", failure = tostring(err), ruin = err, awaits_target = true }
end

-- A target that has executed the message lives until its receipt is released. So without a child there was no effect.
local function explain(message, err)
  if err.code == "ruined" then return explain_ruin(message, err) end
  local refused = outbox.answered { error = err }
  if type(message.to) == "string" then return is_absent(err) and refused or UNKNOWN end
  -- A stopped child has refused a valid ticket, and this spec starts no successor. The stop may wait for the caller.
  if err.needs_spec and not message.to.exactly_once then return message.kind == "call" and refused or STOPPING end
  if not NOT_STARTED[err.code] then return UNKNOWN end
  local answer, again = request(message, message.to.id, { op = "prepare", id = message.id })
  if answer and answer.outcome then return result_of(answer) end
  if not is_absent(again) then return UNKNOWN end
  return message.kind == "call" and refused or failed(tostring(err))
end

-- A cast stays in the outbox until its target is durable, because its sender could not learn of a later failure.
local function convert_target(message)
  local _, err = conversion.await(message.hub, message.to.id, ATTEMPT_MS)
  return err and failed(tostring(err)) or UNKNOWN
end

-- The checkpoint lies between the ticket and its use. A later instance of this sender may have delivered the message,
-- saved the outcome and released the receipt, so that the target issues a ticket again. That instance has also fenced
-- this one before the ticket was issued, and so the checkpoint fails.
---@param batch? phub.once.outgoing_batch  that begins with the message
---@return phub.once.result
local function transmit(self, message, batch)
  if message.kind == "cancel" then return cancels.transmit(self, message) and outbox.answered {} or UNKNOWN end
  local read = message.kind == "call" and passive.transports[message.hub]
  local outcome = read and read(values.id_of(message.to), message.body, ATTEMPT_MS, self.id, message.origin)
  if read and outcome ~= false then return outcome and outbox.answered(outcome) or UNKNOWN end
  local kind, err = values.kind_of(message.hub, message.to, ATTEMPT_MS)
  if not kind then return explain(message, err) end
  local wants_durable = type(message.to) == "table" and message.to.durable
  if kind == "plain" and wants_durable and message.kind ~= "call" then return convert_target(message) end
  if kind ~= "exactly_once" or message.kind == "send" then return PLAIN end
  local answer
  answer, err = request(message, message.to, { op = "prepare", id = message.id, batch = batch and batch.ids })
  if answer and answer.ticket then
    if not self:checkpoint() then return UNKNOWN end
    message.is_unsent = nil
    local envelope = { op = "execute", id = message.id, ticket = answer.ticket, kind = message.kind,
      sender = self.address, origin = message.origin, awaits_restore = message.awaits_restore }
    if batch and answer.takes_batch then envelope.casts = batch.casts else envelope.body = message.body end
    answer, err = request(message, message.to, envelope)
  end
  if err then return explain(message, err) end
  return result_of(answer)
end

-- ---- Casts to a child without exactly_once

local DEFER_MS, DEFER_POLL_MS = 60000, 100

local function describe(message) return ("%s of hub %s"):format(values.id_of(message.to), message.hub) end

local function queue_name(message)
  local address = values.address(message.hub, values.id_of(message.to))
  return message.kind == "cancel" and "cancel " .. address or address
end

local function log_drop(self, message, err)
  self:log("warn", ("drops a %s to %s: %s"):format(message.kind, describe(message), tostring(err)))
end

local function send_plain(self, message)
  local send = message.kind == "send" and core.hub_send or core.hub_cast
  local _, err = send(message.hub, message.to, core.once_unpack(message.body), { metadata = message.metadata })
  if err then log_drop(self, message, err) end
end

local function await_plain_target(message, deadline)
  while true do
    local kind = values.kind_of(message.hub, message.to, math.max(deadline - core.now(), DEFER_POLL_MS))
    if kind and kind ~= "exactly_once" then return true end
    if core.now() >= deadline or not core.is_alive(message.hub) then return false end
    core.sleep(DEFER_POLL_MS)
  end
end

-- Sends a cast once its stopped target is gone, from a process that outlives the sender.
local function defer(self, message)
  local name = queue_name(message)
  if self.deferred and self.deferred[name] then return table.insert(self.deferred[name], message) end
  self.deferred = self.deferred or {}
  self.deferred[name] = { message }
  self:spawn(function()
    local is_gone = await_plain_target(message, core.now() + DEFER_MS)
    for _, cast in ipairs(self.deferred[name]) do
      if is_gone then send_plain(self, cast) else log_drop(self, cast, "the id was not free after a stop") end
    end
    self.deferred[name] = nil
  end)
end

-- ---- Queues

local function count_cast(amount, message, sign)
  amount.count = (amount.count or 0) + sign
  amount.bytes = (amount.bytes or 0) + sign * #message.body
end

local function forget_cast(self, queue, item)
  local box = self.outbox
  assert(box.casts[item.message.id] == item, "a cast has left the outbox twice")
  box.casts[item.message.id] = nil
  count_cast(box, item.message, -1)
  count_cast(queue, item.message, -1)
  self:put(item.record, nil)
end

-- A target without exactly_once gets the cast at most once, so its removal is committed first.
local function finish_cast(self, queue, item, result)
  local message = item.message
  forget_cast(self, queue, item)
  if result.tag == "answered" then
    self:release(result, message.id)
    local err = result.outcome.error
    if err and not (self.host.outlives_targets and err.code == "no_child") then log_drop(self, message, err) end
  elseif self:checkpoint() then
    local is_deferred = result.tag == "stopping" or self.deferred and self.deferred[queue_name(message)]
    if is_deferred then defer(self, message) else send_plain(self, message) end
  end
end

local function finish(self, queue, item, result)
  assert(queue[queue.first] == item, "a message has overtaken an earlier one to the same target")
  queue[queue.first], queue.first = nil, queue.first + 1
  if item.done then item.done:resolve(result) else finish_cast(self, queue, item, result) end
end

local DELIVERED = outbox.answered(values.DONE)

local function finish_batch(self, queue, result)
  local ids = {}
  for number = 1, result.delivered do
    local item = queue[queue.first]
    ids[number] = item.message.id
    finish(self, queue, item, DELIVERED)
  end
  if ids[1] then self:release(result, ids[1], ids) end
end

local function note_failure(self, item, failure)
  if not item.failure then
    local kind = item.record and "cast" or "call"
    self:log("warn", ("keeps a %s to %s and sends it again: %s"):format(kind, describe(item.message), failure))
  end
  item.failure, item.attempts, outbox.failing[self] = failure, (item.attempts or 0) + 1, true
end

--- Lists a cast among the failing ones.
outbox.note_failure = note_failure

-- A cast waits for its target's stop in the outbox, unless that stop could in turn wait for the sender: the sender is
-- stopped too, or its callback has a call behind the cast.
local function may_block_stop(self, queue) return self.ended and self.ended.stopped or queue[queue.last].done end

-- A call behind the item acts like any new call: it fails for a ruined target, and creates a stopped one.
local function await_target(self, queue, item, ruin)
  local message, last = item.message, queue[queue.last]
  local has_call_behind = last ~= item and last.done
  if not ruin then
    if has_call_behind then message.awaits_restore = nil end
    return
  end
  if has_call_behind then outbox.withdraw(self, last, refused_unsent(ruin)) end
  local may_create_target = type(message.to) ~= "string" and not message.awaits_restore
  if not may_create_target then return end
  message.awaits_restore = true
  if not item.record then return end
  self:put(item.record, message)
  self:checkpoint()
end

-- Only the first attempt is a batch, so a target in trouble gets one message at a time.
local function deliver(self, queue, item)
  local pause = PAUSES.first
  local batch = queue.last > queue.first and batches.gather(queue) or nil
  while self:is_alive() do
    local result = shutdown.unless_ended(self, transmit, item.message, batch)
    if not self:is_alive() then return end
    if batch then batches.adapt(queue, result.delivered) end
    batch = nil
    if result.tag == "batched" then
      finish_batch(self, queue, result)
      if not result.last then return end
      item = queue[queue.first]
      result = result.last --[[@as phub.once.result]]
    end
    local tag = result.tag
    if tag == "answered" or tag == "plain" or tag == "stopping" and may_block_stop(self, queue) then
      return finish(self, queue, item, result)
    end
    if tag == "failed" then note_failure(self, item, result.failure) end
    if result.awaits_target then await_target(self, queue, item, result.ruin) end
    core.sleep(pause)
    local backs_off = tag == "failed" and not result.awaits_target -- or the next call would wait for the pause
    pause = backs_off and FAILURE_PAUSES:after(pause) or PAUSES:after(pause)
  end
end

-- The state from init needs no commit of its own, because no message runs before the courier's checkpoint.
local function start_courier(self, queue)
  queue.courier = self:spawn(function()
    local last
    while queue[queue.first] and self:is_alive() do
      last = queue[queue.first]
      deliver(self, queue, last)
    end
    self.queues[queue.name] = nil
    if not last or last.record then -- the outcome of a call is saved by its callback
      if self:checkpoint() then self:schedule_tick(self.ended and core.now()) end
    end
  end, self.saved_by == "init")
end

-- Every runnable process has a turn before any has its next one. So the couriers of a long outbox start in portions.
local function start_in_portions(self, waiting)
  local number = 1
  while waiting[number] and self:is_alive() do
    if not waiting[number].courier then start_courier(self, waiting[number]) end
    waiting[number] = false
    if number % PORTION == 0 then core.yield() end
    number = number + 1
  end
  self.unstarted = nil
end

local function start_later(self, queue)
  if not self.unstarted then
    local waiting = {}
    self.unstarted = waiting
    self:spawn(function() start_in_portions(self, waiting) end, self.saved_by == "init")
  end
  table.insert(self.unstarted, queue)
end

local function push(self, item)
  local name = queue_name(item.message)
  local queue = self.queues[name] or { item, name = name, first = 1, last = 0, courier = nil }
  self.queues[name], queue.last = queue, queue.last + 1
  queue[queue.last] = item
  if queue.courier then return queue end
  if item.done or self.outbox.count <= PORTION then
    start_courier(self, queue)
  elseif queue.last == 1 then
    start_later(self, queue)
  end
  return queue
end

--- The courier of a queue, which starts now if it has been waiting for its portion.
---@param self phub.once.instance
---@param queue phub.once.queue
---@return phub.pid
function outbox.courier_of(self, queue)
  if not queue.courier then start_courier(self, queue) end
  return queue.courier
end

local function push_cast(self, message, number)
  local box, item = self.outbox, { message = message, record = instances.CAST .. number }
  box.casts[message.id] = item
  box.last = number
  count_cast(box, message, 1)
  count_cast(push(self, item), message, 1)
  if backlog.is_long(self) then backlog.watched[self] = true end
  return item
end

--- Resumes the delivery of the saved casts.
---@param self phub.once.instance
---@param records table<string, phub.once.message>  by their number
function outbox.load(self, records)
  if not core.unordered_next(records) then return end
  local numbers = {}
  for number in next, records do numbers[#numbers + 1] = math.tointeger(tonumber(number)) end
  table.sort(numbers)
  for _, number in ipairs(numbers) do push_cast(self, records[tostring(number)], number) end
end

--- Adds a cast, atomically with the next save.
---@param self phub.once.instance
---@param message phub.once.message
function outbox.add_cast(self, message)
  self:put(push_cast(self, message, self.outbox.last + 1).record, message)
end

--- Adds a cast whose record has been put.
outbox.add_recorded_cast = push_cast

--- Queues a call that is in the journal.
---@param self phub.once.instance
---@param message phub.once.message
---@return phub.once.item
function outbox.add_call(self, message)
  local item = { message = message, done = core.future_new() }
  push(self, item)
  return item
end

--- Takes a message away from its courier. If `decide` returns a result, the delivery ends with it; otherwise it goes on.
--- The queue keeps the pid of its dead courier while `decide` waits, so a new message starts no second courier.
---@param self phub.once.instance
---@param item phub.once.item
---@param decide fun(): phub.once.result?  may wait. A result has to be "answered"
function outbox.interrupt(self, item, decide)
  local queue = self.queues[queue_name(item.message)]
  if not queue or queue[queue.first] ~= item then return end
  assert(core.kill(outbox.courier_of(self, queue), "kill"))
  local result = decide()
  if not self:is_alive() then return end
  if result then finish(self, queue, item, result) end
  start_courier(self, queue)
end

--- Ends a call that still waits behind casts, and so was never sent. False: it does not.
---@param self phub.once.instance
---@param item phub.once.item
---@param result phub.once.result
---@return boolean
function outbox.withdraw(self, item, result)
  local queue = self.queues[queue_name(item.message)]
  if not queue or queue[queue.last] ~= item or queue.last == queue.first then return false end
  queue[queue.last], queue.last = nil, queue.last - 1
  return item.done:resolve(result)
end

--- The casts whose last attempt has failed, the oldest first.
---@param self phub.once.instance
---@return phub.once.item[]
function outbox.failures(self)
  local items = {}
  for _, queue in next, self.queues do
    local item = queue[queue.first]
    if item and item.record and item.failure then items[#items + 1] = item end
  end
  table.sort(items, function(a, b) return tonumber(a.record:sub(2)) < tonumber(b.record:sub(2)) end)
  return items
end

--- The ids of the ruined and stopped actors for whose restore a call or a cast waits.
---@param self phub.once.instance
---@return string[]
function outbox.unrestored_targets(self)
  local ids = {}
  for _, queue in next, self.queues do
    local item = queue[queue.first]
    if item and item.failure == NOT_RESTORED.failure then table.insert(ids, values.id_of(item.message.to)) end
  end
  return ids
end

return outbox
