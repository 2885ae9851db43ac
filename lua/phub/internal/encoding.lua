-- Text files as editors save them. Windows tools begin a file with a byte order mark, and PowerShell writes UTF-16.
local core = require "phub.core"

local encoding = {}

local CHARSETS = { ["\xFF\xFE"] = "UTF-16LE", ["\xFE\xFF"] = "UTF-16BE" }

--- The text without its byte order mark. UTF-16 is converted if it is valid, and any other bytes stay as they are.
---@param text string
---@return string
function encoding.decode(text)
  local charset = CHARSETS[text:sub(1, 2)]
  if not charset then return (text:gsub("^\xEF\xBB\xBF", "")) end
  return core.to_utf8(text:sub(3), charset) or text
end

--- The text as valid UTF-8. Other encodings cannot be told apart, so they are refused.
---@param text string
---@return string?
---@return string? problem  follows "the input "
function encoding.to_utf8(text)
  text = encoding.decode(text)
  local invalid_at = select(2, utf8.len(text)) or text:sub(1, 4):find("\0", 1, true)
  if not invalid_at then return text end
  local _, newlines = text:sub(1, invalid_at):gsub("\n", "")
  return nil, ("is neither UTF-8 nor UTF-16 with a byte order mark (line %d); save it as UTF-8"):format(newlines + 1)
end

return encoding
