-- The origin of a message: who has sent it, and in which trace.
--
-- An origin travels beside the body, in envelopes and outbox records, and is saved with the journal's message. So it is
-- no part of a key's digest or of a replay's comparison.
local core = require "phub.core"

local origins = {}

---@class phub.once.origin  never changed once it is in use
---@field kind? string  absent if the sender is the child that the envelope names, or the program
---@field name? string
---@field trace? phub.trace.context

local of_process = {} ---@type table<phub.pid, phub.once.origin>

local Scope = { __close = function(self) of_process[self.pid] = self.former end }

--- Gives the messages of the calling process this sender, until the result is closed. Not for callbacks.
---@param kind? string
---@param name? string
---@param trace? phub.trace.context  by default the process keeps its trace
---@return table
function origins.enter(kind, name, trace)
  local pid = core.self()
  local former = of_process[pid]
  local scope = setmetatable({ pid = pid, former = former }, Scope)
  of_process[pid] = { kind = kind, name = name, trace = trace or former and former.trace }
  return scope
end

--- What `enter` has given the calling process.
---@return phub.once.origin?
function origins.entered() return core.unordered_next(of_process) and of_process[core.self()] end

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

--- The span in which the calling code runs.
---@return phub.trace.context?
function origins.trace()
  local self = core.once_instance(core.self())
  local origin = self and self.run and self.run.origin or origins.entered()
  return origin and origin.trace
end

--- Has the further messages of the running callback continue this trace.
---@param trace? phub.trace.context
function origins.set_trace(trace) core.once_instance(core.self()).run.origin = trace and { trace = trace } end

--- Gives the further messages of the running callback this sender.
---@param kind string
---@param name string
function origins.set_sender(kind, name)
  local run = core.once_instance(core.self()).run
  run.origin = { kind = kind, name = name, trace = run.origin and run.origin.trace }
end

return origins
