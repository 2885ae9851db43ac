-- How a signal ends a C program that has several Lua states.
local compile_host = require "spec.support.compile_host"
local eventually = require "spec.support.eventually"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

-- Chunks get node(name, ms, rest): the code of a node that takes that long to leave, and then runs `rest`.
local PRELUDE = [=[
  local function node(name, ms, rest)
    return ([[
      phub = require "phub"
      local name, ms = %q, %d
      kept = setmetatable({}, { __gc = function() print(name .. " closed") end })
      assert(phub.node.start { name = name .. "@127.0.0.1", listen = "127.0.0.1:0" })
      phub.node.before_stop(function()
        print(name .. " leaves")
        phub.process.sleep(ms)
        print(name .. " left")
      end)
      print "ready"
      %s]]):format(name, ms, rest or "")
  end
  local RUN = "phub.run() print 'run has returned'"
  local TURN = "while true do phub.turn() host.sleep(5) end"
  local NO_TURN = "while true do host.sleep(5) end"
]=]

describe("a program with two Lua states", function()
  local path

  setup(function() path = compile_host "spec/support/host.c" end)
  teardown(function() os.remove(path) end)
  after_each(os_process.finish)

  local function start(code, env) return os_process.start(path, { args = { PRELUDE .. code }, env = env }) end

  local function terminate(code)
    local p = start(code)
    p:expect "ready"
    p:expect "ready"
    p:signal "term"
    return p
  end

  local function expect_both_left(p)
    assert.same({ code = 143 }, p:wait(20000), p.errors)
    assert.matches("quick left", p.out)
    assert.matches("slow left", p.out)
    assert.not_matches("run has returned", p.out)
    assert.not_matches("could not leave", p.errors)
  end

  local ON_THREADS = [[
    host.start_thread(node("slow", 300, %s))
    host.join(host.start_thread(node("quick", 0, %s)))]]

  for _, ways in ipairs { { "RUN", "RUN" }, { "RUN", "TURN" }, { "TURN", "RUN" }, { "TURN", "TURN" },
    { "NO_TURN", "RUN" }, { "NO_TURN", "NO_TURN" } } do
    it(("exits when both have left, on threads with %s and %s"):format(ways[1], ways[2]), function()
      expect_both_left(terminate(ON_THREADS:format(ways[1], ways[2])))
    end)
  end

  it("closes the state that has left first", function()
    local p = terminate(ON_THREADS:format("RUN", "RUN"))
    expect_both_left(p)
    assert.matches("quick closed", p.out)
    assert.matches("slow closed", p.out)
    logs.assert_empty(p.errors)
  end)

  it("exits when both have left, if one loop turns both", function()
    expect_both_left(terminate [[
      local quick, slow = host.open(), host.open()
      host.run(quick, node("quick", 0))
      host.run(slow, node("slow", 300))
      while true do
        host.run(quick, "phub.turn() phub.process.sleep(1)")
        host.run(slow, "phub.turn()")
      end]])
  end)

  it("lets a state leave that has started after the signal", function()
    local go = os.tmpname()
    local p = start([[
      host.start_thread(node("slow", 0, "phub.node.before_stop(function() print 'waits' io.read() end) phub.run()"))
      repeat host.sleep(5) until io.open(os.getenv "GO"):read()
      host.run(host.open(), node("quick", 0, RUN))]], { GO = go })
    p:expect "ready"
    p:signal "term"
    p:expect "waits"
    assert(io.open(go, "w")):write "go":close()
    p:expect "ready"
    p:write "\n"
    expect_both_left(p)
    os.remove(go)
  end)

  it("exits at once after a second signal", function()
    local p = terminate [[
      host.start_thread(node("slow", 600000, RUN))
      host.join(host.start_thread(node("quick", 0, RUN)))]]
    eventually(function() return p.out:find "quick closed" and p.out:find "slow leaves" end)
    p:signal "term"
    assert.same({ code = 143 }, p:wait())
  end)

  it("says so if one cannot leave because the other has its thread", function()
    local p = terminate [[
      host.run(host.open(), node("idle", 0))
      host.run(host.open(), node("quick", 0, RUN))]]
    assert.same({ code = 143 }, p:wait())
    assert.matches("1 of its Lua states could not leave", p.errors)
  end)
end)
