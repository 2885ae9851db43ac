-- extra: converts large states
-- `phub state get`, `set` and `export`.
local cluster = require "spec.support.cluster"
local os_process = require "spec.support.os_process"
local value = require "phub.command.base.value"

-- A server whose state is whatever a chunk returns.
local BOX = [[
  local box = {}
  package.loaded.box = box
  function box.start() return phub.gen_server.start_link(box) end
  function box.init() return 0 end
  function box.handle_info() end
  function box.handle_call(state, chunk) return assert(load(chunk))(state) end
  function _G.run(id, chunk)
    local reply, err = phub.call("h", { id = id, start = { "box", "start" }, durable = true }, chunk)
    assert(not err, err)
    return reply
  end ]]

local ODD = [=[{
  floats = { 1.0, -0.0, 0.1 + 0.2, 1e300, 5e-324, 2.0 ^ 63, math.huge, -math.huge },
  integers = { 0, math.maxinteger, math.mininteger },
  texts = { "", "a\0\n\"\\\27 é\u{2028}\u{1F600}", "\xFF\xFE", "\u{D800}" },
  keys = { [1] = "one", ["1"] = "text", [3] = "gap", [1.5] = 0, [true] = false, [false] = true, ["\xFF"] = {} },
  tags = { { ["$bytes"] = "00" }, { ["$table"] = {} }, { ["$lua"] = "nan", other = 1 }, { ["$other"] = 1 } },
  empty = {}, no = false,
}]=]

