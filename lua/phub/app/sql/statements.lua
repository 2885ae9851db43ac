-- Checks a statement of the program, and encodes its parameters.
local core = require "phub.core"
local json = require "phub.json"
local program = require "phub.internal.program"

local statements = {}

---@class phub.sql.statement
---@field text string
---@field values? (string|false)[]  false is NULL
---@field types? table<integer, integer>  OIDs; the server infers the other types
---@field given? any[]  the parameters as the program has passed them
---@field command? string  the first word, in lower case
---@field changes_settings? boolean
---@field time_arrays? integer[]  the numbers of the parameters that are arrays with sql.time

---@class phub.sql.value  a parameter whose type Lua cannot express
---@field package encoded string
---@field package type? integer
---@field package items? string[]  of an array with times: the encoded elements
---@field package times? integer[]  likewise: the positions of the times
---@field package sql_parameter fun(): any  the plain value. A function, so that JSON refuses the wrapper
local Value = { __name = "phub.sql.value" }

local BYTEA, TIMESTAMPTZ = 17, 1184
local MAX_PARAMETERS, MAX_BYTES, DIGEST_BYTES = 65535, 256 << 20, 16
local MAX_TIME = 1e16 -- beyond PostgreSQL's last year
local INFINITIES = { [math.huge] = "infinity", [-math.huge] = "-infinity" }
local CONTROL = "transaction control is not allowed: return from the function of once to commit, " ..
  "or return nil and a reason to roll back"
local REFUSED = {
  abort = CONTROL, begin = CONTROL, commit = CONTROL, ["end"] = CONTROL, release = CONTROL, rollback = CONTROL,
  savepoint = CONTROL, start = CONTROL, prepare = "PREPARE is not supported", copy = "COPY is not supported",
}
local IS_LOCAL = { ["local"] = true, constraints = true, transaction = true } -- after SET
local NAME, QUOTED_NAME = "[%w_.\128-\255]+", "'([%w_.$\128-\255]+)'"

statements.BYTEA = BYTEA

--- Raises an error that names the program's line.
---@param format string
---@param ... any
local function raise(format, ...)
  local place = program.place()
  error(("%sphub.sql: %s"):format(place and place .. ": " or "", format:format(...)), 0)
end
statements.raise = raise

-- ---- Parameters

-- As few digits as give the same float, so that 0.1 is 0.1 in a numeric column too.
local function float_text(value)
  if value ~= value then return "NaN" end
  if INFINITIES[value] then return INFINITIES[value] end
  if math.tointeger(value) then return ("%.0f"):format(value) end
  local text
  for digits = 15, 17 do
    text = ("%." .. digits .. "g"):format(value)
    if tonumber(text) == value then break end
  end
  return (text:gsub("[^0-9e+-]+", "."))
end

---@return string|false
---@return integer? type
local function encode(value, what, number)
  if value == nil or value == json.null then return false end
  if getmetatable(value) == Value then return value.encoded, value.type end
  local kind = math.type(value) or type(value)
  if kind == "float" then return float_text(value) end
  if kind == "integer" or kind == "boolean" then return tostring(value) end
  if kind ~= "string" then raise("%s%d is a %s: send a table with sql.json or sql.array", what, number, kind) end
  if value:find("\0", 1, true) then raise("%s%d has a NUL byte: use sql.bytes", what, number) end
  return value
end

local function wrap(plain, encoded, oid)
  return setmetatable({ sql_parameter = function() return plain end, encoded = encoded, type = oid }, Value)
end

--- The values without their wrappers, as a test gets them.
---@param list any[]
---@return any[]
function statements.unwrap(list)
  local plain = {}
  for i, value in pairs(list) do
    if getmetatable(value) == Value then plain[i] = value.sql_parameter() else plain[i] = value end
  end
  return plain
end

