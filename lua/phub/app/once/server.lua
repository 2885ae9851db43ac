-- Handles every message of an exactly_once server, and the envelopes that other servers get (doc/dev/once_protocol.md).
local backpressure = require "phub.app.once.delivery.backpressure"
local batches = require "phub.app.once.delivery.batches"
local callback = require "phub.app.once.callback"
local cancels = require "phub.app.once.delivery.cancels"
local core = require "phub.app.core"
local dry = require "phub.app.once.base.dry"
local ending = require "phub.app.once.ending"
local erasure = require "phub.app.once.erasure"
local expiry = require "phub.app.once.delivery.expiry"
local formats = require "phub.app.once.replay.formats"
local hosts = require "phub.app.once.base.host"
local inbox = require "phub.app.once.delivery.inbox"
local instances = require "phub.app.once.base.instance"
local journal = require "phub.app.once.replay.journal"
local key_memory = require "phub.internal.key_memory"
local keys = require "phub.app.once.delivery.keys"
local outbox = require "phub.app.once.delivery.outbox"
local records = require "phub.app.once.base.records"
local reminders = require "phub.app.once.delivery.reminders"
local repairs = require "phub.app.once.repairs"
local succession = require "phub.app.once.delivery.succession"
local values = require "phub.app.once.base.values"

local server = {}

local next = core.unordered_next

local FLUSH_MS = 10000 -- for which the removal of a receipt waits for a save
local VACANT_TICKS = 5 -- for which an empty child without tickets waits for its first message

local function no_child(self) return values.failure("no_child", ("child %s has ended"):format(self.id)) end

local function save(self) self:save(self.ended and ending.NO_STATE or self:pack_state()) end

local function reply_now(self, caller, answer)
  core.server_reply(caller, answer)
  self:flush()
end

local function flush_time(self) return self.dirty_at + math.min(self.sleep_after or FLUSH_MS, FLUSH_MS) end

-- True if the caller is told to send its spec, and then to call again.
local function asks_for_spec(self, caller, needs)
  if not (needs and caller and succession.is_open(self)) then return false end
  local err = no_child(self).error
  err.needs_spec = true
  if self:checkpoint() then core.once_refuse(caller, err) end
  return true
end

-- ---- Envelopes. `needs`: the message was sent with a spec.

local operations = {}

function operations.prepare(self, envelope, caller)
  if envelope.batch then return batches.prepare(self, envelope.batch, caller) end
  inbox.prepare(self, envelope.id, caller)
end

local function run_message(self, name, sender, caller, id, body, origin)
  local from = { hub = self.hub, child = self.id, call = id, exactly_once = true }
  local message = { callback = name, body = body, from = from, sender = sender, origin = origin }
  if self.clock then keys.note_pause(self) end
  return callback.run(self, message, core.once_unpack(body), caller, true)
end

local function run_next_cast(self, batch)
  local cast = batch.casts[batch.delivered + 1]
  if self.pauses and backpressure.turns_back(self, batch.sender, cast[2]) then
    return batches.finish(self, batch, backpressure.PAUSED)
  end
  self.running_batch = batch
  local exit = run_message(self, "handle_cast", batch.sender, nil, cast[1], cast[2], cast[3])
  batches.advance(self, exit ~= nil)
  return exit
end

function operations.execute(self, envelope, caller, needs)
  if not inbox.redeem(self, envelope.id, envelope.ticket) then return core.once_answer(caller, false) end
  if asks_for_spec(self, caller, needs) then return nil end
  if ending.refuses(self, needs) then -- a cast with a spec is for the next child
    local retry = needs and envelope.kind == "cast" and { failure = "the child is being stopped" }
    return reply_now(self, caller, retry or { outcome = no_child(self) })
  end
  if envelope.awaits_restore and repairs.lacks_restorable_state(self) then
    return reply_now(self, caller, { is_empty = true })
  end
  local obstacle = envelope.origin and self.host.obstacle(self.state, envelope.origin)
  if obstacle then return reply_now(self, caller, { failure = obstacle }) end
  if envelope.casts then return run_next_cast(self, batches.begin(self, envelope, caller, needs)) end
  if self.pauses and backpressure.turns_back(self, envelope.sender, envelope.body) then
    return reply_now(self, caller, backpressure.PAUSED)
  end
  local name = envelope.kind == "call" and "handle_call" or "handle_cast"
  return run_message(self, name, envelope.sender, caller, envelope.id, envelope.body, envelope.origin)
