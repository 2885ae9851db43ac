-- What a node holds for one run of `phub backup` or `phub restore`. A session that is not used for a minute is closed,
-- since its command has died.
local ask = require "phub.peer.ask"
local core = require "phub.core"

local sessions = {}

local IDLE_MS, POLL_MS = 60000, 1000

---@class phub.backup.source
---@field read fun(self: phub.backup.source): (string|false)?, phub.error?  the next part; false at the end

---@class phub.backup.session
---@field hub string
---@field piece_bytes integer  the longest string that a message may carry
---@field format integer  the newest that the command is prepared to write
---@field uploaded string[]
---@field bodies string[]  of a restore: the pieces of entries with segments that are not staged yet
---@field source? phub.backup.source
---@field failure? phub.error  why there is no source
---@field failed_write? string  which the snapshot lacks
---@field resource? { close: fun(self: any) }
---@field pause? integer  see core/hub/backup.h
---@field users integer  questions that are being answered
---@field used_at number

local open = {} ---@type table<string, phub.backup.session>

---@param id string
function sessions.close(id)
  local session = open[id]
  if not session then return end
  open[id] = nil
  session.bodies = {} -- nobody would discard what a waiting step stages
  if session.pause then core.backup_resume(session.hub, session.pause) end
  if session.resource then session.resource:close() end
end

---@param id string
---@param hub string
---@param piece_bytes integer
---@param format integer
function sessions.open(id, hub, piece_bytes, format)
  local session = { hub = hub, piece_bytes = piece_bytes, format = format, uploaded = {}, bodies = {}, users = 0,
    used_at = core.now() }
  open[id] = session
  core.spawn(function()
    while open[id] == session do
      if session.users == 0 and core.now() - session.used_at > IDLE_MS then sessions.close(id) end
      core.sleep(POLL_MS)
    end
  end)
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

--- For a storage that may have sealed keys, which a file of format 1 must not have.
---@param session phub.backup.session
---@return phub.error?
function sessions.require_format_2(session)
  if session.format == 1 then return core.error("busy", "the storage has just been converted") end
  return nil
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
