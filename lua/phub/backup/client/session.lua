-- The command's end of a backup or restore. The nodes' end is phub/backup/node.
local core = require "phub.core"
local notices = require "phub.backup.notices"
local window = require "phub.backup.client.window"

local backup_session = {}

local ANSWER_MS, CLOSE_MS, PROGRESS_MS = 620000, 2000, 1000
local KEEP_ALIVE_MS = 10000
local ROUND_TRIP_SAMPLES = 4
local LARGE_BYTES = 1 << 20
local FILE_FORMAT = 2 -- nodes of 0.10.0 refuse a backup unless the command names it

---@class phub.backup.remote
---@field link phub.command.link
---@field plan phub.backup.plan
---@field id string
---@field has_slow_disk? boolean  a node has not flushed within the pause
---@field is_closed? boolean
---@field round_trip_ms number  to the farthest node of the plan
---@field upload_window phub.backup.window
local Remote = {}
Remote.__index = Remote

function Remote:__close()
  if self.is_closed then return end
  self.is_closed = true
  self.link:ask({ "backup", "all", self.plan.nodes, "close", self.id }, CLOSE_MS)
end

--- Asks the node that the command is connected to.
---@return any, phub.error?
function Remote:ask(...) return self.link:ask({ "backup", ... }, ANSWER_MS) end

--- Opens the session on all nodes of the plan. It can be repeated until the first step.
---@return true?, phub.error?
function Remote:open()
  local plan = self.plan
  local began = core.now()
  local ok, err = self:ask("all", plan.nodes, "open", self.id, plan.hub, plan.piece_bytes, FILE_FORMAT)
  self.round_trip_ms = core.now() - began
  if ok then self:sample_round_trips() end
  self.upload_window = self:new_window()
  return ok, err
end

--- A busy machine delays single answers, which would make a near node seem far. So the least of a few counts.
function Remote:sample_round_trips()
  for _ = 1, ROUND_TRIP_SAMPLES do
    local began = core.now()
    if not self:ask("all", self.plan.nodes, "step", self.id, "upload", "") then return end
    self.round_trip_ms = math.min(self.round_trip_ms, core.now() - began)
  end
end

---@return phub.backup.window
function Remote:new_window() return window.new(self.round_trip_ms, self.plan.window_bytes or self.plan.piece_bytes) end

--- Runs a step on the node that has the database.
---@param name string
---@return any, phub.error?
function Remote:step(name, ...)
  local node = self.plan.nodes[1]
  local result, err = self:ask("at", node, "step", self.id, name, ...)
  return result, err and backup_session.error_at(node, err)
end

--- Keeps the sessions open on nodes that wait for their turn. Every release counts an empty upload as a use.
function Remote:keep_alive()
  core.sleep(KEEP_ALIVE_MS)
  while not self.is_closed do
    self.link:ask({ "backup", "all", self.plan.nodes, "step", self.id, "upload", "" }, CLOSE_MS)
    core.sleep(KEEP_ALIVE_MS)
  end
end

--- The next parts of what a node reads, joined. False: there are none.
---@param node string
---@param wanted? integer  bytes; by default one part
---@return (string|false)?, phub.error?
function Remote:read(node, wanted)
  local pieces = {}
  local has_part, err = self.link:ask({ "backup", "at", node, "read", self.id, wanted }, ANSWER_MS, function(list)
    table.move(list, 1, #list, #pieces + 1, pieces)
  end)
  return has_part and table.concat(pieces), err
end

--- Passes all that a node reads to `sink`.
---@param node string
---@param sink fun(part: string): any, phub.error?
---@return true?, phub.error?
function Remote:download(node, sink)
  local progress = backup_session.progress("reading from " .. node)
  local reads = self:new_window() -- each node has its own link
  while true do
    local began = core.now()
    local part, err = self:read(node, reads.bytes)
    if err then return nil, err end
    if not part then return true end
    reads:record(#part, core.now() - began)
    local ok, problem = sink(part)
    if not ok then return nil, problem end
    progress(#part)
  end
end

--- Sends bytes to all nodes of the plan.
---@param bytes string
---@param step? "upload_bodies"
---@return true?, phub.error?
function Remote:upload(bytes, step)
  local sent = 0
  while sent < #bytes do
    local piece = bytes:sub(sent + 1, sent + self.upload_window.bytes)
    local began = core.now()
    local ok, err = self:ask("all", self.plan.nodes, "step", self.id, step or "upload", piece)
    if not ok then return nil, err end
    self.upload_window:record(#piece, core.now() - began)
    sent = sent + #piece
  end
  return true
end

--- Collects strings for uploads, so that few round trips are needed.
---@param send fun(strings: string[]): true?, phub.error?  gets as many as fit the window, and at least one
---@return fun(bytes: string?): true?, phub.error?  adds a string; nil sends the rest
function Remote:collect(send)
  local strings, size = {}, 0
  return function(bytes)
    local is_due = not bytes or size + #bytes > self.upload_window.bytes
    if is_due and strings[1] then
      local ok, err = send(strings)
      if not ok then return nil, err end
      local was_large = size > LARGE_BYTES
      strings, size = {}, 0
      if was_large then collectgarbage() end -- a window is copied several times on its way
    end
    strings[#strings + 1] = bytes
    size = size + #(bytes or "")
    return true
  end
end

--- Opens a session on the nodes of a plan.
---@param link phub.command.link
---@param plan phub.backup.plan
---@return phub.backup.remote?, phub.error?
function backup_session.start(link, plan)
  local remote = setmetatable({ link = link, plan = plan, id = core.random_bytes(16) }, Remote)
  local ok, problem = remote:open()
  if not ok then return nil, problem end
  core.spawn(function() remote:keep_alive() end)
  return remote
end

--- Opens a session for a restore, on all nodes of the hub.
---@param link phub.command.link
---@param hub? string
---@return phub.backup.remote?, phub.error?
function backup_session.open(link, hub)
  local plan, err = link:ask { "backup", "plan", hub or false }
  if not plan then return nil, err end
  return backup_session.start(link, plan)
end

---@param node string
---@param err phub.error
---@return phub.error  with the node's name in its message
function backup_session.error_at(node, err) return core.error(err.code, ("%s: %s"):format(node, err.message)) end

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
  notices.progress(activity)
  return function(bytes)
    total = total + bytes
    if core.now() < due then return end
    due = core.now() + PROGRESS_MS
    notices.progress(("%s: %s"):format(activity, backup_session.size(total)))
  end
end

return backup_session
