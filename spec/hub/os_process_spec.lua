-- phub.os_process: programs as children of a hub.
-- quick: OS processes
local phub = require "phub"
local inside = require "spec.support.inside"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"
local leftovers = require "spec.support.leftovers"
local programs = require "spec.support.programs"
local process = phub.process
local count, children = leftovers.count, leftovers.children
local mark, running, read = programs.mark, programs.running, programs.read
local function shell(text) return select(2, running(text)) end

-- A program that starts two others: one leaves its session, and its parent ends before it.
local function family(id) return { "sh", "-c", ("(setsid sleep %s &); sleep %s"):format(id, id) } end

describe("phub.os_process", function()
  local hub
  before_each(function() hub = assert(phub.start_link { hub_id = "programs" }) end)
  after_each(function()
    assert(phub.stop(hub))
    os_process.finish()
  end)

  local function start(options) return programs.start(hub, options) end
  local function stop(id) programs.stop(hub, id) end

  it("runs a program, and stops it with all that it started", inside(function()
    local id = mark()
    assert.equal("ok", start({ id = "a", cmd = family(id) }).status)
    inside.soon(function() return running(id) == 3 end)
    stop "a"
    assert.equal(0, running(id))
  end))

  -- /dev/null is always readable, like a timer that has fired.
  it("does not start a program after the leases of its hub have expired", function()
    local keeper = assert(package.searchpath("phub.core", package.cpath)):gsub("phub/core%.so$", "keeper")
    local path = os.tmpname()
    os.remove(path)
    local _, _, code = os.execute(("'%s' 15 all 100 '' - touch '%s' 3</dev/null 4</dev/null"):format(keeper, path))
    assert.equal(1, code)
    assert.is_nil((os.remove(path)))
  end)

  it("kills what does not stop in time", inside(function()
    local id = mark()
    start { id = "a", cmd = { "sh", "-c", "trap '' TERM; while :; do sleep 0.01; done; # " .. id }, stop_timeout = 50 }
    inside.soon(function() return running(id) == 1 end)
    stop "a"
    assert.equal(0, running(id))
  end))

  it("leaves a program its stop_timeout, whatever the hub's callback_timeout is", inside(function()
    assert(phub.stop(hub))
    hub = assert(phub.start_link { hub_id = "programs", callback_timeout = 1 })
    local path = os.tmpname()
    local script = "trap 'sleep 0.3; echo done; exit' TERM; echo ready; while :; do sleep 0.01; done"
    start { id = "a", cmd = { "sh", "-c", script }, output = path, stop_timeout = 60000 }
    inside.soon(function() return read(path):find "ready" end)
    stop "a"
    assert.matches("done", read(path))
    os.remove(path)
  end))

  it("answers a stop that comes while the program is started once nothing of it is left", inside(function()
    local path, before = os.tmpname(), children()
    for ms = 0, 29 do
      -- Once its start is acknowledged, the program fails at once, and is started again and again.
      local script = ("until [ -e %s.go ]; do sleep 0.005; done; echo >> %s; exit 1"):format(path, path)
      assert.equal("ok", start({ id = "a", cmd = { "sh", "-c", script } }).status)
      io.open(path .. ".go", "w"):close()
      process.sleep(ms)
      stop "a"
      os.remove(path .. ".go")
      io.open(path, "w"):close()
      inside.soon(function() return children() <= before end)
      assert.equal("", read(path))
    end
    os.remove(path)
  end))

  it("sends its program a signal, and nothing else", inside(function()
    local path = os.tmpname()
    local script = [[
      trap 'echo heard' HUP
      (trap 'echo no' HUP; while :; do sleep 0.01; done) &
      echo on
      while :; do sleep 0.01; done]]
    start { id = "a", cmd = { "sh", "-c", script }, output = path }
    inside.soon(function() return read(path) == "on\n" end)
    for _, to in ipairs { hub, "programs" } do assert.is_true(phub.os_process.signal(to, "a", "HUP")) end
    inside.soon(function() return read(path):find "heard" end)
    stop "a"
    assert.is_nil(read(path):find "no")
    os.remove(path)
  end))

  it("stops one that is halted by a signal", inside(function()
    local path = os.tmpname()
    start {
      id = "a", cmd = { "sh", "-c", "trap 'echo over; exit' TERM; echo on; while :; do sleep 0.01; done" },
      output = path, stop_timeout = 60000,
    }
    inside.soon(function() return read(path) == "on\n" end)
    assert(phub.os_process.signal(hub, "a", "STOP"))
    stop "a"
    assert.matches("^on\n.*over\n$", read(path)) -- the shell tells of its sleep
    os.remove(path)
  end))

  it("refuses to signal what is no program", inside(function()
    assert(hub:start_child({ id = "a", start = { "spec.support.counter", "start" } }, { awaitable = true })):await()
    local function code(...) return select(2, phub.os_process.signal(...)).code end
    assert.equal("not_supported", code(hub, "a", "HUP"))
    assert.equal("no_child", code(hub, "b", "HUP"))
    assert.equal("not_alive", code("nobody", "b", "HUP"))
    assert.error_matches(function() phub.os_process.signal(hub, "a", "SIGHUP") end,
      [[#3 to 'signal' %(name of a signal, as "HUP", expected, got "SIGHUP"%)]])
  end))

  it("stops only the program itself if asked to, and then kills what it leaves", inside(function()
    local path, id = os.tmpname(), mark()
    local script = [[
      trap 'echo told; wait $job; exit 0' TERM
      (trap 'echo lost; exit' TERM; echo begun; while [ ! -s %s.go ]; do sleep 0.01; done; echo done) & job=$!
      sh -c "trap '' TERM; while :; do sleep 0.01; done; # %s" &
      while :; do sleep 0.01; done]]
    start {
      id = "a", cmd = { "sh", "-c", script:format(path, id) }, output = path, stop_signal_to = "main",
      stop_timeout = 60000,
    }
    inside.soon(function() return read(path) == "begun\n" end)
    local stopped = assert(hub:stop_child("a", { awaitable = true }))
    inside.soon(function() return read(path):find "told" end)
    local go <close> = io.open(path .. ".go", "w")
    go:write "go"
    go:flush()
    assert(stopped:await():format())
    assert.equal("begun\ntold\ndone\n", read(path))
    assert.equal(0, running(id))
    os.remove(path .. ".go")
    os.remove(path)
  end))

  it("says in the log why a program that goes to the background does not run on", function()
    local p = os_process.lua [[
      local phub = require "phub"
      phub.run(function()
        local hub = assert(phub.start_link { hub_id = "h" })
        local spec = assert(phub.os_process.spec { id = "a", env = { LD_PRELOAD = false },
          cmd = { "sh", "-c", "setsid sleep 1000 & exit 0" } })
        spec.restart = "transient"
        assert(hub:start_child(spec, { awaitable = true })):await()
        while hub:get_pid "a" do phub.process.sleep(1) end
      end)]]
    assert.same({ code = 0 }, p:wait())
    assert.matches("a: .*other processes running.*stay in the foreground", p.errors)
  end)

  it("gives it folder, environment and stop signal, and writes its output to a file", inside(function()
    local path = os.tmpname()
    start {
      id = "a", cwd = "/proc", output = path, stop_signal = "USR1", env = { NAME = "a b", HOME = false },
      cmd = { "sh", "-c", [[trap 'echo over; exit 3' USR1; pwd; echo "$NAME" "${HOME-none}" "$0" "$1" >&2
        while :; do sleep 0.01; done]], "x y", "" },
    }
    inside.soon(function() return read(path):find "x y" end)
    stop "a"
    assert.matches("^/proc\na b none x y \n.*over\n$", read(path)) -- the shell tells of its sleep
    os.remove(path)
  end))

  it("sends its output to a child, line by line", inside(function()
    local gathered = {}
    package.loaded["spec.gatherer"] = {
      start = function()
        return phub.gen_server.start_link {
          init = function() return {} end,
          handle_info = function(_, msg) gathered[#gathered + 1] = msg end,
        }
      end,
    }
    assert(hub:start_child({ id = "to", start = { "spec.gatherer", "start", {} } }, { awaitable = true })):await()
    start {
      id = "a", cmd = { "sh", "-c", "printf 'one\ntw'; sleep 0.05; printf 'o\n\nthree'; exec >&- 2>&-; sleep 100" },
      output = { hub = "programs", child = "to" },
    }
    inside.soon(function() return #gathered == 3 end)
    stop "a"
    assert.same({ { "os_process", "a", "one" }, { "os_process", "a", "two" }, { "os_process", "a", "" },
      { "os_process", "a", "three" } }, gathered)
    package.loaded["spec.gatherer"] = nil
  end))

  it("passes on a long line in parts, without holding up others", inside(function()
    local parts = {}
    package.loaded["spec.gatherer"] = {
      start = function()
        return phub.gen_server.start_link {
          init = function() return {} end,
          handle_info = function(_, msg) parts[#parts + 1] = msg[3] end,
        }
      end,
    }
    assert(hub:start_child({ id = "to", start = { "spec.gatherer", "start", {} } }, { awaitable = true })):await()
    start {
      id = "a", cmd = { "sh", "-c", "head -c 2000000 /dev/zero | tr '\\0' x; printf '\nend\n'; exec sleep 100" },
      output = { hub = "programs", child = "to" },
    }
    inside.soon(function() return parts[#parts] == "end" end)
    parts[#parts] = nil
    for _, part in ipairs(parts) do assert.is_true(#part > 0 and #part <= 65536, #part) end
    assert.is_true(table.concat(parts) == ("x"):rep(2000000))
    stop "a"
    package.loaded["spec.gatherer"] = nil
  end))

  it("lets a program wait for the child that takes its output, unless it is stopped", inside(function()
    local id, held = mark(), true
    package.loaded["spec.slow"] = {
      start = function()
        return phub.gen_server.start_link {
          init = function() return {} end,
          handle_info = function() while held do process.sleep(1) end end,
        }
      end,
    }
    assert(hub:start_child({ id = "to", start = { "spec.slow", "start", {} } }, { awaitable = true })):await()
    local line = id .. ("x"):rep(100) -- the stop delivers what the pipe holds, which is fewer lines if they are long
    start { id = "a", cmd = { "sh", "-c", "yes " .. line }, output = { hub = "programs", child = "to" } }
    local function waiting() return process.info(hub:get_pid "to").mailbox end
    inside.soon(function() return waiting() >= 1000 end)
    process.sleep(100) -- time for many more, if it does not wait
    assert.is_true(waiting() < 6000)
    stop "a"
    assert.equal(0, running(id))
    held = false
    package.loaded["spec.slow"] = nil
  end))

  it("lets a program wait for a child that is down, so that the hub keeps little of its output", inside(function()
    local is_down, lines = false, 0
    local sink = { init = function() return {} end }
    function sink.start()
      if is_down then return nil, "no database" end
      return phub.gen_server.start_link(sink)
    end
    function sink.handle_info() lines = lines + 1 end
    package.loaded["spec.sink"] = sink
    assert(hub:start_child({ id = "to", start = { "spec.sink", "start", {} } }, { awaitable = true })):await()
    is_down = true
    process.kill(hub:get_pid "to", "kill")
    inside.soon(function() return not hub:get_pid "to" end)
    local send, sent = require "phub.hub.functions".functions.send, 0
    local counter = stub(require "phub.hub.functions".functions, "send", function(...)
      sent = sent + 1
      return send(...)
    end)
    finally(function() counter:revert() end)
    start { id = "a", cmd = { "sh", "-c", "seq 1 3000; sleep 100" }, output = { hub = "programs", child = "to" } }
    inside.soon(function() return sent >= 1000 end)
    process.sleep(100) -- time for more, if it does not wait
    assert.equal(1000, sent)
    is_down = false
    inside.soon(function() return lines == 3000 end, 60000)
    stop "a"
    package.loaded["spec.sink"] = nil
  end))

  it("lets a program outlive a linked process that exits normally, and no other", inside(function()
    start { id = "a", cmd = { "sleep", "100" } }
    local pid = hub:get_pid "a"
    inside.ended(process.spawn(process.link, pid))
    assert(phub.os_process.signal(hub, "a", "CONT"))
    assert.equal(pid, hub:get_pid "a")
    process.spawn(function()
      process.link(pid)
      process.exit "failed"
    end)
    assert.equal("failed", inside.ended(pid))
    stop "a"
  end))

  it("counts a program as started if its output comes before the keeper says so", function()
    local p = os_process.lua [[
      local phub, core = require "phub", require "phub.core"
      local function ignore() end
      function core.program_start()
        local events, read = { "output", "started", "output" }, 0
        local program = { kill = ignore, close = ignore }
        function program.stop() events[4] = "exited" end
        function program.receive()
          read = read + 1
          while not events[read] or read == 2 and not _G.has_started do phub.process.sleep(1) end
          return events[read], events[read] == "exited" and 0 or "line\n"
        end
        return program
      end
      phub.run(function()
        local pid = assert(phub.os_process.start_link { id = "a", cmd = { "unused" } })
        _G.has_started = true
        phub.process.sleep(50)
        assert(phub.process.alive(pid))
        assert(phub.gen_server.stop(pid))
      end)]]
    assert.same({ code = 0 }, p:wait(), p.errors)
  end)

  it("lets other processes run beside a program whose output never pauses", function()
    local p = os_process.lua [[
      local phub = require "phub"
      phub.run(function()
        local hub = assert(phub.start_link { hub_id = "h" })
        local spec = assert(phub.os_process.spec { id = "a", cmd = { "yes", "line" },
          output = { hub = "h", child = "typo" }, env = { LD_PRELOAD = false } })
        assert(hub:start_child(spec, { awaitable = true })):await()
        for _ = 1, 5 do phub.process.sleep(10) end
        assert(phub.stop(hub))
      end)]]
    assert.same({ code = 0 }, p:wait(), p.errors)
  end)

  it("lets other processes run within a piece of output that has many lines", function()
    local p = os_process.lua [[
      local phub, core = require "phub", require "phub.core"
      local lines = 0
      function core.log() lines = lines + 1 end
      phub.run(function()
        local pid = assert(phub.os_process.start_link { id = "a", cmd = { "yes", "" }, env = { LD_PRELOAD = false } })
        repeat
          local before = lines
          phub.process.yield()
          assert(lines - before <= 1000, ("%d lines in one turn"):format(lines - before))
        until lines > 50000
        assert(phub.gen_server.stop(pid))
      end)]]
    assert.same({ code = 0 }, p:wait(), p.errors)
  end)

  it("logs once that the child for its output cannot be reached", function()
    local p = os_process.lua [[
      local phub = require "phub"
      phub.run(function()
        local hub = assert(phub.start_link { hub_id = "h" })
        local spec = assert(phub.os_process.spec { id = "a", cmd = { "sh", "-c", "echo 1; sleep 0.02; echo 2" },
          output = { hub = "h", child = "typo" }, env = { LD_PRELOAD = false } })
        spec.restart = "temporary"
        assert(hub:start_child(spec, { awaitable = true })):await()
        while hub:get_pid "a" do phub.process.sleep(1) end
      end)]]
    assert.same({ code = 0 }, p:wait())
    assert.matches("output to child typo of hub h is lost: no_child", p.errors)
    assert.equal(1, select(2, p.errors:gsub("is lost", "")))
  end)

  it("starts it again when it ends, unless it has done its work", inside(function()
    local path = os.tmpname()
    start { id = "a", cmd = { "sh", "-c", "echo >> " .. path .. "; exit 1" } }
    inside.soon(function() return #read(path) >= 3 end)
    stop "a"
    local spec = programs.spec { id = "b", cmd = { "sh", "-c", "echo x >> " .. path } }
    spec.restart = "transient"
    assert(hub:start_child(spec, { awaitable = true })):await()
    inside.soon(function() return hub:get_pid "b" == nil end)
    assert.equal("x\n", read(path):gsub("^\n+", ""))
    os.remove(path)
  end))

  it("reports the start of a program that always exits within one turn of a busy node", inside(function()
    local blocker = process.spawn(function()
      while true do
        os.execute "sleep 0.02"
        process.sleep(0)
      end
    end)
    local spec = programs.spec { id = "a", cmd = { "sh", "-c", "exit 1" } }
    local result = assert(hub:start_child(spec, { awaitable = true })):await()
    process.kill(blocker, "kill")
    assert.equal("ok", result.status)
    stop "a"
  end))

  it("begins only after the end of a program whose process was killed", inside(function()
    local path = os.tmpname()
    local script = "flock -n %s.lock sh -c 'sleep 1000; # %s' || echo busy >> %s"
    for _ = 1, 10 do
      start { id = "a", cmd = { "sh", "-c", script:format(path, path, path) } }
      for _ = 1, 3 do
        local before = hub:get_pid "a"
        inside.soon(function() return running(path) >= 2 end) -- flock, and what it runs
        process.kill(before, "kill")
        inside.soon(function() return (hub:get_pid "a" or before) ~= before end)
      end
      stop "a"
    end
    assert.equal("", read(path))
    os.remove(path .. ".lock")
    os.remove(path)
  end))

  it("says why a program cannot be started, and leaves nothing", inside(function()
    start { id = "a", cmd = { "/no/such" } } -- the hub keeps a timer for its programs
    local files, before = count "/proc/self/fd", children()
    local function refused(message, options)
      options.id = "a"
      local result = start(options)
      assert.equal("not_runnable", result.errors[1].reason.code)
      assert.equal(message, result.errors[1].reason.message)
    end
    refused("cannot run /no/such: No such file or directory", { cmd = { "/no/such" } })
    refused("cannot run no such: No such file or directory", { cmd = { "no such" } })
    refused("cannot run /etc/passwd: Permission denied", { cmd = { "/etc/passwd" } })
    refused("cannot enter /no/such: No such file or directory", { cmd = { "true" }, cwd = "/no/such" })
    refused("cannot write to /no/such: No such file or directory", { cmd = { "true" }, output = "/no/such" })
    inside.soon(function() return count "/proc/self/fd" <= files and children() <= before end)
  end))

  it("refuses a wrong spec", function()
    local function refused(key, options)
      local spec, err = phub.os_process.spec(options)
      assert.is_nil(spec)
      assert.same({ "invalid_child_spec", key }, { err.code, err.key })
    end
    refused("id", { cmd = { "x" } })
    refused("cmd", { id = "a" })
    for _, cmd in ipairs { "ls", {}, { "" }, { 1 }, { "ls", 1 }, { "a\0b" } } do
      refused("cmd", { id = "a", cmd = cmd })
    end
    for key, values in pairs {
      id = { "", 1 }, env = { "x", { 1 }, { a = 1 }, { ["a=b"] = "c" } }, cwd = { "", 1 },
      stop_signal = { "SIGTERM", 15 }, stop_signal_to = { "helpers", 1 }, stop_timeout = { -1, "1", 1e12, 0 / 0 },
      output = { "", 1, {}, { hub = "h" } }, unknown = { 1 },
    } do
      for _, value in ipairs(values) do
        local options = { id = "a", cmd = { "x" } }
        options[key] = value
        refused(key, options)
      end
    end
    assert.error_matches(function() phub.os_process.spec(1) end, "#1 to 'spec' %(table expected, got number%)")
  end)

  it("ends everything when its node or its process is killed", function()
    local id = mark()
    local node = os_process.lua([[
      local phub = require "phub"
      phub.run(function()
        local hub = assert(phub.start_link { hub_id = "h" })
        local cmd, env = { "sh", "-c", os.getenv "SCRIPT" }, { LD_PRELOAD = false }
        assert(hub:start_child(phub.os_process.spec { id = "a", cmd = cmd, env = env }, { awaitable = true })):await()
        io.read()
        phub.process.kill(hub:get_pid "a", "kill")
        phub.process.sleep(math.huge)
      end)]], { env = { SCRIPT = family(id)[3] } })
    eventually(function() return running(id) == 3 end)
    local first = shell(id)
    node:write "\n"
    eventually(function() return shell(id) and shell(id) ~= first and running(id) == 3 end)
    node:kill()
    eventually(function() return running(id) == 0 end)
  end)
end)
