-- The end of an exactly_once child. Its state ends at once. Its process stays until the outbox is empty and no receipt
-- is needed, and a message with a spec gives it a new state meanwhile.
local attempts = require "phub.internal.attempts"
local cancels = require "phub.app.once.delivery.cancels"
local core = require "phub.app.core"
local inbox = require "phub.app.once.delivery.inbox"
local instances = require "phub.app.once.base.instance"
local keys = require "phub.app.once.delivery.keys"
local lives = require "phub.app.once.base.lives"
local outbox = require "phub.app.once.delivery.outbox"
local records = require "phub.app.once.base.records"
local values = require "phub.app.once.base.values"

local ending = {}

---@class phub.once.ended
---@field reason any
---@field stopped? true  on request: the keys are given up, and a message with a spec starts the next child
---@field erasure? phub.once.erasure  while one is incomplete
---@field cause? integer  of the stop_child that has asked
---@field successor? { spec: integer, after?: integer }  the hash of the next child's spec, and the start that has to end first

ending.NO_STATE = values.pack(nil, "state")

--- True if the host says that its state holds nothing, so that the child need not exist.
---@param self phub.once.instance
---@return boolean
function ending.is_empty(self) return self.host.is_empty(self.state) end

--- True while the process of an ended child has to stay. A queue exists until its last cast has been sent.
---@param self phub.once.instance
---@return boolean
function ending.is_needed(self)
  return next(self.queues) ~= nil or next(self.receipts) ~= nil or self.clock ~= nil and not self.ended.stopped
end

--- Removes timers and subscriptions, also those that `init` has just made.
---@param self phub.once.instance
function ending.silence(self)
  core.once_set_ended(true)
  self.state = {}
end

local function send_erasure_notice(self)
  local target, message = self.host.erasure_notice(self.id)
  if not target then return end
  local body = values.pack(message, "message")
  outbox.add_cast(self, { kind = "cast", id = values.new_id(), hub = self.hub, to = target, body = body })
end

-- The host names the children that exist only for this state, such as the tasks of an actor.
local function cancel_dependants(self, erases)
  if erases then
    for _, id in ipairs(cancels.unsent(self)) do outbox.add_cast(self, cancels.new(self.hub, id, true)) end
    send_erasure_notice(self)
  end
  if not core.once_saved_record(self.pid, records.INCARNATION) then return end
  for _, id in ipairs(self.host.dependants()) do outbox.add_cast(self, cancels.new(self.hub, id, erases)) end
end

ending.cancel_dependants = cancel_dependants

--- Ends the state, atomically with the next save, which has to write NO_STATE. Returns a function for after that save.
---@param self phub.once.instance
---@param ended phub.once.ended
---@return function
function ending.begin(self, ended)
  local state, terminate = self.state, not self.ended and self.module.terminate
  cancel_dependants(self, ended.erasure ~= nil)
  if ended.erasure and self.clock then keys.expect_digests(self) end
  if self.is_cancelled then self:put(instances.CANCELLED, nil) end
  self.ended, self.is_cancelled = ended, nil
  self:put(instances.ENDED, ended)
  records.begin_removal(self)
  if self.salt then self:put(instances.SALT, nil) end
  self.salt = nil
  inbox.resolve_all(self, values.unanswered(ended.reason))
  ending.silence(self)
  if not ending.is_needed(self) then core.once_announce_end(ended.cause) end
  return function()
    self.host.state_ended(self.state)
    if attempts.state_ended then self:send_held(function() return attempts.state_ended(self.hub, self.id) end) end
    if not terminate then return end
    local ok, err = pcall(terminate, state, ended.reason)
    if not ok then self:log("error", "has failed in terminate: " .. core.text(err)) end
  end
end

--- True if a message finds no state, and does not bring one about.
---@param self phub.once.instance
---@param needs boolean  the message was sent with a spec
---@return boolean
function ending.refuses(self, needs) return self.ended ~= nil and (not needs or self.ended.stopped == true) end

--- Gives an ended child a new state. The state is saved at once, because a replay needs the same one.
---@param self phub.once.instance
function ending.revive(self)
  local state, reason = self.module.init(core.once_args())
  if state == nil or values.is_stopping(state) then error("init has refused the start: " .. core.text(reason), 0) end
  core.once_set_ended(false) -- only now: what `init` has begun must not keep the child awake
  self.state = state
  local packed = self:pack_state()
  self.ended = nil
  self:put(instances.ENDED, nil)
  lives.begin(self)
  self:save(packed)
end

--- What a callback returns if the process can exit now.
---@param self phub.once.instance
---@return table?
function ending.exit_if_done(self)
  if not self.ended or ending.is_needed(self) then return nil end
  core.once_announce_end(self.ended.cause)
  return core.stopping(self.ended.reason)
end

--- Handles stop_child or gen_server.stop.
---@param self phub.once.instance
---@param reason any
---@param cause? integer
---@return table?
function ending.stop(self, reason, cause)
  if not cause and not self.ended and core.once_restarts(reason) then return core.stopping(reason) end
  local terminate =
    ending.begin(self, { reason = reason, stopped = true, cause = self.ended and self.ended.cause or cause })
  self:save(ending.NO_STATE)
  terminate()
end

return ending