---@param ms number?  since 1970
---@return phub.sql.value?
function statements.time(ms)
  if ms == nil then return nil end
  if INFINITIES[ms] then return wrap(ms, INFINITIES[ms], TIMESTAMPTZ) end
  local is_valid = type(ms) == "number" and -MAX_TIME < ms and ms < MAX_TIME
  if not is_valid then raise "sql.time takes milliseconds since 1970" end
  local whole = math.floor(ms)
  local date = os.date("!*t", whole // 1000)
  local is_bc = date.year < 1
  local text = ("%04d-%02d-%02d %02d:%02d:%02d.%03d+00%s"):format(is_bc and 1 - date.year or date.year, date.month,
    date.day, date.hour, date.min, date.sec, whole % 1000, is_bc and " BC" or "")
  return wrap(ms, text, TIMESTAMPTZ)
end

---@param value any
---@return phub.sql.value?
function statements.json(value)
  if value == nil then return nil end
  local text, err = json.encode(value)
  if err then raise("sql.json: %s", err.message) end
  return wrap(value, text)
end

---@param bytes string?
---@return phub.sql.value?
function statements.bytes(bytes)
  if bytes == nil then return nil end
  if type(bytes) ~= "string" then raise("sql.bytes takes a string, got a %s", type(bytes)) end
  return wrap(bytes, bytes, BYTEA)
end

local function array_text(items) return "{" .. table.concat(items, ",") .. "}" end

---@param list any[]?
---@return phub.sql.value?
function statements.array(list)
  if list == nil then return nil end
  if type(list) ~= "table" then raise("sql.array takes a list, got a %s", type(list)) end
  local items, times = {}, {}
  for _ in core.unordered_next, list do
    local i = #items + 1
    if list[i] == nil then raise "sql.array takes a list without holes or names: write json.null for NULL" end
    local text, oid = encode(list[i], "sql.array: element ", i)
    if text and oid == BYTEA then text = "\\x" .. core.hex_encode(text) end
    if oid == TIMESTAMPTZ then table.insert(times, i) end
    items[i] = text and '"' .. text:gsub('["\\]', "\\%0") .. '"' or "NULL"
  end
  local array = wrap(statements.unwrap(list), array_text(items))
  if times[1] then
    array.items = items
    array.times = times
  end
  return array
end

--- For each of the statement's `time_arrays`, an array of only its times.
---@param statement phub.sql.statement
---@return string[]
function statements.times(statement)
  local list = {}
  for i, number in ipairs(statement.time_arrays) do
    local array, times = statement.given[number], {}
    for k, position in ipairs(array.times) do times[k] = array.items[position] end
    list[i] = array_text(times)
  end
  return list
end

--- The statement with another spelling of those times.
---@param statement phub.sql.statement
---@param texts string[]  for each array, with commas between the times
---@return phub.sql.statement
function statements.with_times(statement, texts)
  local values = table.move(statement.values, 1, #statement.values, 1, {})
  for i, number in ipairs(statement.time_arrays) do
    local array, next_time = statement.given[number], texts[i]:gmatch "[^,]+"
    local items = table.move(array.items, 1, #array.items, 1, {})
    for _, position in ipairs(array.times) do items[position] = '"' .. next_time() .. '"' end
    values[number] = array_text(items)
  end
  return { text = statement.text, values = values, types = statement.types,
    changes_settings = statement.changes_settings }
end

-- ---- Statements

-- The position of the next token. Block comments nest, and the server ignores empty statements.
local function skip_comments(text, at)
  local depth = 0
  while at do
    local pair = text:sub(at, at + 1)
    if pair == "/*" then
      at, depth = at + 2, depth + 1
    elseif depth > 0 and pair == "*/" then
      at, depth = at + 2, depth - 1
    elseif depth > 0 then
      at = text:find("[*/]", at + 1)
    elseif pair == "--" then
      at = text:find("[\r\n]", at)
    elseif pair:find "^[%s;]" then
      at = text:find("[^%s;]", at)
    else
      return pair ~= "" and at or nil
    end
  end
end

-- Returns the next word in lower case, and the position after it.
local function next_word(text, at)
  at = skip_comments(text, at)
  if not at then return nil end
  local word, after = text:match("^([%w_.]*)()", at)
  return word:lower(), after
end

-- Returns the statement's first word.
local function check_command(text)
  local command, after = next_word(text, 1)
  if not command then raise "the statement is empty" end
  if REFUSED[command] then raise(REFUSED[command]) end
  if command == "set" and not IS_LOCAL[next_word(text, after)] then
    raise "a setting lasts for one transaction: write SET LOCAL"
  end
  return command
end

--- Raises if the text or a parameter cannot be sent.
---@param text string
---@param ... any
---@return phub.sql.statement
function statements.new(text, ...)
  if type(text) ~= "string" then raise("the text of a statement expected, got a %s", type(text)) end
  if text:find("\0", 1, true) then raise "the statement has a NUL byte" end
  local command = check_command(text)
  local changes_settings = command == "set" or text:lower():find("set_config", 1, true) ~= nil
  local count = select("#", ...)
  if count > MAX_PARAMETERS then raise("more than %d parameters: use sql.array", MAX_PARAMETERS) end
  local given, values, types, bytes = { ... }, {}, {}, #text
  local time_arrays = {}
  for i = 1, count do
    values[i], types[i] = encode(given[i], "parameter $", i)
    if getmetatable(given[i]) == Value and given[i].times then table.insert(time_arrays, i) end
    bytes = bytes + #(values[i] or "")
  end
  if bytes > MAX_BYTES then raise("the statement and its parameters exceed %d MiB", MAX_BYTES >> 20) end
  return { text = text, values = values, types = types, given = given, command = command,
    changes_settings = changes_settings, time_arrays = time_arrays[1] and time_arrays }
end

local function add_dotted_names(names, text, pattern)
  for word in text:gmatch(pattern) do
    if word:find "^[^%d.][^.]*%.[^.]" and utf8.len(word) then names[word:lower()] = true end
  end
end

--- All that may be the name of a custom setting, which has a dot.
---@param statement phub.sql.statement
---@return table<string, true>
function statements.dotted_names(statement)
  local names = {}
  add_dotted_names(names, statement.text, QUOTED_NAME)
  if not (statement.changes_settings or statement.command == "reset") then return names end
  add_dotted_names(names, statement.text:gsub('"', ""), NAME)
  for i, value in ipairs(statement.values) do
    if value and not statement.types[i] then add_dotted_names(names, value, NAME) end
  end
  return names
end

--- True if the text does not tell what the statement changes in its session: any DO block, and any RESET but that of
--- one plainly written name.
---@param statement phub.sql.statement
---@return boolean
function statements.is_opaque(statement)
  if statement.command ~= "reset" then return statement.command == "do" end
  local name = statement.text:lower():match "^%s*reset%s+([%w_.]+)[%s;]*$"
  return name == nil or name == "all"
end

--- Journals hold this digest, so neither it nor the encoding of parameters may change.
---@param statement phub.sql.statement
---@return string
function statements.digest(statement)
  local parts = { string.pack("<s4", statement.text) }
  for i, value in ipairs(statement.values) do
    parts[i + 1] = value and string.pack("<I4s4", statement.types[i] or 0, value) or "NULL"
  end
  return core.hmac_sha256("sql", table.concat(parts)):sub(1, DIGEST_BYTES)
end

return statements
