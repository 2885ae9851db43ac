local phub = require "phub"
local process = require "phub.process"
local gen_server = require "phub.gen_server"
local supervisor = require "phub.supervisor"
local supervised = require "spec.support.supervised"
local inside = require "spec.support.inside"
local timer = require "spec.support.timer"

local soon = inside.soon
local Child, said, start, spec, specs, find =
  supervised.Child, supervised.said, supervised.start, supervised.spec, supervised.specs, supervised.find
local pid_of, crash, leave, stop, refused =
  supervised.pid_of, supervised.crash, supervised.leave, supervised.stop, supervised.refused

before_each(supervised.fresh)

describe("supervisor.start_link", function()
  it("starts the children in order and stops them in reverse", inside(function()
    local sup = assert(supervisor.start_link { children = specs "abc" })
    assert.equal("+a +b +c", said())
    for _, child in ipairs(supervisor.which_children(sup)) do
      assert.equal(child.id, gen_server.call(child.pid, "id"))
    end
    stop(sup)
    assert.equal("-c -b -a", said())
    assert.is_false(process.alive(sup))
  end))

  it("works at the top level and in any coroutine", function()
    local sup = assert(supervisor.start_link { children = specs "a" })
    assert.equal("a", gen_server.call(pid_of(sup, "a"), "id"))
    local over
    local co = coroutine.wrap(function()
      stop(assert(supervisor.start_link { children = specs "b" }))
      over = true
    end)
    assert.equal(phub.future.waiting, co()) -- the loop resumes it
    soon(function() return over end)
    assert.equal("+a +b -b", said())
    stop(sup)
  end)

  it("needs no children and no options", inside(function()
    local sup = assert(supervisor.start_link {})
    assert.same({}, supervisor.which_children(sup))
    assert.same({ specs = 0, active = 0, supervisors = 0, workers = 0 }, supervisor.count_children(sup))
    stop(sup)
  end))

  it("takes back what it started when a child does not start", inside(function()
    local list = specs "abc"
    list[2].start = { start, { id = "b", refuse = { "no", 1 } } }
    local err = refused("start_failed", supervisor.start_link { children = list })
    assert.equal("b", err.id)
    assert.same({ "no", 1 }, err.reason)
    assert.equal("+a +b -a", said())
    assert.matches("child b did not start", tostring(err))
    process.sleep(5) -- and the caller, whom it was linked to, lives
  end))

  it("says why a start function failed", inside(function()
    local function reason_of(fn)
      local err = refused("start_failed", supervisor.start_link { children = { { id = "x", start = fn } } })
      return err.reason
    end
    local raised = reason_of(function() error("boom", 0) end)
    assert.same({ "error", "boom" }, { raised[1], raised[2] })
    assert.matches("traceback", raised[3])
    assert.equal("bad_start_result", reason_of(function() end))
    assert.equal("bad_start_result", reason_of(function() return 42 end))
    assert.equal("bad_start_result", reason_of(function() return process.self() end))
    assert.equal("out", reason_of(function() process.exit("out") end))
    assert.equal("late", reason_of(function() process.sleep(5) return nil, "late" end))
    assert.equal("module_not_found", reason_of({ "no.such.module", "start" }))
    assert.equal("function_not_found", reason_of({ "phub.process", "no_such" }))
    assert.same({ code = "own" }, reason_of(function() return nil, { code = "own" } end))
  end))

  it("takes start functions in every form", inside(function()
    local seen
    local function starter(...)
      seen = table.pack(...)
      return start { id = "x" }
    end
    package.loaded["spec.supervisor_starter"] = { go = starter }
    local shared = {}
    for _, case in ipairs {
      { starter, { n = 0 } },
      { { starter, shared, 2 }, { n = 2, shared, 2 } },
      { { n = 4, starter, nil, print }, { n = 3, nil, print } },
      { { "spec.supervisor_starter", "go" }, { n = 0 } },
      { { "spec.supervisor_starter", "go", { shared, "b" } }, { n = 2, shared, "b" } },
      { { "spec.supervisor_starter", "go", { n = 3, nil, 1 } }, { n = 3, nil, 1 } },
    } do
      local sup = assert(supervisor.start_link { children = { { id = "x", start = case[1] } } })
      assert.same(case[2], seen)
      if case[2][1] == shared then assert.equal(shared, seen[1]) end -- nothing is copied
      stop(sup)
    end
    package.loaded["spec.supervisor_starter"] = nil
  end))

  it("links itself to the caller, and is ended with it", inside(function()
    local sup
    local boss = process.spawn(function()
      sup = assert(supervisor.start_link { children = specs "ab" })
      process.receive()
      process.exit("tired")
    end)
    soon(function() return sup and pid_of(sup, "b") end)
    local ref = process.monitor(sup)
    process.send(boss, "go")
    assert.same({ "DOWN", ref, sup, "tired" }, process.receive())
    assert.equal("+a +b -b -a", said())
  end))

  it("waits for start functions that wait, while others run", inside(function()
    local t0 = process.now()
    local ticks = 0
    process.spawn(function()
      while ticks < 1000 do process.sleep(1) ticks = ticks + 1 end
    end)
    local slow_one, quick
    local function slow(args)
      soon(function() return quick and ticks >= 3 end)
      process.sleep(20)
      return start(args)
    end
    process.spawn(function()
      slow_one = assert(supervisor.start_link { children = {
        { id = "a", start = { slow, { id = "a" } } }, { id = "b", start = { slow, { id = "b" } } } } })
      process.sleep(1000)
    end)
    process.sleep(1)
    quick = assert(supervisor.start_link { children = specs "c" })
    assert.is_nil(slow_one)
    soon(function() return slow_one end)
    assert.is_true(process.now() - t0 >= 40)
    assert.equal("+c +a +b", said())
    stop(quick)
    stop(slow_one)
    ticks = 1000
  end))

  it("nests", inside(function()
    local function inner() return supervisor.start_link { children = specs "bc" } end
    local sup = assert(supervisor.start_link { strategy = "rest_for_one", children = {
      spec "a", { id = "inner", start = inner, type = "supervisor" }, spec "d" } })
    assert.equal("+a +b +c +d", said())
    local child = find(sup, "inner")
    assert.equal("supervisor", child.type)
    assert.same({ specs = 3, active = 3, supervisors = 1, workers = 2 }, supervisor.count_children(sup))
    crash(child.pid, "b")
    assert.is_truthy(pid_of(child.pid, "b"))
    assert.equal("-b:error +b", said())
    for _ = 1, 3 do
      if process.alive(child.pid) then crash(child.pid, "b") supervisor.count_children(child.pid) end
    end
    soon(function() return find(sup, "inner").pid ~= child.pid end)
    assert.equal("-b:error +b -b:error +b -b:error -c -d +b +c +d", said())
    stop(sup)
    assert.equal("-d -c -b -a", said())
  end))
end)

