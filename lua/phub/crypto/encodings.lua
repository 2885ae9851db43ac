-- Hexadecimal and base 64 (RFC 4648). The decoders return nil for malformed text.
local core = require "phub.core"

local encodings = {}

local HEX_OF, BYTE_OF = {}, {}
for code = 0, 255 do
  local byte, hex = string.char(code), ("%02x"):format(code)
  HEX_OF[byte], BYTE_OF[hex] = hex, byte
end

local FROM_URL, TO_URL = { ["-"] = "+", ["_"] = "/" }, { ["+"] = "-", ["/"] = "_" }

---@param bytes string
---@return string
function encodings.hex(bytes) return (bytes:gsub(".", HEX_OF)) end

---@param text string
---@return string?
function encodings.from_hex(text)
  text = text:gsub("[ \t\r\n]+", "")
  if #text % 2 == 1 or text:find "[^0-9A-Fa-f]" then return nil end
  return (text:lower():gsub("..", BYTE_OF))
end

---@param bytes string
---@return string
function encodings.base64(bytes)
  return core.base64url_encode(bytes):gsub("[-_]", FROM_URL) .. ("="):rep(-#bytes % 3)
end

---@param text string
---@return string?
function encodings.from_base64url(text)
  text = text:gsub("[ \t\r\n]+", "")
  local padding = #text % 4 == 0 and #text:sub(-2):match "=*$" or 0
  return (core.base64url_decode(text:sub(1, #text - padding)))
end

---@param text string
---@return string?
function encodings.from_base64(text)
  if text:find "[-_]" then return nil end
  return encodings.from_base64url((text:gsub("[+/]", TO_URL)))
end

return encodings
