-- An open WebSocket. Any process may send. At most one, the reader, reads frames, answers pings, notices silence and releases
-- the connection. The reader ends when it has nothing to do, and idle.lua has the next one started.
--
-- Silence is measured from a ping, so a node that has stalled does not blame its clients. A ping can be stuck behind a large
-- frame, so a client that takes queued bytes also counts as alive.
--
-- A failed write ends only the output, since what the client has sent before it hung up can still be read. The socket is
-- shut down for writing, so that all later writes fail too. The reader closes the connection at the end of the input.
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
local SMALL_BYTES = 4096      -- an incomplete message or a waiting sender that holds so much needs no budget
local PROGRESS_BYTES = 16384  -- a message gets the timeout anew for each of these
local MAX_UNSENT = 4 << 20    -- beyond which `push` waits
local HEARTBEAT, PING = frames.text "{}", frames.new(frames.PING, "")
local codes = frames.codes

---@class phub.gateway.socket_handler
---@field check_deadline fun(self: any): number  returns the ms until its deadline, and closes the connection after it
---@field await_turn fun(self: any)  returns when it can take the next message, or the end of the input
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

--- Returns the queue to which the frame must be added, unless it has been written or the write has failed.
---@private
---@param frame string
---@return phub.gateway.output?
---@return true? has_failed
function Connection:try_write(frame)
  if self.output then return self.output end
  local sent = self.socket.raw:send(frame, 0)
  if sent == #frame then return nil end
  if not sent then
    self.socket.raw:shutdown "w"
    return nil, true
  end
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

---@private
---@param bytes integer
---@return boolean
function Connection:must_wait(bytes)
  if self.state ~= "open" or not self.output then return false end
  return self.output:is_full(MAX_UNSENT) or not assert(self.lease).account:may_queue(bytes)
end

--- Waits until the queue has room for so many bytes. Meanwhile the sender holds its text and its frame, and messages for it
--- pile up. A slow client must not make those grow without a limit, so they count as the memory of a call.
---@private
---@param bytes integer
---@param frame string
---@param pid phub.pid  whose mailbox is not read meanwhile
---@param deadline number
---@return boolean  false if there is no room, and the sender cannot wait any longer
function Connection:await_room(bytes, frame, pid, deadline)
  if not self:must_wait(bytes) then return true end
  if not pcall(core.check_wait) then return false end
  local has_mail = (core.mailbox_length(pid) or 0) > 0
  local held = math.max(2 * #frame, has_mail and core.memory(pid, core.modules()) or 0)
  local lease <close> = assert(self.lease):fork()
  if held > SMALL_BYTES and lease:take("call_bytes", held) then return false end
  while self:must_wait(bytes) do
    local left = deadline - core.now()
    if left <= 0 then return false end
    core.sleep(math.min(left, FULL_POLL_MS))
  end
  return true
end

--- Sends a frame of the program. Nothing else bounds what that sends, so this waits while the client lags too far, and
--- closes the connection at the deadline.
---@param frame string
---@param pid phub.pid  of the socket's process
---@param deadline number
---@return boolean  false if the output has ended
function Connection:push(frame, pid, deadline)
  local has_room = self:await_room(#frame, frame, pid, deadline)
  if not has_room then self:close(codes.TOO_SLOW, "the client reads too slowly") end
  if self.state ~= "open" then return false end
  local output, has_failed = self:try_write(frame)
  if not output then return not has_failed end
  -- Without a queue, a frame is tried whatever other sockets hold. Its rest must then be queued, even beyond a limit.
  local is_beyond_limit = not assert(self.lease).account:may_queue(#frame)
  output:add(frame)
  if is_beyond_limit and not self:await_room(0, frame, pid, deadline) then
    self.close_code = codes.TOO_SLOW
    self:abort() -- a close frame would have to wait for that rest
  end
  return self.state == "open"
end

--- Waits while the client lags.
---@param frame string  a text frame
---@return boolean  false if the connection has ended
function Connection:write(frame)
  if self.state ~= "open" then return false end
  self.sent_at = core.now()
  local output, has_failed = self:try_write(frame)
  if output then return output:add_and_wait(frame) end
  return not has_failed
end

function Connection:on_progress() self.heard_at, self.pinged_at = core.now(), nil end

---@param is_abandoned boolean
function Connection:on_output_end(is_abandoned)
  self.output = nil
  if is_abandoned then self:abort() end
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

--- Handles a piece of a frame and what it completes, or the end of the input.
---@private
---@param piece? string
---@param opcode integer|"ended"|"invalid"
---@param is_final boolean
---@param missing integer
function Connection:handle(piece, opcode, is_final, missing)
  if self.state ~= "open" then return end -- it has closed during the wait for a turn
  if opcode == "ended" then return self:abort() end
  if not piece then return self:close(codes.PROTOCOL_ERROR, "the frame is malformed or not masked") end
  ---@cast opcode integer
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
end

--- Reads one piece. Only pings and pongs pass a busy handler: at any other piece the reader stops, and TCP holds the client back.
---@private
---@return boolean  whether there may be more input
function Connection:read()
  local piece, opcode, is_final, missing, has_more = self.reader:read(self.socket.raw:getfd())
  if opcode == "wait" then return false end
  if opcode ~= frames.PING and opcode ~= frames.PONG then self.handler:await_turn() end
  if self.lease then
    turns.run(self.lease.account, self.handle, self, piece, opcode, is_final, missing)
  else
    self:handle(piece, opcode, is_final, missing)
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
  while self.state == "open" do
    local is_full = self.output ~= nil and self.output:is_full()
    local has_input = not is_full and self:read()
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
