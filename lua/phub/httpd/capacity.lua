-- How many connections a server may have, and what the operator is told when clients find no room.
local core = require "phub.core"

local RESERVED_FILES = 256 -- for the cluster, the storage and the program
local FULL_MS = 2000 -- for which a server still counts as full, so that the problem does not flicker
local LOG_INTERVAL_MS = 60000

local RAISE_OPTION = "Restart the node with a higher --max-connections, or add nodes."
local RAISE_FILES = "Restart the node with a higher limit on open files (`ulimit -n`, or LimitNOFILE of systemd), " ..
  "or add nodes."

---@class phub.httpd.capacity
---@field limit integer  connections
---@field private address string
---@field private files integer
---@field private is_limited_by_files boolean
---@field private lacks_files boolean
---@field private full_until number
---@field private quiet_until number
local Capacity = {}
Capacity.__index = Capacity

---@param address string
---@param max_connections integer
---@return phub.httpd.capacity
function Capacity.new(address, max_connections)
  local files = core.open_files_limit()
  local allowed = math.max(files - RESERVED_FILES, files // 2)
  return setmetatable({
    limit = math.min(max_connections, allowed), address = address, files = files,
    is_limited_by_files = allowed < max_connections, lacks_files = false, full_until = 0, quiet_until = 0,
  }, Capacity)
end

---@private
---@return phub.problem.finding
function Capacity:describe()
  local reason = ("max_connections is %d"):format(self.limit)
  local advice = RAISE_FILES
  if self.lacks_files then
    reason = "the node has too many open files, or the kernel lacks memory"
  elseif self.is_limited_by_files then
    reason = ("the limit of %d open files allows %d connections"):format(self.files, self.limit)
  else
    advice = RAISE_OPTION
  end
  return { text = ("the gateway at %s is full: %s"):format(self.address, reason), advice = advice }
end

--- A new client would have to wait now, or be refused.
---@param lacks_files? boolean  the system has refused a connection below the limit
function Capacity:note_full(lacks_files)
  local now = core.now()
  self.lacks_files = lacks_files or false
  self.full_until = now + FULL_MS
  if now < self.quiet_until then return end
  self.quiet_until = now + LOG_INTERVAL_MS
  local problem = self:describe()
  core.log("warn", ("%s. %s"):format(problem.text, problem.advice))
end

---@return phub.problem.finding?
function Capacity:problem() return core.now() < self.full_until and self:describe() or nil end

return Capacity
