-- Lets `assert(self:charge(n))` raise a refusal, as `assert(Wallet(name):charge(n))` does. The results of a helper stay
-- plain Lua values, so `assert` raises only the reason. The instance therefore remembers its helpers' latest refusal.
local context = require "phub.app.actor.base.context"
local core = require "phub.core"
local errors = require "phub.internal.error"
local messages = require "phub.app.actor.base.messages"

local helpers = {}

local function remember(method, ...)
  local value, reason = ...
  local instance = not value and reason ~= nil and not errors.is(reason) and (context.current() or context.reader())
  if not instance then return ... end
  local reply, caught_error = messages.reply(...)
  if reply.reason ~= nil and not caught_error then instance.refusal = messages.refusal(instance.def, method, reply) end
  return ...
end

--- The function that `self:method(...)` calls.
---@param method string
---@param fn function
---@return function
function helpers.wrap(method, fn)
  return function(...) return remember(method, fn(...)) end
end

--- The refusal that a raised value stands for, if any. Lua puts the line in front of a string.
---@param instance phub.actor.instance|phub.actor.reader
---@param raised any
---@return phub.error?
function helpers.refusal_of(instance, raised)
  local reason = instance.refusal and instance.refusal.reason
  if reason == nil then return nil end
  local is_same = raised == reason or type(raised) == "string" and raised:match ":%d+: (.*)" == reason
  return is_same and core.copy(instance.refusal) or nil
end

return helpers
