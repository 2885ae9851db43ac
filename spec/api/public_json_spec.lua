-- phub.json, compared with another implementation.
local core = require "phub.core"
local dkjson = require "dkjson"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local seed_random = require "spec.support.seed_random"
local json = require "phub".json

local function random_string()
  local points = {}
  for i = 1, math.random(0, 6) do
    local point = math.random(1, ({ 0x7F, 0xFF, 0x2100, 0x10FFFF })[math.random(4)])
    points[i] = point >= 0xD800 and point <= 0xDFFF and 1 or point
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

local function problem(value, err)
  assert.is_nil(value)
  return tostring(err)
end

describe("phub.json", function()
  after_each(os_process.finish)

  it("agrees with the other implementation on random values, in both directions", function()
    seed_random()
    for _ = 1, 1000 do
      local value = random_value(0)
      assert.same(value, (dkjson.decode(json.encode(value))))
      assert.same(value, (json.decode(json.encode(value))))
      local theirs = dkjson.encode(value, { indent = math.random(2) == 1 })
      assert.same(dkjson.decode(theirs), (json.decode(theirs)))
    end
  end)

  it("sorts names, and keeps integers and floats apart", function()
    assert.equal('{"a":1,"b":1.0,"c":19.99,"d":"\\u0000"}', json.encode { d = "\0", c = 19.99, b = 1.0, a = 1 })
    assert.equal("float", math.type(json.decode "1.0"))
    assert.equal(math.mininteger, json.decode "-9223372036854775808")
    assert.equal(0.1 + 0.2, json.decode(json.encode(0.1 + 0.2)))
  end)

  it("writes each float in its own shortest text", function()
    local text = '[0.1,0.30000000000000004,19.99,-0.0,1e15,1234567890123456.0,1e-7,5e-324,5.684341886080802e-14,' ..
      '1.7976931348623157e308,1e23,"0.10000000000000001\\"","\\\\",0.7,-12,true]'
    assert.equal(text, json.encode(json.decode(text)))
    seed_random()
    for i = 1, 5000 do
      local x = i <= 2098 and 2.0 ^ (i - 1075) or string.unpack("d", string.pack("j", math.random(0) >> 2))
      local written = json.encode(x)
      local digits = #written:gsub("e.*", ""):gsub("%.", ""):match "^0*(.-)0*$"
      assert.equal(x, json.decode(written))
      assert.is_true(digits == 1 or tonumber(("%." .. digits - 1 .. "g"):format(x)) ~= x, written)
    end
  end)

  it("keeps an object an object after it has been emptied, and changes nothing else about it", function()
    local decoded = json.decode '{"a": {"b": 1}}'
    local function stored(value) return core.state_unpack(core.state_pack(value)).state end
    for _, value in ipairs { core.copy(decoded), stored(decoded), decoded } do
      value.a.b = nil
      assert.same({ '{"a":{}}', '{"a":{}}' }, { json.encode(value), json.encode(stored(value)) })
      assert.is_true(json.is_object(value.a))
      value.a[1] = 5
      assert.same({ '{"a":[5]}', '{"a":[5]}' }, { json.encode(value), json.encode(stored(value)) })
    end
    assert.equal('{"a":null}', json.encode(json.object(json.decode '{"a": null}')))
    assert.is_true(json.is_object(json.object(json.decode '{"a": 1}')))
    assert.matches('"state":{"a":{"b":1}}',
      require "phub.command.state.json".encode("h", "a", core.state_pack(json.decode '{"a": {"b": 1}}')), 1, true)
  end)

  it("refuses NUL, and has messages that are UTF-8", function()
    for _, text in ipairs { "1\0", "[1\0]", "[true\0,2]", '{"a":1.5\0}', "\0" } do
      assert.matches("^invalid_json: line 1, column %d+: a NUL byte", problem(json.decode(text)))
    end
    for _, text in ipairs { '"\\é"', '"\\u00é"', "é", '"é\xff', "\xc3", '["' .. ("é"):rep(9) .. "\n" } do
      assert.truthy(utf8.len(problem(json.decode(text))), text)
    end
    for length = 1, 300 do
      local key = ("x"):rep(length % 3) .. ("€"):rep(length // 3)
      assert.truthy(utf8.len(problem(json.encode { [key] = { [key] = { [key] = { [key] = { ["\xff"] = 1 } } } } })))
    end
  end)

  it("limits the number of values", function()
    assert.matches("^too_large: .* 1048576 values", problem(json.decode("[" .. ("{},"):rep(2 << 20) .. "{}]")))
    local text = '{"a,[": [1, [ ], {}, "\\",{"], "b": { "c": null }}'
    assert.truthy(json.decode(text, { max_values = 8 }))
    assert.matches("^too_large", problem(json.decode(text, { max_values = 7 })))
  end)

  it("leaves nothing out of tables that are no lists", function()
    assert.equal('{"1":"a","3":"c"}', json.encode { "a", nil, "c" })
    assert.equal('{"1":"a","n":2}', json.encode { "a", n = 2 })
    assert.same({ true, true, false, false, false },
      { json.is_object { n = 1 }, json.is_object { [2] = 1 }, json.is_object { 1 }, json.is_object {},
        json.is_object "" })
  end)

  it("keeps an empty object an object, also in a copy and in a packed value", function()
    local value = json.decode '[{}, [], {"a": null}, null]'
    assert.equal('[{},[],{"a":null},null]', json.encode(value))
    assert.equal('[{},[],{"a":null},null]', json.encode(core.copy(value)))
    assert.equal('[{},[],{"a":null},null]', json.encode(core.state_unpack(core.state_pack(value)).state))
    assert.is_true(json.is_object(json.object()))
    assert.error_matches(function() json.object(setmetatable({}, {})) end, "without a metatable")
  end)

  it("says where a value is that JSON cannot hold", function()
    assert.equal("not_serialisable: value.a[2]: a number that is not finite", problem(json.encode { a = { 1, 0 / 0 } }))
    assert.matches('value%[%.%.%.%]: a string that is not UTF%-8', problem(json.encode { ["a b"] = "\xff" }))
    assert.matches("key that is not UTF%-8", problem(json.encode { ["\xff"] = 1 }))
    assert.matches("NUL", problem(json.encode { ["\0"] = 1 }))
    assert.matches("neither a string nor an integer", problem(json.encode { [true] = 1 }))
    assert.matches("both as a string and as an integer", problem(json.encode { 1, ["1"] = 2 }))
    assert.matches("value: userdata", problem(json.encode(core.self())))
  end)

  it("refuses cycles, and shared tables that would multiply", function()
    local cycle, shared = {}, { ("x"):rep(1 << 20) }
    cycle.next = cycle
    assert.matches("in a cycle", problem(json.encode(cycle)))
    for _ = 1, 60 do shared = { shared, shared } end
    assert.matches("^too_large", problem(json.encode(shared)))
  end)

  it("skips a byte order mark, and says where a text is wrong", function()
    assert.same({ a = 1 }, json.decode '\xEF\xBB\xBF{"a": 1}\n')
    assert.matches("^invalid_json: line 2, column 1", problem(json.decode "[1,\n]"))
    for _, text in ipairs { "", "1 2", '{"a":1,"a":2}', "1e999", "12345678901234567890123", '"\xff"', '"\\ud800"' } do
      assert.matches("^invalid_json", problem(json.decode(text)))
    end
  end)

  it("refuses what only a lenient parser would read", function()
    for _, text in ipairs {
      "\v1", "[1,\f2]", '{} "open', "01", "1 x", "[1", "/**/1", "-9223372036854775809", "-1e999",
      '"\xC0\x80"', '"\xED\xA0\x80"', '"\xF4\x90\x80\x80"', '{"a\\u0000":1}', '{"a":null,"a":1}',
      '{"a":1,"\\u0061":null}',
      [["\udc00"]], [["\ud800\u0041"]], [["\ud800\ud800"]], [["\ud800\\x"]], [["\ud800\\u"]], [["\ud8]], [["\u0041\]],
    } do
      assert.matches("^invalid_json: line 1, column %d+: ", problem(json.decode(text)))
    end
    assert.same({ math.mininteger, 0, "😀\\ud800\0" },
      json.decode [=[[-9223372036854775808, -0, "\uD83D\ude00\\ud800\u0000"]]=])
    assert.matches("^invalid_json: line 1", problem(json.decode("[null, ", { null = false })))
  end)

  it("reads containers and escaped strings of any size", function()
    for _, n in ipairs { 1, 31, 32, 33, 63, 64, 65, 128, 129, 5000 } do
      local members = {}
      for i = 1, n do members[i] = ('"%05d":%s'):format(i, i % 3 == 0 and "null" or "[" .. i .. "]") end
      local object, array = "{" .. table.concat(members, ","), "[" .. ("1,"):rep(n)
      for _, text in ipairs { object .. "}", array .. "null]", '"' .. ("a\\n"):rep(n * 3) .. '"' } do
        assert.equal(text, json.encode(json.decode(text)))
      end
      assert.matches("duplicate object key", problem(json.decode(object .. ',"00001":1}')))
      assert.matches(("^invalid_json: %%[%d%%]: null"):format(n),
        problem(json.decode(array .. "null]", { null = false })))
    end
    local deepest = ("[" .. ("0,"):rep(62)):rep(1000) .. "0" .. ("]"):rep(1000)
    assert.equal(63, #json.decode(deepest, { max_depth = 1000 }))
  end)

  it("enforces its limits", function()
    local function nested(n) return ("["):rep(n) .. ("]"):rep(n) end
    assert.truthy(json.decode(nested(64)))
    assert.matches("nested too deeply", problem(json.decode(nested(65))))
    assert.matches("^invalid_json", problem(json.decode(nested(100000))))
    assert.matches("nested too deeply", problem(json.decode("[{}]", { max_depth = 1 })))
    assert.matches("^too_large", problem(json.decode((" "):rep(8 << 20) .. "1")))
    assert.matches("^too_large", problem(json.decode("123", { max_size = 2 })))
    assert.matches("null is allowed only", problem(json.decode("[null]", { null = false })))
    for text, path in pairs {
      ['{"a":[{"b":[1,null]}]}'] = "a[0].b[1]", ['{"a b":[null]}'] = "[...][0]", ["[[],[null]]"] = "[1][0]",
      [('{"%s":'):format(("x"):rep(30)):rep(9) .. "[null]" .. ("}"):rep(9)] = "xxx",
    } do
      assert.matches(path .. ": null is allowed only", problem(json.decode(text, { null = false })), 1, true)
    end
    assert.same({ b = 1 }, json.decode('{"a":null,"b":1}', { null = false }))
    assert.matches("^invalid_option", problem(json.decode("1", { depth = 1 })))
    assert.error_matches(function() json.decode(1) end, "string expected")
  end)

  it("does not depend on the locale", function()
    local folder = folders.new()
    finally(folders.remove)
    assert.same({ code = 0 }, (os_process.sh(("localedef -i de_DE -f ISO-8859-1 %s/de"):format(folder), 60000,
      { env = { LD_PRELOAD = false } })))
    local p = os_process.lua([[
      local json = require "phub.json"
      assert(os.setlocale "de")
      io.write(json.encode(json.decode "[2.5,0.1]"))
    ]], { env = { LOCPATH = folder } })
    assert.same({ code = 0 }, p:wait(), p.errors)
    assert.equal("[2.5,0.1]", p.out)
  end)
end)
