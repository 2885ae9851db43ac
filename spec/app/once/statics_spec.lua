-- A deploy removes exactly_once from the static child a, which has unfinished work for the child b.
local folders = require "spec.support.folders"
local once = require "spec.support.once"
local phub = require "phub"
local testing = require "phub.testing"

local function define(code)
  function code.init(id)
    while id == "a" and once.node.holds_start do phub.process.sleep(50) end
  end
  function code.pay(state, ms)
    once.call("b", "add", 1, ms)
    while once.node.holds_commit do phub.process.sleep(50) end
    state.n = state.n + 1
  end
  function code.deliver(state, what)
    assert(not once.node.is_broken, "the code is broken")
    table.insert(state.log, what)
  end
  function code.send(_, what) once.cast("b", "deliver", what) end
  function code.work(state)
    phub.gen_server.step("charge", function() return true end)
    assert(not once.node.is_broken, "the code is broken")
    while once.node.holds_commit do phub.process.sleep(50) end
    state.n = state.n + 1
  end
  function code.use_new_module(_, how)
    phub[how]("h", once.spec("new", { start = { "new_module", "start", { "new" } } }), { "add", 1, 60000 })
  end
  function code.send_and_end()
    code.send(nil, "last")
    return phub.gen_server.stopping "normal"
  end
  -- A callback with exactly_once may not do this.
  function code.ask() return phub.call("h", "b", { "get" }, 1000).n end
end

local function start_hub(storage, release)
  for name, value in pairs(release) do once.node[name] = value end
  define(once.code)
  if release.has_new_module then package.loaded.new_module = { start = once.start } end
  local quorum = phub.strategy.partition_tolerance.static_quorum { quorum_size = 2, startup_confirm = true }
  assert(phub.start_link {
    hub_id = "h",
    storage = storage,
    child_specs = { once.spec("a", { exactly_once = release.exactly_once or false }) },
    partition_tolerance_strategy = not storage:find "^postgresql" and not release.lacks_quorum and quorum or nil,
  })
end

local function call(id, ...) return phub.call("h", id, { ... }, 20000) end

