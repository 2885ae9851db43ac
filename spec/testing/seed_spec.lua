-- A seed repeats a run of a simulated cluster, event by event, in another OS process too.
local PROCESSES, MS, EVENTS = 4, 5000, 5000
local LUA = os.getenv "LUA" or "lua5.4"

local function run(seed)
  local pipe <close> = assert(io.popen(("%s spec/support/seeded.lua %d %d"):format(LUA, seed, MS)))
  local count, hash = assert(pipe:read "l", "it failed"):match "^(%d+)\t(%-?%d+)$"
  return tonumber(count), hash
end

describe("a seed", function()
  it("repeats a run exactly, and another one does not", function()
    local count, hash = run(7)
    assert.is_true(count >= EVENTS)
    for _ = 2, PROCESSES do assert.same({ count, hash }, { run(7) }) end
    assert.not_equal(hash, select(2, run(8)))
  end)
end)
