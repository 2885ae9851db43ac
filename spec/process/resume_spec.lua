-- Coroutines that wait, and programs that resume them: what a resume hands over, and phub.coroutine.
local phub = require "phub"
local inside = require "spec.support.inside"
local os_process = require "spec.support.os_process"
local process = phub.process

local LOST = "cannot resume with arguments: the coroutine waits in phub, and they would be lost"

describe("a coroutine that waits in phub", function()
  it("refuses what a resume hands over, and is resumed without", inside(function()
    local got = {}
    local worker = coroutine.create(function(item)
      while true do
        process.sleep(5)
        got[#got + 1] = item
        item = coroutine.yield()
      end
    end)
    assert.same({ true, phub.future.waiting }, { coroutine.resume(worker, 1) })
    assert.same({ false, LOST }, { coroutine.resume(worker, 2) })
    assert.same({ false, LOST }, { coroutine.resume(worker, nil, false) })
    assert.same({ true, phub.future.waiting }, { coroutine.resume(worker) })
    assert.same({ true, phub.future.waiting }, { coroutine.resume(worker, nil) })
    inside.soon(function() return got[1] end)
    assert.same({ true, phub.future.waiting }, { coroutine.resume(worker, 3) })
    inside.soon(function() return got[2] end)
    assert.same({ 1, 3 }, got)
  end))

  it("does so where it waits for an iterator of its own, again and again", inside(function()
    local got = {}
    local worker = coroutine.create(function()
      for i in coroutine.wrap(function()
        for i = 1, 3 do
          for _ = 1, 100 do process.sleep(0) end
          coroutine.yield(i)
        end
      end) do got[i] = i end
      got[4] = coroutine.yield()
    end)
    assert.same({ true, phub.future.waiting }, { coroutine.resume(worker) })
    assert.same({ false, LOST }, { coroutine.resume(worker, "x") })
    inside.soon(function() return got[3] end)
    assert.same({ true }, { coroutine.resume(worker, "given") })
    assert.same({ 1, 2, 3, "given" }, got)
  end))

  it("raises it where it was made by wrap", inside(function()
    local worker = coroutine.wrap(function() process.sleep(5) end)
    assert.equal(phub.future.waiting, worker())
    assert.error_matches(function() worker "x" end, LOST)
    assert.equal(phub.future.waiting, worker())
  end))
end)

describe("phub.coroutine", function()
  after_each(os_process.finish)

  -- What a library does that reads in a coroutine, and goes on when `resume` returns.
  local function ask(library)
    local co = library.create(function(a)
      process.sleep(5)
      local b = library.yield(a + 1)
      process.sleep(5)
      return b + 1
    end)
    local results = { library.resume(co, 1) }
    table.move({ library.resume(co, 10) }, 1, 2, 3, results)
    results[5] = library.status(co)
    return results
  end

  it("makes the process wait, and hands over what the coroutine does", function()
    assert.same({ true, 2, true, 11, "dead" }, ask(phub.coroutine)) -- in the main chunk
    phub.run(function()
      local turns, over = 0, false
      process.spawn(function()
        repeat
          turns = turns + 1
          process.sleep(1)
        until over
      end)
      assert.same({ true, 2, true, 11, "dead" }, ask(phub.coroutine))
      over = true
      assert.is_true(turns > 2)
      local wrapped = phub.coroutine.wrap(function(...)
        process.sleep(5)
        error(phub.coroutine.yield(...))
      end)
      assert.equal("a", wrapped "a")
      assert.error_matches(function() wrapped "boom" end, "boom$")
    end)
  end)

  it("has what Lua's has", function()
    for name, fn in pairs(coroutine) do assert.equal(type(fn), type(phub.coroutine[name]), name) end
    assert.equal(coroutine.running(), phub.coroutine.running())
  end)

  it("lets copas' threads be, when a program has put it in the place of Lua's", function()
    local p = os_process.lua [[
      if not pcall(require, "copas") then
        package.preload.copas = function() return require "spec.support.copas" end
      end
      package.loaded.copas = nil
      local phub = require "phub"
      coroutine = phub.coroutine
      local copas = phub.copas
      assert(coroutine == phub.coroutine)
      phub.run(function()
        local has_run = false
        copas.addthread(function()
          repeat phub.process.sleep(1) until has_run -- never ends if the sleep blocks copas' loop
          print "the other"
        end)
        copas.addthread(function()
          copas.sleep(0.001)
          print "one"
          has_run = true
        end)
        copas.loop()
      end)]]
    assert.same({ code = 0 }, p:wait(), p.errors)
    assert.equal("one\nthe other\n", p.out)
  end)
end)
