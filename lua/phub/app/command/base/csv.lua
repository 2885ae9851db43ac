-- CSV (RFC 4180) that is safe to open in a spreadsheet. A spreadsheet runs text that begins like a formula, and turns 007
-- into a number and "Jan 5" into a date, in spite of quotes. An apostrophe in front marks such a cell as text.
local json = require "phub.inspect.json"
local out = require "phub.command.base.print"

local csv = {
  --- Without it, spreadsheets read the file in a local encoding.
  BOM = "\xEF\xBB\xBF",
}

-- The words of English, German, French, Spanish, Italian, Portuguese and Dutch that have only ASCII letters.
local CALENDAR = [[
  january february march april may june july august september october november december
  monday tuesday wednesday thursday friday saturday sunday
  januar februar mrz mai juni juli oktober dezember montag dienstag mittwoch donnerstag freitag samstag sonntag
  janvier mars avril juin juillet septembre octobre novembre lundi mardi mercredi jeudi vendredi samedi dimanche
  enero febrero marzo abril mayo junio julio agosto septiembre octubre noviembre diciembre
  lunes martes jueves viernes domingo
  gennaio febbraio aprile maggio giugno luglio settembre ottobre dicembre sabato domenica
  janeiro fevereiro maio junho julho setembro outubro novembro dezembro
  januari februari maart mrt mei augustus maandag dinsdag woensdag donderdag vrijdag zaterdag zondag]]
-- Of times, exponents, dates and amounts.
local PARTS = "a p m am pm t z e de mo di mi do fr sa so r kr ft rs rp lei"
local BOOLEANS = "true false wahr falsch vrai faux verdadero falso vero verdadeiro waar onwaar"

local is_part, is_boolean = {}, {}
for word in CALENDAR:gmatch "%a+" do
  for length = 3, #word do is_part[word:sub(1, length)] = true end
end
for word in PARTS:gmatch "%a+" do is_part[word] = true end
for word in BOOLEANS:gmatch "%a+" do is_boolean[word] = true end

local FORMULA_SIGNS = { "[=+@-]", "\xEF\xBC[\x8B\x8D\x9D\xA0]" } -- also in full width
local DIGITS = { "%d", "\xEF\xBC[\x90-\x99]", "\xD9[\xA0-\xA9]", "\xDB[\xB0-\xB9]" } -- full width, Arabic, Persian

local function has_any(text, prefix, patterns)
  for _, pattern in ipairs(patterns) do
    if text:find(prefix .. pattern) then return true end
  end
  return false
end

-- True for text with a digit, unless one of its words cannot belong to a number, an amount, a date or a time. Any word
-- that is not ASCII might.
local function may_be_value(text)
  if not has_any(text, "", DIGITS) then return false end
  for word in text:gmatch "[A-Za-z\128-\255]+" do
    local is_currency = word:find "^[A-Z][A-Z][A-Z]$"
    if not (is_part[word:lower()] or is_currency or word:find "[\128-\255]") then return false end
  end
  return true
end

local function is_misread(text)
  return text:find "^[%s']" or text:find "^#%u" or has_any(text, "^", FORMULA_SIGNS) or
    is_boolean[text:lower():match "^%a*%s*$" and text:lower():match "%a*"] or may_be_value(text)
end

-- Where the separator is a semicolon or a tab, the quotes do not count, and a cell may begin inside the text.
local function mark_inner_formulas(text)
  for _, sign in ipairs(FORMULA_SIGNS) do text = text:gsub('([;\r\n][ "]*)(' .. sign .. ")", "%1'%2") end
  return (text:gsub('(\t[ "]*)=', "%1'="))
end

---@param value any
---@return string
function csv.cell(value)
  if type(value) == "table" or type(value) == "userdata" then value = json.encode(value) end
  if type(value) ~= "string" then return value == nil and "" or json.encode(value) end
  local text = value:gsub("[^\t\r\n]+", out.plain)
  return '"' .. (is_misread(text) and "'" or "") .. mark_inner_formulas(text):gsub('"', '""') .. '"'
end

--- A column's name, which is quoted only if that is necessary.
---@param name string
---@return string
function csv.heading(name) return name:find "^[%w_]+$" and not is_misread(name) and name or csv.cell(name) end

return csv
