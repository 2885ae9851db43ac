-- The name of an actor's timer is its call as text, such as `remind("ann",{"days"=3})`. Equal calls have equal names on
-- every node, and the arguments are read back from the name. Names are stored, so their form must not change.
--
-- Whether a table is a JSON object is no part of the name, so that `{}` and `json.object()` identify the same timer. The
-- timer's note says it, with one letter for each table in the order of the name. A timer that was set in a trace has "+"
-- and the traceparent before these letters. If an object has null members, ";" and the letters follow again, each with
-- the escaped names of such members. 0.9.0 does not read that far.
local core = require "phub.app.core"

local timer_names = { MAX_BYTES = 64 << 10 }

local WORDS = { ["true"] = true, ["false"] = false, null = core.json_null }
local LETTERS = { [core.json_object] = "o", [core.json_decoded] = "d" }
local METATABLES = { o = core.json_object, d = core.json_decoded }
local SECOND = " once"
local PLAIN, TRACED = "-", "^%+(%x+%-%x+%-%x+%-%x%x)"
local NULLS = "[%%0-9A-F,]*"

local ESCAPES, BYTES = {}, {}
for byte = 0, 255 do
  local char, escape = string.char(byte), ("%%%02X"):format(byte)
  ESCAPES[char], BYTES[escape] = escape, char
end

-- `<` on strings depends on the locale.
local function is_before(a, b)
  local i = 1
  while i <= #a and a:byte(i) == b:byte(i) do i = i + 1 end
  return (a:byte(i) or -1) < (b:byte(i) or -1)
end

-- The text of a value, and the letters of its tables if it has any.
local function write(value)
  local kind = type(value)
  if kind == "string" then return '"' .. value:gsub('[\0-\31"%%\127-\255]', ESCAPES) .. '"' end
  if kind == "number" and value == value then return ("%q"):format(math.tointeger(value) or value) end
  if kind == "boolean" or kind == "nil" then return tostring(value) end
  if value == core.json_null and core.once_has_stable_values() then return "null" end
  if kind ~= "table" then error("strings, numbers, booleans or tables expected, got " .. tostring(value), 0) end
  local fields, letters_of = {}, {}
  for key, field in core.unordered_next, value do
    local text, letters = write(field)
    fields[#fields + 1] = write(key) .. "=" .. text
    letters_of[fields[#fields]] = letters
  end
  table.sort(fields, is_before)
  local letters = { LETTERS[getmetatable(value)] or PLAIN }
  for _, member in ipairs(letters[1] ~= PLAIN and core.json_nulls(value) or {}) do
    letters[#letters + 1] = member:gsub(".", ESCAPES) .. ","
  end
  for _, field in ipairs(fields) do letters[#letters + 1] = letters_of[field] end
  return "{" .. table.concat(fields, ",") .. "}", table.concat(letters)
end

--- Raises for an argument that a name cannot hold.
---@param message phub.actor.message  without cycles
---@return string name
---@return string? note
function timer_names.encode(message)
  local arguments, letters = {}, {}
  for i = 2, message.n do arguments[i - 1], letters[#letters + 1] = write(message[i]) end
  local name, note = message[1] .. "(" .. table.concat(arguments, ",") .. ")", table.concat(letters)
  if note:find "," then return name, note:gsub(NULLS, "") .. ";" .. note end
  return name, note:match "^.*[^-]"
end

--- The name of a single timer beside a schedule of the same call (slots.lua).
---@param name string
---@return string
function timer_names.second(name) return name .. SECOND end

---@param note? string  from timer_names.encode
---@param traceparent string
---@return string
function timer_names.add_traceparent(note, traceparent) return "+" .. traceparent .. (note or "") end

---@param note? string
---@return string?
function timer_names.traceparent_of(note) return note and note:match(TRACED) end

-- The value at `at`, and the position behind it.
local function read(name, at, next_letter)
  local text, after = name:match('^"([^"]*)"()', at)
  if text then return text:gsub("%%..", BYTES), after end
  text, after = name:match("^([^,=){}]+)()", at)
  if text then return tonumber(text) or WORDS[text], after end
  local letter, nulls = next_letter()
  local fields, members = setmetatable({}, METATABLES[letter]), {}
  for member in (nulls or ""):gmatch "([^,]*)," do members[#members + 1] = member:gsub("%%..", BYTES) end
  core.json_set_nulls(fields, members)
  if name:sub(at, at + 1) == "{}" then return fields, at + 2 end
  while name:find("^[{,]", at) do
    local key, equals = read(name, at + 1, next_letter)
    fields[key], at = read(name, equals + 1, next_letter)
  end
  return fields, at + 1
end

--- A name without arguments, as from gen_server.timer, stands for the method of that name.
---@param name string
---@param note? string
---@return phub.actor.message
function timer_names.decode(name, note)
  local letters = (core.once_has_stable_values() and note or ""):gsub(TRACED, ""):gsub("^.*;", "")
  local next_letter = letters:gmatch("(.)(" .. NULLS .. ")")
  if name:sub(-#SECOND) == SECOND then name = name:sub(1, -#SECOND - 1) end
  local method, at = name:match "^([^(]*)()"
  local message = { method, n = 1 }
  while at < #name - 1 do
    message.n = message.n + 1
    message[message.n], at = read(name, at + 1, next_letter)
  end
  return message
end

return timer_names
