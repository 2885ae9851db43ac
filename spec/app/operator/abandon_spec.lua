-- `phub abandon` discards only the run that the operator has seen.
local commands = require "spec.support.commands"
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local simulated_command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local JOBS = "spec/app/support/jobs.lua"

describe("phub abandon --run", function()
  local cluster, session

  local function phub(...) return session(cluster[1], { ... }) end

  -- The id that `phub why` prints for the method.
  local function id_of(child, method)
    local _, text = phub("why", child)
    return text:match("\nfor phub abandon %-%-run (%x+): " .. method:gsub("%p", "%%%0")) or error(text)
  end

  local function assert_refused(child, run)
    local code, text = phub("abandon", child, "--run", run)
    assert.equal(1, code)
    assert.matches("no longer has that run or cast, so nothing was discarded", text)
  end

  setup(function()
    cluster = testing.cluster { nodes = 3, actors = JOBS }
    session = simulated_command.session(cluster)
  end)
  teardown(function() local _ <close> = cluster end)

  it("spares an equal method that has begun since", function()
    for _ = 1, 2 do phub("cast", "job:slow", "work", "same", "10000") end
    cluster:sleep(2000)
    local first = id_of("job:slow", 'work("same", 10000)')
    cluster:sleep(10000)
    assert_refused("job:slow", first)
    cluster:sleep(10000)
    assert.same({ 0, "3\n" }, { phub("call", "job:slow", "count") })
  end)

  it("discards a suspended run after its replays, once, and spares the next one with that cause", function()
    for _ = 1, 2 do phub("cast", "job:bad", "spoil", "same") end
    cluster:sleep(500)
    local first = id_of("job:bad", 'spoil("same")')
    cluster:sleep(60000)
    assert.equal(0, (phub("abandon", "job:bad", "--run", first)))
    cluster:sleep(500)
    assert_refused("job:bad", first)
    assert.equal(0, (phub("abandon", "job:bad", "--run", id_of("job:bad", 'spoil("same")'))))
  end)

  it("tells a running method from failing casts, and those from each other", function()
    for _ = 1, 2 do phub("call", "job:shop", "order", "nails") end
    phub("cast", "job:shop", "work", "long", "3600000")
    cluster:sleep(2000)
    local cast = id_of("job:shop", 'reject("nails")')
    local _, text = phub("abandon", "job:shop", "--run", id_of("job:shop", 'work("long"'))
    assert.matches('discarded its callback.*work%("long"', text)
    cluster:sleep(2000)
    assert.equal(0, (phub("abandon", "job:shop", "--run", cast)))
    cluster:sleep(2000)
    assert_refused("job:shop", cast)
    assert.are_not.equal(cast, id_of("job:shop", 'reject("nails")'))
  end)
end)

describe("phub abandon in a terminal", function()
  after_each(gateway.finish)

  it("shows the run, and spares one that has taken its place before the answer", function()
    local node = gateway.serve(JOBS)
    local function phub(name, ...)
      local process = commands.phub { name, "--at", node.name, ... }
      process:wait(commands.MS)
      return process.out
    end
    local function await(text)
      eventually(function() return phub("why", "job:a"):find(text, 1, true) end, commands.MS)
    end
    local function begin()
      local terminal = commands.own(os_process.start("python3", { args = { "spec/support/terminal.py",
        os_process.interpreter(), "lua/bin/phub", "abandon", "--at", node.name, "job:a" } }))
      terminal:expect_error("Abandon it%?", commands.MS)
      return terminal
    end
    for _, label in ipairs { "first", "second" } do phub("cast", "job:a", "work", label, "3600000") end
    await 'work("first"'
    local early, late = begin(), begin()
    assert.matches('job:a is running work("first", 3600000)', late.errors, 1, true)
    early:write '"y\\n"\n'
    early:expect("^exit 0", commands.MS)
    await 'work("second"'
    late:write '"y\\n"\n'
    late:expect("^exit 1", commands.MS)
    assert.matches("nothing was discarded", late.errors)
    await 'work("second"'
  end)
end)
