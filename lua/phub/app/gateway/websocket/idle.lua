-- Waits for the input and the deadlines of all idle sockets of this node, in one process that runs while there are any.
-- A process for each would double their memory.
local core = require "phub.app.core"

local idle = {}

local TICK_MS = 100 -- a deadline is met up to this much later
local BATCH = 64    -- sockets that are resumed before other processes run

---@class phub.gateway.idler
---@field resume fun(self: any)  must call idle.remove, and must not wait
---@field idle_tick? integer  is set by this module, while the socket is idle

local set ---@type table?  the userdata of lua/src/app/gateway/poll_set.c
local by_fd = {} ---@type table<integer, phub.gateway.idler>
local by_tick = {} ---@type table<integer, table<integer, phub.gateway.idler>>  and then by descriptor
local next_tick = 0 -- the first that has not begun
local count = 0

---@param fd? integer
---@param ... integer
local function resume_all(fd, ...)
  if not fd then return end
  if by_fd[fd] then by_fd[fd]:resume() end
  return resume_all(...)
end

---@param tick integer
local function expire(tick)
  local due, resumed = by_tick[tick] or {}, 0
  for _, idler in next, due do
    idler:resume()
    resumed = resumed + 1
    if resumed % BATCH == 0 then core.yield() end
  end
  by_tick[tick] = nil
end

local function turn()
  local ready = assert(set)
  core.wait_fd(ready, "r", math.max(next_tick * TICK_MS - core.now(), 0))
  resume_all(ready:take())
  while next_tick * TICK_MS <= core.now() do
    next_tick = next_tick + 1
    expire(next_tick - 1)
  end
  core.yield()
end

-- Only a lack of memory can raise an error. A report or a deadline may then be lost, so all sockets are resumed.
---@param err any
local function recover(err)
  core.sleep(TICK_MS)
  core.log("error", "gateway: " .. tostring(err))
  for _, idler in next, by_fd do idler:resume() end
end

local function run()
  while count > 0 do
    local ok, err = pcall(turn)
    while not ok do ok, err = pcall(recover, err) end
  end
  local closed = assert(set)
  set, by_fd, by_tick = nil, {}, {}
  core.fd_closed(closed:getfd())
  closed:close()
end

--- Has `resume` called when the descriptor can be read, or after `ms`.
---@param idler phub.gateway.idler
---@param fd integer
---@param ms number
---@return boolean  false if the system lacks resources
function idle.add(idler, fd, ms)
  if not set then
    local new = core.poll_set()
    if not (new and core.spawn(run)) then return false end
    set, next_tick = new, math.floor(core.now() / TICK_MS) + 1
  end
  if not set:arm(fd) then return false end
  local tick = math.max(math.ceil((core.now() + ms) / TICK_MS), next_tick)
  by_tick[tick] = by_tick[tick] or {}
  by_tick[tick][fd], by_fd[fd] = idler, idler
  idler.idle_tick, count = tick, count + 1
  return true
end

--- Must be called before the descriptor is closed.
---@param idler phub.gateway.idler
---@param fd integer
function idle.remove(idler, fd)
  by_tick[idler.idle_tick][fd], by_fd[fd] = nil, nil
  idler.idle_tick, count = nil, count - 1
end

return idle
