-- The encodings in C, against plain Lua and LuaSocket.
local core = require "phub.app.core"
local crypto = require "phub.crypto"
local dates = require "phub.app.http.dates"
local mime = require "mime"

local SEED = require "spec.support.seed"
local ROUNDS = 5000
local IS_INSTRUMENTED = (os.getenv "SAN" or "") .. (os.getenv "VALGRIND" or "") ~= ""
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

local function without_spaces(text) return (text:gsub("[ \t\r\n]", "")) end

local function from_base64(text, symbols)
  text = without_spaces(text)
  if #text % 4 == 0 then text = text:gsub("==?$", "") end
  if #text % 4 == 1 or text:find("[^A-Za-z0-9" .. symbols .. "]") then return nil end
  return mime.unb64(text:gsub("[-_]", { ["-"] = "+", _ = "/" }) .. ("="):rep(-#text % 4)) or ""
end

local MODELS = {
  from_base64 = function(text) return from_base64(text, "+/") end,
  from_base64url = function(text) return from_base64(text, "_%-") end,
  from_hex = function(text)
    text = without_spaces(text)
    if #text % 2 == 1 or text:find "%X" then return nil end
    return (text:gsub("..", byte_of))
  end,
}

local function least_seconds(fn, input)
  local least = math.huge
  for _ = 1, 10 do
    local began = os.clock()
    assert(fn(input))
    least = math.min(least, os.clock() - began)
  end
  return least
end

describe("with the seed " .. SEED, function()
  before_each(function() math.randomseed(SEED) end)

  for name, model in pairs(MODELS) do
    it(name .. " accepts and refuses what a model does", function()
      local accepted = 0
      for _ = 1, ROUNDS do
        local text = random_text()
        local expected = model(text)
        assert(crypto[name](text) == expected, ("%q"):format(text))
        accepted = accepted + (expected and 1 or 0)
      end
      assert.is_true(accepted > ROUNDS // 20 and accepted < ROUNDS)
    end)
  end

  it("percent_decode keeps and reports a % that begins no escape", function()
    for _ = 1, ROUNDS do
      local text = random_text():gsub("[0-2]", "%%")
      local expected, escapes = text:gsub("%%(%x%x)", byte_of)
      local bytes, is_well_formed = core.percent_decode(text)
      assert(bytes == expected and is_well_formed == (escapes == select(2, text:gsub("%%", ""))), ("%q"):format(text))
    end
  end)
end)

describe("a large attachment", function()
  local bytes = crypto.random(256 * 1024)
  local lines = mime.wrp(76, (mime.b64(bytes)), 76)

  it("is decoded from lines, as mail has them", function()
    assert.is_true(crypto.from_base64(lines) == bytes)
  end)

  if IS_INSTRUMENTED then return end

  it("takes about as long in each encoding as in LuaSocket's base 64", function()
    local bound = 2 * (least_seconds(mime.b64, bytes) + least_seconds(mime.unb64, lines))
    for _, name in ipairs { "base64", "base64url", "hex" } do
      local text = crypto[name](bytes)
      local seconds = least_seconds(crypto[name], bytes) + least_seconds(crypto["from_" .. name], text)
      assert.is_true(seconds < bound * #text / #lines, name)
    end
  end)
end)

describe("a date of HTTP", function()
  it("may name another zone than GMT", function()
    assert.equal(784111777000, dates.parse "Sun, 06 Nov 1994 09:49:37 +0100")
    assert.equal(784111777000, dates.parse "Sun, 06 Nov 1994 08:49:37 GMT; length=12")
    assert.is_nil(dates.parse "")
  end)

  it("never lands in the past, however large its year is", function()
    local function parse(year) return dates.parse(("Sun, 06 Nov %d 08:49:37 GMT"):format(year)) end
    assert.is_true(parse(9999999) > parse(9999))
    local beyond_integers = parse(999999999) -- no date for the libcurl of Debian 13
    assert.is_true(beyond_integers == nil or beyond_integers > parse(9999))
  end)
end)