end

-- A cast that cannot run now gets its answer from the next `execute`.
function operations.continue(self, envelope)
  local batch = self.batches[envelope.ticket]
  local cast = batch.casts[batch.delivered + 1]
  local id, origin = cast[1], cast[3]
  local is_blocked = ending.refuses(self, batch.needs) or origin and self.host.obstacle(self.state, origin)
  if is_blocked or not inbox.redeem(self, id, batch.ticket) then return batches.finish(self, batch) end
  return run_next_cast(self, batch)
end

function operations.release(self, envelope)
  if envelope.batch then return batches.release(self, envelope.batch) end
  inbox.release(self, envelope.id)
end

-- No callback runs at this moment, so only the outbox can need a receipt.
function operations.needs(self, envelope, caller) reply_now(self, caller, self.outbox.casts[envelope.id] ~= nil) end

-- For gen_server.get_state.
function operations.state(self, _, caller)
  if self.ended then return core.once_refuse(caller, no_child(self).error) end
  reply_now(self, caller, { state = self.host.visible_state(self.state) })
end

local function answer_again(self, envelope, caller, receipt)
  if not receipt.digest then
    local outcome = values.failure("refused", "this request has run before the actor was erased", "erased")
    return reply_now(self, caller, { outcome = outcome })
  end
  local is_same = receipt.digest == values.digest(envelope.body) or receipt.digest == values.old_digest(envelope.body)
  if not is_same then
    local outcome = values.failure("key_reused", "this key was used for another message: give each request its own key")
    return reply_now(self, caller, { outcome = outcome })
  end
  -- A key without an owner may be from before 0.10.0, and its repetition must get the first outcome.
  local is_foreign = receipt.owner and envelope.owner and receipt.owner ~= envelope.owner
  if is_foreign then
    local outcome = values.failure("key_reused", "somebody else has used this key: give each request a random key")
    return reply_now(self, caller, { outcome = outcome })
  end
  inbox.answer(self, receipt, caller)
  self:flush()
end

-- The error of a limit that refuses a new key.
---@return phub.error?
local function limit_error(self, envelope)
  if backpressure.is_from_step(envelope.origin) then return nil end
  if not key_memory.is_full() then return self.pauses and backpressure.early_refusal(self, envelope.body) end
  local err = core.error("busy", "the node has reached max_key_memory, and takes no new idempotency keys")
  err.limit = "max_key_memory"
  return err
end

-- The reply waits for a commit, which shows that no other instance has stored the key.
local function refuse_key(self, caller, err)
  core.server_reply(caller, { outcome = { error = err } })
  save(self)
end

-- The call may have run, so it must not run now. The caller resends it after `busy`.
local function refuse_unknown_key(self, caller, result)
  if result == "unreadable" then
    return core.once_refuse(caller, core.error("busy", "the child's idempotency keys cannot be read at the moment"))
  end
  local message = "this key may have been used before, and the storage has lost the record of that"
  self:log("error", "refuses a repeated call: " .. message)
  return reply_now(self, caller, { outcome = values.failure("storage_damaged", message) })
end

