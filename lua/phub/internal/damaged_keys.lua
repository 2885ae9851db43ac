-- The children in a database whose sealed idempotency keys a call or a backup has found damaged.
-- Directories verify their segments, and report losses, by themselves.
local core = require "phub.core"

local damaged_keys = {}

local KEPT_MS = 25 * 3600 * 1000 -- until the next daily backup

---@type table<string, table<string, number>>  the wall time of each finding, by hub and child
local findings = {}

---@param hub string
---@param id string
function damaged_keys.add(hub, id)
  if not core.hub_database(hub) then return end
  findings[hub] = findings[hub] or {}
  findings[hub][id] = core.wall()
end

--- Drops the findings that a complete backup disproves.
---@param hub string
---@param time integer  of the backup's instant, in seconds
function damaged_keys.clear(hub, time)
  local times = findings[hub] or {}
  for id, found in pairs(times) do
    if found // 1000 <= time then times[id] = nil end
  end
end

---@param hub string
---@return string[]  sorted
function damaged_keys.children(hub)
  local ids = {}
  local times = findings[hub] or {}
  for id, found in pairs(times) do
    if core.wall() < found + KEPT_MS then table.insert(ids, id) else times[id] = nil end
  end
  table.sort(ids)
  return ids
end

return damaged_keys
