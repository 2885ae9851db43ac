-- WebSocket frames (RFC 6455, 5): makes the server's, and joins the pieces of a client's, which wslay has parsed.
local frames = { TEXT = 1, BINARY = 2, CLOSE = 8, PING = 9, PONG = 10 }

local CONTINUATION, TEXT, BINARY, CLOSE, PONG = 0, frames.TEXT, frames.BINARY, frames.CLOSE, frames.PONG
local FIN = 0x80
local MAX_REASON = 123
local PART_BYTES = 4096
local PIECE_BYTES = 64 -- the memory of a piece, without its text

---@enum phub.gateway.close_code
frames.codes = {
  NORMAL = 1000, GOING_AWAY = 1001, PROTOCOL_ERROR = 1002, UNSUPPORTED_DATA = 1003, INVALID_TEXT = 1007,
  TOO_LARGE = 1009, INTERNAL_ERROR = 1011, TRY_AGAIN = 1013, UNAUTHORIZED = 4401, TOO_SLOW = 4408,
  NO_CODE = 1005, ABNORMAL = 1006, -- never sent
}
local codes = frames.codes

---@param opcode integer
---@param payload string
---@return string
function frames.new(opcode, payload)
  if #payload < 126 then return string.char(FIN | opcode, #payload) .. payload end
  if #payload < 1 << 16 then return (">BBI2"):pack(FIN | opcode, 126, #payload) .. payload end
  return (">BBI8"):pack(FIN | opcode, 127, #payload) .. payload
end

---@param text string
---@return string
function frames.text(text) return frames.new(TEXT, text) end

--- A WebSocket's client sees nothing of a message before its end. So a long one is sent as several, of which the last
--- begins with "=", and the others with "+".
---@param text string  UTF-8
---@return string
function frames.text_in_parts(text)
  if #text <= PART_BYTES then return frames.new(TEXT, text) end
  local parts, from = {}, 1
  while from + PART_BYTES <= #text do
    local following = utf8.offset(text, 0, from + PART_BYTES)
    parts[#parts + 1] = frames.new(TEXT, "+" .. text:sub(from, following - 1))
    from = following
  end
  parts[#parts + 1] = frames.new(TEXT, "=" .. text:sub(from))
  return table.concat(parts)
end

---@param code? integer
---@param reason? string  UTF-8
---@return string
function frames.close(code, reason)
  reason = reason or ""
  if #reason > MAX_REASON then reason = reason:sub(1, utf8.offset(reason, 0, MAX_REASON + 1) - 1) end
  return frames.new(CLOSE, code and (">I2"):pack(code) .. reason or "")
end

--- True if a close frame may have this code.
---@param code integer
---@return boolean
function frames.is_close_code(code)
  return code >= 1000 and code <= 1003 or code >= 1007 and code <= 1014 or code >= 3000 and code <= 4999
end

--- The code with which a client's close frame is answered.
---@param payload string
---@return integer?
function frames.closing_code(payload)
  if payload == "" then return nil end
  local code = #payload >= 2 and (">I2"):unpack(payload) or 0
  if not frames.is_close_code(code) then return codes.PROTOCOL_ERROR end
  return utf8.len(payload, 3) and code or codes.INVALID_TEXT
end

---@class phub.gateway.assembly  what has arrived of a message, and of a control frame between its fragments
---@field [integer] string  the pieces of the message
---@field bytes integer  their sum
---@field takes_binary? boolean
---@field has_message? boolean
---@field is_binary? true
---@field is_inside_frame? boolean
---@field control? string

---@param takes_binary? boolean
---@return phub.gateway.assembly
function frames.assembly(takes_binary) return { bytes = 0, takes_binary = takes_binary } end

---@param assembly phub.gateway.assembly
---@return integer
function frames.memory_of(assembly) return assembly.bytes + #assembly * PIECE_BYTES end

--- Adds a piece of a frame. Returns the opcode and the payload of the message or control frame that it completes, or
--- nothing; or false, a close code and a reason. An assembly serves for one message.
---@param assembly phub.gateway.assembly
---@param max_bytes integer  of a message
---@param piece string
---@param opcode integer
---@param is_final boolean  the frame's FIN
---@param missing integer  bytes of the frame that are still to come
---@return integer|false|nil, string|integer|nil, string?
function frames.add(assembly, max_bytes, piece, opcode, is_final, missing)
  local begins_frame = not assembly.is_inside_frame
  assembly.is_inside_frame = missing > 0 or nil
  if opcode > PONG or opcode > BINARY and opcode < CLOSE then return false, codes.PROTOCOL_ERROR, "unknown opcode" end
  if opcode >= CLOSE then
    piece = (assembly.control or "") .. piece
    assembly.control = missing > 0 and piece or nil
    if missing > 0 then return nil end
    return opcode, piece
  end
  if begins_frame and (opcode == CONTINUATION) ~= (assembly.has_message == true) then
    return false, codes.PROTOCOL_ERROR, "fragments out of order"
  end
  if opcode == BINARY then
    if not assembly.takes_binary then return false, codes.UNSUPPORTED_DATA, "text messages expected" end
    assembly.is_binary = true
  end
  if missing > max_bytes - assembly.bytes - #piece then
    return false, codes.TOO_LARGE, ("the message is larger than %d bytes"):format(max_bytes)
  end
  assembly.has_message, assembly.bytes = true, assembly.bytes + #piece
  if piece ~= "" then assembly[#assembly + 1] = piece end
  if missing > 0 or not is_final then return nil end
  local text = assembly[2] and table.concat(assembly) or assembly[1] or ""
  if assembly.is_binary then return BINARY, text end
  if not utf8.len(text) then return false, codes.INVALID_TEXT, "the message is not UTF-8" end
  return TEXT, text
end

return frames
