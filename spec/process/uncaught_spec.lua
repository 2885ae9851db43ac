-- skip: valgrind (too slow there)
-- Uncaught errors: what code that runs on the way sees of them, and where they say they came from.
local phub = require "phub"
local gen_server = require "phub.gen_server"
local process = require "phub.process"
local supervisor = require "phub.supervisor"
local inside = require "spec.support.inside"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

local function reason_of(fn, ...)
  return inside.ended((assert(process.spawn(fn, ...))))
end

-- load runs its reader inside a protected call of its own, and keeps the message handler around it.
local function load_raising(value)
  return select(2, load(function() error(value, 0) end))
end

describe("an error that something catches", function()
  it("is handed back as it was raised, wherever phub runs the code", inside(function()
    local given, seen = { code = 5 }, {}
    local function look(where)
      seen[where] = load_raising(given) == given and load_raising("text") == "text"
    end
    local server = {
      init = function() look "init" return {} end,
      handle_call = function() look "handle_call" return true end,
      terminate = function() look "terminate" end,
    }
    inside.ended(process.spawn(look, "process"))
    local pid = gen_server.start(server)
    gen_server.call(pid, "look")
    gen_server.stop(pid)
    local sup = supervisor.start_link { children = { { id = "a", start = function()
      look "start function"
      return process.spawn(process.receive)
    end } } }
    gen_server.stop(sup)
    assert.same({ process = true, init = true, handle_call = true, terminate = true, ["start function"] = true }, seen)
  end))

  it("is kept by nobody", inside(function()
    local weak = setmetatable({}, { __mode = "v" })
    process.spawn(function(me)
      weak[1] = {}
      load_raising(weak[1])
      process.send(me, "caught")
      process.receive()
    end, process.self())
    assert.equal("caught", process.receive())
    collectgarbage()
    assert.is_nil(weak[1])
  end))
end)

describe("an uncaught error", function()
  it("comes to <close> variables as it was raised", inside(function()
    local given, seen = { code = 5 }, nil
    reason_of(function()
      local _ <close> = setmetatable({}, { __close = function(_, err) seen = err end })
      error(given)
    end)
    assert.equal(given, seen)
  end))

  it("has the traceback of its own place, not of one that was caught before", inside(function()
    local function culprit() error("same", 0) end
    local reason = reason_of(function()
      load_raising "same"
      local _ = culprit() or 1
    end)
    assert.equal("same", reason[2])
    assert.matches("in upvalue 'culprit'", reason[3])
    assert.not_matches("load", reason[3])
  end))

  it("has the error of a <close> variable in its place when that raises", inside(function()
    local function culprit() error("second", 0) end
    local reason = reason_of(function()
      local _ <close> = setmetatable({}, { __close = function() culprit() end })
      error("first", 0)
    end)
    assert.equal("second", reason[2])
    assert.matches("in upvalue 'culprit'", reason[3])
  end))

  it("keeps its traceback while <close> variables wait and other processes fail", inside(function()
    local function slow_culprit() error("slow", 0) end
    local function fast_culprit() error("fast", 0) end
    local slow, ref = process.spawn_monitor(function()
      local _ <close> = setmetatable({}, { __close = function() process.receive() end })
      local _ = slow_culprit() or 1
    end)
    local fast = reason_of(function() local _ = fast_culprit() or 1 end)
    process.send(slow, "go on")
    local down = process.receive(function(m) return m[2] == ref end)
    assert.matches("'fast_culprit'", fast[3])
    assert.equal("slow", down[4][2])
    assert.matches("'slow_culprit'", down[4][3])
  end))

  it("is shown with its content when its own text cannot be had", inside(function()
    local reason = reason_of(function()
      error(setmetatable({ code = 5 }, { __tostring = function() error "no text" end }))
    end)
    assert.same({ "error", "{code = 5}" }, { reason[1], reason[2] })
    assert.matches("uncaught_spec.lua", reason[3])
  end))
end)

