-- Methods that drive a coroutine with future.resume, and whose node crashes at some moment of the method.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

local FRAME_MS = 50
local SLOW_MS = 2000

local function declare(script, folder)
  local Bank = actor("bank", { state = { charges = {} } })
  function Bank:charge(amount)
    phub.process.sleep(SLOW_MS)
    table.insert(self.charges, amount)
    return #self.charges
  end
  function Bank:get() return self.charges end

  local Order = actor("order", { state = {} })
  function Order:pay() self.result = script(self) end
  function Order:get() return self.result end
  actor.start { storage = folder }
end

-- What the coroutine yields and returns. The method sleeps between its polls.
local function collect(fn)
  local co, values = coroutine.create(fn), {}
  while coroutine.status(co) ~= "dead" do
    local ok, value = phub.future.resume(co)
    if not ok then error(value, 0) end
    if value == phub.future.waiting then phub.process.sleep(FRAME_MS) else table.insert(values, value) end
  end
  return values
end

local function charge(amount) return (_G.assert(actor "bank"("b"):charge(amount))) end

local function wall() return require "phub.core".wall() end

-- Runs the script as a method, and crashes the node `crash_ms` later. Returns its result, the charges and the log.
local function run(script, crash_ms)
  local folder = folders.new()
  local cluster <close> = testing.cluster { nodes = 1, rehearse = true, timeout = 600000,
    setup = function() declare(script, folder) end }
  local node = cluster[1]
  node:run(function() _G.assert(actor "order"("o", { cast = true }):pay()) end)
  if crash_ms then
    cluster:sleep(crash_ms)
    node:kill()
    node:start()
  end
  cluster:sleep(30000)
  local result = node:run(function() return actor "order"("o"):get() end)
  return result, node:run(function() return actor "bank"("b"):get() end), cluster:log()
end

describe("a method that uses future.resume", function()
  after_each(folders.remove)

  for _, crash_ms in ipairs { false, 1000, 3000, 5000 } do
    local when = crash_ms and ("after a crash at %d ms"):format(crash_ms) or "without a crash"

    it("makes each call of its coroutine once, and gets its values " .. when, function()
      local result, charges, log = run(function()
        local values = collect(function()
          coroutine.yield(charge(10))
          return charge(20)
        end)
        table.insert(values, charge(30))
        return values
      end, crash_ms)
      assert.same({ { 1, 2, 3 }, { 10, 20, 30 } }, { result, charges }, log)
    end)

    it("keeps the sleeps of its coroutine " .. when, function()
      local result, charges, log = run(function()
        local began = actor.now()
        local values = collect(function()
          phub.process.sleep(SLOW_MS)
          coroutine.yield(charge(10))
          phub.process.sleep(SLOW_MS)
          return charge(20)
        end)
        return { values = values, has_slept = actor.now() - began >= 4 * SLOW_MS }
      end, crash_ms)
      assert.same({ { values = { 1, 2 }, has_slept = true }, { 10, 20 } }, { result, charges }, log)
    end)

    it("keeps the results of its coroutine's steps " .. when, function()
      local result, charges, log = run(function()
        return collect(function()
          local draw = actor.step("draw", function()
            phub.process.sleep(SLOW_MS)
            return phub.crypto.random(8):byte()
          end)
          coroutine.yield(draw)
          charge(draw)
          return charge(draw)
        end)
      end, crash_ms)
      assert.is_table(result, log)
      assert.same({ result[1], result[1], 2 }, { charges[1], charges[2], result[2] }, log)
    end)

    it("does not have its own work taken for a part of its coroutine's step " .. when, function()
      local result, charges, log = run(function(self)
        local gate = phub.future.new()
        local co = coroutine.create(function()
          actor.step("slow", function() phub.process.sleep(SLOW_MS) end)
          gate:await()
        end)
        for _ = 1, 3 do
          phub.future.resume(co)
          phub.process.sleep(FRAME_MS)
        end
        self.count = (self.count or 0) + 1
        charge(10)
        gate:resolve(true)
        while phub.future.resume(co) do phub.process.sleep(FRAME_MS) end
        phub.process.sleep(2 * SLOW_MS)
        return self.count
      end, crash_ms)
      assert.same({ 1, { 10 } }, { result, charges }, log)
    end)
  end

  -- The sleeps between the polls must not pass for the coroutine's next sleep.
  for crash_ms = 500, 6500, 1500 do
    it(("ends no sleep of its coroutine early after a crash at %d ms"):format(crash_ms), function()
      local result, _, log = run(function()
        return collect(function()
          local began, began_in_replay = actor.step("begin", wall), actor.now()
          for _ = 1, 3 do phub.process.sleep(SLOW_MS) end
          coroutine.yield(actor.now() - began_in_replay)
          return actor.step("end", wall) - began
        end)
      end, crash_ms)
      assert.is_table(result, log)
      assert.is_true(result[1] >= 3 * SLOW_MS and result[2] >= 3 * SLOW_MS, table.concat(result, " "))
      assert.is_true(result[1] <= result[2] + FRAME_MS, table.concat(result, " "))
    end)
  end

  it("is refused if the calls of two coroutines overlap", function()
    local _, charges, log = run(function()
      phub.future.resume(coroutine.create(charge), 10)
      return collect(function() return charge(20) end)
    end)
    assert.matches("one after the other", log)
    assert.is_nil(charges[2])
  end)

  it("is suspended with an error if it returns in the middle of its coroutine's call", function()
    local result, _, log = run(function()
      phub.future.resume(coroutine.create(charge), 10)
      return "too early"
    end)
    assert.is_nil(result)
    assert.matches("one after the other", log)
  end)
end)
