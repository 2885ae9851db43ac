-- The frames that a socket could not take at once. Several processes send on one socket, and none of them waits for the
-- client here: a process of the queue writes the frames, and both exist only while the client lags.
local core = require "phub.core"
local future = require "phub.future"

local FRAME_BYTES = 64      -- the memory of a queued frame, without its text
local FULL_BYTES = 64 << 10

---@class phub.gateway.output_owner
---@field on_progress fun(self: any)  the client has taken bytes that had to wait
---@field on_output_end fun(self: any, is_abandoned: boolean)  true if frames are left although the client may be there

---@class phub.gateway.output
---@field private socket phub.httpd.socket
---@field private owner phub.gateway.output_owner
---@field private timeout number  ms without progress
---@field private lease? phub.gateway.lease
---@field private frames table<integer, string>
---@field private waiters table<integer, phub.future.object>  by the position of the frame
---@field private first integer
---@field private last integer
---@field private bytes integer
---@field private has_failed? boolean  the system has refused a write
local Output = {}
Output.__index = Output

---@private
---@param frame string
---@param sent integer
---@return boolean
function Output:write(frame, sent)
  local raw, deadline = self.socket.raw, core.now() + self.timeout
  sent = raw:send(frame, sent)
  while sent and sent < #frame do
    local left, before = deadline - core.now(), sent
    if left <= 0 then return false end
    core.wait_fd(raw, "w", left)
    sent = raw:send(frame, sent)
    if sent ~= before then
      deadline = core.now() + self.timeout
      self.owner:on_progress()
    end
  end
  self.has_failed = sent == nil
  return sent ~= nil
end

---@private
---@param bytes integer
function Output:count(bytes)
  self.bytes = self.bytes + bytes
  if self.lease then self.lease:add("unsent_bytes", bytes) end
end

---@package
---@param sent integer  bytes of the first frame
function Output:run(sent)
  local _ <close> = self
  while self.first <= self.last do
    local at = self.first
    local frame, waiter = self.frames[at], self.waiters[at]
    if not self:write(frame, sent) then return end
    self.frames[at], self.waiters[at], self.first, sent = nil, nil, at + 1, 0
    if waiter then
      waiter:resolve(true)
    else
      self:count(-#frame - FRAME_BYTES)
    end
  end
end

function Output:__close()
  if self.lease then self.lease:close() end
  if self.has_failed then self.socket.raw:shutdown "w" end
  self.owner:on_output_end(self.first <= self.last and not self.has_failed)
  for _, waiter in next, self.waiters do waiter:resolve(false) end
end

--- Add the first frame without a wait after this call.
---@param socket phub.httpd.socket
---@param owner phub.gateway.output_owner
---@param timeout number
---@param lease? phub.gateway.lease  of the user
---@param sent integer  bytes of the first frame that have been written
---@return phub.gateway.output
function Output.start(socket, owner, timeout, lease, sent)
  local self = setmetatable({
    socket = socket, owner = owner, timeout = timeout, frames = {}, waiters = {}, first = 1, last = 0, bytes = 0,
  }, Output)
  assert(core.spawn(function() self:run(sent) end))
  self.lease = lease and lease:fork()
  return self
end

--- Counts the frame against the user's budget.
---@param frame string
function Output:add(frame)
  self.frames[self.last + 1], self.last = frame, self.last + 1
  self:count(#frame + FRAME_BYTES)
end

--- Waits until the frame is written. The caller counts its memory.
---@param frame string
---@return boolean
function Output:add_and_wait(frame)
  local waiter, at = future.new(), self.last + 1
  self.frames[at], self.waiters[at], self.last = frame, waiter, at
  return waiter:await(math.huge) == true
end

--- While this holds, the socket is not read, so that the client cannot ask for more.
---@param max_bytes? integer
---@return boolean
function Output:is_full(max_bytes)
  if self.bytes >= (max_bytes or FULL_BYTES) then return true end
  return self.bytes > 0 and self.lease ~= nil and not self.lease.account:is_within_budget "unsent_bytes"
end

return Output
