-- Kills the process in which `allow`, a reader, a view, a list's query or a socket's callback outlasts its time.
--
-- These functions run in the process of their request, since a process of its own would add 7 % to the cost of a user's
-- call. The owner of a killed process answers for it, in a <close> variable that finds `overdue` in the asker.
local core = require "phub.core"

local watchdog = {}

local POLL_MS = 50

---@class phub.gateway.asker
---@field user? phub.gateway.user  nil for a backend
---@field overdue? phub.gateway.failure  the answer, once the watchdog has killed the asker's process

---@class phub.gateway.time_limit
---@field asker? phub.gateway.asker
---@field deadline number
---@field report? fun(def: phub.actor.definition): phub.gateway.failure
---@field def? phub.actor.definition

local limits = {} ---@type table<phub.pid, phub.gateway.time_limit>
local is_running = false

local RUNNING = setmetatable({}, { __close = function() is_running = false end })

local function kill_overdue()
  local now, late = core.now(), {}
  for pid, limit in next, limits do
    if not core.alive(pid) then
      limits[pid] = nil
    elseif limit.deadline <= now then
      limits[pid] = nil
      if limit.asker then limit.asker.overdue = limit.report(limit.def) end
      table.insert(late, pid)
    end
  end
  for _, pid in ipairs(late) do core.kill(pid, "kill") end
end

local function watch()
  local _ <close> = RUNNING
  repeat
    core.sleep(POLL_MS)
    kill_overdue()
  until not next(limits)
end

--- Has the calling process killed at the deadline, unless `end_limit` comes first.
---@param asker? phub.gateway.asker  nil: nobody needs an answer
---@param deadline number  by core.now
---@param report? fun(def: phub.actor.definition): phub.gateway.failure  logs the kill, and returns the answer
---@param def? phub.actor.definition
---@return phub.pid
function watchdog.begin_limit(asker, deadline, report, def)
  local pid = core.self()
  limits[pid] = { asker = asker, deadline = deadline, report = report, def = def }
  if not is_running then is_running = core.spawn(watch) ~= nil end
  return pid
end

---@param pid phub.pid
function watchdog.end_limit(pid) limits[pid] = nil end

return watchdog
