-- Generated bursts that arrive between two turns of their subscribers, so that no publisher can yield in time.

local fixture = assert(loadfile("spec/topic/at_once_fixture.lua", "t", _ENV))()
local process = fixture.process
local publish = fixture.publish
local burst = fixture.burst
local it_reaches = fixture.it_reaches

local SOURCES = {}

function SOURCES.processes(messages, bytes)
  for _ = 1, messages do process.spawn(publish, 1, bytes) end
end

function SOURCES.undisturbed(messages, bytes) process.undisturbed(publish, messages, bytes) end

describe("a burst between two turns", function()
  for name, source in pairs(SOURCES) do
    it_reaches(name, source)
  end

  it("is bounded, and respects a lowered limit", function()
    local seen = burst(SOURCES.undisturbed, 17000, 1)
    assert.equal(16000, seen.reader.got)
    assert.equal(10, seen.limited.got)
    assert.equal(28, burst(SOURCES.undisturbed, 40, 1 << 18).reader.got)
  end)
end)
