-- By when a running archiver has promised its next point.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local stamps = require "phub.backup.node.stamps"

local deadline = {}

local ANSWER_MS = 7000

---@param hub string|false  false: all
---@param time integer  in seconds since 1970; 0: no point is expected
---@param keeps_earlier? boolean  so that an archiver that keeps restarting without a point is late too
---@return true?, phub.error?
function deadline.set_here(hub, time, keeps_earlier)
  for _, running in ipairs(core.hubs()) do
    local id = running.hub_id
    local known = id == (hub or id) and stamps.next_point:read(id)
    if known and known ~= time and not (keeps_earlier and known > 0) then
      local ok, err = stamps.next_point:write(id, time, true)
      if not ok then return nil, err end
    end
  end
  return true
end

--- The same on all reachable nodes.
---@return true?, phub.error?
function deadline.set(...)
  local _, errors = ask.all({ "expect_point_here", ... }, ANSWER_MS)
  local node, err = next(errors)
  if err then return nil, core.error(err.code, ("%s: %s"):format(node, err.message)) end
  return true
end

--- The deadlines that have passed, by hub. The first call may wait for a database.
---@return table<string, integer>
function deadline.missed()
  local missed = {}
  for _, hub in ipairs(core.hubs()) do
    local time = not core.storage_error(hub) and stamps.next_point:read(hub.hub_id) or 0
    if time > 0 and core.wall() > time * 1000 then missed[hub.hub_id] = time end
  end
  return missed
end

return deadline
