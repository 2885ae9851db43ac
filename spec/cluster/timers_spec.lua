-- skip: thread (simulated nodes have no threads)
-- Timers of servers that move with the state.
local cluster = require "spec.support.simulated"
local eventually = require "spec.support.eventually"
local phub = require "phub"
local testing = require "phub.testing"

local HOUR = 3600000

describe("timers of a server", function()
  local c
  after_each(function()
    if c then c:stop() end
    c = nil
  end)

  local function start(strategy)
    c = cluster.start(2, {
      hub = ('{ hub_id = "h", migration_strategy = phub.strategy.migration.%s { handover = true } }'):format(strategy),
    }):settle()
    c[1]:eval [[
      local spec = { id = "a", start = { "spec.support.alarm", "start" } }
      assert(assert(phub.start_child("h", spec, { awaitable = true })):await().status == "ok")
    ]]
  end

  local function ask(node, ...)
    local msg = select("#", ...) == 1 and ... == "fired" and "fired" or { ... }
    return node:eval("return assert(phub.call('h', 'a', ..., 30000))", msg)
  end

  local function runs(node) return node:eval "return phub.process_list('h', 'local').a ~= nil" end

  for _, strategy in ipairs { "hot_swap", "cold_swap" } do
    it("move with its state, and count more than those of the next init: " .. strategy, function()
      start(strategy)
      local old, new = table.unpack(runs(c[1]) and { c[1], c[2] } or { c[2], c[1] })
      ask(old, "done", 0)
      ask(old, "cancelled")
      ask(old, "later", HOUR)
      ask(old, "ticks", 20, true)
      eventually(function() return ask(old, "fired").done end)
      new:eval [[
        local first = require "spec.support.alarm".first
        first.ms = 0
        first[#first + 1] = "new"
      ]]
      old:stop(60000)
      local before = ask(new, "fired").ticks or 0
      local fired = eventually(function()
        local now = ask(new, "fired")
        return (now.ticks or 0) > before + 2 and now
      end)
      fired.ticks = nil
      assert.same({ done = 1, unread = 1, altered = 1, new = 1 }, fired)
      local left = ask(new, "later")
      assert.is_true(left > 0 and left <= HOUR, left)
    end)

    it("fire once if they become due while a server that traps exits hands over its state: " .. strategy, function()
      local nodes <close> = testing.cluster { nodes = 2, delays = { network = 15 }, setup = function()
        local bill = {}
        function bill.start() return phub.gen_server.start_link(bill) end
        function bill.init()
          phub.process.trap_exit(true)
          return { charges = 0 }
        end
        function bill.handle_cast()
          phub.gen_server.timer("charge", 500)
          phub.process.sleep(1000) -- the request for the state arrives before the timer
        end
        function bill.handle_info(state)
          state.charges = state.charges + 1
          phub.process.send({ "bank", state.bank }, "charge")
        end
        function bill.handle_call(state, bank)
          state.bank = bank
          return state.charges
        end
        package.loaded.bill = bill
        local migration = phub.strategy.migration[strategy] { handover = true }
        assert(phub.start_link { hub_id = "h", migration_strategy = migration })
      end }
      local counted, charged = nodes[1]:run(function(names)
        phub.process.register "bank"
        assert(phub.call("h", { id = "a", start = { "bill", "start" } }, names[1]))
        assert(phub.cast("h", "a", "begin"))
        phub.process.sleep(100)
        assert(phub.migrate_child("h", "a", phub.get_pid("h", "a").node == names[1] and names[2] or names[1]))
        local received = 0
        while phub.process.receive(2000) do received = received + 1 end
        return phub.call("h", "a", names[1]), received
      end, { nodes[1].name, nodes[2].name })
      assert.same({ 1, 1 }, { counted, charged })
    end)
  end

  it("are those of both after a cut; of one that both have, that of the instance that stays", function()
    start "hot_swap"
    local older = runs(c[1]) and 1 or 2
    c[1]:eval("assert(phub.node.disconnect(...))", c[2].name)
    for i = 1, 2 do
      eventually(function() return runs(c[i]) end, 30000)
      ask(c[i], "of " .. i, HOUR)
      ask(c[i], "of both", i == older and HOUR or 2 * HOUR)
    end
    c[1]:eval("assert(phub.node.connect(...))", c[2].address)
    eventually(function() return ask(c[1], "fired").altered and runs(c[1]) ~= runs(c[2]) end, 30000)
    assert.is_true(ask(c[1], "of 1") > 0)
    assert.is_true(ask(c[1], "of 2") > 0)
    assert.is_true(ask(c[1], "of both") <= HOUR)
  end)
end)
