-- skip: valgrind (a cluster's heartbeats would be late); also: thread
-- What a supervisor is asked and told, and hubs as its children.
local phub = require "phub"
local process = require "phub.process"
local supervisor = require "phub.supervisor"
local testing = require "phub.testing"
local supervised = require "spec.support.supervised"
local inside = require "spec.support.inside"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local timer = require "spec.support.timer"

local soon = inside.soon
local said, start, spec, specs = supervised.said, supervised.start, supervised.spec, supervised.specs
local pid_of, stop, refused = supervised.pid_of, supervised.stop, supervised.refused

before_each(supervised.fresh)

describe("supervisor.which_children", function()
  it("hands out copies of modules and their defaults", inside(function()
    local modules = { "m", "n" }
    local sup = assert(supervisor.start_link { children = {
      spec("a", { modules = modules }),
      { id = "b", start = { "spec.support.children", "start" } },
      spec("c", { type = "supervisor" }),
    } })
    modules[1] = "changed"
    local list = supervisor.which_children(sup)
    assert.same({ { "m", "n" }, { "spec.support.children" }, {} },
      { list[1].modules, list[2].modules, list[3].modules })
    assert.same({ "worker", "worker", "supervisor" }, { list[1].type, list[2].type, list[3].type })
    list[1].modules[1] = "mine"
    assert.equal("m", supervisor.which_children(sup)[1].modules[1])
    stop(sup)
  end))
end)

describe("a list of children that is larger than max_message", function()
  it("is returned", function()
    local simulated <close> = testing.cluster { nodes = 1, node = { max_message = 65536 } }
    assert.equal(3000, simulated[1]:run(function()
      local function start_idle() return process.spawn_link(process.receive) end
      local children = {}
      for i = 1, 3000 do children[i] = { id = "child " .. i, start = start_idle } end
      return #assert(supervisor.which_children(assert(supervisor.start_link { children = children })))
    end))
  end)
end)

describe("a transient child that is not linked, and returns in its first turn", function()
  for _, waits in ipairs { false, true } do
    it("runs once if its start function " .. (waits and "has waited" or "has not waited"), inside(function()
      local runs = 0
      local function start_job()
        if waits then process.sleep(1) end
        return process.spawn(function() runs = runs + 1 end)
      end
      local job = { id = "a", start = start_job, restart = "transient" }
      local sup = assert(supervisor.start_link { children = { job } })
      assert.equal(0, supervisor.count_children(sup).active)
      assert.equal(1, runs)
      stop(sup)
    end))
  end
end)

describe("a supervisor is meant", function()
  it("by pid, name, or name and node", inside(function()
    local sup = assert(supervisor.start_link { children = specs "a" })
    process.register("the sup", sup)
    for _, dest in ipairs { sup, "the sup", { "the sup", phub.node.self() } } do
      assert.equal(1, supervisor.count_children(dest).specs)
    end
    refused("noproc", supervisor.count_children("nobody"))
    refused("noconnection", supervisor.count_children({ "the sup", "no@where" }))
    refused("invalid_argument", supervisor.count_children(process.self()))
    refused("invalid_argument", supervisor.start_child(pid_of(sup, "a"), spec "b"))
    stop(sup)
    refused("noproc", supervisor.which_children(sup))
    refused("noproc", supervisor.start_child(sup, spec "a"))
  end))

  it("not by its own start functions, who would wait for ever", inside(function()
    local name = "own sup"
    local raised
    local sup = assert(supervisor.start_link {})
    process.register(name, sup)
    assert(supervisor.start_child(sup, { id = "a", start = function()
      raised = select(2, pcall(supervisor.count_children, name))
      return start { id = "a" }
    end }))
    assert.equal("cannot_wait", raised.code)
    stop(sup)
  end))
end)

describe("a supervisor's arguments", function()
  local function fn() end

  local wrong_specs = {
    { "an empty table", {}, key = "id" },
    { "no id", { start = fn }, key = "id" },
    { "a number as id", { id = 1, start = fn }, key = "id" },
    { "an empty id", { id = "", start = fn }, key = "id" },
    { "an id of 1,025 bytes", { id = ("x"):rep(1025), start = fn }, key = "id" },
    { "an unknown field", { id = "v", start = fn, colour = 1 }, key = "colour", id = "v" },
    { "a list for a spec", { { id = "v", start = fn } }, key = "1" },
    { "no start", { id = "v" }, key = "start", id = "v" },
    { "a string as start", { id = "v", start = "m" }, key = "start", id = "v" },
    { "an empty start", { id = "v", start = {} }, key = "start" },
    { "a start without a function", { id = "v", start = { "m" } }, key = "start" },
    { "a named item in start", { id = "v", start = { "m", "f", x = 1 } }, key = "start" },
    { "a fourth item in start", { id = "v", start = { "m", "f", {}, 1 } }, key = "start" },
    { "a wrong n", { id = "v", start = { fn, n = 1.5 } }, key = "start" },
    { "arguments that are no table", { id = "v", start = { "m", "f", 1 } }, key = "start" },
    { "arguments that are no list", { id = "v", start = { "m", "f", { a = 1 } } }, key = "start" },
    { "the module os", { id = "v", start = { "os", "exit" } }, key = "start" },
    { "a wrong restart", { id = "v", start = fn, restart = "always" }, key = "restart" },
    { "a negative shutdown", { id = "v", start = fn, shutdown = -1 }, key = "shutdown" },
    { "a shutdown that is no number", { id = "v", start = fn, shutdown = 0 / 0 }, key = "shutdown" },
    { "a wrong shutdown", { id = "v", start = fn, shutdown = "soon" }, key = "shutdown" },
    { "a wrong type", { id = "v", start = fn, type = "boss" }, key = "type" },
    { "modules that are no list", { id = "v", start = fn, modules = "m" }, key = "modules" },
    { "a number among the modules", { id = "v", start = fn, modules = { 1 } }, key = "modules" },
  }

  for _, case in ipairs(wrong_specs) do
    it("are refused: " .. case[1], inside(function()
      local sup = assert(supervisor.start_link {})
      local err = refused("invalid_child_spec", supervisor.start_child(sup, case[2]))
      assert.equal(case.key, err.key)
      assert.is_nil(err.index)
      if case.id then assert.equal(case.id, err.id) end
      err = refused("invalid_child_spec", supervisor.start_link { children = { spec "good", case[2] } })
      assert.equal(case.key, err.key)
      assert.equal(2, err.index)
      assert.equal("", said()) -- nothing was started
      stop(sup)
    end))
  end

  it("are refused: wrong configurations", inside(function()
    for _, case in ipairs {
      { { strategy = "all_for_one" }, "strategy" }, { { strategy = 1 }, "strategy" },
      { { max_restarts = -1 }, "max_restarts" }, { { max_restarts = 1.5 }, "max_restarts" },
      { { max_seconds = 0 }, "max_seconds" }, { { max_seconds = "5" }, "max_seconds" },
      { { max_seconds = 0 / 0 }, "max_seconds" }, { { children = "x" }, "children" },
      { { children = { x = 1 } }, "children" }, { { intensity = 1 }, "intensity" }, { { 1 }, "1" },
    } do
      assert.equal(case[2], refused("invalid_config", supervisor.start_link(case[1])).key)
    end
    refused("invalid_child_spec", supervisor.start_link { children = { "x" } })
    local err = refused("duplicate_child_id", supervisor.start_link { children = specs "aba" })
    assert.same({ "a", 3 }, { err.id, err.index })
  end))

  it("raise when they are of a wrong type", inside(function()
    local sup = assert(supervisor.start_link {})
    local function raises(pattern, f, ...)
      local ok, err = pcall(f, ...)
      assert.is_false(ok)
      assert.matches(pattern, err)
    end
    raises("#1 to 'start_link' %(table expected, got nil", function() supervisor.start_link(nil) end)
    raises("#1 to 'start_link' %(table expected, got string", function() supervisor.start_link("x") end)
    raises("#2 to 'start_child' %(table expected, got nil", function() supervisor.start_child(sup) end)
    raises("#1 to 'start_child' %(pid, name or { name, node } expected, got nil", function()
      supervisor.start_child(nil, {})
    end)
    local function by_name(name) -- a raised error names the function as it is written
      local code = ("local supervisor = ... return function(...) supervisor.%s(...) end"):format(name)
      return assert(load(code))(supervisor)
    end
    for _, name in ipairs { "terminate_child", "restart_child", "delete_child" } do
      raises("#2 to '" .. name .. "' %(string expected, got nil", by_name(name), sup, nil)
      raises("#2 to '" .. name .. "' %(string expected, got number", by_name(name), sup, 1)
    end
    for _, name in ipairs { "terminate_child", "which_children", "count_children" } do
      raises("#1 to '" .. name .. "' %(pid, name or { name, node } expected, got nil", by_name(name), nil, "a")
      raises("#1 to '" .. name .. "'.-got boolean", by_name(name), true, "a")
    end
    stop(sup)
  end))
end)

describe("phub.child_spec", function()
  it("of a hub that is killed: <close> variables of start functions find it gone", inside(function()
    local refusals = {}
    package.loaded["spec.slow"] = { start = function()
      local _ <close> = setmetatable({}, { __close = function()
        local child = { id = "late", start = { "spec.slow", "start" } }
        local _, err = phub.start_child("h", child, { awaitable = true, timeout = 50 })
        refusals[#refusals + 1] = err and err.code or "accepted"
      end })
      refusals.begun = true
      process.sleep(math.huge)
    end }
    local sup = assert(supervisor.start_link { children = { phub.child_spec { hub_id = "h" } } })
    assert(phub.start_child("h", { id = "slow", start = { "spec.slow", "start" } }))
    soon(function() return refusals.begun end)
    process.kill(pid_of(sup, "h"), "kill")
    soon(function() return refusals[1] end)
    process.sleep(60) -- what had been accepted would be over by now
    assert.equal("not_alive", refusals[1])
    stop(sup)
    package.loaded["spec.slow"] = nil
  end))

  it("makes a hub the child of a supervisor", inside(function()
    local sup = assert(supervisor.start_link { children = { phub.child_spec { hub_id = "h" } } })
    local child = supervisor.which_children(sup)[1]
    assert.same({ id = "h", pid = child.pid, type = "supervisor", modules = { "phub" } }, child)
    assert.is_true(phub.is_alive "h")
    assert.equal("ok", assert(phub.start_child("h", {
      id = "c", start = { "spec.support.children", "start" } }, { awaitable = true })):await().status)
    local inner = phub.get_pid("h", "c")
    stop(sup) -- gracefully: the hub's children are stopped before it ends
    assert.is_false(phub.is_alive "h")
    assert.is_false(process.alive(inner))
    assert.is_false(process.alive(child.pid))
  end))

  it("starts it again after its end, whatever that was", inside(function()
    local sup = assert(supervisor.start_link { children = { phub.child_spec { hub_id = "h" } } })
    local first = pid_of(sup, "h")
    assert.is_true(phub.stop "h")
    local second = soon(function()
      local pid = pid_of(sup, "h")
      return pid ~= first and pid
    end)
    assert.is_true(phub.is_alive "h")
    assert(phub.start_child("h", { id = "c", start = { "spec.support.children", "start" } },
      { awaitable = true })):await()
    local inner = phub.get_pid("h", "c")
    process.kill(second, "kill")
    soon(function()
      local pid = pid_of(sup, "h")
      return pid ~= second and pid
    end)
    assert.is_true(phub.is_alive "h")
    soon(function() return not process.alive(inner) end) -- the killed hub's children went with it
    assert.is_nil(phub.get_pid("h", "c"))
    stop(sup)
    assert.is_false(phub.is_alive "h")
  end))

  it("ends with a supervisor that is killed", inside(function()
    local sup
    process.spawn(function()
      process.trap_exit(true)
      sup = supervisor.start_link { children = { phub.child_spec { hub_id = "h" } } }
      process.receive()
    end)
    soon(function() return sup end)
    process.kill(sup, "kill")
    soon(function() return not phub.is_alive "h" end)
  end))

  it("is killed when it does not stop in its time", inside(function()
    local s = phub.child_spec { hub_id = "h" }
    s.shutdown = 20
    package.loaded["spec.supervisor_slow"] = { start = function() return start { id = "c", slow = 400 } end }
    local sup = assert(supervisor.start_link { children = { s } })
    assert(phub.start_child("h", { id = "c", shutdown = "infinity", start = { "spec.supervisor_slow", "start" } }))
    soon(function() return phub.get_pid("h", "c") end)
    local began, is_before_timer = process.now(), timer(300)
    assert.is_true(supervisor.terminate_child(sup, "h"))
    assert.is_true(process.now() - began >= 20)
    assert.is_true(is_before_timer())
    assert.is_false(phub.is_alive "h")
    assert.is_truthy(supervisor.restart_child(sup, "h"))
    assert.is_true(phub.is_alive "h")
    stop(sup)
    package.loaded["spec.supervisor_slow"] = nil
  end))

  it("does not start one that runs already", inside(function()
    local hub = assert(phub.start_link { hub_id = "h" })
    local err = refused("start_failed", supervisor.start_link { children = { phub.child_spec { hub_id = "h" } } })
    assert.equal("already_started", err.reason.code)
    assert.is_true(phub.is_alive(hub))
    local sup = assert(supervisor.start_link { children = { { id = "x", start = function() return hub end } } })
    local other = refused("start_failed", supervisor.start_link { children = { { id = "x", start = function()
      return hub
    end } } })
    assert.equal("already_started", other.reason)
    assert.is_true(phub.is_alive(hub))
    stop(sup)
    assert.is_false(phub.is_alive(hub))
  end))

  it("refuses what is no configuration", inside(function()
    assert.error(function() phub.child_spec() end)
    assert.equal("id", refused("invalid_child_spec", supervisor.start_link { children = { phub.child_spec {} } }).key)
    local err = refused("start_failed", supervisor.start_link { children = {
      phub.child_spec { hub_id = "h", colour = 1 } } })
    assert.same({ "invalid_config", "colour" }, { err.reason.code, err.reason.key })
  end))

  it("a node that stops ends its supervised hubs for good", function()
    local c = cluster.start(1, { hub = false })
    finally(function() c:stop() end)
    c[1]:eval [[
      supervisor = require "phub.supervisor"
      phub = require "phub"
      sup = nil
      phub.process.spawn(function()
        sup = assert(supervisor.start_link { children = { phub.child_spec { hub_id = "h" } } })
        phub.process.receive()
      end)
    ]]
    eventually(function() return c[1]:eval [[ return sup ~= nil and phub.is_alive "h" ]] end)
    assert.same({ true, false, "nil" }, c[1]:eval [[
      local stopped = phub.node.stop()
      return { stopped, phub.is_alive "h", type(supervisor.which_children(sup)[1].pid) }
    ]])
  end)
end)
