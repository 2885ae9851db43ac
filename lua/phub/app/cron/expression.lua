-- Parses the five fields of crontab(5), and finds the local times that match. Local times are minutes since 1970.
local schema = require "phub.internal.schema"

local expression = {}

---@class phub.cron.expression
---@field minutes integer  a set of bits, as are the next four fields
---@field hours integer
---@field days integer
---@field months integer
---@field weekdays integer  Sunday is bit 0
---@field is_frequent boolean  the minute or the hour begins with `*`
---@field is_either_day boolean  a day matches by its number or by its weekday, instead of by both

local MAX_LENGTH, MINUTES_PER_DAY = 1024, 24 * 60
local LONGEST_MONTHS = { 31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31 }

local function numbered(first, words)
  local numbers = {}
  for word in words:gmatch "%a+" do numbers[word], first = first, first + 1 end
  return numbers
end

local FIELDS = {
  { key = "minutes", name = "minute", low = 0, high = 59 },
  { key = "hours", name = "hour", low = 0, high = 23 },
  { key = "days", name = "day of month", low = 1, high = 31 },
  { key = "months", name = "month", low = 1, high = 12,
    words = numbered(1, "jan feb mar apr may jun jul aug sep oct nov dec") },
  { key = "weekdays", name = "day of week", low = 0, high = 7, words = numbered(0, "sun mon tue wed thu fri sat") },
}

local NICKNAMES = {
  ["@yearly"] = "0 0 1 1 *", ["@annually"] = "0 0 1 1 *", ["@monthly"] = "0 0 1 * *", ["@weekly"] = "0 0 * * 0",
  ["@daily"] = "0 0 * * *", ["@midnight"] = "0 0 * * *", ["@hourly"] = "0 * * * *",
}

local function has(bits, number) return bits >> number & 1 == 1 end

-- ---- Parsing. These functions return nil and the problem.

local function describe(text, quotes) return quotes() and ("%q"):format(text) or schema.describe(text) end

local function parse_value(field, text, quotes)
  local value = text:find "^%d+$" and math.tointeger(tonumber(text)) or field.words and field.words[text]
  if value and value >= field.low and value <= field.high then return value end
  return nil, ("%d to %d%s expected, got %s")
    :format(field.low, field.high, field.words and " or a name of three letters" or "", describe(text, quotes))
end

local function parse_range(field, text, quotes)
  if text == "*" then return field.low, field.high end
  local from, to = text:match "^([^-]+)-([^-]+)$"
  local first, first_problem = parse_value(field, from or text, quotes)
  local last, last_problem = parse_value(field, to or text, quotes)
  if not (first and last) then return nil, first_problem or last_problem end
  if to == "sun" and first > 0 then last = 7 end
  if first > last then
    return nil, ("the range %sruns backwards: write two ranges"):format(quotes() and text .. " " or "")
  end
  return first, last
end

local function parse_field(field, text, quotes)
  local bits = 0
  for item in (text .. ","):gmatch "([^,]*)," do
    local range, step_text = item:match "^([^/]*)/(.*)$"
    local first, last = parse_range(field, range or item, quotes)
    if not first then return nil, last end
    local step = not range and 1 or step_text:find "^%d+$" and math.tointeger(tonumber(step_text))
    if not step or step < 1 or step > field.high + 1 then
      return nil, ("a step of 1 to %d expected, got %s"):format(field.high + 1, describe(step_text, quotes))
    end
    if range and not range:find "[*-]" then
      return nil, ("a step needs a range: write %s-%d/%s")
        :format(quotes() and range or "FIRST", field.high, quotes() and step or "STEP")
    end
    for value = first, last, step do bits = bits | 1 << value end
  end
  return bits
end

local function has_any_date(parsed)
  for month, length in ipairs(LONGEST_MONTHS) do
    if has(parsed.months, month) and parsed.days & (2 << length) - 1 ~= 0 then return true end
  end
  return parsed.is_either_day
end

--- The second result names the field that is wrong.
---@param text string
---@param quotes fun(): boolean  whether a problem quotes the field
---@return phub.cron.expression?
---@return string  the text in lower case and with single spaces, or else the problem
function expression.parse(text, quotes)
  if #text > MAX_LENGTH then return nil, ("up to %d bytes expected"):format(MAX_LENGTH) end
  local words, parsed = {}, {}
  text = text:lower()
  for word in (NICKNAMES[text:match "^%s*(@%a+)%s*$"] or text):gmatch "%S+" do words[#words + 1] = word end
  if #words ~= #FIELDS then
    return nil, ("five fields expected (minute, hour, day of month, month, day of week), got %d"):format(#words)
  end
  for i, field in ipairs(FIELDS) do
    local bits, problem = parse_field(field, words[i], quotes)
    if not bits then return nil, ("%s: %s"):format(field.name, problem) end
    parsed[field.key] = bits
  end
  parsed.weekdays = parsed.weekdays | parsed.weekdays >> 7
  parsed.is_frequent = words[1]:sub(1, 1) == "*" or words[2]:sub(1, 1) == "*"
  parsed.is_either_day = not words[3]:find "^%*" and not words[5]:find "^%*"
  if not has_any_date(parsed) then return nil, "day of month: none of the months has such a day" end
  return parsed, table.concat(words, " ")
end

-- ---- Matching

local function matches_day(parsed, day)
  local date = os.date("!*t", day * MINUTES_PER_DAY * 60) --[[@as osdate]]
  if not has(parsed.months, date.month) then return false end
  local by_number, by_weekday = has(parsed.days, date.day), has(parsed.weekdays, date.wday - 1)
  if parsed.is_either_day then return by_number or by_weekday end
  return by_number and by_weekday
end

local function first_minute(parsed, from)
  for hour = from // 60, 23 do
    for minute = math.max(0, from - hour * 60), has(parsed.hours, hour) and 59 or -1 do
      if has(parsed.minutes, minute) then return hour * 60 + minute end
    end
  end
end

--- The first local time from `time` on that matches. There is one within 40 years, since some date matches.
---@param parsed phub.cron.expression
---@param time integer
---@return integer
function expression.first_from(parsed, time)
  local day, from = time // MINUTES_PER_DAY, time % MINUTES_PER_DAY
  while true do
    local minute = matches_day(parsed, day) and first_minute(parsed, from)
    if minute then return day * MINUTES_PER_DAY + minute end
    day, from = day + 1, 0
  end
end

return expression
