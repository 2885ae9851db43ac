-- Generates values, and lists what phub.json writes for each: the text, or the error. It runs with any release, and has
-- its own random numbers, so a seed gives the same values with every Lua.
local json = require "phub.json"

local state

-- SplitMix64
local function bits()
  state = state + 0x9e3779b97f4a7c15
  local z = (state ~ state >> 30) * 0xbf58476d1ce4e5b9
  z = (z ~ z >> 27) * 0x94d049bb133111eb
  return z ~ z >> 31
end

local function between(low, high) return low + (bits() >> 1) % (high - low + 1) end

local function one_of(list) return list[between(1, #list)] end

local function float_of(pattern) return (string.unpack("d", string.pack("i8", pattern))) end

local function neighbour(x) return float_of(string.unpack("i8", string.pack("d", x)) + between(-1, 1)) end

local function decimal() return tonumber(("%de%d"):format(between(1, 1 << between(1, 56)), between(-20, 3))) end

local FLOATS = {
  decimal,
  function() return neighbour(decimal()) end,
  function() return between(0, 100000) / 100 end,
  function() return neighbour(tonumber("1e" .. between(-8, 18))) end,
  function() return float_of(between(1, 2046) << 52) end,
  function() return float_of(between(0, 2046) << 52 | bits() >> between(12, 63)) end,
  function() return 0.0 end,
}

local PIECES = {
  function() return string.char(between(1, 127)) end,
  function() return one_of { '"', "\\", "/", "\n", "\x1f", " ", "\x7f", "!", "#", "[", "]", "," } end,
  function() return ("plain text, and more of it"):sub(1, between(1, 26)) end,
  function() return utf8.char(one_of { 0x80, 0x7ff, 0x800, 0x2028, 0xd7ff, 0xe000, 0xffff, 0x10000, 0x10ffff }) end,
}

local NOT_UTF8 = { "\x80", "\xc0\x80", "\xc3", "\xe0\x9f\xbf", "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xff" }

local function text()
  local pieces = {}
  for i = 1, between(0, 5) do pieces[i] = one_of(PIECES)() end
  return table.concat(pieces)
end

local function integer() return one_of { 1, -1 } * (bits() >> between(0, 63)) end

local SCALARS = {
  text,
  integer,
  function() return text() .. "\0" .. text() end,
  function() return one_of { 1, -1 } * one_of(FLOATS)() end,
  function() return one_of { 1, -1 } * one_of(FLOATS)() end,
  function() return one_of { true, false, json.null, math.mininteger, math.maxinteger } end,
}

-- No string among these keys is the text of an integer.
local KEYS = {
  function() return text() .. "k" end,
  function() return one_of { "", "a", "ab", "B", "1.0", "01", "-", "é" } end,
  function() return between(-3, 12) end,
  integer,
}

-- Adds each table to `tables`.
local function value(depth, tables)
  if depth > 3 or between(0, 3) < depth + between(0, 1) then return one_of(SCALARS)() end
  local is_list = between(0, 1) == 0
  local t = between(0, 9) == 0 and json.object() or {}
  tables[#tables + 1] = t
  for i = 1, between(0, one_of { 2, 6, 6, depth == 0 and 40 or 3 }) do
    t[is_list and i or one_of(KEYS)()] = value(depth + 1, tables)
  end
  return t
end

local function nested(levels) return levels > 0 and { nested(levels - 1) } or 1 end

-- A value gets at most one defect. Which of two is reported depends on the order of Lua's hash tables.
local DEFECTS = {
  function(t) t[one_of { 1, "bad" }] = one_of { print, math.huge, -math.huge, 0 / 0, io.stdout } end,
  function(t) t.text = text() .. one_of(NOT_UTF8) .. text() end,
  function(t) t[text() .. one_of(NOT_UTF8)] = 1 end,
  function(t) t[text() .. "\0"] = 1 end,
  function(t) t[one_of { 1.5, true }] = 1 end,
  function(t) t.twice = { 1, 2, [one_of { "1", "2" }] = 3 } end,
  function(t) t.deep = nested(between(123, 129)) end,
}

---@return string[] lines
return function(seed, count)
  local lines = {}
  state = seed
  for i = 1, count do
    local tables = {}
    local root = value(0, tables)
    if tables[1] and between(0, 4) == 0 then one_of(DEFECTS)(one_of(tables)) end
    local written, err = json.encode(root)
    lines[i] = written or json.encode { err.code, err.message }
  end
  return lines
end