describe("an error that ends the program", function()
  after_each(os_process.finish)

  it("is shown with its line, in the main chunk and in phub.run", function()
    for code, line in pairs {
      ['assert(phub.start_link {})'] = 2,
      ['phub.run(function()\n  phub.process.sleep(1)\n  error(select(2, phub.start_link {}))\nend)'] = 4,
    } do
      local p = os_process.lua('local phub = require "phub"\n' .. code)
      assert.same({ code = 1 }, p:wait(), p.errors)
      assert.matches(":" .. line .. ": invalid_config: ", p.errors)
    end
  end)

  it("has no line when the function given to phub.run ended its process", function()
    for _, before in ipairs { "", "pcall(phub.run, function() error 'caught' end)" } do
      local p = os_process.lua('local phub = require "phub"\n' .. before .. '\nphub.run(phub.process.exit, "enough")')
      assert.same({ code = 1 }, p:wait())
      assert.matches("^%S+: exit: the function given to run ended its process %(enough%)\n", p.errors)
    end
  end)

  it("has no line for whoever catches it", function()
    local _, given = phub.start_link {}
    local _, caught = pcall(error, given)
    assert.equal(given, caught)
    assert.matches("^invalid_config: ", tostring(caught))
    assert.matches("^invalid_config: ", select(2, pcall(tostring, caught)))
    assert.matches("^invalid_config: ", select(2, xpcall(error, tostring, given)))
    assert.matches("^invalid_config: ", select(2, xpcall(function() error(given) end, tostring)))
  end)
end)

