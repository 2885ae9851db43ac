-- Preemption interrupts only loops and long recursions. A simulated node ends a time slice at each 100,000th
-- instruction. Each worker begins with a loop of another length, so that this happens at other places of a round.
local phub = require "phub"
local testing = require "phub.testing"

local STEP = [[
  local rows = ...
  local function make(a, b) return { a, b } end
  local function depth(n) if n == 0 then return 0 end return 1 + depth(n - 1) end
  local function forward(...) return make(...) end
  local function step(i) %s end
]]

local STEPS = {
  ["an append"] = "rows[#rows + 1] = i",
  ["a call on several lines"] = "rows[#rows + 1] = make(\ni,\nmake(\ni, i))",
  ["a short recursion"] = "rows[#rows + 1] = depth(5)",
  ["a caught error"] = "rows[#rows + 1] = pcall(error, i)",
  ["a coroutine"] = "rows[#rows + 1] = coroutine.wrap(make)(i)",
  ["a sort"] = "rows[#rows + 1] = table.sort({ 2, 1 }, function(a, b) return a < b end) or i",
  ["phub's own code"] = "rows[#rows + 1] = require 'phub'.future.is(i)",
}

local LOOPS = {
  ["a numeric for"] = "for i = 1, n do step(i) end",
  ["a generic for"] = "for i in ipairs(table.pack(('x'):rep(n):byte(1, -1))) do step(i) end",
  ["a generator"] = "for i in coroutine.wrap(function() for i = 1, n do coroutine.yield(i) end end) do step(i) end",
  ["a while"] = "while n > 0 do\nstep(n)\nn = n - 1\nend",
  ["a repeat"] = "repeat step(n) n = n - 1 until n == 0",
  ["a goto"] = "::again:: step(n) n = n - 1 if n > 0 then goto again end",
  ["a tail recursion"] = "local function go(i) if i > 0 then step(i) return go(i - 1) end end go(n)",
  ["a cycle of tail calls"] = "local a local function b(i) return a(i - 1) end " ..
    "function a(i) if i > 0 then step(i) return b(i) end end a(n)",
  ["a tree recursion"] = "local function go(i) if i == 1 then step(i) else go(i // 2) go(i - i // 2) end end go(n)",
}

-- Returns the number of rows, and how often the processes have taken turns.
local function race(source, rounds, count, mask)
  local rows, workers, turns, last = {}, {}, 0, nil
  setmetatable(rows, { __newindex = function(_, key, value)
    if last ~= phub.process.self() then turns = turns + 1 end
    last = phub.process.self()
    rawset(rows, key, value)
  end })
  for number = 1, count do
    workers[number] = phub.future.async(function()
      if mask then debug.sethook(function() end, mask[1], mask[2]) end
      for _ = 1, number do end
      assert(load(source))(rows)(rounds)
      return true
    end)
  end
  assert(phub.future.all(workers))
  return #rows, turns
end

describe("preemption loses no row", function()
  local ROUNDS, WORKERS = 6000, 5

  local function check(step, loop, mask)
    local cluster <close> = testing.cluster { nodes = 1 }
    local source = STEP:format(step) .. "return function(n) " .. loop .. " end"
    local rows, turns = cluster[1]:run(race, source, ROUNDS, WORKERS, mask)
    assert.equal(ROUNDS * WORKERS, rows)
    assert.is_true(turns > WORKERS, "nothing was preempted")
  end

  for name, step in pairs(STEPS) do
    it("of " .. name, function() check(step, LOOPS["a numeric for"]) end)
  end
  for _, name in ipairs { "a while", "a tail recursion", "a tree recursion", "a cycle of tail calls" } do
    it("of a tail call in " .. name, function() check("rows[#rows + 1] = forward(i)", LOOPS[name]) end)
  end
  for name, loop in pairs(LOOPS) do
    it("in " .. name, function() check(STEPS["a call on several lines"], loop) end)
  end
  for _, mask in ipairs { { "l" }, { "cr" }, { "", 700 }, { "crl", 700 } } do
    it(("under a debug hook %q %s"):format(mask[1], mask[2]), function()
      check(STEPS["an append"], LOOPS["a generic for"], mask)
    end)
  end
end)
