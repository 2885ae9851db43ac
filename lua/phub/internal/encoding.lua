-- Text files as editors save them. Windows tools begin a file with a byte order mark, and PowerShell writes UTF-16.
local encoding = {}

local UTF16_UNITS = { ["\xFF\xFE"] = "<I2", ["\xFE\xFF"] = ">I2" }

--- The text without its byte order mark. Each unit of UTF-16 is converted by itself, and nothing is validated.
---@param text string
---@return string
function encoding.decode(text)
  local unit = UTF16_UNITS[text:sub(1, 2)]
  if not unit or #text % 2 == 1 then return (text:gsub("^\xEF\xBB\xBF", "")) end
  return (text:sub(3):gsub("..", function(bytes) return utf8.char((unit:unpack(bytes))) end))
end

---@param pair string
---@return string
local function join_surrogates(pair)
  local high, low = utf8.codepoint(pair, 1, -1, true)
  return utf8.char(0x10000 + ((high - 0xD800) << 10) + (low - 0xDC00))
end

--- The text as valid UTF-8. Other encodings cannot be told apart, so they are refused.
---@param text string
---@return string?
---@return string? problem  follows "the input "
function encoding.to_utf8(text)
  text = encoding.decode(text):gsub("\xED[\xA0-\xAF][\x80-\xBF]\xED[\xB0-\xBF][\x80-\xBF]", join_surrogates)
  local invalid_at = select(2, utf8.len(text)) or text:sub(1, 4):find("\0", 1, true)
  if not invalid_at then return text end
  local _, newlines = text:sub(1, invalid_at):gsub("\n", "")
  return nil, ("is neither UTF-8 nor UTF-16 with a byte order mark (line %d); save it as UTF-8"):format(newlines + 1)
end

return encoding
