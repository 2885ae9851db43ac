-- max_memory against the resident memory of a real node.
-- skip: address thread valgrind (they replace malloc)
-- extra: allocates gigabytes
-- measures: the memory of a node
local os_process = require "spec.support.os_process"

local LIMIT_MS = 170000

-- The limit is 64 MiB. `play(fn)` runs fn as a callback of a child. `peak()` is in multiples of the limit.
local PRELUDE = [[
local phub = require "phub"
local LIMIT = 64 << 20
local server, starts = {}, 0
function server.start() return phub.gen_server.start_link(server) end
function server.init() starts = starts + 1 return {} end
package.loaded.server = server
assert(phub.node.start { name = ("memory-%d@127.0.0.1"):format(require "luv".os_getpid()), max_memory = LIMIT })
local hub = assert(phub.start_link { hub_id = "h" })

local function play(callback)
  function server.handle_call(state) callback(state) return true end
  return hub:call({ id = "a", start = { "server", "start", {} } }, "go", math.huge) ~= nil
end

local function peak()
  local file <close> = assert(io.open "/proc/self/status")
  return tonumber(file:read "a":match "VmHWM:%s*(%d+)") * 1024 / LIMIT
end

local function has_problem()
  for _, problem in ipairs(require "phub.inspect.problems".here {}) do
    if problem.kind == "memory_exceeded" then return true end
  end
  return false
end

local function heap() return collectgarbage "count" * 1024 end
local KILOBYTE = ("x"):rep(1000)
]]

local function output_of(code, options)
  local process = os_process.lua(PRELUDE .. "phub.run(function(...) " .. code .. " end, ...)", options)
  assert.same({ code = 0 }, process:wait(LIMIT_MS), process.errors)
  return process.out, process.errors
end

describe("a node with max_memory", function()
  after_each(os_process.finish)

  -- The default is 80 % of what the kernel allows.
  for _, allocator in ipairs { "mimalloc", "libc" } do
    it("stays below 125 % of it while a child leaks again and again, with " .. allocator, function()
      assert.equal("false\tfalse\tfalse\ttrue\n", (output_of([[
        local function leak(make) return play(function(state)
          while heap() < 2 * LIMIT do state[#state + 1] = make(#state) end
        end) end
        local function text(i) return KILOBYTE .. i end
        print(leak(text), leak(function(i) return { i, text(i):sub(800) } end), leak(text), peak() < 1.25 or peak())
      ]], { env = { PHUB_MALLOC = allocator } })))
    end)
  end

  -- Each round replaces the live data by strings of that size, with garbage between them.
  local CHURN = [[
    collectgarbage(...)
    print(play(function(state)
      for _, size in ipairs { %s } do
        local count, text = LIMIT // 3 // (size + 50), KILOBYTE:sub(1, size)
        for i = #state, count + 1, -1 do state[i] = nil end
        for i = 1, 3 * count do state[i // 3 + 1] = text .. i end
      end
    end), starts, has_problem())]]

  for _, mode in ipairs { "generational", "incremental" } do
    it("leaves a child alone that fills a third of it and makes garbage, in the mode " .. mode, function()
      local out, log = output_of(CHURN:format "900, 900, 900, 900", { args = { mode } })
      assert.equal("true\t1\tfalse\n", out)
      assert.not_matches("max_memory", log)
    end)
  end

  it("... also if fragmentation keeps the node above it", function()
    assert.matches("^true\t1\t", (output_of(CHURN:format "200, 400, 600, 800, 1000", { args = { "incremental" } })))
  end)

  for _, times in ipairs { 1.08, 1.25 } do
    it(("has a problem only if gaps between its data keep it an eighth above: %s times"):format(times), function()
      assert.equal(tostring(times > 1.125) .. "\n", (output_of(([[
        local limit_memory = require "phub.core".limit_memory
        limit_memory(false)
        ballast = {}
        while phub.metrics().memory_bytes < %s * LIMIT do
          for _ = 1, 100 do ballast[#ballast + 1] = KILOBYTE .. #ballast end
          collectgarbage()
        end
        for i = 1, #ballast, 2 do ballast[i] = false end
        limit_memory(LIMIT, function() end)
        local weak = setmetatable({ {} }, { __mode = "v" })
        repeat play(function() end) until not weak[1]
        print(has_problem())
      ]]):format(times))))
    end)
  end

  it("needs no full collection for short-lived garbage while it is almost full", function()
    assert.equal("true\tfalse\n", (output_of [[
      collectgarbage "generational"
      ballast = {}
      while phub.metrics().memory_bytes < 0.9 * LIMIT do ballast[#ballast + 1] = KILOBYTE:rep(100) collectgarbage() end
      local weak = setmetatable({ ballast }, { __mode = "v" })
      collectgarbage()
      collectgarbage "step"
      ballast = nil -- only a full collection frees it
      play(function() for i = 1, LIMIT // #KILOBYTE do local _ = KILOBYTE .. i end end)
      print(weak[1] ~= nil, has_problem())
    ]]))
  end)

  it("keeps checking while a leak is still too small to be blamed", function()
    assert.equal("false\ttrue\n", (output_of [[
      ballast = {}
      while phub.metrics().memory_bytes < 0.95 * LIMIT do
        for _ = 1, 5000 do ballast = { ballast } end
      end
      print(play(function(state)
        while heap() < 2 * LIMIT do state[#state + 1] = KILOBYTE .. #state end
      end), peak() < 1.6 or peak())
    ]]))
  end)

  it("does not keep collecting while it stays above", function()
    local out, log = output_of [[
      ballast = {}
      while heap() < 1.1 * LIMIT do ballast[#ballast + 1] = { KILOBYTE:sub(1, 100) .. #ballast } end
      repeat phub.process.sleep(10) until has_problem()
      collectgarbage "incremental"
      local cycles, sentinel = 0, {}
      function sentinel.__gc() cycles = cycles + 1 setmetatable({}, sentinel) end
      setmetatable({}, sentinel)
      play(function() for i = 1, 8 * LIMIT // #KILOBYTE do local _ = KILOBYTE .. i end end)
      print(starts, cycles < 32 or cycles, has_problem()) -- checks at each eighth would make over 100
    ]]
    assert.equal("1\ttrue\ttrue\n", out)
    assert.equal(1, select(2, log:gsub("no child is to blame", "")))
  end)
end)

describe("the default of max_memory", function()
  after_each(os_process.finish)

  local function limit_with(option, allocator)
    local process = os_process.lua(([[
      local phub = require "phub"
      assert(phub.node.start { name = ("memory-%%d@127.0.0.1"):format(require "luv".os_getpid()), max_memory = %s })
      print(phub.metrics().max_memory_bytes)]]):format(option), { env = { PHUB_MALLOC = allocator } })
    assert.same({ code = 0 }, process:wait(LIMIT_MS), process.errors)
    return tonumber(process.out)
  end

  it("is 80 % of the memory, but not with the host's allocator, and `false` turns it off", function()
    assert.near(0.8 * require "phub.inspect.resources".memory_size(), limit_with(nil, "mimalloc"), 1)
    assert.equal(0, limit_with(nil, "libc"))
    assert.equal(0, limit_with(false, "mimalloc"))
  end)
end)
