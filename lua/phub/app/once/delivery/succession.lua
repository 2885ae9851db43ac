-- A message with a spec finds a child that was stopped, and that stays only for its outbox and receipts. The next child of
-- that id then starts at once and inherits both, which completes the stop.
--
-- Messages do not carry their spec. So a call is refused with `err.needs_spec`, sends the spec and is repeated. A cast cannot
-- be refused, and lua/src/hubs/messages.c sends the spec ahead of it.
local core = require "phub.app.core"
local instances = require "phub.app.once.base.instance"
local keys = require "phub.app.once.delivery.keys"
local lives = require "phub.app.once.base.lives"
local values = require "phub.app.once.base.values"

local succession = {}

-- ---- The caller

--- Continues a call that a stopped child has refused.
---@param call function  hub:call itself
---@param hub phub.hub_or_id
---@param spec phub.hub_child_spec
---@param message any
---@param options? number|phub.message_options
---@param ms number  what is left of the timeout
---@param refusal phub.error
---@return any
---@return phub.error?
function succession.call(call, hub, spec, message, options, ms, refusal)
  if not spec.exactly_once then return nil, refusal end
  local deadline, metadata = core.now() + ms, type(options) == "table" and options.metadata or nil
  local answer, err = call(hub, spec.id, values.envelope { op = "succeed", spec = spec, metadata = metadata }, ms)
  if answer and answer.error then return nil, answer.error end
  if err and (err.code == "not_serialisable" or err.code == "too_large") then return nil, err end
  return call(hub, spec, message, { timeout = math.max(deadline - core.now(), 0), metadata = metadata })
end

-- ---- The stopped child

--- True if the child was stopped, so that it can have a successor.
---@param self phub.once.instance
---@return boolean
function succession.is_open(self)
  return self.ended ~= nil and self.ended.stopped == true
end

--- Ends the child in favour of one with this spec. Returns the result of gen_server.stopping, or nil and an error.
---@param self phub.once.instance
---@param spec phub.hub_child_spec
---@param metadata? phub.metadata
---@return table?
---@return phub.error?
function succession.begin(self, spec, metadata)
  local ended = assert(self.ended)
  local hash, err = core.once_set_successor(self.hub, spec, { metadata = metadata })
  if not hash then return nil, err end
  ended.successor = { spec = hash, after = ended.cause and (core.once_start()) }
  self:put(instances.ENDED, ended)
  if self:checkpoint() then core.once_announce_end(ended.cause) end
  return core.stopping(ended.reason)
end

-- ---- The next child

--- Drops the end and the keys if they belong to the previous child. The caller then has to save the state from `init`.
--- After a crash the stopped child may run once more instead of its successor, and stays ended.
---@param self phub.once.instance
---@return boolean
function succession.take_over(self)
  local successor = self.ended and self.ended.successor
  if not successor then return false end
  local start, spec = core.once_start()
  if successor.spec ~= spec or successor.after == start then return false end
  self.ended = nil
  self:put(instances.ENDED, nil)
  lives.begin(self)
  keys.expire_all(self)
  return true
end

return succession
