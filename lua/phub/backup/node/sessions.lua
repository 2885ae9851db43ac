-- What a node holds for one run of `phub backup` or `phub restore`. A session that is not used for a minute is closed,
-- since its command has died.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local monitors = require "phub.peer.monitors"

local sessions = {}

local IDLE_MS, POLL_MS, ANSWER_MS = 60000, 1000, 2000
local COORDINATED_IDLE_MS = 300000 -- longer than two steps of a restore on other nodes

---@class phub.backup.source
---@field read fun(self: phub.backup.source): (string|false)?, phub.error?  the next part; false at the end

---@class phub.backup.session
---@field hub string
---@field piece_bytes integer  the longest string that a message may carry
---@field uploaded string[]
---@field bodies string[]  of a restore: the pieces of entries with segments that are not staged yet
---@field source? phub.backup.source
---@field failure? phub.error  why there is no source
---@field failed_write? string  which the snapshot lacks
---@field resource? { close: fun(self: any) }
---@field pause? integer  see core/hub/host/backup.h
---@field coordinator? string  the node that is finishing a restore, which needs the command no longer
---@field has_mark? boolean  of a restore that is under way on this node
---@field is_released? boolean  its command or its coordinator has gone
---@field users integer  questions that are being answered
---@field used_at number

local IS_COORDINATED = "restore_is_coordinated"

local open = {} ---@type table<string, phub.backup.session>
local coordinated = {} ---@type table<string, true>  the ids of the restores that this node is carrying out

---@param id string
local function close(id)
  local session = open[id]
  open[id] = nil
  session.bodies = {} -- nobody would discard what a waiting step stages
  if session.has_mark then core.restore_end_load(session.hub, "failed") end
  if session.pause then core.backup_resume(session.hub, session.pause) end
  if session.resource then session.resource:close() end
end

--- The command has ended. A session with a coordinator stays open until that node is done.
---@param id string
function sessions.release(id)
  local session = open[id]
  if not session then return end
  session.is_released = true
  if not session.coordinator then close(id) end
end

---@param session phub.backup.session
---@return boolean
local function is_over(session)
  if session.users > 0 then return false end
  local idle_ms = core.now() - session.used_at
  if session.coordinator then return idle_ms > COORDINATED_IDLE_MS end
  return session.is_released or idle_ms > IDLE_MS
end

ask.handle(IS_COORDINATED, function(_, id) return coordinated[id] ~= nil end)

--- Counts the session as coordinated by this node until the result is closed.
---@param id string
---@return table
function sessions.coordinate(id)
  coordinated[id] = true
  return setmetatable({}, { __close = function() coordinated[id] = nil end })
end

--- A node that was frozen misses the last step of a restore, and sees no node go down. So an idle session asks.
---@param id string
---@param session phub.backup.session
---@return boolean
local function has_coordinator_ended(id, session)
  local node = session.coordinator
  if not node or session.users > 0 or core.now() - session.used_at < POLL_MS then return false end
  return ask.some({ node }, { IS_COORDINATED, id }, ANSWER_MS)[node] == false
end

---@param id string
---@param session phub.backup.session
local function watch(id, session)
  local function lose_coordinator()
    session.coordinator = nil
    session.is_released = true
  end
  local monitor = monitors.add(function(event, node)
    if event == "nodedown" and node == session.coordinator then lose_coordinator() end
  end)
  while open[id] == session do
    if has_coordinator_ended(id, session) and session.coordinator then lose_coordinator() end
    if open[id] == session and is_over(session) then close(id) end
    core.sleep(POLL_MS)
  end
  monitors.remove(monitor)
end

---@param id string
---@param hub string
---@param piece_bytes integer
function sessions.open(id, hub, piece_bytes)
  local session = { hub = hub, piece_bytes = piece_bytes, uploaded = {}, bodies = {}, users = 0,
    used_at = core.now() }
  open[id] = session
  core.spawn(function() watch(id, session) end)
end

--- Calls fn(session, ...).
---@param id string
---@param fn fun(session: phub.backup.session, ...): any, phub.error?
---@return any, phub.error?
function sessions.use(id, fn, ...)
  local session = open[id]
  if not session then return nil, core.error("timeout", "the node has restarted, or has waited too long") end
  session.users = session.users + 1
  local _ <close> = setmetatable({}, { __close = function()
    session.users, session.used_at = session.users - 1, core.now()
  end })
  return fn(session, ...)
end

---@param session phub.backup.session
---@return string  all that was uploaded since the last call
function sessions.take_upload(session)
  local bytes = table.concat(session.uploaded)
  session.uploaded = {}
  return bytes
end

--- Puts the question "backup" to these nodes at once. The error is that of one node, with its name.
---@param nodes string[]
---@param ms number
---@return true?, phub.error?
function sessions.ask_all(nodes, ms, ...)
  local _, failed = ask.some(nodes, { "backup", ... }, ms)
  local node, err = next(failed)
  if not node or not err then return true end
  return nil, core.error(err.code, ("%s: %s"):format(node, err.message))
end

return sessions
