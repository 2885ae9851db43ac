-- phub.copas: copas' loop in processes, and functions of phub that wait in its threads.
if not package.searchpath("copas", package.path) then
  package.preload.copas = function() return require "spec.support.copas" end
end
local phub = require "phub"
local copas = require "phub.copas"
local socket = require "socket"
local inside = require "spec.support.inside"
local os_process = require "spec.support.os_process"
local process = phub.process

describe("phub.copas", function()
  for place, apart in pairs { ["a process"] = phub.run, ["the main chunk"] = function(fn) fn() end } do
    it("lets other threads and processes go on when a thread waits for phub: in " .. place, function()
      apart(function()
        local ready, results, turns, ticks = phub.future.new(), {}, 0, 0
        local ticker = process.spawn(function()
          while true do
            process.sleep(1)
            ticks = ticks + 1
          end
        end)
        copas.addthread(function()
          local value = ready:await()
          results[1] = value
          for i in coroutine.wrap(function()
            for i = 2, 3 do
              process.sleep(1)
              coroutine.yield(i)
            end
          end) do results[i] = i end
        end)
        copas.addthread(function()
          for _ = 1, 5 do
            copas.sleep(0.01)
            turns = turns + 1
          end
          while ticks <= 3 do copas.sleep(0.01) end
          ready:resolve "resolved"
        end)
        copas.loop()
        process.kill(ticker, "kill")
        assert.same({ "resolved", 2, 3 }, results)
        assert.equal(5, turns)
        assert.is_true(ticks > 3)
      end)
    end)
  end

  it("serves connections whose handlers wait for phub", inside(function()
    local server = assert(socket.bind("127.0.0.1", 0))
    local _, port = server:getsockname()
    local together, most, answers = 0, 0, 0
    copas.addserver(server, function(client)
      together = together + 1
      most = math.max(most, together)
      process.sleep(20)
      together = together - 1
      client:send "served\n"
      client:close()
    end)
    for _ = 1, 3 do
      process.spawn(function()
        local client = assert(phub.socket.connect("127.0.0.1", port))
        assert(client:receive() == "served")
        client:close()
        answers = answers + 1
        if answers == 3 then copas.removeserver(server) end
      end)
    end
    copas.loop()
    server:close()
    assert.same({ 3, 3 }, { answers, most })
  end))

  it("wakes as soon as a thread of another process comes", inside(function()
    local order = {}
    copas.addthread(function()
      copas.sleep(0.5)
      order[#order + 1] = "slept"
    end)
    process.spawn(function()
      process.sleep(5)
      copas.addthread(function()
        process.sleep(1)
        order[#order + 1] = "came later"
      end)
    end)
    copas.loop()
    assert.same({ "came later", "slept" }, order)
  end))

  it("goes on with other timeouts when a callback of one waits for phub", inside(function()
    local order = {}
    copas.addthread(function()
      copas.timeout(0.01, function()
        process.sleep(20)
        order[1] = "waited"
      end)
      copas.sleep(0.1)
      copas.timeout(0.01, function() order[#order + 1] = "came later" end)
      copas.sleep(0.3)
    end)
    copas.loop()
    assert.same({ "waited", "came later" }, order)
  end))

  it("is not entered while it updates its queues", inside(function()
    local is_stand_in = copas._VERSION:find "specs"
    local count, rounds, finished = is_stand_in and 2 or 600, is_stand_in and 1 or 40, 0
    local function wait()
      for round = 1, rounds do process.sleep(1 + round % 5) end
      finished = finished + 1
    end
    copas.is_slow = true
    local _ <close> = setmetatable({}, { __close = function() copas.is_slow = nil end })
    local adder = process.spawn(function()
      for _ = 1, count do copas.addthread(wait) end
    end)
    copas.addthread(function()
      while process.alive(adder) do process.sleep(1) end
    end)
    copas.loop()
    assert.equal(count, finished)
  end))

  it("lets other processes run while a thread computes", inside(function()
    local has_run = false
    copas.addthread(function()
      process.spawn(function() has_run = true end)
      repeat until has_run
    end)
    copas.loop()
    assert.is_true(has_run)
  end))

  it("ends a read when another process closes the socket", inside(function()
    local server = assert(socket.bind("127.0.0.1", 0))
    local client, err = assert(socket.connect("127.0.0.1", (select(2, server:getsockname())))), nil
    client:settimeout(0)
    copas.addthread(function()
      process.spawn(function() copas.close(client) end)
      err = select(2, copas.receive(client))
    end)
    copas.loop()
    server:close()
    assert.equal("closed", err)
  end))

  it("says which copas it needs", function()
    local p = os_process.lua [[
      package.preload.copas = function() return { _VERSION = "Copas 3.0.0" } end
      print(pcall(function() return require "phub".copas end))]]
    assert.same({ code = 0 }, p:wait())
    assert.equal("false\tphub.copas needs copas 4 or later, and this is Copas 3.0.0\n", p.out)
    os_process.finish()
  end)
end)
