-- A further connection to a hub's PostgreSQL database. It blocks only the process that uses it, and connects on demand.
local core = require "phub.core"

local connection = {}

---@class phub.hub.connection
---@field hub_id string
---@field most_bytes? integer
---@field handle any  lua/src/storage/connection.c
local Connection = {}
Connection.__index = Connection

function Connection:__close()
  if self.handle then self.handle:close() end
  self.handle = nil
end

---@param hub_id string
---@param most_bytes? integer  of a result; default: max_message
---@return phub.hub.connection
function connection.new(hub_id, most_bytes)
  return setmetatable({ hub_id = hub_id, most_bytes = most_bytes }, Connection)
end

--- Runs the statements as one transaction, and returns the rows of the last one in PostgreSQL's binary format.
---@param statements string[][]|string  each has its text, and then its parameters; a string is a request of a restore
---@param ms number
---@return string[][]?, phub.error?
function Connection:run(statements, ms)
  local handle, err = self.handle, nil
  if not handle then handle, err = core.find_connect(self.hub_id, self.most_bytes) end
  if not handle then return nil, err end
  self.handle = handle
  local fd, problem = handle:send(statements)
  if fd and core.wait_fd(fd, "r", ms) then return handle:receive() end
  self:__close()
  return nil, problem or core.error("timeout", "the database has not answered the query in time")
end

return connection
