-- also: thread
-- The ends of processes: reasons, links, exit signals, monitors.
local core = require "phub.core"
local process = require "phub.process"
local senders = require "phub.internal.senders"
local SLOWER = require "spec.support.slower"
local inside = require "spec.support.inside"

local eventually = inside.soon

local function ends(pid)
  return eventually(function() return not process.alive(pid) end)
end

describe("the end of a process", function()
  local function reason_of(fn, ...)
    local pid, ref = process.spawn_monitor(fn, ...)
    local message = process.receive(function(m) return m[1] == "DOWN" and m[2] == ref end, 10000 * SLOWER)
    assert.same({ "DOWN", ref, pid }, { table.unpack(message, 1, 3) })
    return message[4]
  end

  it("is normal when its function returns", inside(function()
    assert.equal("normal", reason_of(function() return "ignored" end))
  end))

  it("has the reason given to exit, with nil meaning normal", inside(function()
    assert.equal("normal", reason_of(function() process.exit() end))
    assert.equal("shutdown", reason_of(function() process.exit("shutdown") end))
    assert.same({ "x", 1.5, { y = true } }, reason_of(function() process.exit { "x", 1.5, { y = true } } end))
  end))

  it("is an error with message and traceback when it raises", inside(function()
    local reason = reason_of(function() error("boom") end)
    assert.equal("error", reason[1])
    assert.matches("process_end_spec.lua:%d+: boom$", reason[2])
    assert.matches("stack traceback:.*process_end_spec.lua", reason[3])
    assert.is_nil(reason[0])
  end))

  it("shows the top of a stack that is very deep, as after a recursion without end", inside(function()
    local function deeper(n) return n == 0 and error("deep") or 1 + deeper(n - 1) end
    local reason = reason_of(deeper, 20000)
    assert.matches("deep$", reason[2])
    assert.matches("process_end_spec.lua:%d+: in upvalue 'deeper'", reason[3])
    assert.matches("more than %d+ levels%)$", reason[3])
    assert.is_true(#reason[3] < 5000)
  end))

  it("is an error too when that comes from a coroutine that nobody but the loop resumes", inside(function()
    local reason = reason_of(function()
      coroutine.wrap(function()
        process.sleep(1)
        error("late")
      end)()
      process.receive()
    end)
    assert.equal("error", reason[1])
    assert.matches("process_end_spec.lua:%d+: late$", reason[2])
    assert.matches("stack traceback:.*process_end_spec.lua", reason[3])
  end))

  it("keeps an error value that can travel", inside(function()
    for _, value in ipairs { 42, 1.5, true, false, { code = 5, list = { "a", { b = 1.0 } } }, process.self() } do
      local reason = reason_of(error, value)
      assert.same({ "error", value }, { reason[1], reason[2] })
      assert.equal("string", type(reason[3]))
      assert.equal(math.type(value), math.type(reason[2]))
    end
    local given = { code = 5 }
    package.loaded["spec.given"] = given
    local reason = reason_of(function() error(package.loaded["spec.given"]) end)
    package.loaded["spec.given"] = nil
    assert.same(given, reason[2])
    assert.not_equal(given, reason[2])
    reason = reason_of(function() error(select(2, process.send("spec_nobody", 1))) end)
    assert.equal("noproc", reason[2].code)
    assert.equal("noproc: no process is registered as 'spec_nobody'", tostring(reason[2]))
  end))

  it("shows an error value that cannot travel as text", inside(function()
    local reason = reason_of(function() error(setmetatable({}, { __tostring = function() return "T" end })) end)
    assert.equal("T", reason[2])
    local nothing = _VERSION == "Lua 5.4" and "nil" or "<no error object>" -- as Lua says
    assert.equal(nothing, reason_of(function() error(nil) end)[2])
    assert.matches("^function", reason_of(function() error(print) end)[2])
    reason = reason_of(function() error { 1, "x\n\1", { y = print }, ["odd key"] = true } end)
    assert.equal('{1, "x\\n\\x01", {y = function}, ["odd key"] = true}', reason[2])
    assert.matches("stack traceback:.*process_end_spec.lua", reason[3])
    reason = reason_of(function()
      local cycle = { code = 5 }
      cycle.cycle = { cycle }
      error(cycle)
    end)
    assert.matches("code = 5", reason[2])
    assert.matches("{%.%.%.}", reason[2])
    reason = reason_of(function()
      local big, megabyte = {}, ("x"):rep(1024):rep(1024)
      for i = 1, 70 do big[i] = megabyte end
      error(big)
    end)
    assert.matches('^{"xxx', reason[2])
    assert.matches("%.%.%.$", reason[2])
    assert.is_true(#reason[2] < 2000)
  end))

  it("is shown with its content wherever it is printed", inside(function()
    local errors = require "phub.internal.error"
    local err = errors.new("exit", "it ended", { reason = { "error", { code = 5 }, "traceback" } })
    assert.equal("exit: it ended ({code = 5})", tostring(err))
    err.reason = err
    assert.matches("^exit: it ended %(exit: it ended", tostring(err))
  end))

  it("cannot be caught by pcall, xpcall or a coroutine", inside(function()
    local me = process.self()
    assert.equal("a", reason_of(function()
      pcall(process.exit, "a")
      process.send(me, "went on")
    end))
    assert.equal("b", reason_of(function()
      xpcall(function() pcall(process.exit, "b") end, function() process.send(me, "handled") end)
      process.send(me, "went on")
    end))
    assert.equal("c", reason_of(function()
      local co = coroutine.wrap(function()
        pcall(coroutine.resume, coroutine.create(function() process.exit("c") end))
        process.send(me, "went on")
      end)
      pcall(co)
      process.send(me, "went on")
    end))
    assert.is_nil((process.receive(0)))
  end))

  it("runs <close> variables, innermost first", inside(function()
    local order = {}
    local function closing(name)
      return setmetatable({}, { __close = function() order[#order + 1] = name end })
    end
    reason_of(function()
      local _ <close> = closing "outer"
      coroutine.wrap(function()
        local _ <close> = closing "middle"
        coroutine.wrap(function()
          local _ <close> = closing "inner"
          process.exit("x")
        end)()
      end)()
    end)
    assert.same({ "inner", "middle", "outer" }, order)
  end))

  it("runs <close> variables when it is killed while it waits", inside(function()
    local closed
    local pid = process.spawn(function()
      local _ <close> = setmetatable({}, { __close = function()
        closed = coroutine.wrap(function() return "with a coroutine" end)()
      end })
      process.receive()
    end)
    process.yield()
    process.kill(pid, "kill")
    ends(pid)
    assert.equal("with a coroutine", closed)
  end))

  it("runs <close> variables of its coroutines that wait, or have ended it", inside(function()
    local order, helped
    local function closing(name)
      return setmetatable({}, { __close = function()
        order[#order + 1] = name
        helped = coroutine.wrap(function() return "with a coroutine" end)()
      end })
    end
    for name, fn in pairs {
      waits = function() process.sleep(math.huge) end,
      exits = function() process.sleep(1) process.exit("x") end,
      kills = function() process.sleep(1) process.kill(process.self(), "x") order[3] = "went on" end,
      kills_at_once = function() process.kill(process.self(), "x") end,
      raises = function() process.sleep(1) error("x", 0) end,
    } do
      order, helped = {}, nil
      local pid, ref = process.spawn_monitor(function()
        local _ <close> = closing "body"
        coroutine.wrap(function()
          local _ <close> = closing "coroutine"
          fn()
        end)()
        process.receive()
      end)
      if name == "waits" then
        process.yield()
        process.kill(pid, "x")
      end
      local down = process.receive(function(m) return m[2] == ref end, 2000 * SLOWER)
      assert.equal("x", name == "raises" and down[4][2] or down[4])
      assert.same({ "coroutine", "body" }, order)
      assert.equal("with a coroutine", helped)
    end
  end))

  it("runs <close> variables of a coroutine that raises when its process has to end anyway", inside(function()
    local closed = 0
    local function closing() return setmetatable({}, { __close = function() closed = closed + 1 end }) end
    local dead = process.spawn(function() end)
    ends(dead)
    assert.equal("noproc", reason_of(function()
      local _ <close> = closing()
      coroutine.wrap(function()
        local _ <close> = closing()
        process.link(dead) -- its exit signal comes at the next wait
        error("x")
      end)()
    end))
    assert.equal(2, closed)
  end))

  it("unwinds what cannot yield, and is caught by no pcall around it", inside(function()
    local me = process.self()
    local function unsortable() process.exit("sorted") end
    local closed = 0
    local function closing() return setmetatable({}, { __close = function() closed = closed + 1 end }) end
    for _, fn in ipairs {
      function() pcall(table.sort, { 2, 1 }, unsortable) end,
      function() pcall(pcall, pcall, table.sort, { 2, 1 }, unsortable) end,
      function() xpcall(table.sort, function() return "handled" end, { 2, 1 }, unsortable) end,
      function() pcall(string.gsub, "x", "x", unsortable) end,
      function() table.sort({ 2, 1 }, function() pcall(unsortable) return false end) end,
      function() pcall(table.sort, { 2, 1 }, function() process.kill(process.self(), "sorted") end) end,
      function() pcall(table.sort, { 2, 1 }, coroutine.wrap(unsortable)) end,
      function() coroutine.wrap(function() pcall(table.sort, { 2, 1 }, unsortable) process.send(me, "no") end)() end,
      function() pcall(function() local _ <close> = closing() table.sort({ 2, 1 }, unsortable) end) end,
      function()
        local _ <close> = closing()
        pcall(table.sort, { 2, 1 }, function() local _ <close> = closing() unsortable() end)
      end,
    } do
      assert.equal("sorted", reason_of(function()
        fn()
        process.send(me, "went on")
      end))
    end
    assert.equal(3, closed)
    assert.is_nil((process.receive(0)))
  end))

  it("lets <close> variables catch errors of their own", inside(function()
    local order = {}
    assert.equal("x", reason_of(function()
      local _ <close> = setmetatable({}, { __close = function()
        order[#order + 1] = pcall(error, "own")
        order[#order + 1] = "after"
      end })
      table.sort({ 2, 1 }, function() process.exit("x") end)
    end))
    assert.same({ false, "after" }, order)
  end))

  it("does not cut a <close> variable short at the end of a time slice", inside(function()
    local is_closed = false
    assert.equal("x", reason_of(function()
      local _ <close> = setmetatable({}, { __close = function()
        process.spawn(function() end) -- wants its turn
        local stop = os.clock() + 0.1
        repeat until os.clock() > stop
        is_closed = true
      end })
      table.sort({ 2, 1 }, function() process.exit("x") end)
    end))
    assert.is_true(is_closed)
  end))

  it("refuses a reason that cannot travel", inside(function()
    local reason = reason_of(function() process.exit { print } end)
    assert.equal("error", reason[1])
    assert.matches("not_serialisable: reason%[1%]: function", reason[2])
  end))
end)

describe("links", function()
  it("take the other process along", inside(function()
    local other
    local pid = process.spawn(function()
      other = process.spawn_link(function() process.receive() end)
      process.sleep(1)
      process.exit("gone")
    end)
    ends(pid)
    ends(other)
  end))

  it("do not end the other by a normal end", inside(function()
    local me = process.self()
    local pid = process.spawn(function()
      process.spawn_link(function() end)
      process.sleep(10)
      process.send(me, "alive")
    end)
    assert.equal("alive", process.receive(1000))
    ends(pid)
  end))

  it("give messages to who traps exits", inside(function()
    assert.is_false(process.trap_exit(true))
    local pid = process.spawn_link(function() process.exit { "why" } end)
    assert.same({ "EXIT", pid, { "why" } }, process.receive(1000))
    local normal = process.spawn_link(function() end)
    assert.same({ "EXIT", normal, "normal" }, process.receive(1000))
    assert.is_true(process.trap_exit(false))
  end))

  it("to a dead process come as noproc", inside(function()
    process.trap_exit(true)
    local pid = process.spawn(function() end)
    ends(pid)
    assert.is_true(process.link(pid))
    assert.same({ "EXIT", pid, "noproc" }, process.receive(1000))
  end))

  it("can be made and undone", inside(function()
    process.trap_exit(true)
    local pid = process.spawn(function() process.receive() end)
    assert.is_true(process.link(pid))
    assert.is_true(process.unlink(pid))
    process.kill(pid, "x")
    ends(pid)
    assert.is_nil((process.receive(10)))
  end))

  it("raise for what is no pid", function()
    assert.has_error(function() process.link("x") end, "bad argument #1 to 'link' (pid expected, got string)")
    for _, name in ipairs { "unlink", "kill", "alive", "info" } do
      assert.has_error(function() process[name]("x") end)
    end
    assert.has_error(function() process.trap_exit(1) end)
  end)
end)

describe("process.kill", function()
  it("ends a process that waits, with the reason", inside(function()
    local pid, ref = process.spawn_monitor(function() process.receive() end)
    assert.is_true(process.kill(pid, { code = 1 }))
    assert.same({ "DOWN", ref, pid, { code = 1 } }, process.receive(1000))
  end))

  it("can be trapped, but for kill, which becomes killed", inside(function()
    local me = process.self()
    local pid, ref = process.spawn_monitor(function()
      process.trap_exit(true)
      process.send(me, "ready")
      while true do process.send(me, process.receive()) end
    end)
    process.receive(1000)
    process.kill(pid, "please")
    assert.same({ "EXIT", me, "please" }, process.receive(1000))
    process.kill(pid, "normal")
    assert.same({ "EXIT", me, "normal" }, process.receive(1000))
    process.kill(pid, "kill")
    assert.same({ "DOWN", ref, pid, "killed" }, process.receive(1000))
  end))

  it("of oneself has come when it returns, whatever is in between", inside(function()
    local me, reached = process.self(), {}
    local function in_pcall(reason) pcall(process.kill, process.self(), reason) end
    local function in_coroutine(reason) coroutine.wrap(in_pcall)(reason) end
    local function in_sort(reason)
      pcall(table.sort, { 2, 1 }, function() process.kill(process.self(), reason) end)
    end
    for name, way in pairs { pcall = in_pcall, coroutine = in_coroutine, sort = in_sort } do
      for asked, reason in pairs { kill = "killed", normal = "normal", other = "other" } do
        local pid, ref = process.spawn_monitor(function()
          local _ <close> = setmetatable({}, { __close = function()
            coroutine.wrap(function() process.send(me, "closed") end)()
          end })
          way(asked)
          if name ~= "sort" then reached[#reached + 1] = name end
        end)
        assert.equal("closed", process.receive(1000))
        assert.same({ "DOWN", ref, pid, reason }, process.receive(1000))
      end
    end
    assert.same({}, reached)
    local pid, ref = process.spawn_monitor(function()
      process.trap_exit(true)
      process.kill(process.self(), "kept")
      process.exit { process.receive(0)[3] }
    end)
    assert.same({ "DOWN", ref, pid, { "kept" } }, process.receive(1000))
  end))

  it("with normal does nothing to who does not trap", inside(function()
    local pid = process.spawn(function() process.receive() end)
    process.kill(pid)
    process.sleep(5)
    assert.is_true(process.alive(pid))
    process.kill(pid, "kill")
    ends(pid)
  end))

  it("lets the process end in process.alive, but runs nobody in core.alive", inside(function()
    local pid = process.spawn(process.receive)
    process.register("victim", pid)
    local _, ref = process.spawn_monitor(function() end)
    process.kill(pid, "kill")
    assert.is_false(core.alive(pid))
    assert.equal(0, process.info(process.self()).mailbox)
    assert.is_false(process.alive(pid))
    assert.is_nil(process.whereis "victim")
    assert.equal(ref, process.receive(1000)[2])
  end))

  it("does not break the sweep of senders while other processes add theirs", inside(function()
    local sender, count = { note_spawn = function() end }, 8
    for _ = 1, count do
      process.spawn_monitor(function()
        for i = 1, 500 do
          local pid = process.spawn(process.receive)
          process.kill(pid, "kill")
          senders.assign(pid, sender)
          if i % 7 == 0 then process.yield() end
        end
      end)
    end
    for _ = 1, count do assert.equal("normal", process.receive(10000 * SLOWER)[4]) end
  end))

  it("ends a process before it has run", inside(function()
    local ran
    local pid, ref = process.spawn_monitor(function() ran = true end)
    process.kill(pid, "early")
    assert.same({ "DOWN", ref, pid, "early" }, process.receive(1000))
    assert.is_nil(ran)
  end))

  it("ends the caller too, at its next wait", inside(function()
    local pid, ref = process.spawn_monitor(function()
      process.kill(process.self(), "me")
      process.receive()
    end)
    assert.same({ "DOWN", ref, pid, "me" }, process.receive(1000))
  end))

  it("refuses a reason that cannot travel", inside(function()
    local ok, err = process.kill(process.self(), { f = print })
    assert.is_nil(ok)
    assert.equal("reason.f: function", err.message)
  end))
end)

describe("monitors", function()
  it("of a dead process or unknown name say noproc", inside(function()
    local pid = process.spawn(function() end)
    ends(pid)
    local ref = process.monitor(pid)
    assert.same({ "DOWN", ref, pid, "noproc" }, process.receive(1000))
    ref = process.monitor("spec_nobody")
    local down = process.receive(1000)
    assert.equal("DOWN", down[1])
    assert.equal(ref, down[2])
    assert.equal("noproc", down[4])
  end))

  it("say nothing after demonitor, not even what had come", inside(function()
    local pid = process.spawn(function() process.receive() end)
    local a, b = process.monitor(pid), process.monitor(pid)
    assert.is_true(process.demonitor(a))
    process.kill(pid, "x")
    ends(pid)
    process.demonitor(b)
    assert.is_nil((process.receive(5)))
    assert.has_error(function() process.demonitor(pid) end)
  end))

  it("have refs that print as such", inside(function()
    local ref = process.monitor(process.self())
    assert.matches("^<ref nonode@nohost%.%d+>$", tostring(ref))
  end))
end)
