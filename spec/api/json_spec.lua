-- The JSON of the commands, read by another implementation.
local dkjson = require "dkjson"
local json = require "phub.inspect.json"
local seed_random = require "spec.support.seed_random"
local parse = require "phub.command.base.value".parse
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local function random_string()
  local points = {}
  for i = 1, math.random(0, 6) do
    local point = math.random(0, ({ 0x7F, 0xFF, 0x2100, 0x10FFFF })[math.random(4)])
    points[i] = point >= 0xD800 and point <= 0xDFFF and 0 or point
  end
  return utf8.char(table.unpack(points))
end

local function random_value(depth)
  local kind = math.random(depth < 3 and 6 or 4)
  if kind == 1 then return math.random(2) == 1 end
  if kind == 2 then return math.random(0) >> math.random(0, 63) end
  if kind == 3 then return (math.random() - 0.5) * 10 ^ math.random(-30, 30) end
  if kind == 4 then return random_string() end
  local items = {}
  for i = 1, math.random(0, 4) do items[kind == 5 and i or random_string()] = random_value(depth + 1) end
  items.n = nil -- dkjson would write an array of that length
  return items
end

describe("the JSON of the commands", function()
  it("shows the fields of a json.object in a state, and keeps its mark", function()
    local core, state_json = require "phub.core", require "phub.command.state.json"
    local object = require "phub.json".object
    local line = state_json.encode("h", "a", core.state_pack { object { ann = object() }, object { [7] = 1 } })
    assert.matches('[{"$object":{"ann":{"$object":{}}}},{"$object":{"$table":[[7,1]]}}]', line, 1, true)
    assert.equal(line, state_json.encode("h", "a", assert(state_json.decode(line, "a")).packed))
    assert.matches("an object expected", select(2, state_json.decode('{"state": {"$object": 1}}', "a")))
  end)

  it("keeps the null members of a state's objects", function()
    local core, state_json = require "phub.core", require "phub.command.state.json"
    local public = require "phub.json"
    local text = '[{"a":null,"b":{"c":null}},{"$bytes":null},{"5":1,"d":null},{"e":2,"f":null}]'
    local state = public.decode '[{"a":null,"b":{"c":null}},{"$bytes":null},{"d":null},{"e":null,"f":null,"g":1}]'
    state[3][5], state[4].e, state[4].g = 1, 2, nil
    local line = state_json.encode("h", "a", core.state_pack(state))
    assert.matches('{"a":{"$lua":"null"},', line, 1, true)
    local packed = assert(state_json.decode(line, "a")).packed
    assert.equal(text, public.encode(core.state_unpack(packed).state))
    assert.equal(line, state_json.encode("h", "a", packed))
    for _, misplaced in ipairs { "%s", "[%s]", '{"$table": [[%s, 1]]}' } do
      assert.matches("can only be the value", select(2, state_json.parse(misplaced:format '{"$lua": "null"}')))
    end
  end)

  it("writes what other programs read as the same", function()
    local value = {
      text = 'a "b" \\ /\n\t\0\127 \u{e4}\u{20ac}\u{1f600}', list = { 1, 2.5, -3, true, false, { {} } },
      [""] = { ["key \"1\""] = math.maxinteger }, float = 1e100, small = 1e-7, third = 1 / 3,
    }
    assert.same(value, dkjson.decode(json.encode(value)))
  end)

  it("writes an empty table as a list, unless it is said to be an object", function()
    assert.equal("[[],{}]", json.encode { {}, json.object {} })
  end)

  it("leaves nothing out of tables that are no lists", function()
    assert.same({ ["1"] = "a", n = 2 }, dkjson.decode(json.encode { "a", n = 2 }))
    assert.same({ ["1"] = "a", ["3"] = "c" }, dkjson.decode(json.encode { [1] = "a", [3] = "c" }))
    assert.same({ ["1"] = "a", ["3"] = "c" }, dkjson.decode(json.encode { "a", nil, "c" }))
  end)

  it("leaves nothing out of a list with a gap and a named field", function()
    local seats = { "ann", "bob", "cid", "dan" }
    seats[2], seats.name = nil, "kitchen"
    assert.same({ ["1"] = "ann", ["3"] = "cid", ["4"] = "dan", name = "kitchen" }, dkjson.decode(json.encode(seats)))
  end)

  it("gives keys that read alike different names", function()
    assert.same({ ["1"] = "text", ["1#2"] = "number" }, dkjson.decode(json.encode { "number", ["1"] = "text" }))
    local both = dkjson.decode(json.encode { ["\xfe"] = 1, ["\xff"] = 1 })
    assert.same({ ["\u{FFFD}"] = 1, ["\u{FFFD}#2"] = 1 }, both)
  end)

  it("escapes control characters beyond ASCII", function()
    assert.equal([["\u007f\u0085\u009f\u2028\u2029\u202e\u2066\u2069]] .. '\u{A0}\u{2027}"',
      json.encode "\127\u{85}\u{9F}\u{2028}\u{2029}\u{202E}\u{2066}\u{2069}\u{A0}\u{2027}")
  end)

  it("agrees with the other implementation on random values, in both directions", function()
    seed_random()
    for _ = 1, 2000 do
      local value = random_value(0)
      assert.same(value, (dkjson.decode(json.encode(value))))
      assert.same(value, (parse(json.encode(value))))
      local theirs = dkjson.encode(value, { indent = math.random(2) == 1 })
      assert.same(dkjson.decode(theirs), (parse(theirs)))
    end
  end)

  it("does not depend on the locale", function()
    local folder = folders.new()
    finally(function()
      folders.remove()
      os_process.finish()
    end)
    assert.same({ code = 0 }, (os_process.sh(("localedef -i de_DE -f ISO-8859-1 %s/de"):format(folder), 60000,
      { env = { LD_PRELOAD = false } })))
    local p = os_process.lua([[
      assert(os.setlocale "de")
      io.write(require "phub.inspect.json".encode { 2.5, -1.5e-7, 1 / 3, 1e100, { [0.5] = "\u{20AC}" } })
    ]], { env = { LOCPATH = folder } })
    assert.same({ code = 0 }, p:wait(), p.errors)
    assert.equal('[2.5,-1.5e-7,0.3333333333333333,1e100,{"0.5":"\u{20AC}"}]', p.out)
  end)

  it("reads each character that a string may hold, and says where one may not", function()
    assert.equal("\127\u{85}", parse '"\127\u{85}"')
    assert.matches("control character expected at character 3", select(2, parse '"a\tb"'))
  end)

  it("refuses numbers that it would change", function()
    assert.equal(math.mininteger, parse "-9223372036854775808")
    assert.equal(1e20, parse "100000000000000000000")
    assert.equal(0, parse "0.0e5")
    assert.equal(1 / 3, parse("0." .. ("3"):rep(300)))
    assert.matches("at most 64 bits", select(2, parse "[12345678901234567890123]"))
    for _, text in ipairs { "1e999", "-1e999", "1e-999", ("9"):rep(400) } do
      assert.matches("range of a 64%-bit float", select(2, parse(text)))
    end
  end)

  it("writes U+FFFD for each byte that is no UTF-8", function()
    assert.equal('"a\u{FFFD}\u{FFFD}b\u{FFFD}"', json.encode "a\xff\xc3b\xe2")
    assert.equal('"' .. ("\u{FFFD}"):rep(3) .. '"', json.encode "\xed\xa0\x80") -- half a pair of UTF-16
  end)

  it("has null for numbers that JSON has not, and text for what is no value", function()
    assert.equal("[null,null,null]", json.encode { 0 / 0, math.huge, -math.huge })
    assert.equal("null", json.encode(nil))
    assert.matches('^"function: ', json.encode(print))
  end)
end)