describe("the log", function()
  after_each(os_process.finish)

  local SETUP = [[
    local phub = require "phub"
    local process, gen_server, supervisor = phub.process, phub.gen_server, phub.supervisor
    local function culprit() error("on purpose", 0) end
    package.loaded.culprits = { start = culprit }
    local slow = { init = function() process.sleep(1) culprit() end }
  ]]

  -- what a program writes to stderr
  local function log(code, level)
    local p = os_process.lua(SETUP .. code, { env = { PHUB_LOG = level } })
    assert.same({ code = 0 }, p:wait(), p.errors)
    return p.errors
  end

  it("has no errors that a call returns or raises; at the level info it shows them too", function()
    for name, code in pairs {
      run = "pcall(phub.run, culprit)",
      start = "assert(not gen_server.start { init = culprit })",
      start_link = "phub.run(function() assert(not gen_server.start_link { init = culprit }) end)",
      slow_start = "assert(not gen_server.start(slow))",
      supervisor = [[
        local function start() return gen_server.start_link(slow) end
        assert(not supervisor.start_link { children = { { id = "a", start = start } } })
      ]],
    } do
      logs.assert_empty(log(code, "warn"), name)
      assert.matches("on purpose; stack traceback: .-culprit", log(code, "info"), nil, nil, name)
    end
  end)

  it("has one warning for the starts of a hub that fail at one line, since their results may stay unread", function()
    local errors = log([[phub.run(function()
      local hub = assert(phub.start_link { hub_id = "h" })
      for _, id in ipairs { "a", "b" } do
        local result = hub:start_child({ id = id, start = { "culprits", "start" } }, { awaitable = true }):await()
        assert(result.errors[1].reason[2] == "on purpose")
      end
    end)]], "warn")
    assert.matches("^[^\n]*warn: [^\n]*:%d+: a child cannot start: on purpose\n$", logs.without_slowness(errors))
  end)

  it("says where a restart failed, which is no call's result", function()
    local errors = log([[
      local runs = 0
      local function start()
        runs = runs + 1
        if runs > 1 then return gen_server.start_link { init = culprit } end
        return process.spawn_link(function() end)
      end
      local sup = assert(supervisor.start_link { max_restarts = 1, children = { { id = "a", start = start } } })
      while process.alive(sup) do process.sleep(1) end
    ]], "warn")
    assert.matches("could not start: child a: on purpose; stack traceback: [^\n]-culprit", errors)
  end)

  it("says which start function or init returned no process, and the type that it did return", function()
    local function returned(args)
      return log(([[
        package.loaded.odd = { start = function(...) return ... end }
        assert(not supervisor.start_link { children = { { id = "a", start = { "odd", "start", %s } } } })
      ]]):format(args), "warn")
    end
    for args, what in pairs {
      ["{}"] = "nothing",
      ['{ "abc" }'] = "a string;",
      ["{ false, 'x' }"] = "a boolean;",
    } do
      assert.matches("warn: the start function at .-:%d+ returned " .. what, returned(args))
    end
    assert.matches("warn: the function init at .-:%d+ returned nothing",
      log("assert(not gen_server.start { init = function() end })", "warn"))
  end)

  it("says which module or function of a child was not found, and where it was looked for", function()
    local function missing(start)
      return log(([[
        assert(not supervisor.start_link { children = { { id = "a", start = %s } } })
      ]]):format(start), "warn")
    end
    assert.matches("warn: a child's module 'no%.such' not found:.-no file", missing '{ "no.such", "start" }')
    assert.matches("warn: a child's module phub.process has no function 'no_such'",
      missing '{ "phub.process", "no_such" }')
  end)

  it("has every other error that ends a process, whoever is told of its end", function()
    for name, code in pairs {
      nobody = "process.spawn(culprit) process.sleep(1)",
      monitor = "phub.run(function() process.spawn_monitor(culprit) process.receive() end)",
      link = "phub.run(function() process.trap_exit(true) process.spawn_link(culprit) process.receive() end)",
      caller = [[ local pid = gen_server.start { init = function() return 1 end, handle_call = culprit }
        assert(select(2, gen_server.call(pid, 1)).code == "exit") ]],
      given_up = [[phub.run(function()
        local waits = { init = function() process.receive() culprit() end }
        local starter = process.spawn(function() gen_server.start(waits, nil, { name = "waits" }) end)
        repeat process.yield() until process.whereis "waits"
        process.kill(starter, "kill")
        while process.alive(starter) do process.yield() end
        process.send("waits", "go on")
        while process.whereis "waits" do process.sleep(1) end
      end)]],
    } do
      local errors = log(code, "error")
      assert.matches("crashed: on purpose; stack traceback: .-culprit[^\n]*\n$", errors, nil, nil, name)
    end
  end)

  it("names the child that ended, or the one that has started the process", function()
    local server = "{ init = function() return {} end, handle_cast = %s }"
    local hub = [[
      package.loaded.lobby = { start = function() return gen_server.start_link(%s) end }
      package.loaded.floor = { start = function()
        return supervisor.start_link { children = { { id = "lobby", start = { "lobby", "start" } } } }
      end }
      phub.run(function()
        local hub = assert(phub.start_link { hub_id = "h" })
        local specs = {}
        for i = 1, 3 do specs[i] = { id = "floor-" .. i, start = { %q, "start" } } end
        hub:start_children(specs, { awaitable = true }):await()
        local pid = hub:get_pid "floor-2"
        gen_server.cast(%s, "go")
        for _ = 1, 10 do process.yield() end
      end)]]
    for expected, code in pairs {
      ["process <[^>]+> %(child floor%-2 of hub h%) crashed: on purpose"] =
        hub:format(server:format "culprit", "lobby", "pid"),
      ["process <[^>]+> %(child lobby of child floor%-2 of hub h%) crashed: on purpose"] =
        hub:format(server:format "culprit", "floor", "supervisor.which_children(pid)[1].pid"),
      ["process <[^>]+>, started by <[^>]+> %(child floor%-2 of hub h%), crashed: on purpose"] =
        hub:format(server:format "function() process.spawn(culprit) return {} end", "lobby", "pid"),
    } do
      assert.matches(expected, log(code, "error"))
    end
  end)
end)
