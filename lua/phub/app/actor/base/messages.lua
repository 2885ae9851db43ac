-- The messages and replies of actors. Journals, outboxes and keys store them, so their form must stay readable.
local core = require "phub.core"
local errors = require "phub.internal.error"
local once = require "phub.app.once"
local refusal = require "phub.internal.refusal"
local refusal_log = require "phub.internal.refusal_log"
local registry = require "phub.app.actor.base.registry"

local messages = { PING = "phub.ping", DROP_HISTORY = "phub.drop_history", NO_ACTOR = { reason = "no_actor" } }

local MAX_SHOWN = 20 -- items of a message

---@class phub.actor.message  the method's name, followed by its arguments
---@field n integer  the index of the last argument
---@field caller? string
---@field task? string  the id of the sender, if that is a task of the target
---@field origin? phub.once.origin  only where no key or journal sees the message: other origins are in envelopes
---@field ttl? number  likewise: see phub.actor.send_options
---@field needs_actor? true  the message must not create the actor
---@field is_presence? true  a timer of phub.actor.presence calls the method
---@field is_awaited? true  of actor.wait: a reader without a result gives nil
---@field takes_json? true  a reader may answer with the JSON text of its result
---@field [integer] any

---@class phub.actor.reply  the method's result at index 1, or a refusal
---@field reason? any
---@field details? any
---@field is_json? true  the result is such a text
---@field cancelled? true  the target does not list the task that has called

--- Trailing nils are dropped, so that a key or a timer does not depend on them.
---@param method string
---@param ... any
---@return phub.actor.message
function messages.new(method, ...)
  local message = table.pack(method, ...)
  while message[message.n] == nil do message.n = message.n - 1 end
  return message
end

---@param value any
---@return boolean
function messages.is_valid(value)
  return type(value) == "table" and type(value[1]) == "string" and math.type(value.n) == "integer"
end

--- The reply for `false, reason, details`. Any other value than a text or an error is a second result, and is dropped.
---@return phub.actor.reply
---@return any cause
---@return phub.error? err
local function reply_to_false(reason, details)
  if not once.has_rule "false_refusals" then return { false } end
  if errors.is(reason) then return messages.reply(nil, reason) end
  if once.is_caught_error(reason) then return { reason = "failed" }, reason end
  if type(reason) == "string" then return { reason = reason, details = details } end
  return { false }
end

--- The reply for what a method has returned. Of a phub error, only the code is passed on, and of a caught error
--- nothing: users get the reply, and the message may name a database or another service.
---@param ... any
---@return phub.actor.reply
---@return any cause  that error, for the log
---@return phub.error? err  that the method has returned, also if it is a refusal
function messages.reply(...)
  local value, reason, details = ...
  if type(value) == "table" and refusal.is(value) then value, reason = nil, value[1] end
  if value then return { value } end
  if value == false and reason == nil then return { false } end
  if value == false then return reply_to_false(reason, details) end
  if reason == nil then return { select("#", ...) == 0 or nil } end
  if not errors.is(reason) then return { reason = reason, details = details } end
  if reason.code == "refused" then return { reason = reason.reason, details = reason.details }, nil, reason end
  return { reason = reason.code }, reason, reason
end

--- Raises if a gateway waits for the reply and JSON cannot hold it, so that its 500 has changed nothing. After an effect
--- the method has to commit, because an error would suspend the actor.
---@param message phub.actor.message
---@param reply phub.actor.reply
function messages.check_json(message, reply)
  if math.type(reply[1]) == "integer" then return end
  local origin = message.origin or once.sender_origin()
  if not (origin and origin.takes_json) then return end
  local _, err = core.json_encode_public(reply[1] or reply)
  if err and once.may_refuse() then error("the result cannot be written as JSON: " .. err.message, 0) end
end

--- The error for a reply that is a refusal.
---@param def phub.actor.definition
---@param method string
---@param reply phub.actor.reply
---@return phub.error
function messages.refusal(def, method, reply)
  return errors.new("refused", ("%s:%s has refused the call"):format(def.name, method), reply)
end

--- A message as the call that it stands for, such as `deposit(a number)`.
---@param message phub.actor.message
---@param show fun(value: any): string  core.describe for the log
---@return string
function messages.describe(message, show)
  local arguments = {}
  for i = 2, math.min(message.n, MAX_SHOWN) do arguments[i - 1] = show(message[i]) end
  if message.n > MAX_SHOWN then table.insert(arguments, ("and %d more"):format(message.n - MAX_SHOWN)) end
  return ("%s(%s)"):format(message[1], table.concat(arguments, ", "))
end

--- Logs a refusal that nobody receives, or the error behind one.
---@param id string  of the actor
---@param message phub.actor.message
---@param reason any
function messages.log_refusal(id, message, reason)
  refusal_log.add(registry.HUB, id, message[1], messages.describe(message, core.describe), core.text(reason))
end

--- nil for a value that is no actor's reply.
---@param reply any
---@param show fun(value: any): string
---@return string?
function messages.describe_reply(reply, show)
  if type(reply) ~= "table" then return nil end
  if reply.reason ~= nil then
    local reveals = show ~= core.describe -- the log has a reason too
    return "refused with " .. (reveals and show or once.show)(reply.reason)
  end
  local key = next(reply)
  return (key == nil or key == 1 and next(reply, key) == nil) and show(reply[1]) or nil
end

return messages
