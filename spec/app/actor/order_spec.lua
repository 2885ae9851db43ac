-- `next` and `table.sort` inside methods, and the rules of 0.3.0 for what that release has stored.
local actor = require "phub.actor"
local actors = require "spec.app.support.actors"
local folders = require "spec.support.folders"
local json = require "phub.json"
local stage = require "spec.app.support.stage"
local testing = require "phub.testing"

local function in_method(name, script)
  it(name, function()
    local folder = folders.new()
    finally(folders.remove)
    local cluster <close> = testing.cluster { nodes = 1, setup = function() actor.start { storage = folder } end }
    cluster[1]:run(function()
      actors.scripts.script = script
      assert(actor "puppet" "p":act "script")
    end)
  end)
end

local function keys_of(...)
  local keys = {}
  for key in ... do keys[#keys + 1] = key end
  return keys
end

describe("next in a method", function()
  in_method("follows the order of pairs", function()
    local KEYS = { true, false, -1, 0, 0.5, 1, 2, 3, 2 ^ 63, math.mininteger, "", "a", "a\0", "b", "é", {}, {}, print }
    for _ = 1, 200 do
      local t = {}
      for _ = 1, math.random(0, 20) do t[KEYS[math.random(#KEYS)]] = math.random(9) end
      local keys = keys_of(pairs(t))
      assert.equal(#keys, #keys_of(next, t))
      for _ = 0, #keys do
        local i = math.random(0, #keys)
        local key, value = next(t, keys[i])
        assert.is_true(key == keys[i + 1] and value == t[key])
      end
    end
    assert.same({ n = 1 }, table.pack(next {}))
    assert.error_matches(function() next(nil) end, "bad argument #1 to 'next' %(table expected")
  end)

  in_method("allows removals and nested loops, and sees new keys in a new loop", function()
    local t, seen = { a = 1, b = 2, c = 3, d = 4 }, ""
    for outer in next, t do
      t[outer], t.c = nil, nil
      seen = seen .. outer .. "(" .. table.concat(keys_of(next, t)) .. ")"
    end
    assert.equal("a(bd)b(d)d()", seen)
    t.a, t.c, t.e = 1, 3, 5
    assert.equal("c", (next(t, "a")))
    t.b = 2
    assert.same({ "a", "b", "c", "e" }, keys_of(next, t))
  end)

  in_method("visits keys with equal texts once each, and sorts once for a loop", function()
    local t, texts = {}, 0
    local Same = { __tostring = function() texts = texts + 1 return "same" end }
    for _ = 1, 300 do t[setmetatable({}, Same)] = true end
    assert.equal(300, #keys_of(next, t))
    assert.is_true(texts <= 3 * 300, texts)
  end)

  it("has the order of Lua elsewhere", function()
    local t = {}
    for i = 1, 100 do t["key" .. i] = i end
    assert.same(keys_of(require "phub.core".unordered_next, t), keys_of(next, t))
    assert.same(keys_of(pairs(t)), keys_of(next, t))
  end)
end)

describe("keys that are tables", function()
  after_each(folders.remove)

  local WARNING = "a replay may visit these keys in another order"

  -- Each loop changes the keys that it visits. Their addresses follow an order that differs in each attempt.
  local function new_scripts()
    local attempts = 0
    local function new_set()
      local set = {}
      attempts = attempts + 1
      for i = 1, 30 do set[{ id = (i * 7 + attempts * 11) % 30, price = 0.5, tags = {} }] = true end
      return set
    end
    local function visit(ids, key)
      key.is_paid = true
      table.insert(ids, key.id)
    end
    return {
      pairs = function()
        local ids = {}
        for key in pairs(new_set()) do visit(ids, key) end
        return ids
      end,
      next = function()
        local ids = {}
        for key in next, new_set() do visit(ids, key) end
        return ids
      end,
      worklist = function()
        local ids, set = {}, new_set()
        while next(set) do
          local key = next(set)
          visit(ids, key)
          set[key] = nil
        end
        return ids
      end,
    }
  end

  it("are ordered by their fields, in any kind of loop", function()
    local s <close> = stage.new(new_scripts())
    local first = s:call("p", "pairs")
    assert.equal(30, #first)
    for _, loop in ipairs { "pairs", "next", "worklist", "next" } do assert.same(first, s:call("p", loop)) end
    assert.equal(0, s:count(WARNING))
  end)

  local function twins() return { [{ n = 1 }] = 1, [{ n = 1 }] = 2 } end
  local ACTIONS = {
    step = function() actor.step("pay", function() end) end,
    call = function() actor "puppet" "other":act "idle" end,
    cast = function() actor "puppet"("other", { cast = true }):act "idle" end,
  }

  it("that only addresses tell apart make a step, call or cast in their loop an error", function()
    local s <close> = stage.new({
      idle = function() end,
      pairs = function(_, kind) for _ in pairs(twins()) do ACTIONS[kind]() end end,
      next = function(_, kind) for _ in next, { [print] = 1, [error] = 2 } do ACTIONS[kind]() end end,
      nested = function(_, kind) for _ in pairs(twins()) do coroutine.wrap(ACTIONS[kind])() end end,
    }, { rehearse = true })
    for _, loop in ipairs { "pairs", "next", "nested" } do
      for kind in pairs(ACTIONS) do
        local _, err = s:call("p", loop, kind)
        assert.is_true(err.rolled_back)
        assert.matches("order_spec.lua:%d+: a replay would repeat or skip this " .. kind, tostring(err))
      end
    end
  end)

  it("that only addresses tell apart may be looped over, and get a warning only if an action follows", function()
    local function sorted(set)
      local keys, at = keys_of(pairs(set)), 0
      table.sort(keys, function(a, b) return set[a] < set[b] end)
      return function()
        at = at + 1
        return keys[at]
      end, set
    end
    local s <close> = stage.new {
      idle = function() end,
      sum = function()
        local sum = 0
        for _, value in pairs(twins()) do sum = sum + value + 0 * os.time() end
        return sum
      end,
      in_step = function()
        actor.step("free", function() keys_of(pairs(twins())) end)
        for _ in pairs { [print] = 1, [{}] = 2, a = 3 } do ACTIONS.step() end
      end,
      after = function()
        for _, value in pairs(twins()) do
          if value then break end
        end
        ACTIONS.step()
        local _ = next(twins())
        ACTIONS.call()
        for _ in sorted(twins()) do ACTIONS.step() end
      end,
    }
    assert.same({ 3, true, 0 }, { s:call("p", "sum"), s:call("p", "in_step"), s:count(WARNING) })
    assert.same({ true, 3 }, { s:call("p", "after"), s:count(WARNING) })
    assert.matches("order_spec.lua:%d+: " .. WARNING, s.cluster:log())
  end)

  for name, has_note in pairs { ["its order"] = true, ["the order of 0.7.0, which has left no note"] = false } do
    it("keep " .. name .. " in a replay", function()
      local s <close> = stage.new { script = function(self)
        keys_of(pairs { [{ id = 1 }] = 1, [{ id = 2 }] = 2 })
        local notes = require "phub.app.once".run().message.notes
        self.order = notes.key_order
        if not has_note then notes.key_order = nil end
        actor.step("wait", function() require "phub.process".sleep(5000) end)
      end }
      s:begin "script"
      s:crash()
      assert.same({ has_note and "fields" or "address", has_note and 0 or 1 }, { s:state().order, s:count(WARNING) })
    end)
  end
end)

describe("table.sort in a method", function()
  in_method("is stable", function()
    for _, count in ipairs { 0, 1, 2, 3, 5, 8, 100, 1000 } do
      local list = {}
      for i = 1, count do list[i] = { rank = math.random(5), place = i } end
      table.sort(list, function(a, b) return a.rank < b.rank end)
      assert.equal(count, #list)
      for i = 2, count do
        local a, b = list[i - 1], list[i]
        assert.is_true(a.rank < b.rank or a.rank == b.rank and a.place < b.place)
      end
    end
  end)

  in_method("uses metamethods, accepts <=, and leaves the list unchanged after an error", function()
    local list = { 3, 1, 2, 1 }
    table.sort(setmetatable({}, { __index = list, __newindex = list, __len = function() return #list end }))
    assert.same({ 1, 1, 2, 3 }, list)
    table.sort(list, function(a, b) return a >= b end)
    assert.same({ 3, 2, 1, 1 }, list)
    list[5] = "x"
    assert.error_matches(function() table.sort(list) end, "attempt to compare")
    assert.same({ 3, 2, 1, 1, "x" }, list)
    assert.error_matches(function() table.sort(list, 1) end, "^bad argument #2 to 'sort'")
    assert.error_matches(function() table.sort "a" end, "table expected")
  end)
end)

describe("a method whose journal has the version of 0.3.0", function()
  after_each(folders.remove)

  it("gets the keys and the JSON of that release", function()
    local s <close> = stage.new { script = function()
      local emptied = json.decode '{"a": 1}'
      emptied.a = nil
      return { keys_of(next, { 1, [0] = 0 }), json.encode { 0.1, 0.1 + 0.2, emptied },
        (pcall(actor.cancel, "note", json.null)) }
    end }
    assert.same({ { 0, 1 }, "[0.1,0.30000000000000004,{}]", true }, s:call("p", "script"))
    s.node:run(function() require "spec.app.support.old_rules".follow(3) end)
    assert.same({ { 1, 0 }, "[0.10000000000000001,0.30000000000000004,[]]", false }, s:call("p", "script"))
  end)

  it("packs an emptied JSON object as that release does, so that either can replay its calls", function()
    local s <close> = stage.new { script = function()
      local emptied = json.decode '{"a": 1}'
      emptied.a = nil
      local values = require "phub.app.once.base.values"
      return values.pack({ emptied }, "message") == values.pack({ {} }, "message")
    end }
    assert.is_false(s:call("p", "script"))
    s.node:run(function() require "spec.app.support.old_rules".follow(3) end)
    assert.is_true(s:call("p", "script"))
  end)
end)

it("a key of 0.3.0 matches although the floats in a JSON argument have become shorter", function()
  finally(folders.remove)
  local s <close> = stage.new {}
  s.node:run(function()
    local function note(text) return actor "puppet"("p", { key = "k", timeout = 30000 }):note { text } end
    assert(note '{"a":0.10000000000000001,"b":0.30000000000000004,"c":null}')
    assert(note(json.encode { a = 0.1, b = 0.1 + 0.2, c = json.null }))
    assert.equal("key_reused", select(2, note(json.encode { a = 0.2, b = 0.1 + 0.2, c = json.null })).code)
    assert.equal("key_reused", select(2, note "{no JSON").code)
  end)
  assert.equal(1, #s:state().log)
end)