function operations.keyed(self, envelope, caller, needs)
  local key, body, ttl = envelope.key, envelope.body, envelope.ttl
  local result, receipt = keys.find(self, key)
  if receipt then return answer_again(self, envelope, caller, receipt) end
  if result ~= "absent" then return refuse_unknown_key(self, caller, result) end
  if ttl and expiry.drop(caller, ttl) then return nil end
  if self.seal_credit <= 0 and self.clock then keys.seal(self) end -- a repetition has to work without a write
  local refusal = (key_memory.limit or self.pauses) and limit_error(self, envelope)
  if refusal then return refuse_key(self, caller, refusal) end
  if self.ended then
    if asks_for_spec(self, caller, needs) then return nil end
    if ending.refuses(self, needs) then return reply_now(self, caller, { outcome = no_child(self) }) end
  end
  local name = "handle_call"
  if envelope.cast then
    local is_premature = envelope.cast.after and keys.find(self, envelope.cast.after) ~= "found"
    if is_premature then return refuse_key(self, caller, core.error("busy", "an earlier cast has not run yet")) end
    name = "handle_cast"
  end
  local from = { hub = self.hub, child = self.id, key = key, exactly_once = self.exactly_once or nil }
  local message = { callback = name, body = body, from = from, digest = values.digest(body),
    lifetime = keys.lifetime(self, envelope.lifetime, envelope.timeout), origin = envelope.origin,
    owner = envelope.owner }
  return callback.run(self, message, core.once_unpack(body), caller, true)
end

-- Like `keyed`, but a new key runs and stores nothing.
function operations.recall(self, envelope, caller)
  local result, receipt = keys.find(self, envelope.key)
  if receipt then return answer_again(self, envelope, caller, receipt) end
  if result ~= "absent" then return refuse_unknown_key(self, caller, result) end
  reply_now(self, caller, { outcome = values.failure("not_found", "no call has had this key") })
end

function operations.reply(self, envelope, caller)
  inbox.resolve(self, envelope.from, envelope.outcome)
  reply_now(self, caller, true)
end

function operations.succeed(self, envelope, caller)
  local exit, err
  if succession.is_open(self) and envelope.spec.exactly_once then
    exit, err = succession.begin(self, envelope.spec, envelope.metadata)
  end
  if caller and not exit then core.once_answer(caller, { error = err }) end
  return exit
end

operations.delete = repairs.delete
operations.erase = repairs.erase
operations.stage = repairs.stage
operations.compare = repairs.compare

function operations.restore(self, envelope, caller, needs)
  if asks_for_spec(self, caller, needs) then return nil end
  return repairs.restore(self, envelope, caller)
end

-- A callback ends a child whose state is empty, but no callback may come: the sender of a `prepare` that has started the
-- child may have died, or the message that has started it may have been lost with its node.
local function is_vacant(self) return self.saved_by ~= "callback" and not self.ended and ending.is_empty(self) end

local function end_vacant(self)
  local terminate = ending.begin(self, { reason = "normal" })
  self:save(ending.NO_STATE)
  terminate()
end

function operations.tick(self)
  self.tick_at, self.tick_timer, self.ticks = nil, nil, self.ticks + 1
  inbox.tick(self)
  reminders.tick(self)
  if self.ticks >= VACANT_TICKS and not next(self.tickets) and is_vacant(self) then end_vacant(self) end
  if self.dirty_at and core.now() >= flush_time(self) then self:flush() end
end

-- ---- Other messages

local function handle_plain(self, name, value, from, needs, by_id)
  local ttl = from and self.host.ttl_of(value)
  if ttl and expiry.drop(from, ttl) then return nil end
  if asks_for_spec(self, from, needs) then return nil end
  if ending.refuses(self, needs) then
    if needs and not from then self:log("warn", "is being stopped, and drops a message that came with a spec") end
    if from and self:checkpoint() then core.once_refuse(from, no_child(self).error) end
    return nil
  end
  local timer = name == "timer" and value[2] or nil
  local message =
    { callback = timer and "handle_info" or name, body = core.once_pack(value, "message"), from = from, timer = timer }
  if self.pauses then
    if timer and backpressure.postpones(self, timer, value[3]) then return save(self) end
    local refusal = from and backpressure.early_refusal(self, message.body)
    if refusal then return core.once_refuse(from, refusal) end
  end
  if message.body then value = core.once_unpack(message.body) end -- as in a replay, where a list's holes may shift `#`
  if self.clock then keys.note_pause(self) end
  return callback.run(self, message, value, nil, by_id)
end

-- A sweep has many slices, so only the first one packs the state.
local function expire_keys(self)
  local last_use = core.once_last_use(self.pid)
  local is_saved = self.sweep and core.once_has_state()
  keys.expire(self)
  if is_saved then self:save() else save(self) end
  core.once_set_idle(not self.sweep)
  core.once_restore_last_use(self.pid, last_use)
