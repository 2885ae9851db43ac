-- A connection that has left the HTTP server: that of a stream, or of a request that was not read to its end.
-- Its response ends when the connection is closed.
local core = require "phub.core"

local LINGER_MS = 2000
local REASONS = {
  [101] = "Switching Protocols", [200] = "OK", [400] = "Bad Request", [413] = "Content Too Large",
  [503] = "Service Unavailable",
}

---@class phub.httpd.socket_owner
---@field drain fun(self: any)  the server stops accepting
---@field abort fun(self: any)  the server closes

---@class phub.httpd.socket
---@field owner? phub.httpd.socket_owner  has taken the socket over from the process of its request, and closes it
---@field raw table  the userdata of lua/src/httpd/detached.c
---@field private timeout number  ms for which a write may make no progress
---@field private on_close? fun(socket: phub.httpd.socket)  nil once the socket is closed
local Socket = { is_stream = true }
Socket.__index = Socket

---@param raw table
---@param timeout number
---@param on_close fun(socket: phub.httpd.socket)
---@return phub.httpd.socket
function Socket.new(raw, timeout, on_close)
  raw:set_timeout(timeout)
  return setmetatable({ raw = raw, timeout = timeout, on_close = on_close }, Socket)
end

--- Also ends the waits of other processes on this socket.
function Socket:close()
  local on_close, fd = self.on_close, self.raw:getfd()
  if not on_close then return end
  self.on_close = nil
  self.raw:shutdown "rw" -- the HTTP server may still have its own descriptor
  self.raw:close()
  core.fd_closed(fd)
  on_close(self)
end

function Socket:__close()
  if not self.owner then self:close() end
end

---@private
---@param deadline number
---@return boolean
function Socket:has_input_by(deadline)
  local left = deadline - core.now()
  return left > 0 and core.wait_fd(self.raw, "r", left) ~= nil
end

---@param text string
---@return boolean  false if the connection is broken or stalled
function Socket:write(text)
  local sent = self.raw:send(text, 0)
  while sent and sent < #text do
    sent = core.wait_fd(self.raw, "w", self.timeout) and self.raw:send(text, sent)
  end
  return sent == #text
end

---@param reply phub.httpd.response
---@return boolean
function Socket:respond(reply)
  local lines = { ("HTTP/1.1 %d %s"):format(reply.status, REASONS[reply.status]) }
  lines[2] = reply.status == 101 and "Connection: Upgrade" or "Connection: close"
  for name, value in pairs(reply.headers) do lines[#lines + 1] = name .. ": " .. value end
  if not reply.stream then lines[#lines + 1] = "Content-Length: " .. #reply.body end
  return self:write(table.concat(lines, "\r\n") .. "\r\n\r\n" .. reply.body)
end

--- Waits for that long. A stream's client sends nothing, so any input counts as a hang-up.
---@param ms number
---@return boolean
function Socket:stays_open(ms)
  local _, err = core.wait_fd(self.raw, "r", ms)
  return err ~= nil and err.code == "timeout"
end

--- Drops input for a while. A client that is still sending would otherwise get a reset instead of the response.
function Socket:linger()
  local deadline = core.now() + LINGER_MS
  self.raw:shutdown "w"
  repeat until not (self:has_input_by(deadline) and self.raw:discard())
end

return Socket
