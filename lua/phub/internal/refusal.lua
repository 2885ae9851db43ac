-- The results of gen_server.refusing: replies that the caller gets as `nil, err`.
local errors = require "phub.internal.error"

local refusal = {}

---@class phub.refusal
---@field [1] phub.error  for the caller

-- lua/src/process/reply.c knows the name. The function keeps a refusal from being sent or saved as a plain table.
local Refusal = { __name = "phub.gen_server.refusing" }

function Refusal:__tostring() return "gen_server.refusing: " .. tostring(self[1]) end

-- These fields of an error describe the call that has failed, and would be false of the call that is refused.
local IS_ABOUT_ITS_CALL = { waiting = true, rolled_back = true, suspended = true, limit = true, needs_spec = true }

--- A reply that gives the caller exactly this error.
---@param err phub.error
---@return phub.refusal
function refusal.of(err) return setmetatable({ err }, Refusal) end

---@param err phub.error
---@return phub.error
local function forwarded(err)
  local copy = errors.new(tostring(err.code), tostring(err.message))
  for key, value in pairs(err) do
    if not IS_ABOUT_ITS_CALL[key] then copy[key] = value end
  end
  copy.forwarded = true
  return copy
end

---@param reason any  not nil
---@param details? any
---@return phub.refusal
function refusal.new(reason, details)
  if reason == nil then error("bad argument #1 to 'refusing' (a reason expected, got nil)", 2) end
  if errors.is(reason) then return refusal.of(forwarded(reason)) end
  return refusal.of(errors.new("refused", "the server has refused the call", { reason = reason, details = details }))
end

---@param value any
---@return boolean
function refusal.is(value) return rawequal(getmetatable(value), Refusal) end

return refusal
