-- phub.luv: luv's functions in processes.
-- quick: phub.luv
local phub = require "phub"
local uv = require "phub.luv"
local inside = require "spec.support.inside"
local os_process = require "spec.support.os_process"
local process = phub.process

local function handles()
  local n = 0
  require "luv".walk(function() n = n + 1 end)
  return n
end

--- A process that takes a turn whenever it can: how many it has had, and its pid.
local function other_turns()
  local turns = 0
  local pid = process.spawn(function()
    while true do
      process.yield()
      turns = turns + 1
    end
  end)
  return function() return turns end, pid
end

describe("phub.luv", function()
  after_each(os_process.finish)

  it("runs timers until nothing is left, while others go on", inside(function()
    local order, turns = {}, 0
    process.spawn_link(function()
      while #order < 6 do
        turns = turns + 1
        process.sleep(1)
      end
    end)
    local a, b = uv.new_timer(), uv.new_timer()
    a:start(5, 0, function()
      order[#order + 1] = "once"
      a:close(function()
        order[#order + 1] = "closed"
        b:start(5, 5, function()
          if #order < 5 then order[#order + 1] = "again" end
          if #order == 5 and turns > 3 then b:stop() end
        end)
      end)
    end)
    assert.is_false(uv.run())
    assert.same({ "once", "closed", "again", "again", "again" }, order)
    order[6] = "over"
    b:close()
    assert.is_true(turns > 3)
  end))

  it("talks TCP; callbacks of a stream may wait, and come one after the other", inside(function()
    local server, got, busy = uv.new_tcp(), {}, false
    assert(server:bind("127.0.0.1", 0))
    assert(server:listen(16, function(err)
      assert(not err, err)
      local client = uv.new_tcp()
      server:accept(client)
      client:read_start(function(_, data)
        assert(not busy)
        busy = true
        process.sleep(5)
        busy = false
        if data then return client:write(data:upper()) end
        client:close()
        server:close()
      end)
    end))
    local client = uv.new_tcp()
    client:connect("127.0.0.1", server:getsockname().port, function(err)
      assert(not err, err)
      client:read_start(function(_, data)
        got[#got + 1] = data
        if #table.concat(got) == 3 then client:close() end
      end)
      for _, letter in ipairs { "a", "b", "c" } do
        client:write(letter)
        process.sleep(2)
      end
    end)
    uv.run()
    assert.equal("ABC", table.concat(got))
  end))

  it("goes on with its other handles while callbacks wait", inside(function()
    local quick, n, done, waited = uv.new_timer(), 0, phub.future.new(), 0
    for _ = 1, 10 do
      local slow = uv.new_timer()
      slow:start(1, 0, function()
        done:await()
        waited = waited + 1
        slow:close()
      end)
    end
    quick:start(2, 1, function()
      n = n + 1
      if n < 20 then return end
      quick:close()
      done:resolve(true)
    end)
    uv.run()
    assert.same({ 20, 10 }, { n, waited })
  end))

  it("lets one callback of a process compute at a time, and turns luv's loop meanwhile", inside(function()
    local ticks, running, most = 0, 0, 0
    local ticker = process.spawn(function()
      uv.new_timer():start(1, 1, function() ticks = ticks + 1 end)
      uv.run()
    end)
    local deadline = process.now() + 10000
    for _ = 1, 5 do
      local timer = uv.new_timer()
      timer:start(1, 0, function()
        running = running + 1
        most = math.max(most, running)
        local enough = ticks + 3
        while ticks < enough and process.now() < deadline do end
        running = running - 1
        timer:close()
      end)
    end
    uv.run()
    process.kill(ticker, "kill")
    assert.is_true(ticks >= 15, ticks .. " ticks")
    assert.equal(1, most)
  end))

  it("calls nothing back while the process itself computes, and knows its requests until then", inside(function()
    local others = 0
    local other = process.spawn(function()
      while true do
        uv.await(uv.fs_stat, ".")
        others = others + 1
      end
    end)
    local called, deadline = {}, process.now() + 10000
    local timer = uv.new_timer()
    timer:start(0, 0, function() called[#called + 1] = "timer" end)
    local request = uv.fs_stat(".", function() called[#called + 1] = "stat" end)
    local text = tostring(request)
    local enough = others + 10
    while others < enough and process.now() < deadline do end
    assert.is_true(others >= enough)
    assert.same({}, called)
    assert.same({ nil, "EBUSY: resource busy or locked", "EBUSY" }, { request:cancel() })
    assert.equal("EBUSY", select(3, uv.cancel(request)))
    assert.same({ "fs", 6 }, { request:get_type() })
    assert.same({ "fs", 6 }, { uv.req_get_type(request) })
    assert.equal(text, tostring(request))
    assert.matches("^uv_fs_t: 0x", text)
    uv.run()
    table.sort(called)
    assert.same({ "stat", "timer" }, called)
    process.kill(other, "kill")
    timer:close()
  end))

  it("lets a callback that computes end before the process goes on, or its server answers", inside(function()
    local busy, others, other = false, other_turns()
    local function compute()
      busy = true
      local enough, deadline = others() + 10, process.now() + 10000
      while others() < enough and process.now() < deadline do end
      busy = false
    end
    local timer = uv.new_timer()
    timer:start(0, 0, function()
      uv.stop()
      compute()
    end)
    uv.run()
    assert.is_false(busy)
    assert.is_true(others() >= 10)
    timer:close()
    local server = phub.gen_server.start {
      init = function() return uv.new_timer():start(0, 1, compute) end,
      handle_call = function() return busy end,
    }
    inside.soon(function() return busy end)
    for _ = 1, 10 do assert.is_false(phub.gen_server.call(server, "busy")) end
    process.kill(server, "kill")
    process.kill(other, "kill")
  end))

  it("lets a callback that has waited go on only where the process waits", inside(function()
    local busy, seen, others, other = false, {}, other_turns()
    local function compute(turns, over)
      local deadline = process.now() + 10000
      local enough = others() + turns
      while (others() < enough or over and process.now() < over) and process.now() < deadline do end
    end
    local waits, comes = uv.new_timer(), uv.new_timer()
    waits:start(0, 0, function()
      seen[1] = "waits"
      process.sleep(10)
      seen[#seen + 1] = busy
      compute(3)
      seen[#seen + 1] = busy
    end)
    inside.soon(function() return seen[1] end)
    comes:start(20, 0, function() seen[#seen + 1] = busy end)
    busy = true
    compute(10, process.now() + 40)
    busy = false
    uv.run()
    assert.same({ "waits", false, false, false }, seen)
    waits:close()
    comes:close()
    process.kill(other, "kill")
  end))

  it("awaits files, names and errors", inside(function()
    assert.equal("directory", uv.await(uv.fs_stat, "/").type)
    local stat, err = uv.await(uv.fs_stat, "/no/such")
    assert.is_nil(stat)
    assert.matches("^ENOENT", err)
    assert.equal("127.0.0.1", uv.await(uv.getaddrinfo, "localhost", nil, { family = "inet" })[1].addr)
    assert.is_true(uv.fs_access("/", "r"))
  end))

  it("loses no datagram while a callback runs, and stops to read when many wait", inside(function()
    local receiver, sender, got = uv.new_udp { mmsgs = 4 }, uv.new_udp(), {}
    assert(receiver:bind("127.0.0.1", 0))
    local port = receiver:getsockname().port
    receiver:recv_start(function(err, data)
      assert(not err, err)
      if not data then return end
      process.sleep(1)
      got[#got + 1] = data
      if #got == 20 then receiver:close() end
    end)
    for i = 1, 20 do assert(sender:try_send(tostring(i), "127.0.0.1", port)) end
    sender:close()
    uv.run()
    for i = 1, 20 do assert.equal(tostring(i), got[i]) end
  end))

  it("takes tables that can be called, and hands handles to threads", inside(function()
    local seen = {}
    local callable = setmetatable({}, { __call = function(self, ...) seen[#seen + 1] = { self, ... } end })
    local async = uv.new_async(callable)
    local thread = uv.new_thread(function(handle) require "luv".async_send(handle, "from a thread") end, async)
    thread:join()
    inside.soon(function() return seen[1] end)
    assert.same({ { callable, "from a thread" } }, seen)
    async:close()
    local timer, mode = uv.new_timer(), nil
    timer:start(1, 0, function()
      mode = uv.loop_mode()
      timer:close()
    end)
    uv.run()
    assert.same({ "default" }, { mode, uv.loop_mode() })
  end))

  it("keeps what a stream has read when it is stopped, until it is started again", inside(function()
    local pair = uv.socketpair(nil, nil, { nonblock = true }, { nonblock = true })
    local here, there, got = uv.new_pipe(false), uv.new_pipe(false), {}
    here:open(pair[1])
    there:open(pair[2])
    there:write "one"
    there:close()
    local function on_data(err, data)
      got[#got + 1] = err or data or "end"
      here:read_stop()
    end
    here:read_start(on_data)
    inside.soon(function() return got[1] end)
    assert.is_false(uv.run())
    assert.same({ "one" }, got)
    here:read_start(on_data)
    uv.run()
    assert.same({ "one", "end" }, got)
    here:read_start(on_data)
    uv.run()
    assert.same({ "one", "end", "end" }, got)
    here:close()
  end))

  it("gives data in order, however its callbacks wait, stop and start", inside(function()
    local pair = uv.socketpair(nil, nil, { nonblock = true }, { nonblock = true })
    local here, there, got, n = uv.new_pipe(false), uv.new_pipe(false), {}, 0
    here:open(pair[1])
    there:open(pair[2])
    local function on_data(_, data)
      if not data then return here:close() end
      n = n + 1
      if n % 3 == 0 then here:read_stop() end
      if n % 4 == 0 then process.sleep(1) end
      got[#got + 1] = data
      if n % 6 == 0 then here:read_start(on_data) end
    end
    here:read_start(on_data)
    local starter, sent = uv.new_timer(), {}
    starter:start(1, 1, function()
      if here:is_closing() then return starter:close() end
      here:read_start(on_data)
    end)
    for i = 1, 200 do
      sent[i] = (i .. ","):rep(2000)
      there:write(sent[i])
      if i % 7 == 0 then process.sleep(0) end
    end
    there:shutdown(function() there:close() end)
    assert.is_false(uv.run())
    assert.equal(table.concat(sent), table.concat(got))
    assert.is_true(n > 10, n .. " pieces")
  end))

  it("goes on with a stream whose reset was refused", inside(function()
    local pair = uv.socketpair(nil, nil, { nonblock = true }, { nonblock = true })
    local here, there, ended = uv.new_tcp(), uv.new_tcp(), false
    here:open(pair[1])
    there:open(pair[2])
    here:read_start(function(_, data) ended = ended or not data end)
    here:shutdown()
    local ok, err = here:close_reset()
    assert.is_nil(ok)
    assert.matches("^EINVAL", err)
    there:close()
    inside.soon(function() return ended end)
    here:close()
  end))

  it("starts programs and reads their output", inside(function()
    local out, text, result = uv.new_pipe(false), "", nil
    local program
    program = assert(uv.spawn("sh", { args = { "-c", "echo hello; exit 3" }, stdio = { nil, out } }, function(code)
      result = code
      program:close()
    end))
    out:read_start(function(_, data)
      if data then text = text .. data else out:close() end
    end)
    uv.run()
    assert.same({ 3, "hello\n" }, { result, text })
    assert.is_nil((uv.spawn("/no/such", {}, function() end)))
    assert.is_false(uv.loop_alive())
  end))

  it("does not wait for callbacks that cannot come any more", inside(function()
    local program = assert(uv.spawn("sleep", { args = { "100" } }, function() end))
    assert.is_true(uv.loop_alive())
    program:kill "sigkill"
    program:close()
    assert.is_false(uv.run())
    local signal = uv.new_signal()
    for _, start in ipairs { signal.start_oneshot, uv.signal_start_oneshot } do
      start(signal, "sigusr2", function() end)
      assert.is_true(uv.loop_alive())
      signal:stop()
      assert.is_false(uv.run())
    end
    signal:close()
  end))

  it("waits in run for the caller's own handles, and closes those of processes that have ended", inside(function()
    uv.new_timer():close()
    uv.run()
    inside.soon(function() return handles() == 1 end) -- phub's own
    local pid = process.spawn(function()
      uv.new_timer():start(0, 5, function() end)
      uv.new_tcp()
      uv.run()
    end)
    inside.soon(function() return handles() == 3 end)
    assert.is_false(uv.run())
    process.kill(pid, "kill")
    inside.soon(function() return handles() == 1 end)
  end))

  it("forgets a handle that another process closes", inside(function()
    local timer, left = uv.new_timer(), 0
    timer:start(60000, 0, function() end)
    process.spawn(function()
      process.sleep(5)
      timer:close()
    end)
    assert.is_false(uv.run())
    uv.walk(function() left = left + 1 end)
    assert.equal(0, left)
  end))

  it("waits in run for a write and a shutdown that have no callback", inside(function()
    local SIZE = 4 << 20
    local server = assert(phub.socket.bind("127.0.0.1", 0))
    local port = select(2, server:getsockname())
    process.spawn(function()
      local client = uv.new_tcp()
      client:connect("127.0.0.1", tonumber(port))
      client:write(("x"):rep(1024):rep(SIZE // 1024))
      client:shutdown()
      uv.run()
    end)
    local peer <close> = assert(server:accept())
    server:close()
    assert.equal(SIZE, #assert(peer:receive "*a"))
  end))

  it("queues one tick at most while a timer's callback waits", inside(function()
    local timer, ticks = uv.new_timer(), 0
    timer:start(1, 1, function()
      ticks = ticks + 1
      if ticks > 1 then return end
      process.sleep(30)
      timer:set_repeat(0)
    end)
    uv.run()
    assert.is_true(ticks <= 3, ticks)
  end))

  it("ends the next run after a stop that came before it", inside(function()
    local timer = uv.new_timer()
    timer:start(600000, 0, function() end)
    uv.stop()
    assert.is_true(uv.run())
    timer:start(1, 0, function() end)
    assert.is_false(uv.run())
  end))

  it("ends a run when the stream that another process reads has ended", inside(function()
    local fds = assert(uv.pipe({ nonblock = true }, { nonblock = true }))
    local pipe, is_read = nil, phub.future.new()
    local owner = process.spawn(function()
      pipe = uv.new_pipe()
      pipe:open(fds.read)
      is_read:await()
      uv.run()
    end)
    inside.soon(function() return pipe end)
    pipe:read_start(function() end)
    is_read:resolve(true)
    process.sleep(1)
    assert.is_true(process.alive(owner))
    uv.fs_close(fds.write)
    assert.equal("normal", inside.ended(owner))
  end))

  it("ends an await for an event when the handle is closed, or its process ends", inside(function()
    for _, ending in ipairs { "close", "return" } do
      local timer
      local owner = process.spawn(function()
        timer = uv.new_timer()
        inside.soon(function() return timer:is_active() end)
        if ending == "close" then timer:close() end
      end)
      inside.soon(function() return timer end)
      assert.same({ nil, "ECANCELED" }, { uv.await(uv.timer_start, timer, 600000, 0) })
      inside.ended(owner)
    end
  end))

  it("ends every await for an event of a handle that is closed, and not only the last one", inside(function()
    local timer, codes = uv.new_timer(), {}
    for i = 1, 2 do
      process.spawn(function() codes[i] = select(2, uv.await(uv.timer_start, timer, 600000, 0)) end)
      inside.soon(function() return timer:is_active() end)
      timer:stop()
    end
    collectgarbage()
    timer:close()
    inside.soon(function() return codes[1] and codes[2] end)
    assert.same({ "ECANCELED", "ECANCELED" }, codes)
  end))

  it("calls back for a handle that luv itself has made", inside(function()
    local timer, has_fired = require "luv".new_timer(), false
    uv.timer_start(timer, 1, 0, function() has_fired = true end)
    inside.soon(function() return has_fired end)
    uv.close(timer)
  end))

  it("reaps the program of a process that was killed, and then closes its handle", inside(function()
    for _, callback in ipairs { function() error "called for an ended process" end, false } do
      local handle, os_pid
      local pid = process.spawn(function()
        handle, os_pid = uv.spawn("sleep", { args = { "600" } }, callback or nil)
        uv.run()
      end)
      inside.soon(function() return os_pid end)
      process.kill(pid, "kill")
      inside.soon(function() return not handle:has_ref() or handle:is_closing() end)
      assert(uv.kill(os_pid, "sigkill"))
      inside.soon(function() return not uv.kill(os_pid, 0) end)
      inside.soon(function() return handle:is_closing() end)
    end
  end))

  it("keeps nothing in a shared handle for processes that have ended", inside(function()
    local udp = uv.new_udp()
    assert(udp:bind("127.0.0.1", 0))
    local port = udp:getsockname().port
    local function kilobytes_after(count)
      for _ = 1, count do
        inside.ended(process.spawn(function()
          udp:send("hit", "127.0.0.1", port, function() end)
          uv.run()
        end))
      end
      collectgarbage()
      collectgarbage()
      return collectgarbage "count"
    end
    local before = kilobytes_after(100)
    assert.is_true(kilobytes_after(1000) - before < 200)
  end))

  it("ends the process in whose callback an error is raised, or process.exit called", inside(function()
    for reason, fn in pairs {
      boom = function() error("boom", 0) end,
      enough = function() process.exit "enough" end,
    } do
      local pid = process.spawn(function()
        uv.new_timer():start(1, 0, fn)
        uv.run()
        process.sleep(math.huge)
      end)
      local why = inside.ended(pid)
      assert.equal(reason, type(why) == "table" and why[2] or why)
    end
  end))

  it("answers whatever a program's first call was", function()
    for _, first in ipairs { "now()", "new_timer()", "new_timer():close()" } do
      local p = os_process.lua([[
        local phub = require "phub"
        local uv = phub.luv
        phub.run(function()
          uv.]] .. first .. "\n" .. [[
          phub.process.sleep(20)
          print(uv.await(uv.fs_stat, "/").type)
          uv.new_timer():start(1, 0, function() print "tick" end)
          uv.run()
        end)]])
      assert.same({ code = 0 }, p:wait(), first)
      assert.equal("directory\ntick\n", p.out)
    end
  end)

  it("calls nothing back once its handle is stopped, started again or closed", inside(function()
    for how, over in pairs {
      close = function(timer) timer:close() end,
      stop = function(timer) timer:stop() end,
      start = function(timer) timer:start(60000, 0, function() end) end,
    } do
      local timer, calls = uv.new_timer(), 0
      timer:start(1, 1, function()
        calls = calls + 1
        process.sleep(20) -- more of them come meanwhile
        over(timer)
      end)
      inside.soon(function() return calls == 1 end)
      process.sleep(50)
      assert.equal(1, calls, how)
      if not timer:is_closing() then timer:close() end
    end
  end))

  it("awaits what takes a callback, and refuses the rest", inside(function()
    local timer = uv.new_timer()
    assert.same({ true }, { uv.await(timer.start, timer, 1, 0) })
    assert.same({ true }, { uv.await(timer.close, timer) })
    assert.same({ 3, 0 }, { uv.await(uv.spawn, "sh", { args = { "-c", "exit 3" } }) })
    local udp = uv.new_udp()
    for name, call in pairs {
      hrtime = { uv.hrtime }, udp_connect = { udp.connect, udp, "127.0.0.1", 1 }, update_time = { uv.update_time },
      fs_scandir_next = { uv.fs_scandir_next, uv.fs_scandir "/" }, loop_alive = { uv.loop_alive },
    } do
      local ok, err = pcall(uv.await, table.unpack(call))
      assert.is_false(ok)
      assert.matches("#1 to 'await' %(function that takes a callback expected, got " .. name .. "%)$", err)
    end
    assert.error_matches(function() uv.await "x" end, "#1 to 'await' %(function of phub.luv expected, got string%)")
    udp:close()
  end))

  it("awaits a call for a handle in its own callback, where run tells that it cannot", inside(function()
    local pair = uv.socketpair(nil, nil, { nonblock = true }, { nonblock = true })
    local here, there, seen = uv.new_pipe(false), uv.new_pipe(false), {}
    here:open(pair[1])
    there:open(pair[2])
    here:read_start(function(_, data)
      uv.await(here.write, here, data:upper())
      seen[1] = select(3, uv.run())
      uv.await(here.close, here)
      seen[2] = "closed"
    end)
    there:read_start(function(_, data)
      if not data then return there:close() end
      seen[3] = data
    end)
    there:write "hello"
    assert.is_false(uv.run())
    assert.same({ "EALREADY", "closed", "HELLO" }, seen)
  end))

  it("refuses an unknown mode of run, as luv does", inside(function()
    assert.error_matches(function() uv.run "no_wait" end, "bad argument #1 to 'run'")
  end))

  it("gives way in a callback that yields, as in the process itself", inside(function()
    local timer, turns = uv.new_timer(), 0
    timer:start(1, 1, function()
      turns = turns + 1
      assert.is_nil(coroutine.yield("nobody gets this"))
      if turns == 3 then timer:close() end
    end)
    uv.run()
    assert.equal(3, turns)
  end))

  it("does not wait for a call that has raised", inside(function()
    local client = uv.new_tcp()
    assert.is_false(pcall(client.connect, client, "no address", 80, function() end))
    assert.is_false(pcall(uv.fs_stat, {}, function() end))
    client:close()
    assert.is_false(uv.run())
  end))

  it("answers with an error what is written to a connection that the other side has closed", function()
    local p = os_process.lua [[
      local phub = require "phub"
      local uv = phub.luv
      phub.run(function()
        local pair = uv.socketpair(nil, nil, { nonblock = true }, { nonblock = true })
        local here, there = uv.new_pipe(false), uv.new_pipe(false)
        here:open(pair[1])
        there:open(pair[2])
        uv.await(uv.close, there)
        print(uv.await(uv.write, here, "hello"))
      end)
    ]]
    assert.same({ code = 0 }, p:wait(), p.errors)
    assert.equal("nil\tEPIPE\n", p.out)
  end)

  it("runs callbacks of work for threads in the process that has set them", inside(function()
    local results, me = {}, process.self()
    local function double(x) return x * 2 end
    local inner = uv.new_work(double, function(x)
      process.sleep(1)
      results[#results + 1] = x
    end)
    local outer = uv.new_work(double, function(x)
      assert.equal(me, process.self())
      inner:queue(x)
      inside.soon(function() return results[1] end)
      results[#results + 1] = x
    end)
    assert.is_true(uv.queue_work(outer, 2))
    assert.is_false(uv.run())
    assert.same({ 8, 4 }, results)
    local why = inside.ended(process.spawn(function()
      uv.new_work(double, function() error("boom", 0) end):queue(1)
      uv.run()
      process.sleep(math.huge)
    end))
    assert.equal("boom", why[2])
  end))

  it("names the user's line, function and argument in errors", inside(function()
    local timer = uv.new_timer()
    for message, call in pairs {
      ["bad argument #1 to 'start' (number expected, got string)"] = { timer.start, timer, "x", 0, print },
      ["bad argument #2 to 'timer_start' (number expected, got string)"] = { uv.timer_start, timer, "x", 0, print },
      ["bad argument #2 to 'getaddrinfo' (string expected, got function)"] = { uv.await, uv.getaddrinfo, "localhost" },
    } do
      local _, err = pcall(function() return (call[1](table.unpack(call, 2))) end)
      assert.equal(message, err:match "^spec/loops/luv_spec%.lua:%d+: (.*)")
    end
    timer:close()
  end))

  it("ends programs well whose last act is to close handles", function()
    for last, act in pairs {
      ["os.exit in a callback"] = [[
        local function leave()
          print "done"
          os.exit(true, true)
        end
        for _ = 1, 3 do uv.new_timer():start(1, 0, leave) end
        phub.run(uv.run)]],
      ["a timer"] = "phub.run(function() timer(); timer():close() end)",
      ["two, of different age"] = "local a, b = timer(), timer(); b:close(); timer(); a:close()",
      ["a server"] = [[
        local server = uv.new_tcp()
        server:bind("127.0.0.1", 0)
        server:listen(1, print)
        server:close(print)]],
      ["those of a process"] = [[
        local made = false
        phub.process.spawn(function() made = timer() end)
        while not made or #handles() > 0 do phub.process.sleep(0) end]],
    } do
      local p = os_process.lua([[
        local phub = require "phub"
        local uv = phub.luv
        local function timer()
          local new = uv.new_timer()
          new:start(10000, 0, print)
          return new
        end
        local function handles()
          local open = {}
          require "luv".walk(function(handle)
            if handle:is_active() and handle:has_ref() then open[#open + 1] = handle end
          end)
          return open
        end
        ]] .. act .. "\nprint 'done'")
      assert.same({ code = 0 }, p:wait(), last)
      assert.equal("done\n", p.out)
    end
  end)

  it("ends programs well that have requests pending", function()
    for _, first in ipairs { "phub", "luv" } do
      for _, act in ipairs {
        "pipe:write(DATA) pipe:shutdown()",
        "pipe:write(DATA, function() end)",
        "pipe:write(DATA) uv.new_timer():close()",
        "uv.new_timer():start(0, 0, function() uv.await(uv.write, pipe, DATA) end)",
      } do
        local p = os_process.lua(([[
          require %q
          local phub = require "phub"
          local uv, DATA = phub.luv, ("x"):rep(1024):rep(4096)
          phub.process.spawn(function()
            local pipe = uv.new_pipe()
            pipe:open(uv.socketpair(nil, nil, { nonblock = true }, { nonblock = true })[1])
            %s
            uv.run()
          end)
          phub.process.sleep(20)
          uv.new_timer():close()]]):format(first, act))
        assert.same({ code = 0 }, p:wait(), act .. p.errors)
      end
    end
  end)

  it("runs a program's loop in the main chunk, without polling", function()
    local p = os_process.lua [[
      local phub = require "phub"
      local uv = phub.luv
      local timer, n = uv.new_timer(), 0
      timer:start(1, 1, function()
        n = n + 1
        phub.process.sleep(1)
        if n == 3 then timer:close() end
      end)
      uv.run()
      local used = os.clock()
      timer = uv.new_timer()
      timer:start(300, 0, function() timer:close() end)
      uv.run()
      print(n, os.clock() - used < 0.1)
      uv.new_timer():start(1, 0, function() error "on purpose" end)
      uv.run()
      phub.process.sleep(10000)
      print "goes on"]]
    assert.same({ code = 1 }, p:wait())
    assert.equal("3\ttrue\n", p.out)
    assert.matches("on purpose", p.errors)
  end)
end)
