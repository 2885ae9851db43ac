-- skip: valgrind (too slow there)
-- node.before_stop, in OS processes.
local os_process = require "spec.support.os_process"

local fixture = assert(loadfile("spec/node/before_stop_fixture.lua", "t", _ENV))()
local run = fixture.run

describe("node.before_stop", function()
  after_each(os_process.finish)

  for how, case in pairs {
    ["a signal"] = { 143, [[phub.run(function() print "ready" process.sleep(math.huge) end)]] },
    ["halt with a code"] = { 3, [[phub.run(function() phub.halt(3) process.sleep(math.huge) end)]] },
    ["halt without a code"] = { 0, [[process.spawn(phub.halt) phub.run()]] },
    ["halt in the main chunk"] = { 4, [[phub.halt(4)]] },
    ["node.stop"] = { 0, [[phub.run(function() assert(node.stop()) os.exit(0) end)]] },
    ["the end of the main chunk"] = { 0, [[phub.run(function() end)]] },
    ["an error in the main chunk"] = { 1, [[error "on purpose"]] },
  } do
    it(("runs the functions at %s, the last first and each once, while the hubs work"):format(how), function()
      local out, code = run([[
        start()
        assert(node.before_stop(function() flush "first" end))
        node.before_stop(function() process.sleep(50) flush "second" end)
      ]] .. case[2])
      assert.equal("second first", out)
      assert.equal(case[1], code)
    end)
  end

  it("runs them at the end of a program that has neither a node nor a hub", function()
    assert.equal("saved", (run [[node.before_stop(function() process.sleep(10) print "saved" end)]]))
  end)

  it("gives each a process of its own", function()
    assert.equal("true true", (run [[
      local seen = { [process.self()] = true }
      local function look()
        print(not seen[process.self()] and not process.receive(0))
        seen[process.self()] = true
        process.send(process.self(), "unread")
      end
      node.before_stop(look)
      node.before_stop(look)
    ]]))
  end)

  it("logs an error or an exit, and runs the other functions", function()
    local out, code, errors = run [[
      start()
      node.before_stop(function() flush "first" end)
      node.before_stop(function() error "on purpose" end)
      node.before_stop(function() process.exit "odd" end)
      node.before_stop(function() process.kill(process.self(), "kill") process.sleep(math.huge) end)
    ]]
    assert.same({ "first", 0 }, { out, code })
    for _, text in ipairs { "on purpose", "odd", "killed" } do
      assert.matches("before_stop has failed: [^\n]*" .. text, errors)
    end
  end)

  it("runs none again at a later stop, but one that is new", function()
    assert.equal("old stopped new", (run [[
      start()
      node.before_stop(function() flush "old" end)
      assert(node.stop())
      print "stopped"
      start()
      node.before_stop(function() flush "new" end)
    ]]))
  end)

  it("makes a second stop wait for the functions that the first has begun", function()
    assert.equal("second first", (run [[
      start()
      node.before_stop(function() flush "first" end)
      node.before_stop(function() print "ready" process.sleep(500) flush "second" end)
      process.spawn(node.stop)
      phub.run()
    ]]))
  end)

  for how, ending in pairs { signal = [[print "ready" phub.run()]], ["node.stop"] = [[assert(node.stop())]] } do
    it("does not make a stop wait for the function that requests it, during a " .. how, function()
      assert.equal("true false first", (run([[
        start()
        node.before_stop(function() print "first" end)
        node.before_stop(function() print(node.stop()) print(phub.is_alive "h") end)
      ]] .. ending)))
    end)
  end

  it("ends the program with the code of a halt in a function, after the others", function()
    local out, code = run [[
      start()
      node.before_stop(function() flush "first" end)
      node.before_stop(function() phub.halt(5) end)
      phub.run(function() node.stop() process.sleep(math.huge) end)
    ]]
    assert.same({ "first", 5 }, { out, code })
  end)

  it("gives them one shutdown_timeout together, and the function of phub.run another", function()
    local out, code, errors = run [[
      start(2000)
      node.before_stop(function() print "too late" end)
      node.before_stop(function() process.trap_exit(true) process.sleep(1500) print "also too late" end)
      node.before_stop(function() process.sleep(1000) end)
      phub.run(function()
        process.trap_exit(true)
        print "ready"
        process.receive()
        process.sleep(10)
        print "saved"
      end)
    ]]
    assert.same({ "saved", 143 }, { out, code })
    assert.matches("before_stop have not ended within 2000 ms: the one at [^\n]+:%d+ is killed", errors)
  end)

  for how, code in pairs {
    ["without a hub"] = "start_node()",
    ["if a function stops the last hub"] = [[start() node.before_stop(function() assert(phub.stop "h") end)]],
    ["with a hub"] = "start()",
  } do
    it("signals the function of phub.run once, after the functions, " .. how, function()
      assert.equal("flushed shutdown nil", (run([[
        node.before_stop(function() process.sleep(50) print "flushed" end)
      ]] .. code .. [[
        phub.run(function()
          process.trap_exit(true)
          print "ready"
          print(process.receive()[3])
          print((process.receive(100)))
        end)
      ]])))
    end)
  end
end)
