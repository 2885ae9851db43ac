-- The origin of a message: who has sent it, and in which trace.
--
-- An origin travels beside the body, in envelopes and outbox records, and is saved with the journal's message. So it is
-- no part of a key's digest or of a replay's comparison.
local async = require "phub.internal.async"
local contexts = require "phub.app.once.base.context"
local core = require "phub.core"

local origins = {}

---@class phub.once.origin  never changed once it is in use
---@field kind? string  absent if the sender is the child that the envelope names, or the program
---@field name? string
---@field trace? phub.trace.context
---@field takes_json? true  the sender writes the reply as JSON
---@field answers? table  of a task to its owner or its map: see lua/phub/app/actor/tasks/answers.lua

--- What `enter` has given the calling process.
---@return phub.once.origin?
function origins.entered()
  local context = contexts.current()
  return context and context.origin
end

--- Gives the messages of the calling process this sender, until the result is closed. Not for callbacks.
---@param kind? string
---@param name? string
---@param trace? phub.trace.context  by default the process keeps its trace
---@param guard? function  see phub.once.context
---@return phub.once.context
function origins.enter(kind, name, trace, guard)
  local former = origins.entered()
  local origin = { kind = kind, name = name, trace = trace or former and former.trace }
  return contexts.enter { kind = "sender", origin = origin, guard = guard }
end

--- The origin of a callback's message where no envelope names the child.
---@param id string
---@param origin? phub.once.origin  of the callback's run
---@return phub.once.origin
function origins.from_child(id, origin)
  return origin and origin.kind and origin or { kind = "actor", name = id, trace = origin and origin.trace }
end

--- The origin of a call that the calling code sends itself, as a step does, and not through an outbox.
---@return phub.once.origin?
function origins.current()
  local self = core.once_is_intercepted() and core.once_instance(core.self())
  if not (self and self.run) then return origins.entered() end
  return origins.from_child(self.id, self.run.origin)
end

--- The origin in the envelope of the running callback's message.
---@return phub.once.origin?
function origins.of_message()
  local self = core.once_instance(core.self())
  return self and self.run and self.run.message.origin
end

-- The function of a future.async sends its messages as its caller does. An origin's other fields are for one message.
async.set_inheritance(function(caller)
  local context = contexts.current(caller)
  local origin = (context or core.once_is_intercepted()) and origins.current()
  if not origin then return nil end
  origin = { kind = origin.kind, name = origin.name, trace = origin.trace }
  return { kind = "sender", origin = origin, guard = context and context.guard }
end, contexts.enter)

--- The span in which the calling code runs, or in which its callback has just failed.
---@return phub.trace.context?
function origins.trace()
  local self = core.once_instance(core.self())
  local origin = self and (self.run and self.run.origin or self.failed_origin)
  origin = origin or origins.entered()
  return origin and origin.trace
end

return origins
