-- Converts text from the charsets of the web to UTF-8. A request chooses the label, so only known names reach iconv.
local core = require "phub.core"

local charsets = {}

-- iconv's names, by label without punctuation. As in browsers, some labels stand for Windows' superset of their charset.
local NAMES = {
  iso88591 = "CP1252", latin1 = "CP1252", latin2 = "ISO-8859-2", iso88599 = "CP1254", latin9 = "ISO-8859-15",
  koi8r = "KOI8-R", koi8u = "KOI8-U", windows874 = "CP874", tis620 = "CP874",
  shiftjis = "CP932", sjis = "CP932", windows31j = "CP932", eucjp = "EUC-JP", iso2022jp = "ISO-2022-JP",
  gb2312 = "GB18030", gbk = "GB18030", gb18030 = "GB18030", big5 = "BIG5", euckr = "CP949",
}
for _, part in ipairs { 2, 3, 4, 5, 6, 7, 8, 10, 13, 14, 15, 16 } do NAMES["iso8859" .. part] = "ISO-8859-" .. part end
for page = 1250, 1258 do
  NAMES["windows" .. page] = "CP" .. page
  NAMES["cp" .. page] = "CP" .. page
end

local MAX_LABEL = 40

--- The text must be UTF-8 already if the label is missing or unknown.
---@param text string
---@param label? string
---@return string?  nil if the text is invalid
function charsets.decode(text, label)
  local name = label and #label <= MAX_LABEL and NAMES[label:lower():gsub("[^0-9a-z]", "")]
  if name then return (core.to_utf8(text, name)) end
  return utf8.len(text) and text
end

return charsets
