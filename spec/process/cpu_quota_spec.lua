-- skip: valgrind (it runs one thread at a time, so the thread that preempts is late)
-- A node that gets only a small share of a CPU.
local uv = require "luv"
local os_process = require "spec.support.os_process"

-- ms for which the main thread has run. A kernel without scheduler statistics gives nil.
local function cpu_time(pid)
  local file <close> = io.open(("/proc/%d/schedstat"):format(pid))
  local ns = file and file:read "n"
  return ns and ns > 0 and ns / 1e6 or nil
end

-- A quota counts CPU time. On a busy machine, 5 ms by the clock often contain none.
local function let_run(p, ms)
  local before = cpu_time(p.pid)
  p:signal "cont"
  uv.sleep(ms)
  local deadline = uv.hrtime() + 60e9
  while before and assert(cpu_time(p.pid)) - before < ms / 2 do
    assert(uv.hrtime() < deadline, "the node does not run")
    uv.sleep(1)
  end
  p:signal "stop"
end

describe("a node under a CPU quota", function()
  after_each(os_process.finish)

  it("is not reported as blocked by a process that computes", function()
    local p = os_process.lua [[
      local phub = require "phub"
      phub.run(function()
        assert(phub.node.start { name = "blocked@127.0.0.1" })
        io.stdout:setvbuf "no"
        print "started"
        local text = ("word "):rep(2000)
        while true do text:gsub("%a+", "%0.") end -- short calls, but nearly always inside one
      end)
    ]]
    p:expect "started"
    p:signal "stop"
    for _ = 1, 60 do -- 5 ms of each 100
      uv.sleep(95)
      let_run(p, 5)
    end
    p:signal "cont"
    p:signal "term"
    p:wait(60000)
    assert.not_matches("blocked for", p.errors)
  end)
end)
