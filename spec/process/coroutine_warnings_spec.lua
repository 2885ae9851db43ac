-- What the log says when a coroutine's values, work or errors are lost.
local os_process = require "spec.support.os_process"

describe("the log", function()
  after_each(os_process.finish)

  local function log_of(source)
    local p = os_process.lua('local phub = require "phub" local process = phub.process\n' .. source)
    assert.same({ code = 0 }, p:wait(), p.errors)
    return p.errors
  end

  it("has one warning for each place whose values the event loop drops", function()
    local log = log_of [[
      local function work() process.sleep(0) return 1 end
      for _ = 1, 3 do coroutine.wrap(work)() end
      coroutine.wrap(function() process.sleep(0) coroutine.yield(nil) end)()
      process.sleep(10)]]
    assert.equal(1, select(2, log:gsub("\n", "")), log)
    assert.matches("waited at .*:2 has returned values to the event loop.*process.wrap.*phub.future.resume", log)
  end)

  it("has an error for a yielded value, which ends the coroutine and its process", function()
    local log = log_of [[
      local function rows() process.sleep(0) coroutine.yield "row" os.exit(3) end
      local _, ref = process.spawn_monitor(function() coroutine.wrap(rows)() process.receive() end)
      local down = process.receive(5000)
      assert(down[2] == ref and down[4][2]:find "has yielded a value")
      local co = coroutine.create(rows)
      coroutine.resume(co)
      process.sleep(10)
      assert(coroutine.status(co) == "dead")]]
    local _, count = log:gsub("error: [^\n]*waited at [^\n]*:2 has yielded a value[^\n]*process.wrap", "")
    assert.equal(2, count, log)
  end)

  it("says that a tail call has left no line", function()
    local log = log_of [[
      local answer = phub.future.new()
      coroutine.wrap(function() return answer:await() end)()
      answer:resolve(1)
      process.sleep(10)]]
    assert.matches("waited in a tail call", log)
  end)

  it("warns when a process or the main chunk returns while a plain coroutine waits", function()
    local log = log_of [[
      local function leave(resume, fn) resume(coroutine.create(fn)) end
      phub.run(function() leave(coroutine.resume, function() process.sleep(math.huge) end) end)
      phub.run(function() leave(phub.future.resume, function() process.sleep(math.huge) end) end)
      leave(coroutine.resume, function() process.sleep(math.huge) end)]]
    assert.matches("^[^\n]*:3 never continues[^\n]*\n[^\n]*:5 never continues[^\n]*\n$", log)
  end)

  it("names each coroutine that a process leaves behind, also a preempted one", function()
    local log = log_of [[
      phub.run(function()
        local computes
        coroutine.wrap(function() process.sleep(math.huge) end)()
        coroutine.wrap(function() process.sleep(math.huge) end)()
        coroutine.wrap(function() process.sleep(0)
          computes = true
          while true do end
        end)()
        repeat process.sleep(1) until computes
      end)]]
    for line = 4, 6 do assert.matches((":%d never continues"):format(line), log) end
  end)

  it("has the error of a cleanup inside xpcall, or says why not, and the next process is not affected", function()
    local log = log_of [[
      for _, protect in ipairs { xpcall, pcall } do
        local pid = process.spawn(function()
          local _ <close> = setmetatable({}, { __close = function() error "no rollback" end })
          protect(function() process.sleep(math.huge) end, debug.traceback)
        end)
        process.sleep(1)
        process.kill(pid, "kill")
        repeat process.sleep(1) until not process.alive(pid)
      end]]
    local first, second = log:match "^(.-)\n(.*)"
    assert.truthy(first:find "no rollback" or first:find "5%.4%.8", log)
    assert.matches("in a <close> variable: .*no rollback", second)
  end)
end)
