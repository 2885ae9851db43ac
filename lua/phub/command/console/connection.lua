-- The console's link to the cluster. It is opened for a question, also after a node has gone, and closed when it is idle,
-- so that a forgotten console does not even send heartbeats. A question is never repeated, since it may be a write.
local core = require "phub.core"
local link = require "phub.command.base.link"

local IDLE_MS = 5000

---@class phub.console.node
---@field ask fun(self: any, question: table, timeout?: number, each?: function): any, phub.error?

---@class phub.console.connection : phub.console.node
---@field package targets string  as for --at
---@field package pending integer  questions
---@field package used_at number
local Connection = {}
Connection.__index = Connection

-- Ends one question.
function Connection:__close()
  self.pending = self.pending - 1
  self.used_at = core.now()
end

---@param question table
---@param timeout? number
---@param each? function
---@return any, phub.error?
function Connection:ask(question, timeout, each)
  self.pending = self.pending + 1
  local _ <close> = self
  local node, problem = link.open(self.targets)
  if not node then return nil, core.error("noconnection", problem) end
  return node:ask(question, timeout, each)
end

---@param self phub.console.connection
local function close_when_idle(self)
  while true do
    core.sleep(IDLE_MS / 5)
    if self.pending == 0 and core.now() - self.used_at >= IDLE_MS then
      for _, name in ipairs(core.node_list()) do core.node_disconnect(name) end
    end
  end
end

---@param targets string  as for --at
---@return phub.console.connection
function Connection.new(targets)
  local self = setmetatable({ targets = targets, pending = 0, used_at = core.now() }, Connection)
  core.spawn(function() close_when_idle(self) end)
  return self
end

return Connection
