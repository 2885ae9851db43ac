-- Errors for mistakes in a callback that 0.9.0 lets pass. A run that follows the rules of that release may have acted
-- after the mistake, and its replay has to get as far. So such a run only logs the mistake.
local core = require "phub.core"
local program = require "phub.internal.program"
local release = require "phub.internal.release"
local rules = require "phub.app.once.replay.rules"

local mistakes = {}

--- Returns only in a run that follows the rules of 0.9.0.
---@param place string?  "FILE:LINE"
---@param format string
---@param ... any
function mistakes.raise(place, format, ...)
  if not rules.apply(release.V0_10) then return program.warn_once(place, format, ...) end
  error(core.error("invalid_argument", (place and place .. ": " or "") .. format:format(...)), 0)
end

return mistakes
