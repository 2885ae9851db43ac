-- Decoded JSON as the arguments of timers, and the functions of phub.actor inside migrate_state.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local json = require "phub.json"
local names = require "phub.app.actor.timers.timer_names"
local phub = require "phub"
local testing = require "phub.testing"

after_each(folders.remove)

describe("a timer", function()
  it("has the same name for JSON objects as for plain tables", function()
    local name, note = names.encode { "m", json.decode '{"a": {}, "b": [[], 2.0]}', {}, n = 3 }
    assert.equal('m({"a"={},"b"={1={},2=2}},{})', name)
    assert.same({ name }, { names.encode { "m", { a = {}, b = { {}, 2 } }, {}, n = 3 } })
    assert.equal('{"a":{},"b":[[],2]}', json.encode(names.decode(name, note)[2]))
    assert.equal('{"a":[],"b":[[],2]}', json.encode(names.decode(name)[2]))
  end)

  it("delivers decoded JSON as a call does, also after a sleep, a move, a crash and a replay", function()
    local TEXTS = { '{"a":{},"b":[],"c":[{},[],null,{"gone":1}]}', "{}", "[]", "null", '[null,{"d":{"e":{}}}]' }
    local folder = folders.new()
    local cluster <close> = testing.cluster { nodes = 2, timeout = 600000, setup = function()
      local Hook = actor("hook", { state = { got = {} }, sleep_after = 2000 })
      function Hook.later(_, ms, i, text)
        actor.after(ms, "take", i, {})
        actor.after(ms, "take", i, json.object())
        assert(actor.cancel("take", i, {}) and not actor.cancel("take", i, json.object()))
        actor.after(ms, "take", i, (json.decode(text)))
      end
      function Hook:take(i, value)
        if type(value) == "table" and value.c then value.c[4].gone = nil end
        self.got[i] = json.encode(value)
        if actor.name() == "replayed" then actor.step("wait", function() phub.process.sleep(5000) end) end
      end
      function Hook:get() return self.got end
      actor.start { storage = folder .. "/" .. phub.node.self(), cluster_size = 2 }
    end }
    local DELAYS = { awake = 100, asleep = 5000, moved = 20000, replayed = 59000, crashed = 100000 }
    cluster[1]:run(function()
      for name, ms in pairs(DELAYS) do
        for i, text in ipairs(TEXTS) do assert(actor "hook"(name, { timeout = 30000 }):later(ms, i, text)) end
      end
      phub.process.sleep(10000)
      assert(actor "hook" "moved":get())
      local here = phub.get_pid("actors", "hook:moved").node == phub.node.self()
      assert(phub.migrate_child("actors", "hook:moved", here and phub.node.list()[1] or phub.node.self()))
      phub.process.sleep(51000)
    end)
    for _, node in ipairs(cluster) do node:kill() end
    for _, node in ipairs(cluster) do node:start() end
    cluster:sleep(120000)
    TEXTS[1] = TEXTS[1]:gsub('"gone":1', "")
    for name in pairs(DELAYS) do
      assert.same(TEXTS, cluster[1]:run(function() return actor "hook"(name):get() end), name)
    end
  end)
end)

describe("migrate_state of an actor", function()
  it("knows the name and changes timers, but not for a reader", function()
    local folder = folders.new()
    local cluster <close> = testing.cluster { nodes = 1, timeout = 600000 }
    local node = cluster[1]
    node:run(function()
      local Plan = actor("plan", { sleep_after = 1000 })
      function Plan.begin()
        actor.after(100000, "expire")
        actor.after(100000, "stay")
      end
      function Plan.expire() end
      function Plan.stay() end
      actor.start { storage = folder }
      assert(Plan(7, { timeout = 30000 }):begin())
      phub.process.sleep(5000)
    end)
    local function deploy()
      node:kill()
      node:start()
      node:run(function()
        local Plan = actor("plan", { state_version = 2, migrate_state = function(saved)
          saved.name, saved.had_timer, saved.fired = actor.name(), actor.cancel "expire", {}
          actor.after(50000, "renew", json.object())
          assert.error_matches(function() actor.after(1, "expire") end, "expire")
          assert.error_matches(actor.delete, "only inside a method")
        end })
        function Plan:renew(value) table.insert(self.fired, json.encode(value)) end
        function Plan:stay() table.insert(self.fired, "stay") end
        function Plan:get() return self end
        actor.start { storage = folder }
      end)
    end
    local function get() return actor "plan"(7, { timeout = 30000 }):get() end
    deploy()
    assert.same({ name = "7", had_timer = false, fired = {} }, node:run(function()
      local state = require "phub.app.actor.state.states".read(require "phub.app.actor.base.registry".get "plan", 7,
        30000)
      assert.error_matches(actor.name, "only inside a method")
      return state
    end))
    assert.same({ name = "7", had_timer = true, fired = {} }, node:run(get))
    deploy()
    cluster:sleep(200000)
    assert.same({ "{}", "stay" }, node:run(get).fired)
    assert.not_matches("suspended", cluster:log())
  end)
end)