end

local function handle(self, name, value, from, needs, by_id)
  if name == "save" then return save(self) end
  if name == "stop" then return ending.stop(self, value, from) end
  if name ~= "timer" or value[2] ~= core.once_timer then return handle_plain(self, name, value, from, needs, by_id) end
  expire_keys(self)
end

-- ---- The instance

local function load(module, state)
  local self, loaded = instances.unpark(), nil
  if not self then self, loaded = instances.load() end
  if not self then return nil end
  self.module = module
  self.host = hosts.of(module)
  self.state = state
  if loaded and self.exactly_once then self.journal = formats.unreadable_records(loaded) end
  if self.journal then return self end
  keys.resume(self, loaded)
  if succession.take_over(self) then save(self) end
  if self.ended then ending.silence(self) end
  if not loaded then return self end
  if self.exactly_once then
    journal.load(self, loaded)
    if not dry.examiner then outbox.load(self, loaded[instances.CAST]) end
  else -- as with any call to such a child, the reply may have died with the instance
    inbox.resolve_all(self, values.failure("exit", "the callback has run, and its instance has ended before the reply"))
  end
  return self
end

local function examine(self, examiner)
  examiner.loaded(self)
  if self.journal then callback.replay(self) end
  dry.stop(self, "idle")
end

-- The hub puts a save first in the mailbox of an exactly_once child, so a replay comes before any other message.
local function resume(self, name)
  assert(name == "save", "an exactly_once child has got a message before its journal was read")
  if dry.examiner then examine(self, dry.examiner) end
  if self.is_cancelled then cancels.limit_cleanup(self) end
  if self.journal then return callback.replay(self) end
  if self.ended and self.ended.erasure then return erasure.complete(self) end
  if core.once_has_state() then return self.host.state_loaded(self.state) end
  self.saved_by = "init"
  save(self)
end

local function settle(self)
  local ended = self.ended
  if ended and ending.is_needed(self) then records.remove_leftovers(self) end -- or they end with the register
  if next(self.receipts) or next(self.tickets) or is_vacant(self) then
    self:schedule_tick()
    core.once_set_idle(false)
  elseif self.dirty_at then
    self:schedule_tick(flush_time(self))
    core.once_set_idle(false)
  else
    core.once_set_idle(self.outbox.count == 0 and not self.sweep)
  end
  if ended then return ending.exit_if_done(self) end
end

-- What a server answers that has no records, or none of that kind.
local function refuse(envelope, caller)
  if caller then core.once_answer(caller, envelope.op ~= "needs" and { plain = true }) end
end

local function may_handle(value)
  local _, _, kind = core.once_child()
  if kind == "exactly_once" or not values.is_envelope(value) then return true end
  return kind == "durable" and (value.op == "keyed" or value.op == "reply")
end

--- The callback that lua/src/app/handler.c calls. It saves by itself.
---@param name "handle_call"|"handle_cast"|"handle_info"|"timer"|"save"|"stop"
---@param module table
---@param state any
---@param value any  the message, or the reason of a stop
---@param from any  of a call; the cause of a stop
---@param needs boolean
---@param by_id boolean
---@param is_envelope boolean
---@param self? phub.once.instance  of the server, once it has one
---@return any state
---@return table? stopping
function server.dispatch(name, module, state, value, from, needs, by_id, is_envelope, self)
  if not (self and self.exactly_once) and not may_handle(value) then return nil, refuse(value, from) end
  self = self or load(module, state)
  if not self then return nil end
  if not self.ended then self.state = state end
  local exit
  if self.phase == "starting" and self.exactly_once then
    if self.has_lost_field then
      exit = require "phub.app.once.removal".finish(self, resume, name)
    else
      exit = resume(self, name)
    end
  elseif is_envelope then
    exit = operations[value.op](self, value, from, needs)
  else
    exit = handle(self, name, value, from, needs, by_id)
  end
  if exit and values.is_stopping(exit) then return self.state, exit end
  self:rest()
  return self.state, self.exactly_once and settle(self) or nil
end

return server
