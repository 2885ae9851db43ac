-- also: thread
-- quick: processes
local phub = require "phub"
local gen_server = require "phub.gen_server"
local process = require "phub.process"
local os_process = require "spec.support.os_process"
local SLOWER = require "spec.support.slower"
local children = require "spec.support.children"
local inside = require "spec.support.inside"

local eventually = inside.soon

local function ends(pid)
  return eventually(function() return not process.alive(pid) end)
end

describe("process.spawn", function()
  it("runs a function with copies of its arguments", inside(function()
    local me, given = process.self(), { list = { 1, 2 } }
    process.spawn(function(a, b, c) process.send(me, { a, b, c, same = a == given }) end, given, "s", 3)
    local got = process.receive(1000)
    assert.same({ { list = { 1, 2 } }, "s", 3, same = false }, got)
  end))

  it("keeps nils among the arguments", inside(function()
    local me = process.self()
    process.spawn(function(...) process.send(me, { n = select("#", ...), (...) == nil }) end, nil, nil)
    assert.same({ n = 2, true }, process.receive(1000))
  end))

  it("gives a pid that is new, prints and knows its node", inside(function()
    local a, b = process.spawn(function() end), process.spawn(function() end)
    assert.not_equal(a, b)
    assert.matches("^<nonode@nohost%.%d+>$", tostring(a))
    assert.equal("nonode@nohost", a.node)
    assert.is_nil(a.other)
    assert.equal(1, ({ [a] = 1 })[a])
  end))

  it("starts the process later, never inside spawn", inside(function()
    local ran = false
    process.spawn(function() ran = true end)
    assert.is_false(ran)
    process.yield()
    assert.is_true(ran)
  end))

  it("refuses what is no function by raising", function()
    assert.has_error(function() process.spawn(5) end,
      "bad argument #1 to 'spawn' (function expected, got number)")
    assert.has_error(function() process.spawn() end)
  end)

  it("refuses arguments that cannot be copied", function()
    local pid, err = process.spawn(function() end, 1, { on_done = print })
    assert.is_nil(pid)
    assert.equal("not_serialisable", err.code)
    assert.equal("args[2].on_done: function", err.message)
  end)

  it("shares globals, modules and upvalues", inside(function()
    local shared = {}
    process.spawn(function() shared.set = true end)
    process.sleep(1)
    assert.is_true(shared.set)
  end))

  it("starts many", inside(function()
    local me, n = process.self(), 20000
    for i = 1, n do process.spawn(function() process.send(me, i) end) end
    local sum = 0
    for _ = 1, n do sum = sum + process.receive(5000) end
    assert.equal(n * (n + 1) // 2, sum)
  end))
end)

describe("process.send and receive", function()
  it("keep the order of one sender", inside(function()
    for i = 1, 100 do process.send(process.self(), i) end
    for i = 1, 100 do assert.equal(i, process.receive(0)) end
  end))

  it("copy tables, keep everything else as it is", inside(function()
    local me = process.self()
    local t = { 1, 2.5, "s", "\0\xff", true, false, me, { deep = { [1.5] = "f", [true] = 1 } }, math.mininteger,
      math.maxinteger, math.pi, 1 / 3, -0.0, math.huge, 2 ^ 53 }
    process.send(me, t)
    local got = process.receive(0)
    assert.not_equal(t, got)
    assert.same(t, got)
    for i, v in ipairs(t) do assert.equal(math.type(v), math.type(got[i])) end
  end))

  it("copy tables of every small shape, and name the key that cannot be copied", inside(function()
    local me = process.self()
    for length = 0, 10 do
      for fields = 0, 10 do
        local t = {}
        for i = 1, length do t[i] = { i } end
        for i = 1, fields do t["f" .. i] = { i } end
        process.send(me, t)
        local got = process.receive(0)
        assert.same(t, got)
        for key, value in pairs(t) do
          assert.not_equal(value, got[key])
          value[1] = print
          local sent, err = process.send(me, t)
          assert.is_nil(sent)
          local step = math.type(key) and "[" .. key .. "]" or "." .. key
          assert.matches("message" .. step .. "[1]: function", tostring(err), 1, true)
          value[1] = 0
        end
      end
    end
  end))

  it("copy a sparse table without allocating its whole length", inside(function()
    local fields = {}
    for bit = 0, 22 do fields[#fields + 1] = ("[%d] = true"):format(1 << bit) end
    local flags = assert(load("return {" .. table.concat(fields, ", ") .. "}"))() -- #flags may be 1 << 22
    collectgarbage()
    local before = collectgarbage "count"
    process.send(process.self(), flags)
    local got = process.receive(0)
    assert.is_true(collectgarbage "count" - before < 1024)
    assert.same(flags, got)
  end))

  it("send every kind of scalar", inside(function()
    local me = process.self()
    for _, v in ipairs { 0, 1, -1, 1 << 59, 1 << 60, -(1 << 60), -(1 << 60) - 1, math.mininteger, math.maxinteger,
      0.5, 0.1, -1e300, math.huge, -math.huge, 2.0, "", "x", true, false, me } do
      assert.is_true(process.send(me, v))
      local got = process.receive(0)
      assert.equal(v, got)
      assert.equal(math.type(v), math.type(got))
    end
    process.send(me, 0 / 0)
    local nan = process.receive(0)
    assert.is_true(nan ~= nan)
  end))

  it("raise for wrong arguments", function()
    assert.has_error(function() process.send(5, 1) end,
      "bad argument #1 to 'send' (pid, name or { name, node } expected, got number)")
    assert.has_error(function() process.send(process.self(), nil) end,
      "bad argument #2 to 'send' (a message cannot be nil)")
    assert.has_error(function() process.send(process.self(), 1, -1) end)
    assert.has_error(function() process.send({ "x" }, 1) end)
    assert.has_error(function() process.receive("x") end)
    assert.has_error(function() process.receive(print, "x") end)
    assert.has_error(function() process.receive(0 / 0) end)
  end)

  it("have pids and refs as keys", inside(function()
    local me = process.self()
    local ref = process.monitor(me)
    process.send(me, { [me] = 1, [ref] = 2 })
    assert.same({ [me] = 1, [ref] = 2 }, process.receive())
  end))

  it("refuse what cannot travel, with its path", inside(function()
    local me = process.self()
    local function refused(message, value)
      local ok, err = process.send(me, value)
      assert.is_nil(ok)
      assert.equal("not_serialisable", err.code)
      assert.equal(message, err.message)
    end
    refused("message: function", print)
    refused("message.args.on_done: function", { args = { on_done = print } })
    refused("message[2][...]: thread", { 1, { ["a b"] = coroutine.create(print) } })
    refused("message.m: table with a metatable", { m = setmetatable({}, { __index = {} }) })
    refused("message: table with a metatable", setmetatable({}, { __newindex = {} }))
    refused("message: table with a metatable", setmetatable({}, { __len = print }))
    refused("message.u: userdata", { u = io.stdout })
    refused("message[table]: a key of this type", { [{}] = 1 })
    refused("message[userdata]: a key of this type", { [io.stdout] = 1 })
    local deep = {}
    for _ = 1, 63 do deep = { deep } end
    assert.is_true(process.send(me, deep))
    local ok, err = process.send(me, { deep })
    assert.is_nil(ok)
    assert.matches("nested deeper than 64 levels, or in a cycle$", err.message)
    local cycle = {}
    cycle.self = cycle
    ok, err = process.send(me, cycle)
    assert.is_nil(ok)
    assert.matches("^message%.self%.self.*cycle$", err.message)
  end))

  it("refuse a graph of shared tables that would unfold without end", inside(function()
    local t = { "x" }
    for _ = 1, 40 do t = { t, t } end
    local ok, err = process.send(process.self(), t)
    assert.is_nil(ok)
    assert.equal("too_large", err.code)
  end))

  it("keep errors' methods", inside(function()
    local me = process.self()
    local _, err = process.send("nobody", 1)
    process.send(me, { err })
    local got = process.receive(0)[1]
    assert.not_equal(err, got)
    assert.equal(tostring(err), tostring(got))
    assert.equal(getmetatable(err), getmetatable(got))
  end))

  it("wait for a message", inside(function()
    local me = process.self()
    process.spawn(function()
      process.sleep(10)
      process.send(me, "late")
    end)
    assert.equal("late", process.receive())
  end))

  it("time out", inside(function()
    local start = process.now()
    local msg, err = process.receive(20)
    assert.is_nil(msg)
    assert.equal("timeout", err.code)
    assert.is_true(process.now() - start >= 20)
    assert.is_nil((process.receive(0)))
    assert.is_nil((process.receive(function() return true end, 1)))
  end))

  it("take the oldest message that matches and leave the others in order", inside(function()
    local me = process.self()
    for i = 1, 5 do process.send(me, i) end
    assert.equal(4, process.receive(function(m) return m == 4 end))
    assert.equal(2, process.receive(function(m) return m % 2 == 0 end))
    local rest = {}
    for i = 1, 3 do rest[i] = process.receive(0) end
    assert.same({ 1, 3, 5 }, rest)
  end))

  it("wait for one that matches while others come", inside(function()
    local me = process.self()
    process.spawn(function()
      for i = 1, 3 do
        process.send(me, i)
        process.sleep(2)
      end
    end)
    assert.equal(3, process.receive(function(m) return m == 3 end, 1000))
    assert.equal(1, process.receive(0))
    assert.equal(2, process.receive(0))
  end))

  it("pass an error of match on, and lose no message by it", inside(function()
    local me = process.self()
    process.send(me, "kept")
    assert.has_error(function() process.receive(function() error("no", 0) end, 50) end, "no")
    assert.equal("kept", process.receive(0))
    process.sleep(60)
    assert.is_nil((process.receive(0)))
  end))

  it("let match neither wait nor receive", inside(function()
    process.send(process.self(), 1)
    local ok, err = pcall(process.receive, function() process.sleep(1) end)
    assert.is_false(ok)
    assert.equal("cannot_wait", err.code)
    ok, err = pcall(process.receive, function() process.receive(0) end)
    assert.is_false(ok)
    assert.equal("cannot_wait", err.code)
    assert.equal(1, process.receive(0))
  end))

  it("let match demonitor, and lose no message by it", inside(function()
    local function down()
      local pid, ref = process.spawn_monitor(function() end)
      ends(pid)
      return ref
    end
    process.send(process.self(), "before")
    local refs = { down(), down(), down() }
    process.send(process.self(), "after")
    assert.equal("after", process.receive(function(m)
      if m[2] == refs[2] then
        process.demonitor(refs[1]) -- asked about before
        process.demonitor(refs[2]) -- asked about now
      end
      return m == "after"
    end, 0))
    assert.equal(refs[3], process.receive(function(m) -- one that it takes, and takes out
      return m[1] == "DOWN" and process.demonitor(m[2])
    end, 0)[2])
    assert.equal("before", process.receive(0))
    assert.is_nil((process.receive(0)))
  end))

  it("do not mind a dead receiver", inside(function()
    local pid = process.spawn(function() end)
    ends(pid)
    assert.is_true(process.send(pid, "x"))
  end))

  it("find a receiver by name, here or by { name, node }", inside(function()
    process.register("spec_receiver")
    assert.is_true(process.send("spec_receiver", 1))
    assert.is_true(process.send({ "spec_receiver", "nonode@nohost" }, 2))
    assert.equal(1, process.receive(0))
    assert.equal(2, process.receive(0))
    local ok, err = process.send("spec_nobody", 1)
    assert.is_nil(ok)
    assert.equal("noproc", err.code)
    ok, err = process.send({ "spec_receiver", "no@where" }, 1)
    assert.is_nil(ok)
    assert.equal("noconnection", err.code)
  end))
end)

describe("names", function()
  it("are given, found and taken back", inside(function()
    assert.is_nil(process.whereis("spec_a"))
    assert.is_true(process.register("spec_a"))
    assert.equal(process.self(), process.whereis("spec_a"))
    local ok, err = process.register("spec_a")
    assert.is_nil(ok)
    assert.equal("already_registered", err.code)
    assert.is_true(process.unregister("spec_a"))
    ok, err = process.unregister("spec_a")
    assert.is_nil(ok)
    assert.equal("noproc", err.code)
  end))

  it("go with their process", inside(function()
    local pid = process.spawn(function() process.receive() end)
    assert.is_true(process.register("spec_b", pid))
    process.kill(pid, "kill")
    ends(pid)
    assert.is_nil(process.whereis("spec_b"))
    local ok, err = process.register("spec_b", pid)
    assert.is_nil(ok)
    assert.equal("noproc", err.code)
  end))

  it("are strings of 1 to 255 bytes", function()
    assert.has_error(function() process.register("") end)
    assert.has_error(function() process.register(("x"):rep(256)) end)
    assert.has_error(function() process.register(5) end)
    assert.has_error(function() process.whereis() end)
  end)
end)

describe("timers", function()
  it("send later, in order of time", inside(function()
    local me = process.self()
    process.send_after(200, me, "b")
    process.send_after(5, me, { "a" })
    assert.same({ "a" }, process.receive(1000))
    assert.equal("b", process.receive(1000))
  end))

  it("send to a name, as it stands when the time is over", inside(function()
    process.send_after(10, "spec_timer", "x")
    process.register("spec_timer")
    assert.equal("x", process.receive(1000))
  end))

  it("can be cancelled, once", inside(function()
    local timer = process.send_after(10000, process.self(), "x")
    local left = process.cancel_timer(timer)
    assert.is_true(left > 9000 and left <= 10000)
    assert.is_false(process.cancel_timer(timer))
    timer = process.send_after(math.huge, process.self(), "x")
    assert.equal(math.huge, process.cancel_timer(timer))
    assert.has_error(function() process.cancel_timer("x") end)
  end))

  it("refuse what cannot travel and wrong arguments", inside(function()
    local timer, err = process.send_after(1, process.self(), print)
    assert.is_nil(timer)
    assert.equal("not_serialisable", err.code)
    assert.has_error(function() process.send_after(-1, process.self(), 1) end)
    assert.has_error(function() process.send_after(1, process.self()) end)
  end))

  it("let a process sleep", inside(function()
    local start = process.now()
    process.sleep(15)
    local slept = process.now() - start
    assert.is_true(slept >= 15 and slept < 1000)
    process.sleep(0)
    process.sleep(0.1)
    assert.has_error(function() process.sleep(-1) end)
    assert.has_error(function() process.sleep() end)
    assert.equal("float", math.type(process.now()))
  end))
end)

describe("process.info", function()
  it("counts messages, bytes and names the state", inside(function()
    local pid = process.spawn(function()
      process.receive(function(m) return m == "stop" end)
    end)
    assert.equal("runnable", process.info(pid).state)
    process.sleep(1)
    assert.equal("waiting", process.info(pid).state)
    local before = process.info(pid)
    assert.equal(0, before.mailbox)
    for i = 1, 10 do process.send(pid, i) end
    local after = process.info(pid)
    assert.equal(10, after.mailbox)
    assert.is_true(after.memory > before.memory)
    assert.equal("running", process.info(process.self()).state)
    process.send(pid, "stop")
    ends(pid)
    local info, err = process.info(pid)
    assert.is_nil(info)
    assert.equal("noproc", err.code)
  end))
end)

describe("process.info of a child", function()
  it("names it, and tells how long it has run and how many messages it got", inside.hub(function(hub)
    assert(hub:start_children(children.specs(2), { awaitable = true })):await()
    local hot, cold = hub:get_pid "c1", hub:get_pid "c2"
    gen_server.call(cold, "args")
    local cold_busy = process.info(cold).busy
    for _ = 1, 5 do gen_server.call(hot, { "compute", 4 }) end
    assert.same({ hub = "h", id = "c1" }, process.info(hot).child)
    assert.is_nil(process.info(process.self()).child)
    assert.equal(5, process.info(hot).received)
    assert.equal(1, process.info(cold).received)
    assert.is_true(process.info(hot).busy >= 20)
    assert.equal(cold_busy, process.info(cold).busy)
  end))

  it("counts the turn under way, too", inside(function()
    local before = process.info(process.self()).busy
    local until_ms = process.now() + 3
    while process.now() < until_ms do end
    assert.is_true(process.info(process.self()).busy - before >= 3)
  end))
end)

describe("the memory in process.info", function()
  -- What values take, by the collector's count.
  local function measured(make)
    collectgarbage()
    collectgarbage()
    local before = collectgarbage "count"
    local value = make()
    collectgarbage()
    return value, (collectgarbage "count" - before) * 1024
  end

  local function player(i)
    local bag = {}
    for j = 1, 40 do bag[j] = { name = "item " .. i .. " " .. j, price = j } end
    return { id = "player " .. i, bag = bag, at = { x = i, y = 2.5 } }
  end

  local shapes = {
    ["a list of texts"] = function()
      local list = {}
      for i = 1, 3000 do list[i] = ("x"):rep(1000) .. i end
      return list
    end,
    ["records by id"] = function()
      local map = {}
      for i = 1, 500 do map["id " .. i] = player(i) end
      return { players = map, log = {}, names = { "a", "b" } }
    end,
    ["a list with fields"] = function()
      local list = { texts = {} }
      for i = 1, 20000 do list[i] = i end
      for i = 1, 3000 do list.texts[i] = ("y"):rep(1000) .. i end
      return list
    end,
  }

  -- In the places where a process can hold values.
  local holders = {
    ["as a server's state"] = function(make)
      return gen_server.start({ init = make, handle_call = function() end })
    end,
    ["in a local variable"] = function(make)
      local pid = process.spawn(function()
        local value = make()
        process.receive(function(m) return m == "stop" end)
        return value
      end)
      eventually(function() return process.info(pid).state == "waiting" end)
      return pid
    end,
    ["in its mailbox"] = function(make)
      local pid = process.spawn(function() process.receive(function(m) return m == "stop" end) end)
      eventually(function() return process.info(pid).state == "waiting" end)
      for _ = 1, 3 do process.send(pid, make()) end
      return pid, 3
    end,
  }

  for shape, make in pairs(shapes) do
    for place, hold in pairs(holders) do
      it("is about what " .. shape .. " takes " .. place, inside(function()
        local _, bytes = measured(make)
        local pid, copies = hold(make)
        local memory = process.info(pid).memory / (copies or 1)
        assert.is_true(memory > bytes / 2 and memory < bytes * 2, ("%.0f, not %.0f"):format(memory, bytes))
        process.kill(pid, "kill")
      end))
    end
  end

  it("does not count what is shared, and ends in a circle", inside(function()
    local state = { phub = phub, G = package.loaded._G, loaded = package.loaded, fn = function() return shapes end }
    state.itself = state
    local pid = assert(gen_server.start { init = function() return state end })
    assert.is_true(process.info(pid).memory < 5000)
    process.kill(pid, "kill")
  end))
end)

describe("process.yield", function()
  it("lets others run, also as a bare coroutine.yield", inside(function()
    local order = {}
    for name in ("ab"):gmatch(".") do
      process.spawn(function()
        for _ = 1, 2 do
          order[#order + 1] = name
          if name == "a" then process.yield() else assert(select("#", coroutine.yield(1, 2)) == 0) end
        end
      end)
    end
    eventually(function() return #order == 4 end)
    assert.same({ "a", "b", "a", "b" }, order)
  end))

  it("lets others run first if the caller has sent itself a message", inside(function()
    local has_run = false
    process.send(process.self(), "own")
    process.spawn(function() has_run = true end)
    process.yield()
    assert.is_true(has_run)
    assert.equal("own", process.receive(0))
  end))
end)

describe("light userdata that is not phub's", function()
  it("behaves as in plain Lua", function()
    local foreign = require "phub.gen_server".noreply
    assert.matches("^userdata: 0x%x+$", tostring(foreign))
    assert.has_error(function() return foreign.node end)
    assert.is_falsy(getmetatable(5))
    local ok, err = process.send(process.self(), foreign)
    assert.is_nil(ok)
    assert.equal("message: userdata", err.message)
  end)
end)

describe("the main chunk", function()
  it("is a process that can send to itself and receive", function()
    assert.is_true(process.alive(process.self()))
    process.send(process.self(), "x")
    assert.equal("x", process.receive())
    assert.is_nil((process.receive(5)))
    assert.equal("main@x", process.receive(function(m) return m == "main@x" end, 0) or "main@x")
  end)

  it("drives the loop while it waits", function()
    local me = process.self()
    process.spawn(function()
      process.sleep(5)
      process.send(me, { "from", process.self() })
    end)
    assert.equal("from", process.receive(1000)[1])
    process.sleep(1)
  end)

  it("sees what others do while it only asks, and never waits", function()
    local me, result = process.self(), require "phub.future".new()
    for name, case in pairs {
      receive = { function() process.send(me, 1) end, function() return process.receive(0) end },
      info = { function() process.send(me, 1) end, function() return process.info(me).mailbox > 0 end },
      alive = { function() end, function(pid) return not process.alive(pid) end },
      whereis = {
        function() process.register "asked" process.sleep(1e6) end,
        function() return process.whereis "asked" end,
      },
      is_done = { function() result:resolve(1) end, function() return result:is_done() end },
    } do
      local pid = process.spawn(function()
        process.sleep(2)
        case[1]()
      end)
      local deadline = process.now() + 5000 * SLOWER
      while not case[2](pid) do assert.is_true(process.now() < deadline, name) end
      process.kill(pid, "kill")
    end
    while process.receive(0) do end
  end)

  it("hears of an exit signal at its next wait, and goes on as a new process", function()
    local me = process.self()
    process.spawn(function() process.kill(me, "why") end)
    local ok, err = pcall(process.sleep, 1000)
    assert.is_false(ok)
    assert.equal("exit", err.code)
    assert.equal("why", err.reason)
    assert.is_false(process.alive(me))
    assert.is_true(process.alive(process.self()))
    process.send(process.self(), 1)
    assert.equal(1, process.receive(0))
  end)

  it("traps exits if it wants", function()
    process.trap_exit(true)
    local pid = process.spawn_link(function() process.exit("x") end)
    assert.same({ "EXIT", pid, "x" }, process.receive(1000))
    process.trap_exit(false)
  end)
end)

describe("a process", function()
  -- What runs in a coroutine of phub's: fn in the body of a process, a callback of a server, the start of
  -- a child; each of them several times, one after the other.
  local function everywhere(fn)
    for _ = 1, 3 do
      local ended = { inside.ended(process.spawn(fn)) }
      assert.same({ "normal" }, ended)
    end
    local server = {
      init = function(where)
        if where == "init" then fn() end
        return {}
      end,
      handle_call = function()
        fn()
        return true
      end,
    }
    for _ = 1, 3 do
      assert(phub.gen_server.stop(assert(phub.gen_server.start(server, "init"))))
      local pid = assert(phub.gen_server.start(server))
      assert.is_true(phub.gen_server.call(pid, "run"))
      assert.is_true(phub.gen_server.stop(pid))
    end
    local sup = assert(phub.supervisor.start_link { strategy = "one_for_one" })
    for i = 1, 3 do
      assert(phub.supervisor.start_child(sup, {
        id = "c" .. i,
        start = function()
          fn()
          return process.spawn_link(function() process.sleep(math.huge) end)
        end,
      }))
    end
    process.kill(sup, "shutdown")
  end

  it("has no debug hook of one that has ended", inside(function()
    local function hook() end
    everywhere(function()
      assert.is_nil((debug.gethook()))
      debug.sethook(hook, "", 1000000)
    end)
    local pid = process.spawn(function()
      debug.sethook(hook, "r")
      process.sleep(math.huge)
    end)
    process.yield()
    process.kill(pid, "kill")
    inside.ended(process.spawn(function()
      debug.sethook(hook, "r")
      error "ends it"
    end))
    everywhere(function() assert.is_nil((debug.gethook())) end)
  end))

  it("never runs in a coroutine that the program knows already", inside(function()
    local known = {}
    everywhere(function()
      local co = coroutine.running()
      assert.is_nil(known[co])
      known[co] = true
    end)
  end))

  it("nor in one that debug.getregistry has shown", function()
    local p = os_process.lua [[
      local process = require "phub".process
      require "phub".run(function()
        local known = {}
        local function look(t)
          if known[t] then return end
          known[t] = true
          if type(t) ~= "table" then return end
          for k, v in next, t do look(k) look(v) end
        end
        for _ = 1, 10 do process.spawn(function() end) end
        process.yield()
        look(debug.getregistry())
        for _ = 1, 10 do
          process.spawn(function() print(known[coroutine.running()]) end)
        end
        process.yield()
      end)
    ]]
    p:close_stdin()
    assert.same({ code = 0 }, p:wait())
    assert.equal(("nil\n"):rep(10), p.out)
  end)
end)
