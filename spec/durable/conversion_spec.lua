-- A plain child that is asked for as durable becomes durable with its state, or the request fails.
local folders = require "spec.support.folders"
local phub = require "phub"
local tabs = require "spec.support.tabs"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"

local fixture = assert(loadfile("spec/durable/conversion_fixture.lua", "t", _ENV))()
local PLAIN = fixture.PLAIN
local DURABLE = fixture.DURABLE
local new_cluster = fixture.new_cluster
local call = fixture.call
local fetch = fixture.fetch
local is_durable = fixture.is_durable
local start_plain = fixture.start_plain
local it_keeps_its_state = fixture.it_keeps_its_state

local function crash(id) phub.process.kill(assert(phub.get_pid("h", id)), "kill") end

local function pid_of(id) return tostring(phub.get_pid("h", id)) end

-- Each adds 2.
local USES = {
  call = function() assert(phub.call("h", DURABLE, 2) == 7) end,
  cast = function() assert(phub.cast("h", DURABLE, 2)) end,
  send = function() assert(phub.send("h", DURABLE, 2)) end,
  restart = function() assert(phub.restart_child("h", DURABLE) and phub.call("h", "t", 2)) end,
  start = function()
    assert(select(2, phub.start_child("h", DURABLE)).code == "already_started")
    assert(phub.call("h", "t", 2))
    phub.process.sleep(1000)
  end,
  ["start without check_existing"] = function()
    assert(phub.start_child("h", DURABLE, { check_existing = false }))
    assert(phub.call("h", "t", 2))
    phub.process.sleep(1000)
  end,
  ["cast that cannot wait, and its repetition"] = function()
    local function cast_in_gsub()
      local result
      string.gsub("x", "x", function() result = { phub.cast("h", DURABLE, 2) } end)
      return table.unpack(result, 1, 2)
    end
    assert(select(2, cast_in_gsub()).code == "cannot_wait")
    phub.process.sleep(1000)
    assert(cast_in_gsub())
  end,
  ["cast of the child to itself"] = function()
    assert(phub.call("h", "t", { cast = DURABLE }) and phub.call("h", "t", 1))
    phub.process.sleep(1000)
  end,
}

