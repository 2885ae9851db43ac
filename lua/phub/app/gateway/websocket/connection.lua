-- An open WebSocket. Any process may send. At most one, the reader, reads frames, answers pings, notices silence and releases
-- the connection. The reader ends when it has nothing to do, and idle.lua has the next one started.
--
-- Silence is measured from a ping, so a node that has stalled does not blame its clients. A ping can be stuck behind a large
-- frame, so a client that takes queued bytes also counts as alive.
local core = require "phub.core"
local frames = require "phub.app.gateway.websocket.frames"
local idle = require "phub.app.gateway.websocket.idle"
local Output = require "phub.app.gateway.websocket.output"
local turns = require "phub.app.gateway.limits.turns"

local HEARTBEAT_MS = 2000     -- and between pings, for a client that has not announced liveness
local EARLY_MS = 500          -- a heartbeat or a ping that is due so soon shares a write with the other
local CLOSING_MS = 2000       -- for the last frames, and again for the client's hang-up
local FULL_POLL_MS = 20
local STRANGER_BYTES = 16384  -- all input up to and including the token, with PIECE_BYTES for each piece
local PIECE_BYTES = 16
local SMALL_BYTES = 4096      -- such an incomplete message needs no budget
local PROGRESS_BYTES = 16384  -- a message gets the timeout anew for each of these
local MAX_UNSENT = 4 << 20    -- beyond which `push` closes the connection
local HEARTBEAT, PING = frames.text "{}", frames.new(frames.PING, "")
local codes = frames.codes

---@class phub.gateway.socket_handler
---@field check_deadline fun(self: any): number  returns the ms until its deadline, and closes the connection after it
---@field await_turn fun(self: any)  returns when the next message may be read
---@field on_message fun(self: any, data: string, is_binary: boolean)
---@field drain fun(self: any)  the gateway stops
---@field stop fun(self: any)  the connection has begun to close

---@class phub.gateway.connection : phub.gateway.output_owner, phub.httpd.socket_owner, phub.gateway.idler
---@field private state "open"|"closing"|"closed"
---@field private socket phub.httpd.socket
---@field private reader table  the userdata of lua/src/app/gateway/frames.c
---@field private timeout number  ms for which reading a message or writing may make no progress
---@field liveness? phub.gateway.liveness  once the client has announced it
---@field private max_bytes integer  of the next message
---@field private lease? phub.gateway.lease  nil until the client is admitted
---@field private stranger_bytes? integer  nil once the client is admitted
---@field private handler? phub.gateway.socket_handler
---@field private output? phub.gateway.output
---@field private assembly? phub.gateway.assembly
---@field private message_due? number  while a message is incomplete
---@field private heard_at number
---@field private pinged_at? number  nil once the client has shown life
---@field private sent_at number  of the last text message
---@field private takes_binary? true
---@field private close_code? integer  of the first close frame
---@field private closing_ms? number  for the last frames, instead of CLOSING_MS
local Connection = { pong_ms = 3000 } -- tests on a loaded machine need more
Connection.__index = Connection

---@param socket phub.httpd.socket
---@param reader table
---@param timeout number
---@return phub.gateway.connection
function Connection.new(socket, reader, timeout)
  local now = core.now()
  return setmetatable({
    state = "open", socket = socket, reader = reader, timeout = timeout, max_bytes = STRANGER_BYTES, stranger_bytes = 0,
    heard_at = now, sent_at = now,
  }, Connection)
end

--- From now on, input and output count against this user's budgets.
---@param lease phub.gateway.lease  is closed with the connection
---@param max_bytes integer  of a message
function Connection:admit(lease, max_bytes)
  self.stranger_bytes = nil
  self.lease, self.max_bytes = lease, max_bytes
end

--- For a protocol of the program, which may be binary.
---@param liveness phub.gateway.liveness
function Connection:use_own_protocol(liveness)
  self.takes_binary = true
  self.liveness = liveness
end

---@return boolean
function Connection:is_open() return self.state == "open" end

---@return integer  why the connection is no longer open
function Connection:get_close_code() return self.close_code or codes.ABNORMAL end

---@return fun(text: string): string  makes the frames of a message for this client
function Connection:get_format() return self.liveness and frames.text_in_parts or frames.text end

-- ---- sending -------------------------------------------------------------------------------------

