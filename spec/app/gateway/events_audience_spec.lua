-- Who gets an event when the gateway skips the state of its commit, on simulated nodes.
local phub = require "phub"
local testing = require "phub.testing"

local APP = "spec/app/support/rooms.lua"

-- Makes the calls one after the other, well within the pause between two views.
local function burst(node, calls)
  node:run(function()
    local room = phub.actor "room" "a"
    for _, call in ipairs(calls) do _G.assert(room[call[1]](room, table.unpack(call, 2))) end
  end)
end

local function heard(cluster, watch)
  cluster:sleep(2000)
  local words = {}
  for _, message in ipairs(watch:take()) do
    if message.event or message.missed then words[#words + 1] = message.missed and "missed" or message.data end
  end
  return table.concat(words, " ")
end

for size, padding in pairs { small = 0, large = 50000 } do
  describe(("the events of a burst, with a %s state,"):format(size), function()
    local cluster, ann, bob

    before_each(function()
      cluster = testing.cluster { nodes = 1, actors = APP }
      burst(cluster[1], { { "pad", padding }, { "set", "ann", true, "first" } })
      ann = assert(cluster[1]:watch { actor = "room/a", user = "ann" })
      bob = assert(cluster[1]:watch { actor = "room/a", user = "bob" })
      cluster:sleep(2000)
    end)
    after_each(function() cluster:close() end)

    it("skip a user who is excluded and admitted again", function()
      burst(cluster[1], { { "set", "cid", true, "1" }, { "set", "cid", true, "2" }, { "set", "ann", false, "out" },
        { "say", "secret" }, { "set", "ann", true, "back" } })
      assert.equal("1 2 back", heard(cluster, ann))
    end)

    it("begin for a new member with the commit that admits that member", function()
      burst(cluster[1], { { "set", "cid", true, "1" }, { "set", "cid", true, "2" }, { "say", "secret" },
        { "set", "bob", true, "welcome" }, { "set", "cid", true, "3" } })
      assert.equal("welcome 3", heard(cluster, bob))
      assert.equal("1 2 secret welcome 3", heard(cluster, ann))
    end)

    for ending, calls in pairs {
      ["an exclusion"] = { { "set", "ann", false } },
      ["a delete"] = { { "close" } },
      ["a delete and a re-creation"] = { { "close" }, { "add", "ann" } },
    } do
      it("are delivered or reported as missed before " .. ending, function()
        burst(cluster[1], { { "set", "cid", true, "1" }, { "set", "cid", true, "2" }, { "say", "3" },
          table.unpack(calls) })
        assert.matches("^1?[ 2]*missed$", (heard(cluster, ann):gsub("^1 2 3$", "missed")))
        assert.equal("", heard(cluster, bob))
      end)
    end
  end)
end

describe("a client that stops reading while it is excluded", function()
  for sender, call in pairs { method = { "say", "secret" }, task = { "start", "count", 1, 1 } } do
    it("gets no event of a " .. sender .. " from that time when it is admitted again", function()
      local cluster <close> = testing.cluster { nodes = 1, actors = APP }
      burst(cluster[1], { { "set", "ann", true, "first" } })
      local written = cluster[1]:run(function()
        local sink, room, sleep = { is_stream = true }, phub.actor "room" "a", phub.process.sleep
        function sink:write(text)
          self[#self + 1] = text
          sleep(3000)
          return true
        end
        local lease = require "phub.app.gateway.limits.budgets".new(nil, 128):lease "ann"
        local caller = { user = { sub = "ann" }, lease = lease }
        local watcher <close> = require "phub.app.gateway.live.watcher".new(caller,
          sink, function(object) return object end)
        watcher:watch(require "phub.app.actor.base.registry".get "room", "a", true)
        for _, each in ipairs { { "set", "ann", false }, call, { "set", "ann", true, "back" } } do
          sleep(500)
          _G.assert(room[each[1]](room, table.unpack(each, 2)))
        end
        sleep(20000)
        return table.concat(sink)
      end)
      assert.matches('"data":"back"', written)
      assert.equal(1, select(2, written:gsub('"event"', "")))
    end)
  end
end)

describe("a client that reads nothing", function()
  it("has the states of its events counted, also if they first came with another user's events", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    burst(cluster[1], { { "pad", 15000 }, { "set", "ann", true, "first" } })
    local written, kept, left = cluster[1]:run(function()
      local kept_states, most = require "phub.app.gateway.live.kept_states", 0
      local sink, room, sleep = { is_stream = true }, phub.actor "room" "a", phub.process.sleep
      function sink:write(text)
        self[#self + 1] = text
        if #self == 1 then sleep(10000) end
        return true
      end
      local budgets = require "phub.app.gateway.limits.budgets".new(nil, 128)
      budgets.transport = { unsent = function() return 0 end }
      local caller = { user = { sub = "ann" }, lease = budgets:lease "ann" }
      local watcher <close> = require "phub.app.gateway.live.watcher".new(caller, sink,
        function(object) return object end)
      watcher:watch(require "phub.app.actor.base.registry".get "room", "a", true)
      for _ = 1, 100 do
        sleep(20)
        _G.assert(room:add "bob" and room:whisper "bob" and room:whisper "ann")
        most = math.max(most, kept_states.bytes())
      end
      sleep(20000)
      return table.concat(sink), most, kept_states.bytes()
    end)
    assert.near(100 * 15000, kept, 100 * 1000)
    assert.same({ 100, 0 }, { select(2, written:gsub('"event"', "")), left })
  end)
end)