describe("a supervisor's restarts", function()
  for _, case in ipairs {
    { "one_for_one", "permanent", "crash", "-b:error +b" },
    { "one_for_one", "permanent", "normal", "-b:normal +b" },
    { "one_for_one", "transient", "crash", "-b:error +b" },
    { "one_for_one", "transient", "odd", "-b:odd +b" },
    { "one_for_one", "transient", "normal", "-b:normal" },
    { "one_for_one", "transient", "shutdown", "-b" },
    { "one_for_one", "transient", { "shutdown", "why" }, "-b" },
    { "one_for_one", "temporary", "crash", "-b:error" },
    { "one_for_all", "permanent", "crash", "-b:error -c -a +a +b +c" },
    { "one_for_all", "transient", "normal", "-b:normal" },
    { "one_for_all", "temporary", "crash", "-b:error" },
    { "rest_for_one", "permanent", "crash", "-b:error -c +b +c" },
    { "rest_for_one", "transient", "crash", "-b:error -c +b +c" },
    { "rest_for_one", "transient", "shutdown", "-b" },
  } do
    local strategy, restart, reason = case[1], case[2], case[3]
    local name = type(reason) == "table" and "{ shutdown, why }" or reason
    it(("%s: a %s child that ends by %s"):format(strategy, restart, name), inside(function()
      local list = specs "abc"
      list[2].restart = restart
      local sup = assert(supervisor.start_link { strategy = strategy, children = list })
      said()
      local before = pid_of(sup, "b")
      if reason == "crash" then crash(sup, "b") else leave(sup, "b", reason) end
      local child = find(sup, "b")
      local expected = case[4]
      if type(reason) == "table" then expected = "-b" end
      assert.equal(expected, said())
      if restart == "temporary" then
        assert.is_nil(child)
      elseif expected:find("+b", 1, true) then
        assert.not_equal(before, child.pid)
      else
        assert.is_nil(child.pid)
      end
      stop(sup)
    end))
  end

  it("watch a child that is not linked, and one that is killed", inside(function()
    local sup = assert(supervisor.start_link { children = {
      { id = "a", start = function() return gen_server.start(Child, { id = "a" }) end } } })
    local first = pid_of(sup, "a")
    process.kill(first, "kill")
    local second = soon(function()
      local pid = pid_of(sup, "a")
      return pid ~= first and pid
    end)
    assert.is_true(process.alive(second))
    assert.equal("+a +a", said())
    stop(sup)
    assert.is_false(process.alive(second))
  end))

  it("end it with shutdown when there are too many in its time", inside(function()
    local sup
    process.spawn(function()
      sup = assert(supervisor.start_link { max_restarts = 2, max_seconds = 1.5, children = specs "ab" })
      process.trap_exit(true)
      process.receive()
    end)
    soon(function() return sup end)
    local ref = process.monitor(sup)
    said()
    crash(sup, "a")
    crash(sup, "a")
    process.sleep(1550) -- they are forgotten
    crash(sup, "a")
    crash(sup, "a")
    assert.is_truthy(pid_of(sup, "a"))
    assert.equal(("-a:error +a "):rep(4), said() .. " ")
    crash(sup, "a")
    assert.same({ "DOWN", ref, sup, "shutdown" }, process.receive())
    assert.equal("-a:error -b", said())
  end))

  it("that fail are tried again and counted", inside(function()
    local refusals = 0
    local function may()
      if refusals > 0 then
        refusals = refusals - 1
        supervised.write("!a")
        return nil, "not now"
      end
      return start { id = "a" }
    end
    local sup
    process.spawn(function()
      sup = assert(supervisor.start_link { children = { { id = "a", start = may } }, max_restarts = 3 })
      process.trap_exit(true)
      process.receive()
    end)
    soon(function() return sup end)
    said()
    local ref = process.monitor(sup)
    refusals = 2
    crash(sup, "a")
    soon(function() return type(pid_of(sup, "a")) == "userdata" end)
    assert.equal("-a:error !a !a +a", said())
    crash(sup, "a")
    assert.same({ "DOWN", ref, sup, "shutdown" }, process.receive())
    assert.equal("-a:error", said())
  end))

  it("show as restarting between two tries", inside(function()
    local fail = false
    local function may()
      if not fail then return start { id = "a" } end
      process.sleep(5)
      return nil, "not now"
    end
    local sup = assert(supervisor.start_link { children = { { id = "a", start = may } }, max_restarts = 1000 })
    fail = true
    crash(sup, "a")
    assert.equal("restarting", pid_of(sup, "a"))
    refused("restarting", supervisor.restart_child(sup, "a"))
    refused("restarting", supervisor.delete_child(sup, "a"))
    assert.is_nil(refused("already_present", supervisor.start_child(sup, spec "a")).pid)
    fail = false
    soon(function() return type(pid_of(sup, "a")) == "userdata" end)
    stop(sup)
  end))
end)