--- Closes without a close frame, since the client would not get one.
function Connection:abort()
  self.state = "closed"
  self:resume()
  self.socket:close()
end

--- Returns the queue to which the frame must be added, unless it has been written or the connection is broken.
---@private
---@param frame string
---@return phub.gateway.output?
function Connection:try_write(frame)
  if self.output then return self.output end
  local sent = self.socket.raw:send(frame, 0)
  if sent == #frame then return nil end
  if not sent then return self:abort() end
  local lease = self.state == "open" and self.lease or nil
  self.output = Output.start(self.socket, self, self.timeout, lease, sent)
  return self.output
end

---@private
---@param frame string
function Connection:send_frame(frame)
  local output = self:try_write(frame)
  if output then output:add(frame) end
end

--- Does not wait. The text is dropped once the connection closes.
---@param text string
function Connection:send(text)
  if self.state ~= "open" then return end
  self.sent_at = core.now()
  self:send_frame(self:get_format()(text))
end

--- Does not wait. Nothing else bounds what its caller sends, so it closes the connection of a client that lags too far.
---@param frame string
---@return boolean  false if the connection has ended
function Connection:push(frame)
  if self.state ~= "open" then return false end
  local account = assert(self.lease).account
  local is_too_slow = self.output and (self.output:is_full(MAX_UNSENT) or not account:may_queue(#frame))
  if is_too_slow then
    self:close(codes.TOO_SLOW, "the client reads too slowly")
    return false
  end
  local output = self:try_write(frame)
  if output and account:may_queue(#frame) then
    output:add(frame)
  elseif output then -- no close frame can follow a part of a frame
    self.close_code = codes.TOO_SLOW
    self:abort()
  end
  return self.state == "open"
end

--- Waits while the client lags.
---@param frame string  a text frame
---@return boolean  false if the connection has ended
function Connection:write(frame)
  if self.state ~= "open" then return false end
  self.sent_at = core.now()
  local output = self:try_write(frame)
  if output then return output:add_and_wait(frame) end
  return self.state == "open"
end

function Connection:on_progress() self.heard_at, self.pinged_at = core.now(), nil end

---@param is_written boolean
function Connection:on_output_end(is_written)
  self.output = nil
  if not is_written then self:abort() end
end

--- Sends a close frame after the frames that wait. Does not wait.
---@param code? integer
---@param reason? string
function Connection:close(code, reason)
  if self.state ~= "open" then return end
  self.state = "closing"
  self.close_code = code or codes.NO_CODE
  self:send_frame(frames.close(code, reason))
  self:resume()
end

--- Like `close`, but a slow client gets the whole timeout for the frames that wait.
---@param code integer
---@param reason? string
function Connection:close_patiently(code, reason)
  if self.state == "open" then self.closing_ms = self.timeout end
  self:close(code, reason)
end

-- ---- reading -------------------------------------------------------------------------------------

--- Counts what has arrived of an incomplete message.
---@private
---@param assembly phub.gateway.assembly
function Connection:hold(assembly)
  self.assembly = (assembly.has_message or assembly.control) and assembly or nil
  self.message_due = self.assembly and (self.message_due or core.now() + self.timeout)
  local bytes = frames.memory_of(assembly)
  local denial = bytes > SMALL_BYTES and self.lease and self.lease:take("call_bytes", bytes)
  if denial then self:close(codes.TRY_AGAIN, denial.error.message) end
end

---@private
---@param assembly phub.gateway.assembly
function Connection:release(assembly)
  self.assembly, self.message_due = nil, nil
  if self.lease and frames.memory_of(assembly) > SMALL_BYTES then self.lease:take("call_bytes", 0) end
end

--- Reads one piece of a frame, and handles what it completes.
---@private
---@return boolean  whether there may be more input
function Connection:read()
  if self.state ~= "open" then return false end -- it has closed during the wait for a turn
  local piece, opcode, is_final, missing, has_more = self.reader:read(self.socket.raw:getfd())
  if not piece then
    if opcode == "ended" then self:abort() end
    if opcode == "invalid" then self:close(codes.PROTOCOL_ERROR, "the frame is malformed or not masked") end
    return false
  end
  self:on_progress()
  local assembly = self.assembly or frames.assembly(self.takes_binary)
  local bytes_before = assembly.bytes
  local kind, payload, reason = frames.add(assembly, self.max_bytes, piece, opcode, is_final, missing)
  if assembly.bytes // PROGRESS_BYTES > bytes_before // PROGRESS_BYTES then self.message_due = nil end
  self.stranger_bytes = self.stranger_bytes and self.stranger_bytes + #piece + PIECE_BYTES
  if kind == false then
    self:close(payload --[[@as integer]], reason)
  elseif kind == frames.TEXT or kind == frames.BINARY then
    self:release(assembly)
    self.handler:on_message(payload --[[@as string]], kind == frames.BINARY)
  elseif (self.stranger_bytes or 0) > STRANGER_BYTES then
    self:close(codes.UNAUTHORIZED, "too much input before the token")
  else
    if kind == frames.PING then self:send_frame(frames.new(frames.PONG, payload --[[@as string]])) end
    if kind == frames.CLOSE then self:close(frames.closing_code(payload --[[@as string]])) end
    self:hold(assembly)
  end
  return has_more
end

--- Sends the heartbeat and the ping, and closes the connection after a deadline.
---@private
---@return number  ms until this is due again
function Connection:keep_time()
  local now, ms_left = core.now(), self.handler:check_deadline()
  local liveness = self.liveness
  local pong_due = (self.pinged_at or math.huge) + (liveness and liveness.timeout or self.pong_ms)
  local message_due = self.message_due or math.huge
  if now >= pong_due then self:close(codes.TOO_SLOW, "the client is silent") end
  if now >= message_due then self:close(codes.TOO_SLOW, "a message has taken too long") end
  if self.state ~= "open" then return 0 end
  local beat_due = self.sent_at + (liveness and liveness.heartbeat or HEARTBEAT_MS)
  local ping_due = self.pinged_at and math.huge or self.heard_at + (liveness and liveness.ack or HEARTBEAT_MS)
  local due = math.min(beat_due, ping_due)
  if now < due then return math.min(math.min(due, pong_due, message_due) - now, ms_left) end
  local beats, pings = beat_due <= now + EARLY_MS, ping_due <= now + EARLY_MS
  if beats then self.sent_at = now end
  if pings then self.pinged_at = now end
  self:send_frame((beats and HEARTBEAT or "") .. (pings and PING or ""))
  return self:keep_time()
end

--- Input is read before the time is checked, since the node may have stalled.
---@private
function Connection:serve()
  local _ <close> = self
  self.handler:await_turn()
  while self.state == "open" do
    local is_full, has_input = self.output ~= nil and self.output:is_full(), false
    if not is_full then
      if self.lease then has_input = turns.run(self.lease.account, self.read, self) else has_input = self:read() end
    end
    self.handler:await_turn()
    local ms = self:keep_time()
    if is_full then
      core.sleep(FULL_POLL_MS)
    elseif self.state == "open" and not has_input then
      if idle.add(self, self.socket.raw:getfd(), ms) then return end
      self:close(codes.TRY_AGAIN, "the gateway lacks resources")
    end
  end
  self:finish()
end

--- Starts a reader, unless there is one.
function Connection:resume()
  if not self.idle_tick then return end
  local pid = core.spawn(function() self:serve() end)
  idle.remove(self, self.socket.raw:getfd())
  if not pid then self:__close() end
end

--- Takes the socket over. The calling process is the first reader.
---@param handler phub.gateway.socket_handler
function Connection:start(handler)
  self.handler, self.socket.owner = handler, self
  self:serve()
end

-- ---- closing -------------------------------------------------------------------------------------

function Connection:drain()
  if self.handler then self.handler:drain() end
end

---@private
function Connection:stop_handler()
  local handler = self.handler
  self.handler = nil
  if handler then handler:stop() end
end

---@private
function Connection:finish()
  self:stop_handler()
  local deadline = core.now() + (self.closing_ms or CLOSING_MS)
  while self.state == "closing" and self.output and core.now() < deadline do core.sleep(FULL_POLL_MS) end
  if self.state == "closing" and not self.output then self.socket:linger() end
end

--- At the end of a reader.
function Connection:__close()
  if self.idle_tick then return end
  self:abort()
  self:stop_handler()
  self.reader:close()
  if self.lease then self.lease:close() end
end

return Connection
