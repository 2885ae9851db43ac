-- Turns PostgreSQL's text into Lua values.
local core = require "phub.core"
local json = require "phub.json"
local timestamp = require "phub.internal.timestamp"

local rows = {}

---@alias phub.sql.row table<string, any>
---@alias phub.sql.decoder fun(text: string): any

local SPECIAL = { NaN = 0 / 0, Infinity = math.huge, ["-Infinity"] = -math.huge, infinity = math.huge,
  ["-infinity"] = -math.huge }
local JSON_DEPTH = 1000
local DESCRIBE = [[select typbasetype, typelem, typdelim, typoutput = 'pg_catalog.array_out'::regproc
  from pg_catalog.pg_type where oid = $1]]

local function as_text(text) return text end

local function as_boolean(text) return text == "t" end

local function as_float(text) return SPECIAL[text] or tonumber(text:find "[.e]" and text or text .. ".0") end

-- jsonb prints a large float without a point or an exponent, so an integer that does not fit is rounded.
local function as_json(text)
  local value, err = core.json_decode(text, JSON_DEPTH, true, nil, true)
  if err then error(err.message, 0) end
  return value
end

---@param text string
---@return string
function rows.as_bytes(text)
  local bytes = text:find "^\\x" and core.hex_decode(text:sub(3))
  if not bytes then error("not in hex", 0) end
  return bytes
end

local function seconds_of(clock)
  local hours, minutes, seconds = (clock .. ":0:0"):match "(%d+):(%d+):(%d+)"
  return (tonumber(hours) * 60 + tonumber(minutes)) * 60 + tonumber(seconds)
end

local function as_time(text)
  if SPECIAL[text] then return SPECIAL[text] end
  local year, month, day, clock, fraction, sign, zone = text:match "^(%d+)-(%d+)-(%d+) ([%d:]+)%.?(%d*)([+-])([%d:]+)"
  if not year then error("not in ISO form", 0) end
  year = text:find "BC$" and 1 - tonumber(year, 10) or tonumber(year, 10)
  local offset = sign == "+" and seconds_of(zone) or -seconds_of(zone)
  local days = timestamp.days_since_1970(year, tonumber(month, 10), tonumber(day, 10))
  local seconds = days * 86400 + seconds_of(clock) - offset
  return seconds * 1000 + tonumber((fraction .. "000"):sub(1, 3))
end

-- By OID. The server is asked about any other type, which may be an array.
local DECODERS = {
  [16] = as_boolean, [17] = rows.as_bytes, [20] = tonumber, [21] = tonumber, [23] = tonumber, [25] = as_text,
  [114] = as_json, [700] = as_float, [701] = as_float, [1184] = as_time, [3802] = as_json,
}

-- Returns the element or the list that begins at `at`, and the position after it.
local function parse_array(text, at, decode, unquoted)
  local first = text:sub(at, at)
  if first == "{" then
    local list = {}
    if text:find("^}", at + 1) then return list, at + 2 end
    repeat
      list[#list + 1], at = parse_array(text, at + 1, decode, unquoted)
    until text:find("^}", at)
    return list, at + 1
  elseif first == '"' then
    local last = text:find('["\\]', at + 1)
    while text:sub(last, last) == "\\" do last = text:find('["\\]', last + 2) end
    return decode((text:sub(at + 1, last - 1):gsub("\\(.)", "%1"))), last + 1
  end
  local item = text:match(unquoted, at)
  return item == "NULL" and json.null or decode(item), at + #item
end

---@param connection phub.sql.connection
---@return phub.sql.decoder?
---@return phub.error?
local function decoder_of(connection, oid)
  local decoder = DECODERS[oid] or connection.decoders[oid] ---@type phub.sql.decoder?
  if decoder then return decoder end
  local results, err = connection:run { { text = DESCRIBE, values = { tostring(oid) } } }
  if not results then return nil, err end
  local base, element, delimiter, is_array = table.unpack(results[1][1] or { "0" })
  if base ~= "0" then
    decoder, err = decoder_of(connection, tonumber(base))
  elseif is_array == "t" then
    local unquoted = "^[^}%" .. delimiter .. "]+"
    local decode
    decode, err = decoder_of(connection, tonumber(element))
    decoder = decode and function(text) return (parse_array(text, text:find "{", decode, unquoted)) end
  else
    decoder = as_text
  end
  connection.decoders[oid] = decoder
  return decoder, err
end

local function fill_column(list, result, number, decode)
  local name = result.columns[number].name
  for i, values in ipairs(result) do
    if values[number] then list[i][name] = decode(values[number]) end
  end
end

---@param connection phub.sql.connection
---@param result phub.sql.result
---@return phub.sql.row[]?
---@return integer|phub.error|nil  how many rows the statement has returned or changed
function rows.decode(connection, result)
  local list, is_taken = {}, {}
  for i = 1, #result do list[i] = {} end
  for number, column in ipairs(result.columns) do
    if is_taken[column.name] then
      return nil, core.error("invalid_argument", ("duplicate column name %q: rename one with AS"):format(column.name))
    end
    is_taken[column.name] = true
    local decode, err = decoder_of(connection, column.type)
    if not decode then return nil, err end
    local ok, problem = pcall(fill_column, list, result, number, decode)
    if not ok then
      return nil, core.error("bad_response", ("column %q: %s. Select it as text"):format(column.name, problem))
    end
  end
  return list, result.count
end

return rows
