-- actor.emit and its way to the watchers, on simulated nodes.
-- quick: events
local core = require "phub.app.core"
local phub = require "phub"
local testing = require "phub.testing"

local APP = "spec/app/support/rooms.lua"

local function call(node, method, ...)
  return node:run(function(...)
    local room = phub.actor "room"("a", { timeout = 60000 })
    return room[method](room, ...)
  end, ...)
end

-- The node that runs the room or its task, and another one.
local function places(cluster, prefix)
  local name = cluster[1]:run(function()
    for _, id in ipairs(require "phub.hub.states".ids("actors", 0).ids) do
      if id:sub(1, #prefix) == prefix then return core.get_pid("actors", id).node end
    end
  end)
  local number = tonumber(name:match "%d+")
  return cluster[number], cluster[number % #cluster + 1]
end

-- Lets time pass. Then a word for each message: its data, "missed", "failed", or "v" and the view.
local function heard(cluster, watch, ms)
  cluster:sleep(ms or 500)
  local words = {}
  for i, message in ipairs(watch:take()) do
    words[i] = message.event and tostring(message.data) or message.missed and "missed" or message.error and "failed" or
      "v" .. tostring(message.view)
  end
  return table.concat(words, " ")
end

local function watching(node, user)
  local watch = assert(node:watch { actor = "room/a", user = user, backend = not user or nil })
  assert(watch:next())
  return watch
end

describe("an event of a method", function()
  for name, storage in pairs { directories = false, PostgreSQL = "postgresql://simulated/phub" } do
    it("follows the view of its commit, which decides who gets it, with " .. name, function()
      local cluster <close> = testing.cluster { actors = { APP, storage = storage or nil }, rehearse = true }
      local ann, bob, backend = watching(cluster[1], "ann"), watching(cluster[2], "bob"), watching(cluster[3])
      local function expect(...)
        assert.same({ ... }, { heard(cluster, ann), heard(cluster, bob), heard(cluster, backend) })
      end
      call(cluster[1], "set", "ann", true, "first")
      expect("v1 first", "", "v1 first")
      for version = 2, 9 do -- the later states come with their notices
        call(cluster[2], "set", "bob", version % 2 == 0, "e" .. version)
        local all = ("v%d e%d"):format(version, version)
        expect(all, version % 2 == 0 and all or "vnil", all)
      end
      call(cluster[3], "say", "quiet")
      expect("quiet", "", "quiet")
      call(cluster[1], "set_broken", true)
      call(cluster[1], "say", "lost")
      expect("failed", "failed", "failed")
    end)
  end

  it("has a name and data, and may be for one user", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    call(cluster[1], "add", "ann")
    call(cluster[1], "add", "bob")
    local watches = {}
    for i, user in ipairs { "ann", "ann", "bob", "cid", false } do watches[i] = watching(cluster[1], user or nil) end
    call(cluster[1], "whisper", "ann", "all", "all", "bob", "cid", "ann", "ann", "dan")
    for i, expected in ipairs { "1 2 3 6 7", "1 2 3 6 7", "2 3 4", "", "2 3" } do
      assert.equal(expected, heard(cluster, watches[i]))
    end
    call(cluster[1], "emit", 'a "name"\n', { list = { 1, "\n\ndata: x" } })
    call(cluster[1], "emit", "bare")
    assert.same({ actor = "room/a", event = 'a "name"\n', data = { list = { 1, "\n\ndata: x" } } }, watches[1]:next())
    assert.same({ actor = "room/a", event = "bare" }, watches[1]:next())
  end)

  it("costs no write and no read, and is not dropped when the actor sleeps or fails", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    call(cluster[1], "set", "ann", true, "first")
    local ann = watching(cluster[1], "ann")
    call(cluster[1], "say", "known")
    assert.equal("known", heard(cluster, ann, 2000))
    assert.equal(0, cluster[1]:run(function()
      local count, states, record = 0, require "phub.app.actor.state.states", core.once_record
      local fetch = states.fetch
      function states.fetch(...) count = count + 1 return fetch(...) end
      function core.once_record(...) count = count + 1 return record(...) end
      for n = 1, 3 do assert(phub.actor "room" "a":say(n)) end
      phub.process.sleep(500)
      return count
    end))
    assert.is_nil((call(cluster[1], "fail")))
    call(cluster[1], "say", 4)
    assert.equal("1 2 3 4", heard(cluster, ann, 200000))
    call(cluster[1], "say", 5)
    assert.equal("5", heard(cluster, ann))
  end)

  it("leaves with the commit, once, also after a replay", function()
    local cluster <close> = testing.cluster { actors = APP, rehearse = true }
    call(cluster[1], "set", "ann", true, "first")
    local home, other = places(cluster, "room:")
    local ann = watching(other, "ann")
    other:run(function() phub.actor "room"("a", { cast = true }):slowly(5000) end)
    assert.equal("", heard(cluster, ann, 2000))
    home:kill()
    assert.matches("^missed[mised ]* before after$", heard(cluster, ann, 60000))
  end)

  it("goes only to its own actor, if long names share a topic", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    local prefix, watches = ("x"):rep(240), {}
    for i = 1, 2 do watches[i] = assert(cluster[1]:watch { actor = "room/" .. prefix .. i, backend = true }) end
    cluster:sleep(500)
    for i = 1, 2 do cluster[1]:run(function() assert(phub.actor "room"(prefix .. i):say(i)) end) end
    assert.same({ "vnil v0 1", "vnil v0 2" }, { heard(cluster, watches[1]), heard(cluster, watches[2]) })
  end)

  it("is reported as missed beyond the size of a batch, and when the actor's process is killed", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    call(cluster[1], "add", "ann")
    local ann = watching(cluster[1], "ann")
    call(cluster[1], "flood", 20, 60000)
    assert.equal(("x "):rep(8) .. "missed", (heard(cluster, ann):gsub("x+", "x")))
    cluster[1]:run(function() phub.process.kill(core.get_pid("actors", "room:a"), "kill") end)
    assert.equal("missed", heard(cluster, ann, 5000))
  end)

  it("is reported as missed between events that wait for a watcher's first view", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    local node = cluster[1]
    call(node, "add", "ann")
    local first = watching(node, "ann")
    call(node, "say", "known")
    assert.equal("known", heard(cluster, first))
    node:run(function()
      local states = require "phub.app.actor.state.states"
      local fetch = states.fetch
      function states.fetch(...)
        phub.process.sleep(1000)
        return fetch(...)
      end
    end)
    assert(node:watch { actor = "room/a", user = "ann" })
    cluster:sleep(500)
    local late = assert(node:watch { actor = "room/a", user = "ann" }) -- during the read for the previous watcher
    call(node, "flood", 20, 60000)
    call(node, "say", "after")
    assert.equal("v1 " .. ("x "):rep(8) .. "missed after", (heard(cluster, late, 5000):gsub("x+", "x")))
  end)

  it("does not reach a slow client whom its commit has excluded", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    call(cluster[1], "set", "ann", true, "first")
    local written = cluster[1]:run(function()
      local sink, room = { is_stream = true }, phub.actor "room" "a"
      function sink:write(text)
        self[#self + 1] = text
        phub.process.sleep(1000)
        return true
      end
      local lease = require "phub.app.gateway.limits.budgets".new(nil, 128):lease "ann"
      local caller = { user = { sub = "ann" }, lease = lease }
      local watcher <close> = require "phub.app.gateway.live.watcher".new(caller, sink,
        function(object) return object end)
      watcher:watch(require "phub.app.actor.base.registry".get "room", "a", true)
      phub.process.sleep(2000)
      assert(room:say "shared")
      phub.process.sleep(200)
      assert(room:set("ann", false, "secret"))
      phub.process.sleep(5000)
      return table.concat(sink)
    end)
    assert.matches('"view":1}.*"shared"}{"actor":"room/a","view":null}$', written)
  end)

  it("does not reach a user whose view is false", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    cluster[1]:run(function() require "phub.app.actor.base.registry".get "room".view = function() return false end end)
    local ann = watching(cluster[1], "ann")
    call(cluster[1], "say", "secret")
    assert.equal("vfalse", heard(cluster, ann))
  end)

  it("does not reach an excluded user if the notice of the change has failed", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    call(cluster[1], "add", "ann")
    local ann = watching(cluster[1], "ann")
    call(cluster[1], "say", "first")
    assert.equal("first", heard(cluster, ann, 5000))
    cluster[1]:run(function()
      local publish = core.publish
      function core.publish()
        core.publish = publish
        return nil, core.error("no_memory", "a planted failure")
      end
    end)
    call(cluster[1], "set", "ann", false)
    call(cluster[1], "say", "secret")
    assert.equal("vnil", heard(cluster, ann))
  end)

  it("follows a report of a gap if a node was too slow to confirm the subscription", function()
    local cluster <close> = testing.cluster { actors = APP }
    call(cluster[1], "set", "ann", true, "first")
    local home = places(cluster, "room:")
    cluster:slow(400, 400)
    local ann = watching(home, "ann")
    call(home, "say", "late")
    assert.equal("missed late", heard(cluster, ann, 5000))
  end)

  it("goes on while a member is silent, and a gap is reported when that member answers", function()
    local cluster <close> = testing.cluster { actors = APP }
    call(cluster[1], "set", "ann", true, "first")
    local home, silent = places(cluster, "room:")
    silent:run(function()
      _G.answer = core.future_new()
      require "phub.peer.ask".handle(require "phub.app.actor.events".PING, function() return _G.answer:await(60000) end)
    end)
    local ann = watching(home, "ann")
    call(home, "say", "held")
    assert.equal("missed held", heard(cluster, ann, 5000))
    local late = watching(home, "ann")
    call(home, "say", "one")
    call(home, "say", "two")
    assert.equal("missed one two", heard(cluster, late))
    silent:run(function() _G.answer:resolve(true) end)
    assert.equal("missed", heard(cluster, late))
    call(home, "say", "three")
    assert.equal("three", heard(cluster, late, 60000))
  end)

  it("goes on while a member is silent and other nodes keep joining", function()
    local cluster <close> = testing.cluster { actors = APP }
    call(cluster[1], "set", "ann", true, "first")
    local home, silent = places(cluster, "room:")
    silent:run(function()
      require "phub.peer.ask".handle(require "phub.app.actor.events".PING,
        function() core.future_new():await(60000) end)
    end)
    local ann = watching(home, "ann")
    call(home, "say", "held")
    local received = ""
    for _ = 1, 5 do
      cluster:add()
      received = received .. heard(cluster, ann, 1000)
    end
    assert.matches("held", received)
  end)

  it("raises for a mistake", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    local function expect(text, ...)
      local _, err = call(cluster[1], ...)
      assert.matches(text, err.reason[2], 1, true)
    end
    expect("a name of 1 to 255 bytes", "emit", "")
    expect("a name of 1 to 255 bytes", "emit", "\xff")
    expect("a name of 1 to 255 bytes", "emit", { "said" })
    expect("the option to is nil", "emit", "said", 1, {})
    expect("option to: the sub of a user", "emit", "said", 1, { to = 7 })
    expect("a table of options expected", "emit", "said", 1, "ann")
    expect("cannot be written as JSON", "emit", "said", 0 / 0)
    expect("the limit is 65536", "flood", 1, 65535)
    expect("does not work in a reader", "peek")
    expect("does not work inside a step", "in_step")
    assert.error_matches(function() phub.actor.emit "said" end, "works only inside a method")
  end)
end)

describe("an event of a task", function()
  it("leaves at once, and is not repeated for the sleeps that a replay skips", function()
    local cluster <close> = testing.cluster { actors = APP, rehearse = true }
    call(cluster[1], "add", "ann")
    call(cluster[1], "start", "count", 5, 20000)
    cluster:sleep(1000)
    local home, other = places(cluster, "_task.")
    local ann = watching(other, "ann")
    assert.equal("2 3", heard(cluster, ann, 41000))
    home:kill()
    assert.matches("^missed[mised ]* 4 5$", heard(cluster, ann, 100000))
  end)

  it("leaves with each line of a stream, and not again for the recorded lines", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP, rehearse = true,
      http = function() return { lines = { "a", "b", "c" }, line_delay = 1000 } end }
    call(cluster[1], "add", "ann")
    local ann = watching(cluster[1], "ann")
    call(cluster[1], "start", "stream")
    assert.matches("^a ?b?$", heard(cluster, ann, 1500))
    assert.matches("c$", heard(cluster, ann, 5000))
    cluster[1]:run(function()
      for _, id in ipairs(require "phub.hub.states".ids("actors", 0).ids) do
        if id:find "^_task" then phub.process.kill(core.get_pid("actors", id), "kill") end
      end
    end)
    assert.matches("^missed[mised ]* end$", heard(cluster, ann, 70000))
  end)

  it("is repeated after an error, behind a report of a gap", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    call(cluster[1], "add", "ann")
    local ann = watching(cluster[1], "ann")
    call(cluster[1], "start", "stumble")
    assert.equal("1", heard(cluster, ann))
    cluster[1]:run(function() _G.is_fixed = true end)
    assert.equal("missed 1", heard(cluster, ann, 5000))
  end)

  it("does not reach the watchers of a new actor with the same name", function()
    local cluster <close> = testing.cluster { actors = APP }
    call(cluster[1], "add", "ann")
    local backend = watching(cluster[2])
    call(cluster[1], "start", "chatter", 100)
    assert.matches("^1 2 3", heard(cluster, backend))
    call(cluster[1], "close")
    call(cluster[1], "set", "bob", true, "new")
    assert.matches("^[%d vnil]*new$", heard(cluster, backend, 20000))
  end)
end)

describe("a renewed token", function()
  it("has its many views read in turns, so that other users' work comes between them", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    assert.is_true(cluster[1]:run(function()
      local def, user = require "phub.app.actor.base.registry".get "room", { sub = "ann" }
      local lease <close> = require "phub.app.gateway.limits.budgets".new(nil, 1):lease "ann"
      local sink = { write = function() return true end, close = function() end }
      local watcher <close> = require "phub.app.gateway.live.watcher".new({ user = user, lease = lease }, sink,
        tostring)
      for number = 1, 100 do watcher:watch(def, tostring(number), true) end
      core.sleep(500)
      local has_run = false
      core.spawn(function() has_run = true end)
      watcher:set_user(user)
      return has_run
    end))
  end)
end)

describe("node:watch", function()
  it("returns the gateway's refusal, waits for messages, and ends with its node or token", function()
    local cluster <close> = testing.cluster { actors = APP }
    local none, response = cluster[1]:watch { actor = "room/a", user = "stranger" }
    assert.same({ nil, 403 }, { none, response.status })
    assert.error_matches(function() cluster[1]:watch { actor = "room/a" } end, "one of user and backend expected")
    local exp = cluster[1]:run(function() return os.time() + 60 end)
    local brief <close> = assert(cluster[1]:watch { actor = "room/a", user = { sub = "ann", exp = exp } })
    local lasting <close> = watching(cluster[2], "ann")
    assert.same({ { actor = "room/a" }, nil, true }, { brief:next(), brief:next(100), brief.is_open })
    cluster:sleep(2 * 3600 * 1000)
    assert.same({ nil, false, nil, true }, { brief:next(), brief.is_open, lasting:next(), lasting.is_open })
    cluster[2]:kill()
    assert.same({ nil, false }, { lasting:next(), lasting.is_open })
  end)
end)
