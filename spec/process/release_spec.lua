-- A process is never released while one of its coroutines is on the stack. Each case is a program of its own, since
-- the fault is a crash.
local os_process = require "spec.support.os_process"

local function start(code, ...)
  local preamble = 'local phub = require "phub"; local process = phub.process; io.stdout:setvbuf "line"; '
  return os_process.lua(preamble .. code, { args = { ... } })
end

local function output_of(code, ...)
  local program = start(code, ...)
  assert.same({ code = 0 }, program:wait(), program.err)
  return program.out
end

-- children_terminate ends a replica before it first waits, if another node is there to run the child.
local NODE = [[
  local name, peer = ...
  assert(phub.node.start { name = name, cookie = "release_spec", join = { peer } })
  local replication = require "phub.strategy".redundancy.replication {}
  local hub = assert(phub.start_link { hub_id = "h", redundancy_strategy = replication })
  local desk = { init = function() return {} end }
  function desk.start() return phub.gen_server.start_link(desk, nil, { name = "desk" }) end
  package.loaded.desk = desk
]]

local PEER = NODE .. [[
  print(phub.node.address())
  repeat process.sleep(5) until #hub:nodes() == 1
  hub:start_child { id = "c", start = { "desk", "start" } }
  phub.run()
]]

-- A child's server has a name, and waits in its init. Each case calls end_own_start outside of the server's
-- turns, which abandons the start and so ends the server.
local STARTING_CHILD = NODE .. [[
  local function end_own_start()
    phub.distributor.children_terminate(hub, { "c" })
    process.sleep(math.huge)
  end
  local ends_on_close = setmetatable({}, { __close = function()
    local _ <close> = setmetatable({}, { __close = function() print("name", process.whereis "desk") end })
    coroutine.wrap(end_own_start)() -- the function itself cannot wait
  end })
  function desk.init()
    function desk.init() return {} end -- for the next instance
    local _ <close> = setmetatable({}, { __close = function() print "released" end })
    %s
    process.send("observer", process.self())
    process.sleep(math.huge)
  end
  process.register "observer"
  process.monitor(process.receive())
  is_observed = true
  %s
  print(process.receive()[4])
  os.exit(0)
]]

local function output_of_start(in_init, in_main)
  local suffix = ("-%d@127.0.0.1"):format(require "luv".os_getpid())
  local peer = start(PEER, "peer" .. suffix)
  local _ <close> = setmetatable({}, { __close = function() peer:kill() end })
  return output_of(STARTING_CHILD:format(in_init, in_main or ""), "subject" .. suffix, peer:line())
end

describe("a server that ends its own start", function()
  after_each(os_process.finish)

  it("from a coroutine that the event loop has continued ends at that coroutine's next wait", function()
    assert.equal("released\nkilled\n", output_of_start([[
      coroutine.wrap(function()
        repeat process.sleep(1) until is_observed
        end_own_start()
      end)()
    ]]))
  end)

  it("from a <close> variable of a coroutine that has failed ends after it", function()
    assert.equal("name\tnil\nreleased\nkilled\n", output_of_start([[
      coroutine.wrap(function()
        local _ <close> = ends_on_close
        repeat process.sleep(1) until is_observed
        error "fails"
      end)()
    ]]))
  end)

  it("from a <close> variable of a coroutine that it has dropped ends after it", function()
    assert.equal("name\tnil\nreleased\nkilled\n", output_of_start([[
      stepped = coroutine.create(function()
        local _ <close> = ends_on_close
        process.sleep(math.huge)
      end)
      phub.future.resume(stepped)
    ]], "stepped = nil; collectgarbage(); collectgarbage()"))
  end)

  it("from a callback of another library's loop ends at that callback's next wait", function()
    assert.equal("released\nkilled\n", output_of_start([[
      local timer = require "phub.luv".new_timer()
      timer:start(1, 1, function()
        if not is_observed then return end
        timer:stop()
        end_own_start()
      end)
    ]], "process.spawn(require 'phub.luv'.run)"))
  end)

  it("from the init of a server that such a coroutine starts ends after that init", function()
    assert.equal("name\tnil\nreleased\nkilled\n", output_of_start([[
      coroutine.wrap(function()
        repeat process.sleep(1) until is_observed
        phub.gen_server.start { init = function()
          local _ <close> = ends_on_close
          return {}
        end }
        process.sleep(1)
        print "goes on"
      end)()
    ]]))
  end)
end)

describe("a turn of the event loop", function()
  after_each(os_process.finish)

  it("does not end the main chunk's process inside its match function", function()
    assert.equal("message\nexit\n", output_of [[
      process.send(process.self(), "message")
      process.spawn(process.kill, process.self(), "kill")
      print(process.receive(function()
        for _ = 1, 5 do
          local later = process.now() + 2
          repeat until process.now() > later
          process.whereis "nobody" -- elsewhere, this lets others run
        end
        return true
      end))
      print(select(2, pcall(process.sleep, 10000)).code)
    ]])
  end)

  it("is refused inside a match function", function()
    assert.matches("runs already.*runs already", output_of [[
      process.send(process.self(), "message")
      process.receive(function()
        print(pcall(phub.turn))
        print(pcall(phub.run, print))
        return true
      end)
    ]])
  end)

  it("after os.exit in an init does not reuse the coroutine of that init", function()
    assert.equal("ran\n", output_of [[
      local server
      phub.node.before_stop(function()
        process.kill(server, "kill")
        process.sleep(1)
        process.spawn(print, "ran")
        process.sleep(1)
      end)
      phub.gen_server.start { init = function()
        server = process.self()
        os.exit(0, true)
      end }
    ]])
  end)
end)
