-- Errors for mistakes in a callback. A run without the rule raised_mistakes may have acted after the mistake, and its
-- replay has to get as far. So such a run only logs the mistake.
local core = require "phub.core"
local program = require "phub.internal.program"
local rules = require "phub.app.once.replay.rules"

local mistakes = {}

--- Returns only in a run without that rule.
---@param place string?  "FILE:LINE"
---@param format string
---@param ... any
function mistakes.raise(place, format, ...)
  if not rules.apply "raised_mistakes" then return program.warn_once(place, format, ...) end
  error(core.error("invalid_argument", (place and place .. ": " or "") .. format:format(...)), 0)
end

return mistakes