describe("a supervisor's shutdown", function()
  it("waits as long as the child is given, then kills it", inside(function()
    local sup = assert(supervisor.start_link { children = {
      { id = "a", start = { start, { id = "a", slow = 10 } } },
      { id = "b", start = { start, { id = "b", slow = 5000 } }, shutdown = 30 },
      { id = "c", start = { start, { id = "c", slow = 5000 } }, shutdown = "brutal_kill" },
      { id = "d", start = { start, { id = "d", slow = 50 } }, shutdown = "infinity" },
      { id = "e", start = { start, { id = "e", slow = 50 } }, shutdown = math.huge },
    } })
    said()
    local began, is_before_timer = process.now(), timer(1000)
    assert.is_true(supervisor.terminate_child(sup, "c"))
    assert.equal("", said())
    assert.is_true(supervisor.terminate_child(sup, "b"))
    assert.is_true(process.now() - began >= 30)
    assert.is_true(supervisor.terminate_child(sup, "d"))
    assert.is_true(supervisor.terminate_child(sup, "e"))
    assert.is_true(process.now() - began >= 130)
    assert.is_true(is_before_timer())
    stop(sup)
    assert.equal("-b -d -e -a", said())
  end))

  it("leaves nothing that is linked when it is killed itself", inside(function()
    local sup
    process.spawn(function()
      process.trap_exit(true)
      sup = supervisor.start_link { children = specs "ab" }
      process.receive()
    end)
    soon(function() return sup end)
    local a, b = pid_of(sup, "a"), pid_of(sup, "b")
    process.kill(sup, "kill")
    soon(function() return not process.alive(a) and not process.alive(b) end)
    assert.equal("+a +b -a:killed -b:killed", said())
  end))

  it("is not begun by exit signals of others than its parent", inside(function()
    local sup = assert(supervisor.start_link { children = specs "a" })
    local pid = process.spawn(function() process.kill(sup, "shutdown") end)
    soon(function() return not process.alive(pid) end)
    assert.is_truthy(pid_of(sup, "a"))
    process.trap_exit(true)
    process.kill(sup, "by its parent")
    assert.same({ "EXIT", sup, "by its parent" }, process.receive(1000))
    assert.equal("+a -a", said():gsub(":by its parent", ""))
  end))

  it("ends a start that is under way when it is killed", inside(function()
    local closed, began, result
    process.spawn(function()
      process.trap_exit(true)
      result = table.pack(supervisor.start_link { children = { { id = "a", start = function()
        local _ <close> = setmetatable({}, { __close = function() closed = true end })
        began = process.self()
        process.sleep(math.huge)
      end } } })
    end)
    soon(function() return began end)
    process.kill(began, "kill")
    soon(function() return result end)
    assert.is_true(closed)
    assert.equal("exit", result[2].code)
    assert.equal("killed", result[2].reason)
  end))
end)

