-- skip: thread valgrind (they delay signals)
-- The sampler behind `phub profile`.
local core = require "phub.core"
local inside = require "spec.support.inside"
local process = require "phub.process"

describe("a sample", function()
  after_each(core.sampler_stop)

  it("neither yields nor raises, also where Lua cannot yield", inside(function()
    local samples, has_other_run = 0, false
    assert(core.sampler_start(1, function()
      samples = samples + 1
      coroutine.yield()
    end))
    process.undisturbed(function()
      process.spawn(function() has_other_run = true end)
      while samples < 5 do os.clock() end
      while samples < 10 do table.sort({ 3, 1, 2 }, function(a, b) return a < b and os.clock() end) end
      assert.is_false(has_other_run)
    end)
  end))

  it("does not count its own time, which would make each costly sample cause the next", inside(function()
    local counted_ms, sampling_ms, began = 0, 0, core.sampler_clock()
    assert(core.sampler_start(1, function(intervals)
      counted_ms = counted_ms + intervals
      local from = core.sampler_clock()
      while sampling_ms < 300 and core.sampler_clock() < from + 100 do os.clock() end
      sampling_ms = sampling_ms + core.sampler_clock() - from
    end))
    process.undisturbed(function()
      while sampling_ms < 300 do os.clock() end
    end)
    assert.is_true(counted_ms < core.sampler_clock() - began - sampling_ms / 2, counted_ms)
  end))

  it("gets the chain of running coroutines, which are still preempted", inside(function()
    local chain, has_other_run
    assert(core.sampler_start(1, function(_, ...)
      if select("#", ...) > 1 then chain = { ... } end
    end))
    local inner = coroutine.create(function()
      process.spawn(function() has_other_run = true end)
      repeat os.clock() until chain and has_other_run
    end)
    assert(coroutine.resume(inner))
    assert.same({ inner, (coroutine.running()) }, chain)
  end))
end)
