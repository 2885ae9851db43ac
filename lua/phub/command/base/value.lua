-- Values that a user writes on the command line: plain text, or JSON (RFC 8259). Unlike phub.json, this parser refuses
-- every null and numbers that underflow, and accepts any bytes in strings and names, as saved states need.
local value = {}

local LITERALS = { ["true"] = true, ["false"] = false }
local ESCAPES = { b = "\b", f = "\f", n = "\n", r = "\r", t = "\t", ['"'] = '"', ["\\"] = "\\", ["/"] = "/" }
local MAX_PARTS = 4096 -- of a string, before they are joined

---@class phub.command.value.rules
---@field max_depth integer
---@field unique_names? boolean  refuse an object that has a name twice

---@type phub.command.value.rules
local DEFAULT_RULES = { max_depth = 100 }

local function fail(at, expected)
  error { problem = ("%s expected at character %d of "):format(expected, at) }
end

local function skip(text, at) return text:find("[^ \t\r\n]", at) or #text + 1 end

local function code_point(text, at)
  local high = tonumber(text:match("^%x%x%x%x", at) or fail(at, "four hexadecimal digits"), 16)
  if high < 0xD800 or high > 0xDFFF then return utf8.char(high), at + 4 end
  local low = high < 0xDC00 and tonumber(text:match("^\\u([dD][c-fC-F]%x%x)", at + 4) or "", 16)
  if not low then fail(at, "a pair of surrogates") end
  return utf8.char(0x10000 + ((high - 0xD800) << 10) + (low - 0xDC00)), at + 10
end

-- `at`: behind the first quote. Gives the place behind the last one, too.
local function read_string(text, at)
  local parts, joined = {}, 0
  while true do
    if #parts - joined >= MAX_PARTS then
      local chunk = table.concat(parts, "", joined + 1)
      for i = #parts, joined + 1, -1 do parts[i] = nil end
      joined = joined + 1
      parts[joined] = chunk
    end
    local stop = text:find('["\\\0-\31]', at) or fail(#text + 1, "the end of a string")
    local char = text:sub(stop, stop)
    if char:byte() < 32 then fail(stop, "an escape such as \\n in place of a control character") end
    parts[#parts + 1], at = text:sub(at, stop - 1), stop + 1
    if char == '"' then return table.concat(parts), at end
    local escape = text:sub(at, at)
    if escape == "u" then
      parts[#parts + 1], at = code_point(text, at + 1)
    else
      parts[#parts + 1] = ESCAPES[escape] or fail(at, "an escape")
      at = at + 1
    end
  end
end

local read

local function read_list(text, at, depth, rules)
  local list, n = {}, 0
  at = skip(text, at)
  if text:sub(at, at) == "]" then return list, at + 1 end
  while true do
    n = n + 1
    list[n], at = read(text, at, depth, rules)
    local char = text:sub(at, at)
    if char == "]" then return list, at + 1 end
    if char ~= "," then fail(at, "a comma or ]") end
    at = at + 1
  end
end

local function read_object(text, at, depth, rules)
  local object = {}
  at = skip(text, at)
  if text:sub(at, at) == "}" then return object, at + 1 end
  while true do
    at = skip(text, at)
    if text:sub(at, at) ~= '"' then fail(at, "a name in quotes") end
    local name, after = read_string(text, at + 1)
    if rules.unique_names and object[name] ~= nil then fail(at, "a name that the object does not have yet") end
    at = skip(text, after)
    if text:sub(at, at) ~= ":" then fail(at, "a colon") end
    object[name], at = read(text, at + 1, depth, rules)
    local char = text:sub(at, at)
    if char == "}" then return object, at + 1 end
    if char ~= "," then fail(at, "a comma or }") end
    at = at + 1
  end
end

local function read_plain(text, at)
  local word = text:match("^[%w+.-]+", at) or ""
  if LITERALS[word] ~= nil then return LITERALS[word], at + #word end
  local whole, rest = word:match "^(%-?%d+)(.*)$"
  local is_number = whole and not whole:find "^%-?0%d" and
    (rest == "" or rest:find "^%.%d+$" or rest:find "^[eE][+-]?%d+$" or rest:find "^%.%d+[eE][+-]?%d+$")
  if not is_number then fail(at, "a value (null is none)") end
  local number = tonumber(word)
  if not number or math.abs(number) == math.huge or number == 0 and word:find "^[^eE]*[1-9]" then
    fail(at, "a number in the range of a 64-bit float")
  end
  if rest == "" and math.type(number) == "float" and ("%.0f"):format(number) ~= word then
    fail(at, "an integer of at most 64 bits, or the digits in quotes,")
  end
  return number, at + #word
end

-- A value, and the place of what follows it.
function read(text, at, depth, rules)
  at = skip(text, at)
  if depth > rules.max_depth then fail(at, "fewer levels") end
  local char = text:sub(at, at)
  local found
  if char == '"' then
    found, at = read_string(text, at + 1)
  elseif char == "[" then
    found, at = read_list(text, at + 1, depth + 1, rules)
  elseif char == "{" then
    found, at = read_object(text, at + 1, depth + 1, rules)
  else
    found, at = read_plain(text, at)
  end
  return found, skip(text, at)
end

--- A value from JSON. Lua has none for null.
---@param text string
---@param name? string  what a problem calls the text; by default it quotes the text
---@param rules? phub.command.value.rules
---@return any value
---@return string? problem
function value.parse(text, name, rules)
  name = name or text
  local ok, found, at = pcall(read, text, 1, 1, rules or DEFAULT_RULES)
  if not ok then
    if type(found) ~= "table" then error(found, 0) end
    return nil, found.problem .. name
  end
  if at <= #text then return nil, ("one value expected, and more follows at character %d of %s"):format(at, name) end
  return found
end

--- The words as they are, or as JSON.
---@param words string[]
---@param from integer  the first of them
---@param as_json? boolean
---@return any[]?
---@return string? problem
function value.all(words, from, as_json)
  local list = {}
  for i = from, #words do
    local found, problem = words[i]
    if as_json then found, problem = value.parse(found) end
    if problem then return nil, problem end
    list[#list + 1] = found
  end
  return list
end

return value