describe("supervisor.start_child", function()
  local sup

  local function with_sup(fn, ...)
    local children = table.pack(...)[1]
    return inside(function()
      sup = assert(supervisor.start_link { children = children })
      said()
      fn()
      stop(sup)
    end)
  end

  it("adds a child at the end", with_sup(function()
    local pid = assert(supervisor.start_child(sup, spec "b"))
    assert.equal(pid, pid_of(sup, "b"))
    assert.same({ "a", "b" }, { supervisor.which_children(sup)[1].id, supervisor.which_children(sup)[2].id })
    crash(sup, "b")
    assert.not_equal(pid, pid_of(sup, "b"))
  end, specs "a"))

  it("refuses an id that is there", with_sup(function()
    assert.equal(pid_of(sup, "a"), refused("already_started", supervisor.start_child(sup, spec "a")).pid)
    assert.is_true(supervisor.terminate_child(sup, "a"))
    assert.is_nil(refused("already_present", supervisor.start_child(sup, spec "a")).pid)
    assert.is_true(supervisor.delete_child(sup, "a"))
    assert.is_truthy(supervisor.start_child(sup, spec "a"))
  end, specs "a"))

  it("does not keep a child that did not start", with_sup(function()
    local err = refused("start_failed", supervisor.start_child(sup, { id = "x", start = function()
      return nil, "no"
    end }))
    assert.equal("no", err.reason)
    assert.equal("x", err.id)
    assert.same({}, supervisor.which_children(sup))
  end))

  it("takes a process that has ended already by its restart type", with_sup(function()
    local starts = 0
    local function gone(reason)
      starts = starts + 1
      local pid = process.spawn_link(function() process.exit(starts > 1 and "normal" or reason) end)
      process.sleep(5)
      return pid
    end
    assert.is_truthy(supervisor.start_child(sup, { id = "x", start = { gone, "boom" }, restart = "transient" }))
    assert.is_nil(pid_of(sup, "x"))
    assert.equal(2, starts)
    assert.is_truthy(supervisor.start_child(sup, { id = "y", start = { gone, "boom" }, restart = "temporary" }))
    assert.is_nil(find(sup, "y"))
  end))

  it("refuses a process that is somebody's child", with_sup(function()
    local err = refused("start_failed", supervisor.start_child(sup, { id = "b", start = function()
      return nil
    end }))
    assert.equal("bad_start_result", err.reason)
    local a = pid_of(sup, "a")
    err = refused("start_failed", supervisor.start_child(sup, { id = "b", start = function() return a end }))
    assert.equal("already_started", err.reason)
  end, specs "a"))

  it("serves two callers one after the other", with_sup(function()
    local function slow(args)
      process.sleep(10)
      return start(args)
    end
    local over = {}
    for _, id in ipairs { "x", "y" } do
      process.spawn(function()
        local pid = assert(supervisor.start_child(sup, { id = id, start = { slow, { id = id } } }))
        over[#over + 1] = pid
      end)
    end
    soon(function() return #over == 2 end)
    assert.same({ specs = 2, active = 2, supervisors = 0, workers = 2 }, supervisor.count_children(sup))
    assert.equal("+x +y", said())
  end))

  it("of ten thousand children takes CPU time in proportion, and so do their ends", with_sup(function()
    local function idle() return process.spawn_link(process.receive) end
    local function cpu_per_child(count)
      local began = os.clock()
      for i = 1, count do
        assert(supervisor.start_child(sup, { id = "n" .. i, start = idle, restart = "temporary" }))
      end
      assert.equal(count, supervisor.count_children(sup).active)
      for i = 1, count // 2 do assert(supervisor.terminate_child(sup, "n" .. i)) end
      assert.equal(count // 2, #supervisor.which_children(sup))
      for _, child in ipairs(supervisor.which_children(sup)) do process.kill(child.pid, "kill") end
      soon(function() return supervisor.count_children(sup).specs == 0 end)
      return (os.clock() - began) / count
    end
    local few, many = cpu_per_child(200), cpu_per_child(10000)
    assert.is_true(many < 15 * few, many / few)
  end))
end)

describe("supervisor.terminate_child, restart_child, delete_child", function()
  it("answer as in OTP", inside(function()
    local sup = assert(supervisor.start_link { children = specs "a" })
    refused("running", supervisor.restart_child(sup, "a"))
    refused("running", supervisor.delete_child(sup, "a"))
    assert.is_true(supervisor.terminate_child(sup, "a"))
    assert.is_true(supervisor.terminate_child(sup, "a"))
    assert.same({ { id = "a", type = "worker", modules = {} } }, supervisor.which_children(sup))
    assert.equal(pid_of(sup, "a"), nil)
    local pid = assert(supervisor.restart_child(sup, "a"))
    assert.equal(pid, pid_of(sup, "a"))
    assert.is_true(supervisor.terminate_child(sup, "a"))
    assert.is_true(supervisor.delete_child(sup, "a"))
    for _, name in ipairs { "terminate_child", "restart_child", "delete_child" } do
      refused("not_found", supervisor[name](sup, "a"))
      refused("not_found", supervisor[name](sup, ""))
      refused("not_found", supervisor[name](sup, ("x"):rep(2048)))
    end
    assert.equal("+a -a +a -a", said())
    stop(sup)
  end))

  it("forget a temporary child that is terminated", inside(function()
    local sup = assert(supervisor.start_link { children = specs("a", { restart = "temporary" }) })
    assert.is_true(supervisor.terminate_child(sup, "a"))
    refused("not_found", supervisor.restart_child(sup, "a"))
    stop(sup)
  end))

  it("keep a child whose restart by hand failed", inside(function()
    local refuse = false
    local sup = assert(supervisor.start_link { children = { { id = "a", start = function()
      if refuse then return nil, "no" end
      return start { id = "a" }
    end } } })
    assert.is_true(supervisor.terminate_child(sup, "a"))
    refuse = true
    assert.equal("no", refused("start_failed", supervisor.restart_child(sup, "a")).reason)
    assert.is_truthy(find(sup, "a"))
    refuse = false
    assert.is_truthy(supervisor.restart_child(sup, "a"))
    stop(sup)
  end))

  it("take ids with zero bytes and invalid UTF-8", inside(function()
    local sup = assert(supervisor.start_link {})
    for _, id in ipairs { "a\0b", "\xff\xfe", ("x"):rep(1024) } do
      assert(supervisor.start_child(sup, spec(id)))
      assert.is_truthy(pid_of(sup, id))
      assert.is_true(supervisor.terminate_child(sup, id))
      assert.is_true(supervisor.delete_child(sup, id))
    end
    stop(sup)
  end))
end)

describe("doc/api/supervisor.md", function()
  local page <close> = assert(io.open "doc/api/supervisor.md")
  local n = 0
  for code in page:read("a"):gmatch "```lua\n(.-)```" do
    n = n + 1
    it("example " .. n .. " does what it says", inside(assert(load(code, "=doc/api/supervisor.md"))))
  end
end)
