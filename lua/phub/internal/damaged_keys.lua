-- The children in a database whose sealed idempotency keys a call or a backup has found damaged.
-- Directories verify their segments, and report losses, by themselves.
local core = require "phub.core"

local damaged_keys = {}

local KEPT_MS = 25 * 3600 * 1000 -- until the next daily backup

---@type table<string, table<string, number>>  when each finding expires, by hub and child
local findings = {}

---@param hub string
---@param id string
function damaged_keys.add(hub, id)
  if not core.hub_database(hub) then return end
  findings[hub] = findings[hub] or {}
  findings[hub][id] = core.now() + KEPT_MS
end

---@param hub string
function damaged_keys.clear(hub) findings[hub] = nil end

---@param hub string
---@return string[]  sorted
function damaged_keys.children(hub)
  local ids = {}
  local expiries = findings[hub] or {}
  for id, expires in pairs(expiries) do
    if core.now() < expires then table.insert(ids, id) else expiries[id] = nil end
  end
  table.sort(ids)
  return ids
end

return damaged_keys
