-- A text as a JSON string, which cannot steer a terminal. Bytes that are not UTF-8 become U+FFFD.
local as_utf8 = require "phub.internal.as_utf8"

-- Quotes, backslashes, control characters (also U+007F to U+009F), line separators and bidirectional controls. The
-- patterns list bytes, because classes such as %c depend on the locale.
local ESCAPED = { '[\0-\31"\\\127]', "\xC2[\x80-\x9F]", "\xE2\x80[\xA8-\xAE]", "\xE2\x81[\xA6-\xA9]" }

-- A table, because gsub with a function cannot yield, and would exceed unyieldable_timeout on a long text.
local ESCAPES = { ['"'] = '\\"', ["\\"] = "\\\\", ["\n"] = "\\n" }
for first, last in pairs { [0] = 0x1F, [0x7F] = 0x9F, [0x2028] = 0x202E, [0x2066] = 0x2069 } do
  for point = first, last do ESCAPES[utf8.char(point)] = ESCAPES[utf8.char(point)] or ("\\u%04x"):format(point) end
end

---@param text string
---@return string
return function(text)
  if text:find "^[^\0-\31\"\\\127-\255]*$" then return '"' .. text .. '"' end -- ASCII without controls, quotes and backslashes
  text = as_utf8(text)
  for _, pattern in ipairs(ESCAPED) do text = text:gsub(pattern, ESCAPES) end
  return '"' .. text .. '"'
end
