-- A beginner's mistakes: each gets one message, with its cause and the line that is marked `--!`.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local fixture = assert(loadfile("spec/api/mistakes_fixture.lua", "t", _ENV))()
local PROGRAM = fixture.PROGRAM
local run = fixture.run
local warns = fixture.warns

local function is_quiet(name, code)
  it(name, function() assert.same({ { code = 0 }, {} }, { run(PROGRAM:format(code)) }) end)
end

local function raises(name, cause, code)
  it(name, function()
    local result, lines, place = run(PROGRAM:format(code))
    local all = table.concat(lines, "\n")
    assert.same({ code = 1 }, result, all)
    assert.matches(cause, lines[1])
    assert.matches(place .. ":", all, 1, true)
    assert.not_matches("warn:", all)
  end)
end

after_each(os_process.finish)
after_each(folders.remove)

describe("an error that nobody reads is logged once", function()
  for code, cause in pairs {
    ['hub:cast("nobody" .. round, 1)'] = "cast has failed: no_child: no such child: nobody1",
    ['phub.send("hh", "a", 1)'] = "send has failed: not_alive: no such hub: hh",
    ['gen_server.cast("nobody", 1)'] = "cast has failed: noproc: .*nobody",
    ['process.send({ "a", "b@nowhere" }, 1)'] = "send has failed: noconnection: .*b@nowhere",
    ["local _, err = process.send(process.self(), print) assert(err)"] = "send has failed: not_serialisable",
    ["process.send_after(1, process.self(), { print })"] = "send_after has failed: not_serialisable",
    ["pcall(process.spawn, print, hub)"] = "spawn has failed: not_serialisable: args",
    ['phub.topic.subscribe("t", { inf = 1 })'] = "subscribe has failed: invalid_option: .*inf",
    ['phub.topic.publish("t", { print })'] = "publish has failed: not_serialisable",
    ["hub:start_child { id = 1 }"] = "start_child has failed: invalid_child_spec",
    ['hub:start_children { id = "a" }'] = "start_children has failed: children_not_list",
    ['hub:register_hook_handlers("k", { { fn = print } })'] = "register_hook_handlers has failed: .*id",
    ['phub.start_link { hub_id = "o", hook = {} }'] = "start_link has failed: invalid_config: .*hook",
    ['phub.node.start { name = "a@127.0.0.1", cokie = "c" }'] = "node.start has failed: .*cokie",
  } do
    warns(code, cause, code .. " --!")
  end

  it("for each line", function()
    local _, lines = run(PROGRAM:format 'hub:cast("a", 1)\nhub:call("a", 1) hub:cast("a", 1)')
    assert.equal(2, #lines)
  end)

  warns("of a module with a syntax error", "cannot start: .*syntax error", 'start(id, "child", "start")',
    "local child = {}\nretrun child --!")
  warns("of a start function", "cannot start: attempt to index", 'start(id, "child", "start")',
    "return { start = function()\nreturn phub.self end } --!")
  warns("of init", "cannot start: no disk", 'start(id, "child", "start")', [[
    local function init()
      error("no disk", 0) --!
    end
    return { start = function() return require "phub".gen_server.start_link { init = init } end }]])
  warns("of an option in a start function", "cannot start: invalid_option: nmae", 'start(id, "child", "start")', [[
    return { start = function() --!
      return require "phub".gen_server.start_link({ init = os.time }, nil, { nmae = "a" })
    end }]])
  warns("of a module that waits", "cannot_wait.*require", 'start(id, "child", "start")',
    '\nrequire "phub".process.sleep(1) --!')

  raises("but not under assert", "no such child: nobody", 'assert(hub:cast("nobody", 1)) --!')
  raises("and phub.run shows the frames of its function", "^[^ ]*: no place$", 'error("no place", 0) --!')
  is_quiet("but not of a start whose error is passed on", 'assert(select(2, hub:start_child { id = 1 }).code)')
  warns("even of a cast whose error is passed on", "no_child", 'assert(select(2, hub:cast("nobody", 1)).code) --!')
  is_quiet("but not of a call", 'hub:call("nobody", 1) gen_server.call("nobody", 1) phub.call("hh", "a", 1)')
  is_quiet("but not of a start that is refused", [[
    package.loaded.shy = { start = function() return nil, "closed" end }
    assert(start(id, "shy", "start").errors[1].reason == "closed")]])
end)

describe("a server's module is checked", function()
  warns("for a misspelt callback", "never calls terminat: did you mean terminate", [[
    server { terminat = function() end } --!]])
  warns("for a colon", "define init%(args%) with a dot", [[
    local M = {}
    function M:init(args) return {} end --!
    server(M)]])
  warns("for the order of OTP", "the state is the first parameter: handle_call", [[
    server { handle_call = function(message, from, state) end } --!]])
  warns("for handle_info once a message needs it", "no handle_info %(but handle_inf%)", [[
    process.send(server { handle_inf = function() end }, 1) --!]])
  warns("for a reply in a tuple", 'handle_call has returned the tag "reply"', [[
    gen_server.call(server { handle_call = function(state) return { "reply", 1, state } end }, 1) --!]])
  warns("for a tag before a reply", 'handle_call has returned the tag "reply"', [[
    gen_server.call(server { handle_call = function(state) return "reply", 1, state end }, 1) --!]])
  warns("for a state that makes a callback fail", 'the state of this server is { "ok", ... }. init returns the', [[
    local function init() return { "ok", { n = 0 } } end --!
    gen_server.call(server { init = init, handle_call = function(state) return state.n + 1 end }, 1)]])

  it("but not blamed for an error that has another cause", function()
    local _, lines = run(PROGRAM:format [[
      local function handle_call(state, message) return message.a.b end
      gen_server.call(server { init = function() return true end, handle_call = handle_call }, true)
      gen_server.call(server { init = function() return 1 end, handle_call = handle_call }, 2)]])
    assert.matches("crashed", lines[2])
    assert.not_matches("warn:", table.concat(lines))
  end)

  warns("for the order of OTP once it makes a callback fail", "the state is the first parameter: handle_cast", [[
    local function handle_cast(amount, state) --!
      state.n = state.n + amount.value
    end
    gen_server.cast(server { handle_cast = handle_cast }, { value = 1 })]])
  warns("for a colon before the state and the message", "define handle_call.* with a dot", [[
    local M = {}
    function M:handle_call(state, amount) end --!
    server(M)]])
  warns("for swapped letters", "never calls prepare_handover_sttae", [[
    server { prepare_handover_sttae = function() end } --!]])
  warns("for a string in the place of its table", "handle_call has returned a string.*Only a table replaces", [[
    local pid = server { handle_call = function(state) return state.n, "busy" end } --!
    assert(gen_server.call(pid, 1) == 0 and gen_server.call(pid, 1) == 0)]])
  warns("for `return true`", "handle_cast has returned true.*Only a table replaces", [[
    gen_server.cast(server { handle_cast = function() return true end }, 1) --!]])
  warns("for a refusal without a caller, which keeps the state", "handle_cast has returned gen_server.refusing", [[
    local function handle_cast() return gen_server.refusing "no" end --!
    local pid = server { handle_cast = handle_cast, handle_call = function(state) return state.n end }
    gen_server.cast(pid, 1)
    assert(gen_server.call(pid, 1) == 0)]])
  is_quiet("and may refuse its start", [[
    assert(select(2, server { init = function() return gen_server.refusing "full" end }).reason == "full")]])

  for name, code in pairs {
    ["a word as its state"] = [[
      local function handle_call(position, message) return message.user.name .. position:upper() end
      gen_server.call(server { init = function() return "closed" end, handle_call = handle_call }, {})]],
    ["a list as its state"] = [[
      local function handle_call(state, message) return message.user.name .. state[2] end
      gen_server.call(server { init = function() return { "ok", 20 } end, handle_call = handle_call }, {})]],
    ["a message that is named state"] = [[
      local function handle_call(lamp, state) lamp.n = state.level + 1 end
      gen_server.call(server { handle_call = handle_call }, {})]],
  } do
    it("but not blamed for " .. name .. " when a message lacks a field", function()
      local log = table.concat(select(2, run(PROGRAM:format(code))))
      assert.matches("crashed", log)
      assert.not_matches("warn:", log)
    end)
  end

  is_quiet("and may name a message or a handover `state`", [[
    local M = { handle_cast = function(lamp, state) end, alter_handover_state = function(fresh, state) end }
    function M:handle_call(state, from) end
    function M:handle_info(state) end
    server(M)]])
  is_quiet("and may have helpers that resemble callbacks", [[
    local M = { terminals = function() end, filter_handover_state = function() end }
    function M.after_handover_state() end
    function M.handle_cast() M.after_handover_state() end
    server(M)]])
  is_quiet("and its hub may have hooks that resemble phub's",
    'hub:register_hook_handlers("trade_completed", { { id = id, fn = print } })')
  is_quiet("and may have helpers, self as its state, and words as states", [[
    local M = { handle_case = function() end, terminal = function() end, init = function() return "ok" end }
    function M:handle_call(message) return { "ok", self }, "busy" end
    assert(gen_server.call(server(M), 1))]])
end)

describe("a dot and a colon are told apart", function()
  for code, cause in pairs {
    ['hub.call("a", 1)'] = "with a colon",
    ['hub.stop_child("a")'] = "with a colon",
    ["hub.start_child {}"] = "with a colon",
    ["hub.which_children()"] = "with a colon",
    ['hub.register_hook_handlers("k", {})'] = "with a colon",
    ['gen_server:cast("a", "b")'] = "with a dot",
    ['gen_server:timer("a", 1)'] = "with a dot",
    ["gen_server:reply(1, 1)"] = "with a dot",
    ["process:send(process.self(), {})"] = "with a dot",
    ['process:register "a"'] = "with a dot",
    ["process:link(process.self())"] = "with a dot",
    ["process:trap_exit(true)"] = "with a dot",
    ["process:cancel_timer(1)"] = "with a dot",
    ["phub.future.new().await()"] = "with a colon",
    ['assert(phub:start_link { hub_id = "other" })'] = "with a dot",
    ['assert(phub.node:start { name = "a@127.0.0.1" })'] = "with a dot",
    ['gen_server:call("a", 1)'] = "with a dot",
    ["gen_server:start {}"] = "with a dot",
    ["process:spawn(print)"] = "with a dot",
    ["process:sleep(1)"] = "with a dot",
    ['phub.topic:subscribe "t"'] = "with a dot",
    ['phub.node:connect "a@b"'] = "with a dot",
    ["phub.node:before_stop(print)"] = "with a dot",
    ['assert(phub.start_link { hub_id = "o", migration_strategy = phub.strategy.migration:hot_swap {} })'] = "a dot",
    ["assert(phub.supervisor:start_link {})"] = "with a dot",
  } do
    raises(code, cause, code .. " --!")
  end

  warns("in a start function", "define a start function with a dot", 'start(id, "child", "start", { 1 })', [[
    local child, process = {}, require "phub.process"
    function child:start(first) return process.spawn_link(process.receive) end --!
    return child]])
  raises("in a strategy", "invalid_config.*belongs_to: define it with a colon", [[
    local own = { name = "own", init = function() end, children_init = function() return true end }
    function own.belongs_to(hub, ids) end --!
    assert(phub.start_link { hub_id = id, distribution_strategy = own })]])
end)

describe("a message names", function()
  raises("the process", "no such process: stack", 'assert(gen_server.call("stack", 1)) --!')
  raises("what a supervisor takes", "children = ", 'assert(phub.supervisor.start_link { { id = "a" } }) --!')
  raises("awaitable", "awaitable = true", 'local result = "start_initiated" result:await() --!')
  warns("the mailbox that a start function lacks", "no mailbox of its own", 'start(id, "child", "start")', [[
    local process = require "phub.process"
    return { start = function() process.receive() end } --!]])
  raises("the way to receive in a coroutine", "process.wrap", "coroutine.wrap(process.receive)() --!")
  warns("the hook that was meant", "did you mean process_startups", "local _ = phub.hook.process_startup --!")

  it("a module that returns nothing, and a process that is a child already", function()
    local _, lines = run(PROGRAM:format [[
      if round > 1 then return end
      start("a", "child", "start")
      local pid = process.spawn(process.receive)
      package.loaded.same = { start = function() return pid end }
      start("b", "same", "start")
      start("c", "same", "start")]])
    assert.matches("its file must return a table.*child c returned <.*which is in use already", table.concat(lines))
  end)

  is_quiet("no module whose entry in package.loaded is false", [[
    package.preload.again = function() return { start = function() return process.spawn_link(process.receive) end } end
    package.loaded.again = false
    assert(start(id, "again", "start"):format())]])
end)

describe("a certain mistake is an error", function()
  raises("a function for future.new", "never calls", "phub.future.new(function(resolve) resolve(1) end) --!")
  for name, list in pairs {
    ["futures by name"] = "{ price = phub.future.new() }",
    ["futures by number"] = "{ [4711] = phub.future.new() }",
    ["a named future beside a list"] = "{ phub.future.new(), price = phub.future.new() }",
    ["a future in place of a list"] = "phub.future.new()",
  } do
    raises(name .. " for future.all", "'all' %(list of futures expected", ("phub.future.all(%s, 1) --!"):format(list))
    raises(name .. " for future.any", "'any' %(list of futures expected", ("phub.future.any(%s, 1) --!"):format(list))
  end
  raises("nil as the function of phub.run", "'run' %(function expected, got nil", "phub.run(mian) --!")
  raises("a timeout in seconds", "shutdown_timeout: at least 20 milliseconds expected %(for seconds, write 10000", [[
    phub.stop(hub) assert(phub.node.start { name = "a@127.0.0.1", shutdown_timeout = 10 }) --!]])
  for results, cause in pairs { ['"ok", {}'] = 'the tag "ok"', ["gen_server.noreply"] = "gen_server.noreply" } do
    raises(results .. " from init", "init has returned " .. cause,
      ("error(select(2, server { init = function() return %s end })[2], 0) --!"):format(results))
  end
  raises("a timer without handle_info", "this server has no handle_info", [[
    error(select(2, server { init = function() gen_server.timer("t", 1) end })[2], 0) --!]])
  is_quiet("but not a subscription without handle_info", [[
    assert(server { init = function() return { assert(phub.topic.subscribe "lobby") } end })]])
  is_quiet("but not an empty list of futures", "phub.future.all {} phub.future.all(table.pack())")
end)

describe("what is legal, but hardly meant, gets a warning", function()
  warns("a timeout in seconds", "heartbeat_timeout is in milliseconds", [[
    phub.stop(hub) phub.node.start { name = "a@127.0.0.1", heartbeat_timeout = 60 } --!]])

  warns("another timeout in seconds", "shutdown_timeout is in milliseconds", [[
    phub.stop(hub) phub.node.start { name = "a@127.0.0.1", shutdown_timeout = 30 } --!]])

  it("a variable of a test that a node sets", function()
    local _, lines, place = run [[
      local cluster <close> = require "phub.testing".cluster { nodes = 1 }
      local balance, cache
      cluster[1]:run(function() balance = 1 end) --!
      cluster[1]:run(function() cache = cache or {} return #cache end)]]
    assert.equal(1, #lines)
    assert.matches(place .. ": this function sets the upvalue 'balance'", lines[1], 1, true)
  end)

  it("a call in place of the function of phub.run", function()
    local HEAD = 'local phub = require "phub"\nlocal function main() phub.process.spawn(os.exit, 0) end\n'
    local _, lines, place = run(HEAD .. "phub.run(main()) --!")
    assert.equal(1, #lines)
    assert.matches(place .. ": phub.run has got no function, because main() returns nothing", lines[1], 1, true)
    for _, line in ipairs { "main() phub.run()", "main() phub.run() -- not phub.run(main())",
      "main() phub.run(table.unpack(arg))" } do
      assert.same({ { code = 0 }, {} }, { run(HEAD .. line) }, line)
    end
  end)

  local STRATEGY = [[
    local own = setmetatable({ name = "own" }, { __index = phub.strategy.distribution.consistent_hashing })
    %s
    assert(phub.start_link { hub_id = id, distribution_strategy = own })]]
  warns("a misspelt method of a strategy that inherits it", "never calls belong_to: did you mean belongs_to",
    STRATEGY:format "function own:belong_to() end --!")
  is_quiet("but not its other methods", STRATEGY:format [[
    function own:init_ring() end function own:unit() end function own:belongs() end
    function own:child_init() end function own:children_init() return true end]])
end)

describe("the warnings", function()
  for name, code in pairs {
    ["a key of a message"] = 'process.send(process.self(), { users = { ["hush-1"] = print } })',
    ["the value of an option"] = 'phub.start_link { hub_id = "o", hooks = "hush" }',
    ["a state"] = [[
      local function handle_call(state) return state.n + 1 end
      gen_server.call(server { init = function() return "hush" end, handle_call = handle_call }, 1)]],
    ["a state in a tuple"] = [[
      local function handle_call(state) return state.n + 1 end
      gen_server.call(server { init = function() return { "ok", { "hush" } } end, handle_call = handle_call }, 1)]],
  } do
    it("do not show " .. name, function()
      local log = table.concat(select(2, run(PROGRAM:format(code))))
      assert.matches("warn:", log)
      assert.not_matches("hush", log)
    end)
  end

  it("end when a program generates ever new lines", function()
    local _, lines = run(PROGRAM:format [[
      for i = 1, 400 do load('local hub = ... hub:cast("nobody", 1)', "=" .. id .. "_" .. i)(hub) end]])
    assert.equal(1001, #lines)
    assert.matches("further ones are not logged", lines[1001])
  end)

  it("leave the error of phub.run unchanged for a coroutine's resumer", function()
    local result, lines = run [[
      local _, err = coroutine.resume(coroutine.create(function() require "phub".run(error, "no", 0) end))
      assert(not err:find "traceback", err)]]
    assert.same({ { code = 0 }, {} }, { result, lines })
  end)
end)
