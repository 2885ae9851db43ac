-- also: valgrind
-- process.offload: calls in threads.
local uv = require "luv"
local phub = require "phub"
local process = require "phub.process"
local compile = require "spec.support.compile"
local inside = require "spec.support.inside"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

local ERRANDS = "spec.support.errands"
local function offload(...) return process.offload(ERRANDS, ...) end

-- Calls that are over when `release` is called, as many as there are threads.
local function occupy(n)
  local pipe, pids = assert(uv.pipe()), {}
  for i = 1, n do pids[i] = process.spawn(process.offload, ERRANDS, "read", pipe.read) end
  return function()
    uv.fs_write(pipe.write, ("x"):rep(n))
    for _, pid in ipairs(pids) do inside.ended(pid) end
    uv.fs_close(pipe.read)
    uv.fs_close(pipe.write)
  end
end

describe("process.offload", function()
  after_each(os_process.finish)

  it("calls a function of a module and returns its results", inside(function()
    assert.same({ n = 0 }, table.pack(offload("echo")))
    local me = process.self()
    local list = { 1, 2.5, "text", { a = { true, false } }, me, n = 7 }
    assert.same({ nil, list, nil, me, nil, n = 5 }, table.pack(offload("echo", nil, list, nil, me, nil)))
    if os.getenv "SAN" ~= "thread" then assert.equal("hello\n", offload("output", "echo hello")) end -- popen fails there
    local err = select(2, process.send("nobody", 1))
    local back = offload("echo", err)
    assert.equal(tostring(err), tostring(back))
  end))

  it("lets the others run", inside(function()
    local pipe, turns = assert(uv.pipe()), 0
    process.spawn(function()
      for _ = 1, 6 do
        process.sleep(1)
        turns = turns + 1
      end
      uv.fs_write(pipe.write, "x")
    end)
    offload("read", pipe.read)
    assert.equal(6, turns)
    uv.fs_close(pipe.read)
    uv.fs_close(pipe.write)
  end))

  it("makes callers wait while all threads are busy", inside(function()
    local release = occupy(4)
    local me = process.self()
    for i = 1, 20 do process.spawn(function() process.send(me, offload("echo", i)) end) end
    assert.equal("timeout", inside.code(process.receive(20)))
    release()
    local sum = 0
    for _ = 1, 20 do sum = sum + process.receive(10000) end
    assert.equal(210, sum)
  end))

  it("drops the calls of processes that have ended", inside(function()
    local path = os.tmpname()
    local release = occupy(4)
    local pids = {}
    for i = 1, 3 do pids[i] = process.spawn(process.offload, ERRANDS, "write", path, tostring(i)) end
    inside.soon(function() return process.info(pids[3]).state == "waiting" end)
    process.kill(pids[2], "kill")
    inside.ended(pids[2])
    release()
    for _, i in ipairs { 1, 3 } do inside.soon(function() return not process.alive(pids[i]) end) end
    local f <close> = assert(io.open(path))
    local text = f:read("a")
    os.remove(path)
    assert.is_true(text == "13" or text == "31", text)
  end))

  it("leaves a call that runs to its thread when the caller ends", inside(function()
    local pipe = assert(uv.pipe())
    local pid = process.spawn(process.offload, ERRANDS, "read", pipe.read)
    inside.soon(function() return process.info(pid).state == "waiting" end)
    process.sleep(20)
    process.kill(pid, "kill")
    inside.ended(pid)
    uv.fs_write(pipe.write, "x")
    for i = 1, 20 do assert.equal(i, offload("echo", i)) end
    uv.fs_close(pipe.read)
    uv.fs_close(pipe.write)
  end))

  it("tells of an error in the function, which fails that call alone", inside(function()
    local value, err = offload("raise", "boom")
    assert.is_nil(value)
    assert.equal("raised", err.code)
    assert.equal("spec.support.errands.raise has failed", err.message)
    assert.matches("^raised: spec%.support%.errands%.raise has failed %([^ ]*errands%.lua:%d+: boom%)$", tostring(err))
    assert.equal("error", err.reason[1])
    assert.matches("errands%.lua:%d+: boom$", err.reason[2])
    assert.matches("in .*errands%.raise", err.reason[3])
    assert.same({ code = 7 }, select(2, offload("raise", { code = 7 })).reason[2])
    assert.equal("nil", select(2, offload("raise")).reason[2])
    assert.equal(1, offload("echo", 1))
  end))

  it("does not let the function end the program by process.exit", function()
    local value, err = process.offload("phub.process", "exit", "x")
    assert.is_nil(value)
    assert.equal("raised", err.code)
    assert.matches("process%.exit cannot be called", tostring(err))
  end)

  it("refuses what cannot be called, and what cannot travel", inside(function()
    local function refused(code, message, ...)
      local value, err = process.offload(...)
      assert.is_nil(value)
      assert.equal(code, err.code)
      assert.matches(message, err.message)
    end
    refused("module_not_found", "^no%.such%.module:%s*no field", "no.such.module", "f")
    refused("function_not_found", "^module 'spec%.support%.errands' has no function 'nothing'$", ERRANDS, "nothing")
    refused("function_not_found", "has no function 'value'$", ERRANDS, "value")
    refused("not_serialisable", "^args%[2%]%.f: function$", ERRANDS, "echo", 1, { f = print })
    refused("not_serialisable", "^results%[2%]: function$", ERRANDS, "give", "function")
    refused("not_serialisable", "^results%[2%]%.x%.y: userdata$", ERRANDS, "give", "nested")
    assert.error_matches(function() process.offload(print) end, "#1 to 'offload' %(string expected, got function%)")
    assert.error_matches(function() process.offload(ERRANDS) end, "#2 to 'offload' %(string expected, got no value%)")
  end))

  it("works in the main chunk, a server and a coroutine", function()
    assert.equal(1, offload("echo", 1))
    phub.run(function()
      local co = coroutine.create(function() return offload("echo", 2) end)
      assert.same({ true, phub.future.waiting }, { coroutine.resume(co) })
      inside.soon(function() return coroutine.status(co) == "dead" end)
      local server = assert(phub.gen_server.start {
        init = function() return {} end,
        handle_call = function(_, n) return offload("echo", n) end,
      })
      assert.equal(3, phub.gen_server.call(server, 3))
      phub.gen_server.stop(server)
    end)
  end)

  it("keeps the Lua state of a thread, and takes as many threads as node.start allows", function()
    local p = os_process.lua([[
      local phub = require "phub"
      local process = phub.process
      assert(phub.node.start { name = "offload-" .. require "luv".os_getpid() .. "@127.0.0.1", offload_threads = 1 })
      phub.run(function()
        for i = 1, 5 do assert(process.offload("spec.support.errands", "count") == i) end
      end)
      print "ok"
    ]])
    assert.same({ code = 0 }, p:wait(), p.errors)
    assert.equal("ok\n", p.out)
  end)

  it("leaves signals to the program's own threads", function()
    local p = os_process.lua [[
      local phub = require "phub"
      local cqueues, signal = phub.cqueues, require "cqueues.signal"
      phub.run(function()
        assert(phub.process.offload("string", "rep", "a", 1))
        signal.block(signal.SIGUSR1)
        local listener = signal.listen(signal.SIGUSR1)
        os.execute(("kill -USR1 %d"):format(require "luv".os_getpid()))
        print(cqueues.poll(listener, 10) == listener and listener:wait(0) == signal.SIGUSR1)
      end)]]
    assert.same({ code = 0 }, p:wait(), p.errors)
    assert.equal("true\n", p.out)
  end)

  it("runs commands that can be ended, and meanwhile the program's own signals work", inside(function()
    local path = os.tmpname()
    local function ignored()
      for line in io.lines(path) do
        if line:find "^SigIgn" then return line end
      end
    end
    local status = ("cat /proc/%d/status > %s"):format(uv.os_getpid(), path)
    assert.is_true(offload("output", status) == "")
    local usual = ignored()
    assert.same({ true, "exit", 0 }, { process.offload("os", "execute", status) })
    assert.equal(usual, ignored())
    os.remove(path)
    for _, call in ipairs { "os.execute", "io.popen" } do
      assert.same({ nil, "signal", 15, n = 3 }, table.pack(offload("command", call, "kill -TERM $$")))
      assert.same({ nil, "exit", 3, n = 3 }, table.pack(offload("command", call, "exit 3")))
    end
    assert.is_true(process.offload("os", "execute"))
  end))

  it("lets commands inherit no socket, whichever library has made it", inside(function()
    local server = assert(require "socket".bind("127.0.0.1", 0))
    assert.equal("0\n", offload("output", "ls -l /proc/self/fd </dev/null 2>/dev/null | grep -c socket:"))
    server:close()
  end))

  it("has room for deep calls, with any C library", function()
    -- glibc takes the size of a thread's stack from the limit, which is musl's default here
    local result, out, errors = os_process.sh(("ulimit -s 128; exec %s -e '%s'"):format(os_process.interpreter(),
      [[print(require "phub".process.offload("spec.support.errands", "nest", 150))]]))
    assert.same({ code = 0 }, result, errors)
    assert.equal("innermost\n", out)
  end)

  it("lets libraries free what they keep for a thread, before they are unloaded and the program ends", function()
    local library = compile "thread_data"
    local p = os_process.lua(([[
      local process = require "phub".process
      package.cpath = package.cpath .. ";%s"
      print(select(2, process.offload("thread_data", "none")).code)
    ]]):format(library))
    local result = p:wait()
    os.remove(library)
    assert.same({ code = 0 }, result, p.errors)
    assert.equal("function_not_found\nfreed\n", p.out)
  end)

  it("does not keep a program from ending", function()
    for _, how in ipairs { "", "os.exit(0, true)", "os.exit(0)" } do
      local p = os_process.lua([[
        local process = require "phub".process
        process.spawn(process.offload, "spec.support.errands", "sleep", 60000)
        process.offload("spec.support.errands", "sleep", 20)
        ]] .. how)
      assert.same({ code = 0 }, p:wait(), p.errors)
      logs.assert_empty(p.errors)
    end
  end)
end)
