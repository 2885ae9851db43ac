-- The outcome of an `allow` that cannot decide.
local core = require "phub.core"
local failure = require "phub.app.gateway.base.failure"

local undecided = {}

local MESSAGE = "access cannot be checked at the moment, and this attempt did not run"
local WARNING_MS = 10000

local warned_at = {} ---@type table<phub.actor.definition, number>

---@param def phub.actor.definition
---@param cause any
local function log(def, cause)
  if core.now() < (warned_at[def] or -math.huge) + WARNING_MS then return end -- an outage fails every check
  warned_at[def] = core.now()
  core.log("warn", ("gateway: allow of %s cannot decide: %s"):format(def.name, core.text(cause)))
end

---@param def phub.actor.definition
---@param cause phub.error
---@return phub.gateway.failure
function undecided.because_of(def, cause)
  log(def, cause)
  return failure.new(503, cause.code, MESSAGE, cause)
end

---@param def phub.actor.definition
---@return phub.gateway.failure
function undecided.overdue(def)
  log(def, "it has not returned in time")
  return failure.new(503, "timeout", MESSAGE)
end

return undecided
