-- luasocket's `select` for processes: only the caller waits.
local core = require "phub.core"
local process = require "phub.process"
local look = require "socket".select

local LOOK_MS = 10 -- how often it looks where it cannot wait

---@class phub.select
local select = {}

local waits = setmetatable({}, { __mode = "k" }) -- what may end each wait, by its set of descriptors

--- As `socket.select`.
---@param receivers? table[]
---@param senders? table[]
---@param seconds? number
---@param key? any  `wake(key)` ends the call, too
---@return table receivers, table senders, string? err
function select.select(receivers, senders, seconds, key)
  local due = seconds and seconds >= 0 and process.now() + seconds * 1000 or math.huge
  local r, w, err = look(receivers, senders, 0)
  while err == "timeout" and process.now() < due do
    local set <close> = core.any_fd(receivers, senders)
    if set then
      local ends = { [key or false] = true }
      for _, object in ipairs(receivers or {}) do ends[object] = true end
      for _, object in ipairs(senders or {}) do ends[object] = true end
      waits[set] = ends
      process.wait_fd(set, "r", math.max(due - process.now(), 0))
      waits[set] = nil
      return look(receivers, senders, 0)
    end
    process.sleep(math.min(LOOK_MS, math.max(due - process.now(), 0))) -- too many files are open
    r, w, err = look(receivers, senders, 0)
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
