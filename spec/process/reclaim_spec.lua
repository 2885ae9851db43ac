-- A node returns memory to the system after a burst.
-- skip: address thread valgrind (they replace malloc)
-- measures: the memory of a node
local os_process = require "spec.support.os_process"

local LIMIT_MS = 120000
local MODES = { "generational", "incremental" }

-- `settle(peak)` waits until three quarters of the burst have been returned.
local PRELUDE = [[
local phub = require "phub"
local process = phub.process

local function resident()
  local file <close> = assert(io.open "/proc/self/statm")
  return tonumber(file:read "a":match "^%d+ (%d+)")
end
local base = resident()

local function settle(peak)
  repeat process.sleep(250) until resident() - base < (peak - base) / 4
  print "returned"
end

local function make_garbage()
  local texts = {}
  for i = 1, 50000 do texts[i] = ("x"):rep(1000) .. i end
  return resident()
end

-- Returns a function that tells whether there has been a full collection since. The object is old.
local function watch_collections()
  local object = {}
  local weak = setmetatable({ object }, { __mode = "v" })
  collectgarbage()
  collectgarbage()
  return function() return weak[1] == nil end
end
]]

local PROGRAMS = {
  garbage = [[
    collectgarbage(...)
    phub.run(function() settle(make_garbage()) end)
    print(collectgarbage "incremental")]],
  held = [[phub.run(function()
    local pids = {}
    for i = 1, 25000 do pids[i] = process.spawn(function() process.receive() end) end
    process.sleep(10)
    local peak, has_collected = resident(), watch_collections()
    repeat process.sleep(250) until has_collected()
    for _, pid in ipairs(pids) do process.send(pid, "stop") end
    settle(peak)
  end)]],
  busy = [[phub.run(function()
    local peak, has_collected = make_garbage(), watch_collections()
    local began = process.now()
    repeat
      local pause_at = process.now() + 12
      repeat process.yield() until process.now() > pause_at
      process.sleep(8)
    until process.now() - began > 2300
    print(has_collected() and "collected" or "undisturbed")
    settle(peak)
  end)]],
  live = [[phub.run(function()
    local function status(name)
      local file <close> = assert(io.open "/proc/self/status")
      return tonumber(file:read "a":match(name .. ":%s*(%d+)"))
    end
    local texts, had_huge_pages = {}, status "THP_enabled"
    for i = 1, 50000 do texts[i] = ("x"):rep(1000) .. i end
    local peak, has_collected = status "VmHWM", watch_collections()
    repeat process.sleep(250) until has_collected()
    print(#texts, status "VmHWM" < 1.5 * peak, status "THP_enabled" == had_huge_pages)
  end)]],
  turned = [[
    local before = phub.turn()
    make_garbage()
    print(before == math.huge, phub.turn() == math.huge)]],
}

describe("after a burst", function()
  local started = {}

  -- All at once, because each waits for seconds.
  setup(function()
    for _, name in ipairs { "held", "busy", "turned" } do started[name] = os_process.lua(PRELUDE .. PROGRAMS[name]) end
    for _, mode in ipairs(MODES) do started[mode] = os_process.lua(PRELUDE .. PROGRAMS.garbage, { args = { mode } }) end
    started.live = os_process.lua(PRELUDE .. PROGRAMS.live, { env = { MIMALLOC_LARGE_OS_PAGES = "1" } })
    started.foreign = os_process.lua(PRELUDE .. PROGRAMS.turned, { env = { PHUB_MALLOC = "libc" } })
  end)
  teardown(os_process.finish)

  local function output_of(name)
    assert.same({ code = 0 }, started[name]:wait(LIMIT_MS), started[name].errors)
    return started[name].out
  end

  it("an idle node returns what has become garbage, and keeps the collector's mode", function()
    for _, mode in ipairs(MODES) do assert.equal("returned\n" .. mode .. "\n", output_of(mode)) end
  end)

  it("... also if that was still in use at the first collection", function()
    assert.equal("returned\n", output_of "held")
  end)

  it("a busy node waits until it is idle, and then returns what Lua's collector has freed meanwhile", function()
    assert.equal("undisturbed\nreturned\n", output_of "busy")
  end)

  it("the trim does not raise the peak where the kernel hands out huge pages", function()
    assert.equal("50000\ttrue\ttrue\n", output_of "live")
  end)

  it("a node has a timer, and none before", function()
    assert.equal("true\tfalse\n", output_of "turned")
  end)

  it("another allocator is left alone", function()
    assert.equal("true\ttrue\n", output_of "foreign")
  end)
end)
