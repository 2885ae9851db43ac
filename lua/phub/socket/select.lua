-- luasocket's `select` for processes: only the caller waits.
local core = require "phub.core"
local process = require "phub.process"

local LOOK_MS = 10 -- how often it looks where it cannot wait
local MANY = 16    -- descriptors whose set is worth keeping for the next call
local NONE = {}

---@class phub.select
local select = {}

---@class phub.select.side  the receivers or the senders of a call
---@field objects table[]  the caller's list
---@field mode "r"|"w"
---@field fds integer[]  that the kernel has to be asked about
---@field places table<integer, integer>  in `objects`, by descriptor
---@field read_ahead table[]  objects that are ready anyway

---@class phub.select.wait  for a <close> variable
---@field set table  of core.any_fd
---@field ends table<any, true>  the sockets and the key that `wake` may name
---@field is_woken? true
---@field keeps_set? boolean
local Wait = {}

local waits = setmetatable({}, { __mode = "k" }) ---@type table<phub.select.wait, true>
local spare ---@type table?  the set of an earlier wait. A loop mostly selects the same sockets again

function Wait:__close()
  waits[self] = nil
  if not self.keeps_set then return self.set:close() end
  if spare then spare:close() end
  spare = self.set
end

local function fd_of(object) return object.getfd and math.tointeger(object:getfd() or -1) or -1 end

---@param objects? table[]
---@param mode "r"|"w"
---@return phub.select.side
local function survey(objects, mode)
  if objects ~= nil and type(objects) ~= "table" then
    error(("bad argument #%d to 'select' (table expected, got %s)"):format(mode == "r" and 1 or 2, type(objects)), 0)
  end
  local fds, places, read_ahead = {}, {}, {}
  for place, object in ipairs(objects or NONE) do
    local fd = fd_of(object)
    if fd >= 0 and not places[fd] then
      places[fd] = place
      local has_read_ahead = mode == "r" and object.dirty and object:dirty()
      if has_read_ahead then read_ahead[#read_ahead + 1] = object else fds[#fds + 1] = fd end
    end
  end
  return { objects = objects or NONE, mode = mode, fds = fds, places = places, read_ahead = read_ahead }
end

--- The sockets that are ready, in luasocket's form: a list that also maps each socket to its position. A socket that
--- has been closed, or taken from its place in the list, since the survey is left out.
---@param side phub.select.side
---@return table
local function find_ready(side)
  local ready = table.move(side.read_ahead, 1, #side.read_ahead, 1, {})
  local fds = core.ready_fds(side.fds, side.mode)
  table.sort(fds)
  for _, fd in ipairs(fds) do
    local object = side.objects[side.places[fd]]
    if object and fd_of(object) == fd then ready[#ready + 1] = object end
  end
  for position, object in ipairs(ready) do ready[object] = position end
  return ready
end

--- As luasocket's `select` without a wait. That function refuses descriptors above 1023.
---@param reading phub.select.side
---@param writing phub.select.side
---@return table receivers, table senders, string? err
local function look(reading, writing)
  local readable, writable = find_ready(reading), find_ready(writing)
  if readable[1] or writable[1] then return readable, writable end
  return readable, writable, "timeout"
end

---@param reading phub.select.side
---@param writing phub.select.side
---@return phub.select.wait?  nil if too many files are open
local function begin_wait(reading, writing, key)
  local set = spare or core.any_fd()
  if not set then return nil end
  spare = nil
  set:watch(reading.fds, writing.fds)
  local ends = { [key or false] = true }
  for _, object in ipairs(reading.objects) do ends[object] = true end
  for _, object in ipairs(writing.objects) do ends[object] = true end
  local wait = setmetatable({ set = set, ends = ends }, Wait)
  waits[wait] = true
  return wait
end

--- As `socket.select`.
---@param receivers? table[]
---@param senders? table[]
---@param seconds? number
---@param key? any  `wake(key)` ends the call, too
---@return table receivers, table senders, string? err
function select.select(receivers, senders, seconds, key)
  local due = seconds and seconds >= 0 and process.now() + seconds * 1000 or math.huge
  local is_over = false
  while true do
    local reading, writing = survey(receivers, "r"), survey(senders, "w")
    local readable, writable, err = look(reading, writing)
    if not err or is_over or process.now() >= due then return readable, writable, err end
    local wait <close> = begin_wait(reading, writing, key)
    local ms = math.max(due - process.now(), 0)
    if wait then
      local is_readable = process.wait_fd(wait.set, "r", ms)
      is_over = wait.is_woken or not is_readable
      readable, writable, err = look(reading, writing)
      -- A set that is readable for no reason has a file whose descriptor was closed, and is open elsewhere.
      local is_sound = not (is_readable and err)
      wait.keeps_set = is_sound and #reading.fds + #writing.fds >= MANY
      if not err and not is_over then return readable, writable end
    else
      process.sleep(math.min(LOOK_MS, ms))
    end
  end
end

--- Ends the calls that wait for this socket or key, as their time limit would.
---@param object any
function select.wake(object)
  for wait in pairs(waits) do
    if wait.ends[object] then
      wait.is_woken = true
      core.fd_closed(wait.set:getfd())
    end
  end
end

return select
