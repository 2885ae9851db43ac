-- The command's end of a backup or restore. The nodes' end is phub/inspect/backup.
local core = require "phub.core"
local out = require "phub.command.print"

local backup_session = {}

local ANSWER_MS, CLOSE_MS, PROGRESS_MS = 620000, 2000, 1000

---@class phub.backup.remote
---@field link phub.command.link
---@field plan phub.backup.plan
---@field id string
local Remote = {}
Remote.__index = Remote

function Remote:__close() self.link:ask({ "backup", "all", self.plan.nodes, "close", self.id }, CLOSE_MS) end

--- Asks the node that the command is connected to.
---@return any, phub.error?
function Remote:ask(...) return self.link:ask({ "backup", ... }, ANSWER_MS) end

--- Runs a step on the node that has the database.
---@param name string
---@return any, phub.error?
function Remote:step(name) return self:ask("at", self.plan.nodes[1], "step", self.id, name) end

--- The next part of what a node reads. False: there is none.
---@param node string
---@return (string|false)?, phub.error?
function Remote:read(node)
  local pieces = {}
  local has_part, err = self.link:ask({ "backup", "at", node, "read", self.id }, ANSWER_MS, function(list)
    table.move(list, 1, #list, #pieces + 1, pieces)
  end)
  return has_part and table.concat(pieces), err
end

--- Sends bytes to all nodes of the plan.
---@param bytes string
---@param progress fun(bytes: integer)
---@return true?, phub.error?
function Remote:upload(bytes, progress)
  for at = 1, #bytes, self.plan.piece_bytes do
    local piece = bytes:sub(at, at + self.plan.piece_bytes - 1)
    local ok, err = self:ask("all", self.plan.nodes, "step", self.id, "upload", piece)
    if not ok then return nil, err end
    progress(#piece)
  end
  return true
end

--- Opens a session on the nodes that have the hub's data.
---@param link phub.command.link
---@param hub? string
---@return phub.backup.remote?, phub.error?
function backup_session.open(link, hub)
  local plan, err = link:ask { "backup", "plan", hub }
  if not plan then return nil, err end
  local remote = setmetatable({ link = link, plan = plan, id = core.random_bytes(16) }, Remote)
  local ok, problem = remote:ask("all", plan.nodes, "open", remote.id, plan.hub, plan.piece_bytes)
  return ok and remote, problem
end

---@param bytes integer
---@return string
function backup_session.size(bytes)
  return bytes < 1e6 and ("%d KB"):format(math.ceil(bytes / 1e3)) or ("%.1f MB"):format(bytes / 1e6)
end

--- Shows a line now, and the bytes that were counted once a second.
---@param activity string
---@return fun(bytes: integer)  counts more bytes
function backup_session.progress(activity)
  local total, due = 0, core.now() + PROGRESS_MS
  io.stderr:write(out.plain(activity), "\n")
  return function(bytes)
    total = total + bytes
    if core.now() < due then return end
    due = core.now() + PROGRESS_MS
    io.stderr:write(("%s: %s\n"):format(out.plain(activity), backup_session.size(total)))
  end
end

return backup_session
