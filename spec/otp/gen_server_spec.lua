-- gen_server as OTP has it: what those who know that one expect, beside gen_server_spec's.
local process = require "phub.process"
local gen_server = require "phub.gen_server"
local inside = require "spec.support.inside"

local soon, flush, ended, code = inside.soon, inside.flush, inside.ended, inside.code

-- A server that runs what it is sent (functions stand in a table: they cannot travel).
local todo = {}
local function task(fn)
  todo[#todo + 1] = fn
  return #todo
end

local Runner = {}
function Runner.init(args)
  if args and args.trap then process.trap_exit(true) end
  return { log = args and args.log and todo[args.log] or {} }
end
function Runner.handle_call(state, n, from) return todo[n](state, from) end
function Runner.handle_cast(state, n) return todo[n](state) end
function Runner.handle_info(state, msg)
  if math.type(msg) == "integer" then return todo[msg](state) end
  state.log[#state.log + 1] = msg
end
function Runner.terminate(state, reason) state.log[#state.log + 1] = { "terminate", reason } end

-- What the server notes, terminate included, is in the second result.
local function runner(options)
  local log = {}
  local args = { trap = options and options.trap, log = task(log) }
  return assert(gen_server.start(Runner, args, options and options.name and { name = options.name })), log
end

local function call(pid, fn, ms) return gen_server.call(pid, task(fn), ms) end

after_each(function() todo = {} end)

describe("gen_server.start", function()
  it("says that the init that returned nothing refused", inside(function()
    local pid, reason = gen_server.start { init = function() end }
    assert.is_nil(pid)
    assert.is_not_nil(reason)
    pid, reason = gen_server.start { init = function() return nil, false end }
    assert.is_nil(pid)
    assert.is_false(reason)
  end))

  it("hands back any reason that can travel, a copy of it", inside(function()
    local mine = { "why", { 1 } }
    local _, reason = gen_server.start { init = function() return nil, mine end }
    assert.same(mine, reason)
    assert.not_equal(mine, reason)
  end))

  it("leaves no name, link or message behind when init refuses, raises, exits or is killed", inside(function()
    process.trap_exit(true)
    for _, init in ipairs {
      function() return nil, "no" end,
      function() error "no" end,
      function() process.exit "no" end,
      function() process.kill(process.self(), "kill") process.sleep(1000) end,
      function() process.kill(process.self(), "kill") return "went on" end,
      function() process.sleep(1) process.kill(process.self(), "no") return "went on" end,
      function() process.spawn_link(process.exit, "no") process.sleep(1000) end,
      function() return gen_server.stopping "no" end,
    } do
      for _, start in ipairs { gen_server.start, gen_server.start_link } do
        local pid, reason = start({ init = init }, nil, { name = "refused" })
        assert.is_nil(pid)
        assert.is_not_nil(reason)
        assert.is_nil(process.whereis "refused")
        assert.same({}, flush())
      end
    end
    process.trap_exit(false)
  end))

  it("gives the name to one of many that start at once, and says who has it to the others", inside(function()
    local slow = { init = function() process.sleep(5) return 1 end }
    local results = {}
    for _ = 1, 10 do
      process.spawn(function()
        local result = { gen_server.start(slow, nil, { name = "one of many" }) }
        results[#results + 1] = result
      end)
    end
    soon(function() return #results == 10 end)
    local pids, refused = {}, 0
    for _, r in ipairs(results) do
      if r[1] then pids[#pids + 1] = r[1] else refused = refused + (r[2].code == "already_registered" and 1 or 0) end
    end
    assert.equal(1, #pids)
    assert.equal(9, refused)
    assert.equal(pids[1], process.whereis "one of many")
    assert.is_true(gen_server.stop(pids[1]))
    local again = assert(gen_server.start(slow, nil, { name = "one of many" }))
    gen_server.stop(again)
  end))

  it("links only with start_link: an end takes the starter along unless it is normal or trapped", inside(function()
    local function fate(start, reason)
      local pid, server
      pid = process.spawn(function()
        server = start(Runner)
        process.receive()
      end)
      soon(function() return server end)
      local gone = process.monitor(server)
      gen_server.cast(server, task(function() return gen_server.stopping(reason) end))
      process.receive(function(m) return m[1] == "DOWN" and m[2] == gone end)
      process.sleep(2)
      local alive = process.alive(pid)
      process.kill(pid, "kill")
      return alive
    end
    assert.is_true(fate(gen_server.start, "odd"))
    assert.is_true(fate(gen_server.start_link, "normal"))
    assert.is_false(fate(gen_server.start_link, "odd"))
    assert.is_false(fate(gen_server.start_link, "shutdown"))
  end))
end)

describe("a call", function()
  it("gives each caller its own reply, however the answers are ordered", inside(function()
    local froms = {}
    local pid = runner()
    local got = {}
    for i = 1, 50 do
      process.spawn(function()
        got[i] = call(pid, function(_, from)
          froms[#froms + 1] = { from, i }
          return gen_server.noreply
        end)
      end)
    end
    soon(function() return #froms == 50 end)
    for i = #froms, 1, -1 do gen_server.reply(froms[i][1], froms[i][2]) end
    soon(function()
      for i = 1, 50 do
        if not got[i] then return false end
      end
      return true
    end)
    for i = 1, 50 do assert.equal(i, got[i]) end
    gen_server.stop(pid)
  end))

  it("takes the first reply; a second one, and one that is late, reach nobody", inside(function()
    local pid = runner()
    local late
    assert.equal(1, call(pid, function(_, from)
      gen_server.reply(from, 1)
      gen_server.reply(from, 2)
      return 3
    end))
    assert.equal("timeout", code(call(pid, function(_, from)
      late = from
      return gen_server.noreply
    end, 5)))
    gen_server.reply(late, "late")
    assert.equal("next", call(pid, function() return "next" end))
    process.sleep(2)
    assert.same({}, flush())
    gen_server.stop(pid)
  end))

  it("that times out is handled all the same, and the caller's next one is answered by its own reply", inside(function()
    local pid = runner()
    local handled = 0
    for _ = 1, 3 do
      assert.equal("timeout", code(call(pid, function()
        process.sleep(10)
        handled = handled + 1
        return "slow"
      end, 1)))
    end
    assert.equal("mine", call(pid, function() return "mine" end))
    assert.equal(3, handled)
    assert.same({}, flush())
    gen_server.stop(pid)
  end))

  it("of 0 ms times out unless it is answered at once, of math.huge waits", inside(function()
    local pid = runner()
    assert.equal("timeout", code(call(pid, function() process.sleep(5) return 1 end, 0)))
    assert.equal(2, call(pid, function() process.sleep(20) return 2 end, math.huge))
    gen_server.stop(pid)
  end))

  it("with a message that is false or empty is a call; nil is none", inside(function()
    local echo = assert(gen_server.start { init = function() return 1 end,
      handle_call = function(_, msg) return { msg } end })
    assert.same({ false }, gen_server.call(echo, false))
    assert.same({ "" }, gen_server.call(echo, ""))
    assert.same({ {} }, gen_server.call(echo, {}))
    assert.error(function() gen_server.call(echo) end)
    gen_server.stop(echo)
  end))

  it("behind an exit signal finds nobody: it was not handled, and may be made again", inside(function()
    for _, reason in ipairs { "kill", "shutdown" } do
      local pid = runner()
      process.kill(pid, reason)
      assert.equal("noproc", code(gen_server.call(pid, 1)))
    end
  end))

  it("to who is gone, unknown or elsewhere says so without waiting", inside(function()
    local pid = runner()
    gen_server.stop(pid)
    local is_before_timer = require "spec.support.timer"(4000)
    assert.equal("noproc", code(gen_server.call(pid, 1)))
    assert.equal("noproc", code(gen_server.call("no such name", 1)))
    assert.equal("noproc", code(gen_server.call({ "no such name", pid.node }, 1)))
    assert.equal("noconnection", code(gen_server.call({ "name", "no@where" }, 1)))
    assert.equal("not_alive", code(gen_server.call({ hub = "no such hub", child = "a" }, 1)))
    assert.is_true(is_before_timer())
  end))

  it("to oneself ends in an error, not in a wait without end", inside(function()
    local pid = runner()
    local err
    call(pid, function() err = table.pack(pcall(gen_server.call, process.self(), 1, 20)) return 1 end)
    assert.is_truthy(err[1] == false or err[2] == nil and err[3].code)
    gen_server.stop(pid)
  end))

  it("ends with the server's reason, whatever that is", inside(function()
    for _, reason in ipairs { "normal", "shutdown", "odd", { "shutdown", { 1 } }, 5, false } do
      local pid = runner()
      local value, err = call(pid, function() return gen_server.stopping(reason) end)
      assert.is_nil(value)
      assert.equal("exit", err.code)
      assert.same(reason, err.reason)
    end
    local pid = runner()
    local _, err = call(pid, function() process.kill(process.self(), "kill") process.sleep(100) end)
    assert.equal("killed", err.reason)
    pid = runner()
    _, err = call(pid, function() error({ why = 1 }) end)
    assert.same({ "error", { why = 1 } }, { err.reason[1], err.reason[2] })
    assert.equal("string", type(err.reason[3]))
  end))

  it("that waits in the mailbox of a server that ends ends with it", inside(function()
    local pid = runner()
    local answers = {}
    gen_server.cast(pid, task(function() process.sleep(20) return gen_server.stopping "over" end))
    for _ = 1, 3 do
      process.spawn(function()
        local answer = table.pack(call(pid, function() return 1 end))
        answers[#answers + 1] = answer
      end)
    end
    soon(function() return #answers == 3 end)
    for i = 1, 3 do
      assert.equal("exit", code(table.unpack(answers[i], 1, 2)))
      assert.equal("over", answers[i][2].reason)
    end
  end))

  it("can be answered by another process, after the server has ended too", inside(function()
    local pid = runner()
    local got, from
    process.spawn(function()
      got = table.pack(call(pid, function(_, f) from = f return gen_server.noreply end))
    end)
    soon(function() return from end)
    process.spawn(function() gen_server.reply(from, "from afar") end)
    soon(function() return got end)
    assert.equal("from afar", got[1])
    gen_server.stop(pid)
  end))

  it("may be made back to the caller of a call while it waits for another server", inside(function()
    local a, b = runner(), runner()
    assert.equal(3, call(a, function()
      return 1 + call(b, function() return 2 end)
    end))
    gen_server.stop(a)
    gen_server.stop(b)
  end))

  it("leaves the messages of the caller alone and in order", inside(function()
    local pid, me = runner(), process.self()
    process.send(me, 1)
    assert.equal("x", call(pid, function()
      process.send(me, 2)
      return "x"
    end))
    process.send(me, 3)
    assert.same({ 1, 2, 3 }, flush())
    gen_server.stop(pid)
  end))
end)

describe("the state", function()
  it("changes by every callback, false included; nil keeps it", inside(function()
    local state
    local M = { init = function() return false end,
      handle_call = function(s, msg) state = s return "ok", msg[1] end,
      handle_cast = function(s, msg) state = s return msg[1] end,
      handle_info = function(s, msg) state = s return msg[1] end }
    local pid = assert(gen_server.start(M))
    gen_server.call(pid, { 1 })
    assert.is_false(state)
    gen_server.cast(pid, { false })
    process.send(pid, { "x" })
    gen_server.call(pid, {})
    assert.equal("x", state)
    gen_server.call(pid, { false })
    gen_server.call(pid, {})
    assert.is_false(state)
    gen_server.stop(pid)
  end))

  it("may change with a reply that is deferred", inside(function()
    local pid = assert(gen_server.start { init = function() return 0 end,
      handle_call = function(s, msg, from)
        if msg == "get" then return s end
        gen_server.reply(from, "done")
        return gen_server.noreply, s + 1
      end })
    assert.equal("done", gen_server.call(pid, "add"))
    assert.equal("done", gen_server.call(pid, "add"))
    assert.equal(2, gen_server.call(pid, "get"))
    gen_server.stop(pid)
  end))
end)

describe("casts, calls and plain messages of one sender", function()
  it("are handled in the order sent", inside(function()
    local seen = {}
    local M = { init = function() return 1 end }
    function M.handle_call(_, n) seen[#seen + 1] = n return n end
    function M.handle_cast(_, n) seen[#seen + 1] = n end
    function M.handle_info(_, n) seen[#seen + 1] = n end
    local pid = assert(gen_server.start(M))
    for i = 1, 90, 3 do
      gen_server.cast(pid, i)
      process.send(pid, i + 1)
      gen_server.call(pid, i + 2)
    end
    for i = 1, 90 do assert.equal(i, seen[i]) end
    gen_server.stop(pid)
  end))

  it("keep it when callbacks wait", inside(function()
    local seen = {}
    local M = { init = function() return 1 end }
    function M.handle_cast(_, n) process.sleep(n % 3) seen[#seen + 1] = n end
    local pid = assert(gen_server.start(M))
    for i = 1, 20 do gen_server.cast(pid, i) end
    soon(function() return #seen == 20 end)
    for i = 1, 20 do assert.equal(i, seen[i]) end
    gen_server.stop(pid)
  end))
end)

describe("terminate", function()
  local function reason_of(log)
    local last = log[#log]
    return type(last) == "table" and last[1] == "terminate" and { last[2] } or nil
  end

  for name, fn in pairs {
    handle_call = function(pid, what) pcall(gen_server.call, pid, what) end,
    handle_cast = function(pid, what) gen_server.cast(pid, what) end,
    handle_info = function(pid, what) process.send(pid, what) end,
  } do
    it("runs with the error that " .. name .. " raised, and that is the reason of the end", inside(function()
      local pid, log = runner()
      local ref = process.monitor(pid)
      fn(pid, task(function() error("boom", 0) end))
      local down = process.receive(function(m) return m[1] == "DOWN" and m[2] == ref end)
      assert.same({ "error", "boom" }, { down[4][1], down[4][2] })
      assert.same({ "error", "boom" }, { reason_of(log)[1][1], reason_of(log)[1][2] })
    end))

    it("runs with the reason of exit in " .. name, inside(function()
      local pid, log = runner()
      local ref = process.monitor(pid)
      fn(pid, task(function() process.exit { "my", "reason" } end))
      local down = process.receive(function(m) return m[1] == "DOWN" and m[2] == ref end)
      assert.same({ "my", "reason" }, down[4])
      assert.same({ { "my", "reason" } }, reason_of(log))
    end))

    it("runs with the reason of stopping in " .. name, inside(function()
      local pid, log = runner()
      local ref = process.monitor(pid)
      fn(pid, task(function() return gen_server.stopping "enough" end))
      local down = process.receive(function(m) return m[1] == "DOWN" and m[2] == ref end)
      assert.equal("enough", down[4])
      assert.same({ "enough" }, reason_of(log))
    end))
  end

  it("does not run for init that refuses or raises, for kill, and for a signal not trapped", inside(function()
    local ran = false
    local M = { init = function(what)
      if what == "raise" then error "x" end
      if what == "refuse" then return nil, "x" end
      return 1
    end, terminate = function() ran = true end }
    gen_server.start(M, "raise")
    gen_server.start(M, "refuse")
    for _, reason in ipairs { "kill", "odd", "shutdown" } do
      local pid = assert(gen_server.start(M))
      process.kill(pid, reason)
      assert.equal(reason == "kill" and "killed" or reason, ended(pid))
    end
    M.handle_cast = function() table.sort({ 2, 1 }, function() process.kill(process.self(), "own") end) end
    local pid = assert(gen_server.start(M))
    gen_server.cast(pid, 1)
    assert.equal("own", ended(pid))
    assert.is_false(ran)
  end))

  it("that raises gives the end its own error, and the caller of stop hears of it", inside(function()
    local M = { init = function() return 1 end, terminate = function() error("in terminate", 0) end }
    local pid = assert(gen_server.start(M))
    local ref = process.monitor(pid)
    local ok, err = gen_server.stop(pid)
    assert.is_nil(ok)
    assert.equal("exit", err.code)
    assert.equal("in terminate", err.reason[2])
    assert.equal("in terminate", process.receive(function(m) return m[2] == ref end)[4][2])
  end))

  it("runs before links and monitors hear, and before the name is free", inside(function()
    local order = {}
    local M = { init = function() return 1 end }
    function M.terminate()
      order[#order + 1] = "terminate " .. tostring(process.whereis "last words" == process.self())
      process.sleep(5)
    end
    local pid = assert(gen_server.start(M, nil, { name = "last words" }))
    local ref = process.monitor(pid)
    process.spawn(function() gen_server.stop(pid) end)
    process.receive(function(m) return m[2] == ref end)
    order[#order + 1] = "down " .. tostring(process.whereis "last words")
    assert.same({ "terminate true", "down nil" }, order)
  end))

  it("of a server that traps runs for its parent's signal, others come to handle_info", inside(function()
    local log, pid, over = {}, nil, false
    local n = task(log)
    local parent = process.spawn(function()
      pid = assert(gen_server.start_link(Runner, { trap = true, log = n }))
      while not over do process.sleep(1) end
      process.kill(pid, "from its parent")
      process.sleep(math.huge)
    end)
    soon(function() return pid end)
    process.kill(pid, "shutdown")
    process.kill(pid, "normal")
    soon(function() return #log == 2 end)
    assert.same({ { "EXIT", process.self(), "shutdown" }, { "EXIT", process.self(), "normal" } }, log)
    local ref = process.monitor(parent)
    over = true
    soon(function() return #log == 3 end)
    assert.same({ "terminate", "from its parent" }, log[3])
    -- an end that is not normal takes the parent along: it does not trap
    assert.equal("from its parent", process.receive(function(m) return m[2] == ref end)[4])
  end))

  it("runs too when the parent ends normally and the server traps", inside(function()
    local log, pid = {}, nil
    local n = task(log)
    process.spawn(function() pid = assert(gen_server.start_link(Runner, { trap = true, log = n })) end)
    soon(function() return pid end)
    soon(function() return #log == 1 end)
    assert.same({ "terminate", "normal" }, log[1])
    assert.is_false(process.alive(pid))
  end))

  it("sees the state as it last was", inside(function()
    local seen
    local pid = assert(gen_server.start { init = function() return 1 end,
      handle_cast = function(s) return s + 1 end,
      handle_call = function(s) return gen_server.stopping("x", "bye"), s * 10 end,
      terminate = function(s) seen = s end })
    gen_server.cast(pid, 1)
    gen_server.cast(pid, 1)
    assert.equal("bye", gen_server.call(pid, 1))
    soon(function() return not process.alive(pid) end)
    assert.is_truthy(seen == 3 or seen == 30)
  end))
end)

describe("gen_server.stop", function()
  it("waits for the end, gives the reason, and leaves nothing in the mailbox", inside(function()
    local pid, log = runner()
    assert.is_true(gen_server.stop(pid, "shutdown"))
    assert.is_false(process.alive(pid))
    assert.same({ { "terminate", "shutdown" } }, log)
    assert.same({}, flush())
    assert.equal("noproc", code(gen_server.stop(pid)))
    assert.equal("noproc", code(gen_server.stop "nobody"))
    assert.equal("noconnection", code(gen_server.stop { "nobody", "no@where" }))
  end))

  it("works by name, for two at once, and from a process that is linked", inside(function()
    process.trap_exit(true)
    local pid = assert(gen_server.start_link(Runner, nil, { name = "stopped by name" }))
    local results = {}
    for i = 1, 2 do
      process.spawn(function() results[i] = table.pack(gen_server.stop("stopped by name", "odd")) end)
    end
    soon(function() return results[1] and results[2] end)
    assert.is_true(results[1][1])
    for i = 1, 2 do
      assert.is_truthy(results[i][1] == true or code(table.unpack(results[i])) == "noproc")
    end
    assert.same({ "EXIT", pid, "odd" }, process.receive(1000))
    process.trap_exit(false)
  end))
end)

describe("what a server is sent that is no call or cast", function()
  it("comes to handle_info: messages, DOWN, EXIT, timers", inside(function()
    local pid, log = runner { trap = true }
    local other = process.spawn(process.receive)
    call(pid, function()
      process.link(other)
      process.monitor(other)
      process.send_after(1, process.self(), "tick")
      return true
    end)
    soon(function() return #log == 1 end)
    process.kill(other, "odd")
    soon(function() return #log == 3 end)
    assert.equal("tick", log[1])
    local kinds = { [log[2][1]] = log[2], [log[3][1]] = log[3] }
    assert.same({ "EXIT", other, "odd" }, kinds.EXIT)
    assert.same({ other, "odd" }, { kinds.DOWN[3], kinds.DOWN[4] })
    gen_server.stop(pid)
  end))

  it("is received in a callback by who receives there, and then not handled", inside(function()
    local pid, log = runner()
    process.send(pid, task(function() log[#log + 1] = { process.receive() } end))
    process.send(pid, "taken")
    process.send(pid, "left")
    soon(function() return #log == 2 end)
    assert.same({ { "taken" }, "left" }, log)
    gen_server.stop(pid)
  end))
end)