describe("a plain child that is asked for as durable", function()
  after_each(folders.remove)

  for name, use in pairs(USES) do
    it_keeps_its_state(name, use)
  end

  it("keeps its process, and saves its timers and subscriptions", function()
    local cluster <close> = new_cluster()
    start_plain(cluster, tabs.spec("t", false))
    cluster[1]:run(call, "t", "listen")
    local pid = cluster[2]:run(pid_of, "t")
    assert.equal(5, cluster[2]:run(call, DURABLE, 0))
    assert.equal(pid, cluster[2]:run(pid_of, "t"))
    cluster[1]:kill()
    cluster:sleep(1000)
    assert.equal(5, cluster[2]:run(call, "t", 0))
    cluster:sleep(30000)
    cluster[3]:run(function() assert(phub.topic.publish("tips", true)) end)
    cluster:sleep(1000)
    assert.equal(1105, cluster[2]:run(call, "t", 0))
  end)

  it("converts for an observer", function()
    local cluster <close> = new_cluster { nodes = 4, observer = "4" }
    start_plain(cluster)
    assert.equal(7, cluster[4]:run(call, DURABLE, 2))
    cluster[4]:run(crash, "t")
    cluster:sleep(1000)
    assert.equal(7, cluster[4]:run(call, "t", 0))
  end)

  it("never becomes plain again", function()
    local cluster <close> = new_cluster()
    start_plain(cluster)
    cluster[2]:run(call, DURABLE, 0)
    assert.equal(6, cluster[3]:run(call, PLAIN, 1))
    local err = cluster[3]:run(function() return (select(2, phub.restart_child("h", PLAIN))) end)
    assert.matches("cannot remove `durable`", tostring(err))
    cluster[3]:run(crash, "t")
    assert.equal(6, cluster[3]:run(call, PLAIN, 0))
  end)

  for kind, reason in pairs { whole = "^not_serialisable.*state.callback", prepared = "handover_state.*not now" } do
    it("goes on if its state cannot be saved, and converts once it can: " .. kind, function()
      local cluster <close> = new_cluster()
      start_plain(cluster, tabs.spec("t", nil, kind))
      cluster[1]:run(call, "t", "spoil")
      assert.matches(reason, cluster[2]:run(call, DURABLE, 1))
      for _, send in ipairs { "cast", "send", "restart_child" } do
        assert.matches(reason, cluster[2]:run(function()
          return tostring(select(2, phub[send]("h", DURABLE, send ~= "restart_child" and 1 or nil)))
        end))
      end
      for _ = 1, 2 do
        cluster[2]:run(function() phub.start_child("h", DURABLE) end)
        cluster:sleep(1000)
      end
      assert.equal(1, select(2, cluster:log():gsub("error: hub h: [^\n]*cannot become durable", "")))
      assert.is_false(cluster[2]:run(is_durable, "t"))
      assert.equal(5, cluster[1]:run(call, "t", "clean"))
      assert.equal(6, cluster[2]:run(call, DURABLE, 1))
      cluster[2]:run(crash, "t")
      assert.equal(6, cluster[2]:run(call, "t", 0))
    end)
  end

  for option, reason in pairs { replicas = "^incompatible_strategies", static = "^invalid_child_spec.*child_specs" } do
    it("does not get the message if the hub's configuration keeps it plain: " .. option, function()
      local cluster <close> = new_cluster { [option] = true }
      cluster[1]:run(call, PLAIN, 0)
      assert.matches(reason, cluster[2]:run(call, DURABLE, 1))
      for _, node in ipairs(cluster) do assert.equal(0, node:run(call, "t", 0)) end
    end)
  end

  it("keeps what it has saved by itself", function()
    for _, has_database in ipairs { false, true } do
      local cluster <close> = new_cluster { has_database = has_database }
      start_plain(cluster)
      cluster[1]:run(call, "t", "save")
      assert.matches("^invalid_child_spec.*process.save", cluster[2]:run(call, DURABLE, 1))
      assert.equal("by hand", cluster[2]:run(call, "t", "saved"))
      cluster[2]:run(function()
        assert(phub.send("h", tabs.spec("p", nil, "process"), 1))
        assert(phub.send("h", tabs.spec("p", true, "process"), 1))
        assert(is_durable "p")
      end)
    end
  end)

  it("converts while it backs off, so that a durable spec can correct it", function()
    local cluster <close> = new_cluster()
    start_plain(cluster)
    assert.equal(1, cluster[2]:run(function()
      assert(not phub.restart_child("h", tabs.spec("t", nil, "failing"), { timeout = 3000 }))
      assert(phub.restart_child("h", DURABLE))
      assert(phub.call("h", "t", 1))
      crash "t"
      return call("t", 0)
    end))
  end)

  it("outlasts the plain instance and the later specs of the other side of a partition", function()
    testing.seeds(8, function(seed)
      local cluster <close> = new_cluster { nodes = 5, seed = seed, hands_over = seed % 2 == 0 }
      start_plain(cluster)
      cluster[1]:run(call, tabs.spec("founder", true), 0)
      cluster:sleep(1000)
      cluster:cut({ 1, 2, 3 }, { 4, 5 })
      cluster:sleep(60000)
      assert.equal(7, cluster[2]:run(call, DURABLE, 2))
      for _, kind in ipairs { "whole", "other", "whole" } do
        cluster[4]:run(function() assert(phub.restart_child("h", tabs.spec("t", nil, kind))) end)
      end
      cluster[4]:run(fetch, "t")
      assert.equal(50, cluster[5]:run(call, "t", 50))
      cluster[5]:run(function()
        phub.process.spawn(function()
          while not is_durable "t" do phub.process.sleep(5) end
          _G.first_reply = call(DURABLE, 0)
        end)
      end)
      cluster:heal()
      cluster:cut({ 1, 2, 3 }, { 4 }) -- node 5 learns of the conversion before the plain instance's node does
      cluster:sleep(10000)
      cluster:heal()
      cluster:sleep(60000)
      assert.equal(7, cluster[5]:run(function() return _G.first_reply end))
      for _, node in ipairs(cluster) do
        assert.is_true(node:run(is_durable, "t"))
        assert.equal(7, node:run(call, DURABLE, 0))
      end
      cluster[3]:run(fetch, "t")
      assert.equal(7, cluster[3]:run(call, DURABLE, 0))
    end, SEED)
  end)

  -- A reply is the sum, so a loss shows as a repeated reply, or as a smaller sum in the end.
  it("loses no acknowledged call while callers, moves and a crash race with its conversion", function()
    testing.seeds(20, function(seed)
      local cluster <close> = new_cluster { seed = seed, has_database = seed % 3 == 0, hands_over = true }
      local ids = { "a", "b", "c", "d", "e", "f" }
      for _, id in ipairs(ids) do cluster[1]:run(call, tabs.spec(id), 0) end
      cluster:slow(1, 10)
      local victim = math.random(3)
      for n, node in ipairs(cluster) do
        if n ~= victim then
          node:run(function()
            _G.replies, _G.open = {}, #ids
            for _, id in ipairs(ids) do
              _G.replies[id] = {}
              phub.process.spawn(function()
                phub.process.sleep(math.random(50))
                phub.migrate_child("h", id, phub.node.self())
              end)
              phub.process.spawn(function()
                phub.process.sleep(math.random(100))
                for i = 1, 5 do _G.replies[id][i] = phub.call("h", tabs.spec(id, true), 1, 60000) or false end
                _G.open = _G.open - 1
              end)
            end
          end)
        end
      end
      cluster:sleep(math.random(300))
      cluster[victim]:kill()
      cluster:sleep(100000)
      for _, id in ipairs(ids) do
        local seen, highest = {}, 0
        local function replies() return assert(_G.open == 0) and _G.replies[id] end
        for n, node in ipairs(cluster) do
          for _, sum in ipairs(n ~= victim and node:run(replies) or {}) do
            assert.is_nil(sum and seen[sum] or nil, id)
            seen[sum], highest = true, math.max(highest, sum or 0)
          end
        end
        local survivor = cluster[victim % 3 + 1]
        survivor:run(crash, id)
        assert.is_true(highest > 0 and survivor:run(call, id, 0) >= highest, id)
      end
    end, SEED)
  end)
end)
