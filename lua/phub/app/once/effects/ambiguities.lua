-- Refuses code that can be read in two ways, but only where the error suspends nobody. Elsewhere such code is logged.
local backpressure = require "phub.app.once.delivery.backpressure"
local core = require "phub.core"
local journal = require "phub.app.once.replay.journal"
local program = require "phub.internal.program"

local ambiguities = {}

-- A failed call is an effect of the callback or step that has made it, so the error would suspend such a caller.
---@param self phub.once.instance
---@param run phub.once.run
---@return boolean
local function is_error_harmless(self, run)
  local has_outside_caller = run.message.callback == "handle_call" and backpressure.is_from_outside(run.message)
  return has_outside_caller and run.phase == "executing" and not journal.has_effect(self)
end

--- Only for a callback. The error stays if the callback catches it. So no effect follows it, and a replay that only
--- logs, because its journal has an effect, cannot differ from the first attempt.
---@param place string  "FILE:LINE"
---@param format string
---@param ... any
function ambiguities.refuse(place, format, ...)
  local self = core.once_instance(core.self())
  local run = self.run
  local raises = run.rules.refused_ambiguities and is_error_harmless(self, run)
  if not raises then return program.warn_once(place, format, ...) end
  run:enter("diverged", place .. ": " .. format:format(...))
  error(run.divergence, 0)
end

return ambiguities
