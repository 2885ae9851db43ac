-- The encodings in C, against plain Lua and LuaSocket.
local core = require "phub.app.core"
local encoding = require "phub.internal.encoding"

local SEED = require "spec.support.seed"
local ROUNDS = 5000
local ODD = { "=", "==", "+", "/", "-", "_", " ", "\t", "\r\n", "\v", "\0", "\xFF", "%", ":", "g", "*" }

local function byte_of(digits) return string.char(tonumber(digits, 16)) end

-- Mostly hexadecimal digits, which all alphabets have.
local function random_text()
  local parts = {}
  for i = 1, math.random(0, 13) do
    local digit = (math.random(2) == 1 and "%x" or "%X"):format(math.random(0, 15))
    parts[i] = math.random(6) == 1 and ODD[math.random(#ODD)] or digit
  end
  return table.concat(parts) .. ("="):rep(math.random(-3, 3))
end

describe("with the seed " .. SEED, function()
  before_each(function() math.randomseed(SEED) end)

  it("percent_decode keeps and reports a % that begins no escape", function()
    for _ = 1, ROUNDS do
      local text = random_text():gsub("[0-2]", "%%")
      local expected, escapes = text:gsub("%%(%x%x)", byte_of)
      local bytes, is_well_formed = core.percent_decode(text)
      assert(bytes == expected and is_well_formed == (escapes == select(2, text:gsub("%%", ""))), ("%q"):format(text))
    end
  end)
end)

describe("a file in UTF-16", function()
  it("becomes UTF-8, also beyond the first plane", function()
    assert.equal("a\u{1F600}", encoding.decode "\xFF\xFEa\0\x3D\xD8\x00\xDE")
    assert.equal("a\u{1F600}", encoding.decode "\xFE\xFF\0a\xD8\x3D\xDE\x00")
    assert.equal("", encoding.decode "\xFF\xFE")
  end)

  it("stays as it is if it only begins like one", function()
    for _, bytes in ipairs { "\xFF\xFEa", "\xFF\xFE\x3D\xD8a\0" } do
      assert.equal(bytes, encoding.decode(bytes))
      assert.is_nil(encoding.to_utf8(bytes))
    end
  end)
end)