describe("the command phub state", function()
  local c

  local function phub_with(input, code, ...)
    local env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = c[1].address }
    local p = os_process.script("lua/bin/phub", { args = { "state", ... }, env = env })
    if input then p:write(input) end
    p:close_stdin()
    assert.equal(code, p:wait(60000).code, p.out .. p.errors)
    return p.out .. p.errors
  end
  local function phub(...) return phub_with(nil, ...) end
  local function run(id, chunk) return c[2]:eval("return run(...)", id, chunk) end

  setup(function()
    c = cluster.start(2):settle()
    for _, node in ipairs(c) do node:eval(BOX) end
  end)
  teardown(function() c:stop() end)

  it("prints a state with its timers, and replaces it unless it has changed", function()
    run("ann", "require 'phub'.gen_server.timer('rent', 3600000, { every = true }) return true, { balance = 7 }")
    local line = phub(0, "get", "ann")
    assert.matches('^{"hub":"h","id":"ann","version":1,"revision":"%x+","state":{"balance":7},' ..
      '"timers":{"rent":{"due":%d+,"every":3600000}}}\n$', line)
    assert.equal("ann has that state already\n", phub_with(line, 0, "set", "ann"))
    assert.equal("the state of ann is replaced\n", phub_with(line:gsub('"balance":7', '"balance":8'), 0, "set", "ann"))
    assert.equal(8, run("ann", "return (...).balance"))
    assert.matches("state_changed.*nothing was replaced", phub_with(line, 1, "set", "ann"))
    assert.equal(8, run("ann", "return (...).balance"))
    assert.same({ id = "ann", changed = true }, value.parse(phub_with(line, 0, "set", "ann", "--force", "--json")))
    assert.equal(line, phub(0, "get", "ann"))
  end)

  it("changes nothing in a round trip of what JSON has no form for", function()
    run("odd", ([[
      local phub, state = require "phub", %s
      state.pid, state.err, state.deep = phub.process.self(), select(2, phub.call("none", "a", 1)), {}
      state.nan = 0 / 0
      for _ = 1, 62 do state.deep = { state.deep } end
      return true, state ]]):format(ODD))
    local before = run("odd", "local state = ... return { tostring(state.pid), tostring(state.err) }")
    local line = phub(0, "get", "odd")
    phub(0, "set", "odd", '{"state": {}}')
    assert.is_nil(run("odd", "return (next((...)))"))
    phub_with(line, 0, "set", "odd", "--force")
    assert.same(before, run("odd", "local state = ... return { tostring(state.pid), tostring(state.err) }"))
    assert.is_true(run("odd", "local nan = (...).nan return nan ~= nan"))
    for key, expected in pairs(load("return " .. ODD)()) do
      local found = ("local expected, found = (%s).%s, (...).%s\n"):format(ODD, key, key)
      assert.is_true(run("odd", found .. [[
        local function same(a, b)
          if type(a) ~= "table" then return ("%q"):format(a) == ("%q"):format(b) end
          for k in pairs(b) do if a[k] == nil then return false end end
          for k in pairs(a) do if not same(a[k], b[k]) then return false end end
          return true
        end
        return same(expected, found) ]]), key .. " " .. tostring(expected))
    end
  end)

  it("prints timers that never fire", function()
    run("far", [[
      local timer = require "phub".gen_server.timer
      timer("a", math.huge)
      timer("b", 1e15)
      timer("c", math.huge, { every = true })
      return true ]])
    local line, never = phub(0, "get", "far"), { ["$lua"] = "inf" }
    assert.same({ a = { due = never }, b = { due = never }, c = { due = never, every = never } },
      value.parse(line).timers)
    assert.matches(line, phub(0, "export"), 1, true)
    assert.equal("far has that state already\n", phub_with(line, 0, "set", "far"))
  end)

  it("reads back the deepest state", function()
    run("deep", [[
      local state = "\xFF"
      for _ = 1, 64 do state = { [5] = state } end
      return true, state ]])
    assert.equal("deep has that state already\n", phub_with(phub(0, "get", "deep"), 0, "set", "deep"))
  end)

  -- With this timeout, a Lua callback for each byte of a string fails as it does by default for many megabytes.
  -- The strings are no longer than that needs, because parsing costs about 2 µs of CPU time for each escape.
  it("converts long strings and keys without a stretch in which Lua cannot yield", function()
    local p = os_process.lua [[
      local phub, core = require "phub", require "phub.core"
      local state_json = require "phub.command.state.json"
      phub.run(function()
        assert(phub.node.start { name = "long@127.0.0.1", listen = "127.0.0.1:0", unyieldable_timeout = 2 })
        for _, piece in ipairs { "\xFF", '"\1', "\u{85}\u{2028}" } do
          local long = piece:rep(50000)
          local packed = core.state_pack { [long] = long }
          assert(state_json.decode(state_json.encode("h", "a", packed), "a").packed == packed)
        end
      end) ]]
    assert.same({ code = 0 }, p:wait(60000), p.errors)
  end)

  it("reads files as editors save them, and refuses other encodings", function()
    local function utf16(unit)
      local function wide(text) return (text:gsub(".", function(byte) return unit:pack(byte:byte()) end)) end
      return unit:pack(0xFEFF) .. wide '{"state":["\xEB' .. unit:pack(0xD83D) .. unit:pack(0xDE00) .. wide '"]}\r\n'
    end
    for _, file in ipairs { '\u{FEFF}{"state":["ë\u{1F600}"]}\r\n', utf16 "<I2", utf16 ">I2" } do
      run("edited", "return true, { 'old' }")
      phub_with(file, 0, "set", "edited")
      assert.equal("ë\u{1F600}", run("edited", "return (...)[1]"))
    end
    assert.matches("%(line 2%); save it as UTF%-8", phub_with('{"state":\n["\xEB"]}', 2, "set", "edited"))
    assert.matches("byte order mark", phub_with("{\0}\0", 2, "set", "edited"))
    assert.equal("ë\u{1F600}", run("edited", "return (...)[1]"))
    c[2]:eval [[ phub.stop_child("h", "edited", { awaitable = true }):await() ]]
  end)

  it("refuses bad input, and the state stays", function()
    run("bob", "return true, { balance = 7 }")
    local line = phub(0, "get", "bob")
    for input, problem in pairs {
      [""] = "invalid JSON: a value .* expected at character 1 of the input",
      ['{"state": {"balance": 1}'] = "invalid JSON: a comma or } expected",
      ['{"state": {"balance": null}}'] = "null is none",
      ['{"balance": 1}'] = 'an object such as {"state": ...} expected',
      ['{"state": "paid", "total": 3}'] = 'there is no field "total"',
      ['{"state": 1, "version": 0}'] = '"version": an integer from 1',
      ['{"state": 1, "id": "ann"}'] = '"id" is not "bob"',
      ['{"state": {"$bytes": "xy"}}'] = "hexadecimal digits",
      ['{"state": {"$packed": "c1"}}'] = "a value from phub state get",
      ['{"state": {"$table": [[1, 2], [1, 3]]}}'] = "occurs twice",
      ['{"state": 1, "state": 2}'] = "a name that the object does not have yet expected at character 14",
      ['{"state": [{"a": false, "\\u0061": 2}]}'] = "a name that the object does not have yet",
      ['{"state": [1, {"$lua": "nil"}, 3]}'] = "a table cannot hold nil",
      ['{"state": {"$table": [[1, {"$packed": "c0"}], [1, 3]]}}'] = "a table cannot hold nil",
      ['{"state": ' .. ("["):rep(70) .. ("]"):rep(70) .. "}"] = "nested deeper than 64 levels",
    } do
      assert.matches(problem, phub_with(input, 2, "set", "bob"))
    end
    assert.matches("durable child cannot be set to nil", phub(1, "set", "bob", '{"state": {"$lua": "nil"}}'))
    assert.matches("get ID | set ID", phub(2, "get"), 1, true)
    assert.matches("no_child", phub(1, "get", "nobody"))
    assert.equal(line, phub(0, "get", "bob"))
  end)

  it("exports each saved state once, from several pages and answers", function()
    c[2]:eval_within(60000, [[
      for i = 1, 1500 do
        run("w" .. i, ("return true, { n = %d, text = ('x'):rep(%d) }"):format(i, i % 10 == 0 and 40000 or 1))
      end
      assert(phub.call("h", { id = "plain", start = { "box", "start" } }, "return true")) ]])
    local seen, count = {}, 0
    for id, n in phub(0, "export"):gmatch '"id":"w(%d+)"[^\n]-"n":(%d+)[^\n]*\n' do
      assert.same({ id, nil }, { n, seen[id] })
      seen[id], count = true, count + 1
    end
    assert.equal(1500, count)
    assert.equal("phub: plain has no saved state\n", phub(1, "get", "plain"))
  end)

  it("reads and replaces a state of max_message bytes, and exports the others if one is too large to send", function()
    c:stop() -- only one cluster can run at a time
    c = cluster.start(2, { node = "{ max_message = 100000 }" }):settle()
    for _, node in ipairs(c) do node:eval(BOX) end
    for _, id in ipairs { "a", "b", "c", "d" } do
      run(id, "return true, ('x'):rep(100000 - 5)") -- a string's header has five bytes
      local line = phub(0, "get", id):gsub("xx", "yy")
      phub_with(line, 0, "set", id)
      assert.equal("y", run(id, "return (...):sub(1, 1)"))
    end
    for i = 1, 30 do run("timers", ("return require 'phub'.gen_server.timer(('t'):rep(8000) .. %d, 1e9)"):format(i)) end
    local output = phub(1, "export")
    assert.equal(4, select(2, output:gsub('"state":"yy', "")))
    assert.matches("phub: timers: too_large", output)
  end)
end)
