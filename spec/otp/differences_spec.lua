-- What the comparison with OTP (spec/otp/comparison) has found, without Erlang.
local gen_server = require "phub.gen_server"
local inside = require "spec.support.inside"
local phub = require "phub"
local process = require "phub.process"
local supervisor = require "phub.supervisor"
local testing = require "phub.testing"

local soon, ended, code = inside.soon, inside.ended, inside.code

local function simulated(fn)
  return function()
    local cluster <close> = testing.cluster { nodes = 1 }
    cluster[1]:run(fn)
  end
end

describe("a supervisor", function()
  for _, strategy in ipairs { "one_for_one", "rest_for_one", "one_for_all" } do
    it("answers requests while its children keep crashing, with " .. strategy, simulated(function()
      local starts = 0
      local flaky = {}
      function flaky.init()
        starts = starts + 1
        phub.process.sleep(200)
        phub.process.send_after(50, phub.process.self(), "crash")
        return {}
      end
      function flaky.handle_info() return phub.gen_server.stopping "lost" end
      local function start() return phub.gen_server.start_link(flaky) end
      local sup = assert(phub.supervisor.start_link { strategy = strategy, max_restarts = 20, max_seconds = 1,
        children = { { id = "a", start = start }, { id = "b", start = start } } })
      phub.process.sleep(1000)
      local before = starts
      assert(phub.supervisor.terminate_child(sup, "a"))
      assert(starts - before <= 4, "the request has waited for too many restarts")
      assert(phub.gen_server.stop(sup))
    end))
  end

  it("answers already_present for a child whose restart it retries", simulated(function()
    local is_broken = false
    local spec = { id = "a" }
    function spec.start()
      if not is_broken then return phub.process.spawn_link(phub.process.receive) end
      phub.process.sleep(100)
      return nil, "no database"
    end
    local sup = assert(phub.supervisor.start_link { max_restarts = 1000, children = { spec } })
    is_broken = true
    phub.process.kill(phub.supervisor.which_children(sup)[1].pid, "kill")
    phub.process.sleep(10)
    local _, err = phub.supervisor.start_child(sup, spec)
    assert(err.code == "already_present", err.code)
    assert(phub.gen_server.stop(sup))
  end))
end)

describe("gen_server.stop", function()
  for _, traps in ipairs { false, true } do
    it("lets a callback that receives finish" .. (traps and ", if it traps exits" or ""), inside(function()
      local log = {}
      local server = {}
      function server.init()
        process.trap_exit(traps)
        return {}
      end
      function server.handle_cast() table.insert(log, (process.receive())) end
      function server.terminate() table.insert(log, "terminate") end
      local pid = assert(gen_server.start(server))
      gen_server.cast(pid, "work")
      local stopper = process.spawn(function() assert(gen_server.stop(pid)) end)
      soon(function() return process.info(pid).received == 2 end)
      process.yield()
      process.send(pid, "approved")
      assert.equal("normal", ended(stopper))
      assert.same({ "approved", "terminate" }, log)
    end))
  end

  it("raises cannot_wait in the server that has the name", inside(function()
    local server = { init = function() return {} end }
    function server.handle_call(_, dest) return select(2, pcall(gen_server.stop, dest)).code end
    local pid = assert(gen_server.start(server, nil, { name = "myself" }))
    assert.equal("cannot_wait", gen_server.call(pid, "myself"))
    assert.equal("cannot_wait", gen_server.call(pid, { "myself", phub.node.self() }))
    assert(gen_server.stop(pid))
  end))
end)

describe("a timer of send_after", function()
  local HOUR = 3600000

  local function timer_after_exit(set)
    local timer
    local pid = process.spawn(function() timer = set() end)
    ended(pid)
    return timer
  end

  it("ends with the process that has set it for itself", inside(function()
    local timer = timer_after_exit(function() return process.send_after(HOUR, process.self(), "remind") end)
    assert.is_false(process.cancel_timer(timer))
  end))

  it("outlives its process if it is for a name or for another process", inside(function()
    local me = process.self()
    assert(process.cancel_timer(timer_after_exit(function() return process.send_after(HOUR, me, "remind") end)))
    assert(process.cancel_timer(timer_after_exit(function()
      process.register "successor"
      return process.send_after(HOUR, "successor", "remind")
    end)))
  end))
end)

describe("the caller of gen_server.start", function()
  local lobby = {}
  function lobby.init()
    process.trap_exit(true)
    return { exits = 0 }
  end
  function lobby.handle_call(state, message)
    if message.link then process.link(message.link) end
    if message.unlink then process.unlink(message.unlink) end
    return state.exits
  end
  function lobby.handle_info(state) state.exits = state.exits + 1 end

  local function server_links(pid) gen_server.call(pid, { link = process.self() }) end

  -- What becomes of a server whose starter does `act`, and then exits.
  local function fate(start, act)
    local pid
    ended(process.spawn(function()
      pid = assert(start(lobby))
      act(pid)
    end))
    local exits, err = gen_server.call(pid, {})
    if err then return "terminated" end
    assert(gen_server.stop(pid))
    return exits .. " handled"
  end

  it("is no parent through a link that the server has made", inside(function()
    assert.equal("1 handled", fate(gen_server.start, server_links))
    assert.equal("1 handled", fate(gen_server.start, function(pid)
      process.link(pid)
      gen_server.call(pid, { unlink = process.self() })
      server_links(pid)
    end))
  end))

  it("is the parent through its own link or signal", inside(function()
    assert.equal("terminated", fate(gen_server.start, process.link))
    assert.equal("terminated", fate(gen_server.start, function(pid)
      server_links(pid)
      process.link(pid)
    end))
    assert.equal("terminated", fate(gen_server.start, function(pid)
      server_links(pid)
      process.kill(pid, "shutdown")
    end))
    assert.equal("terminated", fate(gen_server.start_link, server_links))
  end))

  it("is the parent if it is a start function", inside(function()
    local sup = assert(supervisor.start_link { children = { { id = "a", start = function()
      local pid = assert(gen_server.start(lobby))
      server_links(pid)
      return pid
    end } } })
    local child = supervisor.which_children(sup)[1].pid
    process.unlink(sup)
    process.kill(sup, "kill")
    assert.equal("killed", ended(child))
    assert.equal("noproc", code(gen_server.call(child, {})))
  end))
end)
