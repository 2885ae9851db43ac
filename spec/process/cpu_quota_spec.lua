-- skip: valgrind (it runs one thread at a time, so the thread that preempts is late)
-- A node that gets only a small share of a CPU.
local uv = require "luv"
local os_process = require "spec.support.os_process"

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
    for _ = 1, 60 do -- 5 ms of each 100
      p:signal "stop"
      uv.sleep(95)
      p:signal "cont"
      uv.sleep(5)
    end
    p:signal "term"
    p:wait(60000)
    assert.not_matches("blocked for", p.errors)
  end)
end)
