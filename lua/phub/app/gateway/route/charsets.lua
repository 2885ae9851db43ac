-- Converts text from the charsets of the web to UTF-8. A request chooses the label, so only known names reach iconv.
local core = require "phub.core"

local charsets = {}

-- iconv's names, by label without punctuation. As in browsers, some labels stand for Windows' superset of their charset.
local NAMES = {
  iso88591 = "CP1252", latin1 = "CP1252", latin2 = "ISO-8859-2", iso88599 = "CP1254", latin9 = "ISO-8859-15",
  koi8r = "KOI8-R", koi8u = "KOI8-U", windows874 = "CP874", tis620 = "CP874",
  shiftjis = "CP932", sjis = "CP932", windows31j = "CP932", euckr = "CP949",
}
for _, part in ipairs { 2, 3, 4, 5, 6, 7, 8, 10, 13, 14, 15, 16 } do NAMES["iso8859" .. part] = "ISO-8859-" .. part end
for page = 1250, 1258 do
  NAMES["windows" .. page] = "CP" .. page
  NAMES["cp" .. page] = "CP" .. page
end

local MAX_LABEL = 40

-- ---- where browsers differ from iconv ------------------------------------------------------------
--
-- The Encoding Standard gives all three Japanese encodings the characters of CP932. iconv has them only there.

--- Converts two bytes of EUC-JP or ISO-2022-JP, whose low seven bits are a row and a cell of JIS X 0208.
---@param pair string
---@return string
local function shift_jis_of(pair)
  local row = (pair:byte(1) & 0x7F) - 0x21
  local cell = (pair:byte(2) & 0x7F) - 0x21
  local lead = row // 2
  local trail = row % 2 * 94 + cell
  return string.char(lead + (lead < 0x1F and 0x81 or 0xC1), trail + (trail < 0x3F and 0x40 or 0x41))
end

---@param text string
---@return string?
local function from_euc_jp(text)
  if text:find "\x8F" then return core.to_utf8(text, "EUC-JP") end -- JIS X 0212, which no browser sends
  local is_valid = true
  local shifted = text:gsub("[\x80-\xFF].?", function(pair)
    if pair:find "^[\xA1-\xFE][\xA1-\xFE]" then return shift_jis_of(pair) end
    if pair:find "^\x8E[\xA1-\xDF]" then return pair:sub(2) end -- half-width katakana
    is_valid = false
  end)
  return is_valid and core.to_utf8(shifted, "CP932") or nil
end

local ROMAN_SIGNS = { ["\\"] = "\u{A5}", ["~"] = "\u{203E}" }

---@param run string  of ISO-2022-JP
---@return string?
local function from_jis(run)
  local has_whole_pairs = #run % 2 == 0 and not run:find "[^!-~]"
  return has_whole_pairs and core.to_utf8(run:gsub("..", shift_jis_of), "CP932") or nil
end

--- By the escape sequence that begins a run.
---@type table<string, fun(run: string): string?>
local ISO_2022_MODES = {
  ["(B"] = function(run) return run end,
  ["(J"] = function(run) return (run:gsub("[\\~]", ROMAN_SIGNS)) end,
  ["$@"] = from_jis,
  ["$B"] = from_jis,
}

---@param text string
---@return string?
local function from_iso_2022_jp(text)
  if text:find "[\x80-\xFF]" then return nil end
  local parts = {}
  for mode, run in ("\27(B" .. text):gmatch "\27(.?.?)([^\27]*)" do
    local part = ISO_2022_MODES[mode] and ISO_2022_MODES[mode](run)
    if not part then return nil end
    table.insert(parts, part)
  end
  return table.concat(parts)
end

--- Browsers send the euro of GBK as 0x80, which GB18030 lacks.
---@param text string
---@return string?
local function from_gbk(text) return core.to_utf8(text, "GB18030") or core.to_utf8(text, "GBK") end

--- iconv's BIG5 lacks the characters of Hong Kong, and maps kana and Cyrillic to private ones. Its BIG5-HKSCS has
--- those, but differs from browsers in some punctuation.
---@param text string
---@return string?
local function from_big5(text)
  local plain = core.to_utf8(text, "BIG5")
  local has_private_characters = plain and (plain:find "\xEE" or plain:find "\xEF[\x80-\xA3]")
  if plain and not has_private_characters then return plain end
  return core.to_utf8(text, "BIG5-HKSCS") or plain
end

---@type table<string, fun(text: string): string?>
local DECODERS = {
  eucjp = from_euc_jp, iso2022jp = from_iso_2022_jp, gb2312 = from_gbk, gbk = from_gbk, gb18030 = from_gbk,
  big5 = from_big5,
}

--- The text must be UTF-8 already if the label is missing or unknown.
---@param text string
---@param label? string
---@return string?  nil if the text is invalid
function charsets.decode(text, label)
  local key = label and #label <= MAX_LABEL and label:lower():gsub("[^0-9a-z]", "")
  if DECODERS[key] then return (DECODERS[key](text)) end
  if NAMES[key] then return (core.to_utf8(text, NAMES[key])) end
  return utf8.len(text) and text
end

return charsets
