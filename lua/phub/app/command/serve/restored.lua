-- Under --dev, a restored storage is a copy whose timers and tasks must not act for the original.
--
-- A restore may also fill a node that is running, so each request asks again.
local background = require "phub.internal.background"
local core = require "phub.core"
local future = require "phub.future"

local QUERY_MS = 5000

local last_answers = {} ---@type table<string, boolean>  of PostgreSQL, by hub

---@param hub_id string
---@return boolean?  nil if the database has never answered
local function ask_database(hub_id)
  if last_answers[hub_id] then return true end
  local done = future.new()
  background(function()
    local answer, err = require "phub.app.find.postgres".is_restored(hub_id, core.now() + QUERY_MS)
    if not err then last_answers[hub_id] = answer end
    done:resolve(true)
  end, true)
  done:await()
  return last_answers[hub_id]
end

--- Why only the named hosts and databases are reachable; nil if all are. May wait.
---@return string?
return function()
  for _, hub in ipairs(core.hubs()) do
    local is_restored = core.is_from_backup(hub)
    if core.find_database(hub.hub_id) then is_restored = ask_database(hub.hub_id) end
    if is_restored then return "--dev serves a restored storage" end
    if is_restored == nil then return "--dev cannot find out whether its storage is restored" end
  end
end