for _, kind in ipairs { "replicas", "PostgreSQL" } do
  describe("with " .. kind .. ", a static child that has lost exactly_once", function()
    local cluster, storages

    local function launch(release)
      for i, node in ipairs(cluster) do node:run(start_hub, storages[i], release) end
      cluster:sleep(20000)
    end

    local function begin(release)
      cluster, storages = testing.cluster { nodes = 3, timeout = 600000 }, {}
      for i = 1, 3 do storages[i] = kind == "replicas" and folders.new_in_memory() or "postgresql://simulated" end
      release.exactly_once = true
      launch(release)
      cluster[1]:run(function() assert(once.call("b", "get")) end)
      return cluster
    end

    local function deploy(release)
      for _, node in ipairs(cluster) do node:kill() end
      for _, node in ipairs(cluster) do node:start() end
      launch(release)
    end

    local function cast(...)
      cluster[1]:run(function(...) assert(phub.cast("h", "a", { ... })) end, ...)
      cluster:sleep(1000)
    end

    local function set(name, value)
      for _, node in ipairs(cluster) do node:run(function() once.node[name] = value end) end
    end

    local function state(id) return (assert(cluster[1]:run(call, id, "get"))) end

    local function abandon()
      return cluster[1]:run(function() return require "phub.peer.ask".answer { "abandon", "a" } end)
    end

    after_each(folders.remove)

    it("completes its journal before any other message, and never again", function()
      local _ <close> = begin { holds_commit = true }
      cast "pay"
      deploy {}
      assert.equal(11, cluster[1]:run(call, "a", "add", 10))
      assert.equal(1, cluster[1]:run(call, "a", "ask"))
      deploy { exactly_once = true }
      assert.same({ 11, 1 }, { state "a".n, state "b".n })
    end)

    it("does so in a rolling restart", function()
      local _ <close> = begin { holds_commit = true }
      cast "pay"
      for i, node in ipairs(cluster) do
        node:stop()
        node:start()
        node:run(start_hub, storages[i], {})
        cluster:sleep(20000)
      end
      assert.same({ 1, 1 }, { state "a".n, cluster[1]:run(call, "a", "ask") })
    end)

    it("does so if the quorum is gone too", function()
      local _ <close> = begin { holds_commit = true }
      cast "work"
      deploy { lacks_quorum = true }
      assert.equal(1, state "a".n)
    end)

    it("delivers its outbox ahead of new casts, and keeps the messages that wait meanwhile", function()
      local _ <close> = begin { is_broken = true }
      cast("send", "first")
      cast("send", "second")
      deploy { is_broken = true }
      cast("send", "third")
      assert.matches("child a has lost exactly_once, and finishes", cluster:log())
      set("is_broken", false)
      cluster:sleep(60000)
      assert.same({ "first", "second", "third" }, state "b".log)
      deploy { exactly_once = true }
      assert.same({ "first", "second", "third" }, state "b".log)
    end)

    it("does not repeat a call whose outcome it has missed, however late it starts", function()
      local _ <close> = begin {}
      cast("pay", 2000)
      set("holds_start", true)
      cluster[1]:run(function() phub.process.kill(phub.get_pid("h", "a"), "kill") end)
      cluster:sleep(2000)
      assert.equal(1, state "b".n)
      deploy { holds_start = true }
      state "b"
      cluster:sleep(60000)
      set("holds_start", false)
      cluster:sleep(60000)
      assert.same({ 1, 1 }, { state "a".n, state "b".n })
    end)

    for _, how in ipairs { "call", "cast" } do
      it("goes on once a " .. how .. " to a module that is gone has been abandoned", function()
        local _ <close> = begin { has_new_module = true }
        cast("use_new_module", how)
        deploy {}
        assert.is_table(abandon())
        assert.equal(0, cluster[1]:run(call, "a", "ask"))
      end)
    end

    it("leaves no receipt behind at the target of a call that was abandoned", function()
      local _ <close> = begin {}
      cast("pay", 60000)
      deploy {}
      assert.is_table(abandon())
      cluster:sleep(120000)
      assert.same({ 0, 1 }, { state "a".n, state "b".n })
      for _, node in ipairs(cluster) do
        assert.is_nil(node:run(function()
          return (require "phub.app.operator.stuck".status(phub.get_pid("h", "b")) or {}).receipts
        end))
      end
    end)

    it("is suspended until phub abandon if the replay fails", function()
      local _ <close> = begin { holds_commit = true }
      cast "work"
      deploy { is_broken = true }
      assert.matches("the code is broken", abandon().suspended.error)
      assert.same({ 0, 0 }, { state "a".n, cluster[1]:run(call, "a", "ask") })
      assert.equal("not_found", select(2, abandon()).code)
    end)

    it("continues on another node while its outbox is stuck", function()
      local _ <close> = begin { is_broken = true }
      cast("send", "first")
      deploy { is_broken = true }
      for _, node in ipairs(cluster) do
        node:run(function() assert(phub.migrate_child("h", "a", phub.node.self(), { timeout = 3000 })) end)
      end
      set("is_broken", false)
      cluster:sleep(60000)
      assert.equal(0, cluster[1]:run(call, "a", "ask"))
      assert.same({ "first" }, state "b".log)
    end)

    it("delivers its outbox before a stop", function()
      local _ <close> = begin { is_broken = true }
      cast("send", "first")
      deploy { is_broken = true }
      cluster[1]:run(function() once.node.stop = phub.stop_child("h", "a", { awaitable = true, timeout = 120000 }) end)
      cluster:sleep(5000)
      set("is_broken", false)
      assert.equal("ok", cluster[1]:run(function() return once.node.stop:await().status end))
      assert.same({ "first" }, state "b".log)
    end)

    it("delivers the outbox of a state that has ended", function()
      local _ <close> = begin { is_broken = true }
      cast "send_and_end"
      deploy { is_broken = true }
      local _, err = cluster[1]:run(call, once.spec("a", { exactly_once = false }), "get")
      assert.equal("no_child", err.code)
      set("is_broken", false)
      cluster:sleep(60000)
      assert.same({ "last" }, state "b".log)
      assert.is_nil((cluster[1]:run(phub.get_pid, "h", "a")))
    end)
  end)
end
