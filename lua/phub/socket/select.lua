-- luasocket's `select` for processes: only the caller waits.
local core = require "phub.core"
local process = require "phub.process"

local LOOK_MS = 10 -- how often it looks where it cannot wait

---@class phub.select
local select = {}

local waits = setmetatable({}, { __mode = "k" }) -- what may end each wait, by its set of descriptors

--- The sockets that are ready, in luasocket's form: a list that also maps each socket to its position.
---@param objects? table[]
---@param mode "r"|"w"
---@return table
local function find_ready(objects, mode)
  if objects ~= nil and type(objects) ~= "table" then
    error(("bad argument #%d to 'select' (table expected, got %s)"):format(mode == "r" and 1 or 2, type(objects)), 0)
  end
  local ready, by_fd, fds = {}, {}, {}
  for _, object in ipairs(objects or {}) do
    local fd = object.getfd and math.tointeger(object:getfd() or -1) or -1
    if fd >= 0 and not by_fd[fd] then
      by_fd[fd] = object
      local has_read_ahead = mode == "r" and object.dirty and object:dirty()
      if has_read_ahead then ready[#ready + 1] = object else fds[#fds + 1] = fd end
    end
  end
  fds = core.ready_fds(fds, mode)
  table.sort(fds)
  for _, fd in ipairs(fds) do ready[#ready + 1] = by_fd[fd] end
  for position, object in ipairs(ready) do ready[object] = position end
  return ready
end

--- As luasocket's `select` without a wait. That function refuses descriptors above 1023.
---@param receivers? table[]
---@param senders? table[]
---@return table receivers, table senders, string? err
local function look(receivers, senders)
  local readable, writable = find_ready(receivers, "r"), find_ready(senders, "w")
  if readable[1] or writable[1] then return readable, writable end
  return readable, writable, "timeout"
end

--- As `socket.select`.
---@param receivers? table[]
---@param senders? table[]
---@param seconds? number
---@param key? any  `wake(key)` ends the call, too
---@return table receivers, table senders, string? err
function select.select(receivers, senders, seconds, key)
  local due = seconds and seconds >= 0 and process.now() + seconds * 1000 or math.huge
  local r, w, err = look(receivers, senders)
  while err == "timeout" and process.now() < due do
    local set <close> = core.any_fd(receivers, senders)
    if set then
      local ends = { [key or false] = true }
      for _, object in ipairs(receivers or {}) do ends[object] = true end
      for _, object in ipairs(senders or {}) do ends[object] = true end
      waits[set] = ends
      process.wait_fd(set, "r", math.max(due - process.now(), 0))
      waits[set] = nil
      return look(receivers, senders)
    end
    process.sleep(math.min(LOOK_MS, math.max(due - process.now(), 0))) -- too many files are open
    r, w, err = look(receivers, senders)
  end
  return r, w, err
end

--- Ends the calls that wait for this socket or key, as their time limit would.
---@param object any
function select.wake(object)
  for set, ends in pairs(waits) do
    if ends[object] then core.fd_closed(set:getfd()) end
  end
end

return select
