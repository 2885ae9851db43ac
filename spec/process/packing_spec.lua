-- Packing and unpacking of tables, whose headers are written last, and whose keys are reused within a list.
local core = require "phub.core"
local seed = require "spec.support.seed"

local function map_of(count)
  local map = {}
  for i = 1, count do map["k" .. i] = i end
  return map
end

local KEYS = { "a", "b", "ab", "", ("long"):rep(20), 1, 2, 3, 0, -1, 300, 1.5, true, false }
local SCALARS = { 0, -1, 200, math.mininteger, math.maxinteger, 0.5, "", "a", true, false }

local function random_value(depth)
  if depth == 0 or math.random(4) == 1 then return SCALARS[math.random(#SCALARS)] end
  local value, is_list = {}, math.random(2) == 1
  for i = 1, math.random(0, 20) do value[is_list and i or KEYS[math.random(#KEYS)]] = random_value(depth - 1) end
  return value
end

describe("a packed table", function()
  it("has the shortest header for its number of pairs", function()
    local headers = { [0] = "\x90", "\x81", [15] = "\x8f", [16] = "\xde\0\x10", [65535] = "\xde\xff\xff",
      [65536] = "\xdf\0\1\0\0" }
    for count, header in pairs(headers) do
      local value = { 7, map_of(count), 8 }
      local packed = core.once_pack(value, "value")
      assert.equal("\x93\7" .. header, packed:sub(1, 2 + #header))
      assert.is_true(core.equals_packed(value, packed))
    end
  end)

  it("comes back equal, and is refused if it is cut short", function()
    math.randomseed(seed)
    for _ = 1, 200 do
      local value = { random_value(3) }
      local packed = core.once_pack(value, "value")
      assert.same(value, core.once_unpack(packed))
      assert.is_true(core.equals_packed(value, packed))
      assert.is_false((pcall(core.once_unpack, packed:sub(1, math.random(#packed - 1)))))
    end
  end)
end)
