-- The option `history`, and cluster:history.
--
-- PHUB_SPEC_SEEDS=n: the number of runs with faults for each storage, from PHUB_SPEC_SEED on.
-- quick: the history of an actor
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local phub = require "phub"
local size = require "spec.support.size"
local testing = require "phub.testing"

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or size(1, 2)
local FIRST = require "spec.support.seed"
local APP, HOUR = "spec/app/support/observed.lua", 3600000

local function call(node, id, method, ...)
  return node:run(function(...)
    local target = actor(id:match "^%a+")(id:match ":(.*)")
    return target[method](target, ...)
  end, ...)
end

local function column(entries, field)
  local values = {}
  for i, entry in ipairs(entries) do values[i] = entry[field] end
  return values
end

describe("the history of an actor", function()
  it("has each change with its sender, and nothing else", function()
    local cluster <close> = testing.cluster { nodes = 3, actors = APP, rehearse = true, time = 1e12 }
    local node = cluster[1]
    node:request { path = "/account/a/add", json = { amount = 1 }, user = "ann" }
    node:request { path = "/account/a/add", json = { amount = 2 }, backend = true }
    node:request { path = "/hooks/a", body = "3" }
    call(node, "shop:s", "bill", "a", 4)
    for _, method in ipairs { "get", "refuse", "insist", "fail" } do call(node, "account:a", method) end
    call(node, "account:a", "add", 0)
    call(node, "account:a", "later", 10, 5)
    cluster:sleep(100)
    call(node, "account:a", "collect", 6)
    cluster:sleep(5000) -- the actor falls asleep
    call(node, "account:a", "note", "a secret")
    cluster:sleep(5000)
    local entries = cluster:history "account:a"
    assert.same({ "user ann", "backend", "route POST /hooks/{name}", "actor shop:s", "timer", "task fetch of account:a",
      "program" }, column(entries, "sender"))
    assert.is_true(entries[6].time >= 1e12 and entries[6].time < entries[7].time)
    assert.same({ number = 6, time = entries[6].time, method = "add", sender = entries[6].sender, outcome = "ok",
      changes = { balance = { old = 15, new = 21 } } }, entries[6])
    assert.same({ number = 7, time = entries[7].time, method = "note", sender = "program", outcome = "ok", changes = {},
      rows = { notes = 1 } }, entries[7])
  end)

  it("shortens values, and compares tables by their contents", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    local function set(field, value)
      call(cluster[1], "account:a", "set", field, value)
      return table.remove(cluster:history "account:a")
    end
    assert.same({ tags = { new = { "a", b = 1 } } }, set("tags", { "a", b = 1 }).changes)
    assert.equal(1, set("tags", { "a", b = 1 }).number)
    assert.same({ tags = { old = { "a", b = 1 }, new = false } }, set("tags", false).changes)
    assert.same({ tags = { old = false } }, set("tags", nil).changes)
    call(cluster[1], "account:a", "fail")
    assert.same({ balance = { old = 0, new = 1 } }, set("balance", 1).changes)
    assert.equal(set("x", 0 / 0).number, set("x", 0 / 0).number)
    assert.same({ ["[7]"] = { new = ("é"):rep(50) .. "...", new_cut = "end" } }, set(7, ("é"):rep(1000)).changes)
    assert.same({ new = '["' .. ("x"):rep(98) .. "...", new_cut = "table" },
      set("list", { ("x"):rep(1000) }).changes.list)
    assert.same({ new = "...whole..." }, set("dots", "...whole...").changes.dots)
  end)

  it("tells integers from floats, and the two zeros apart, also inside a large table", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    local texts, long = {}, ("x"):rep(200)
    for _, value in ipairs { 3, 3.0, 0.0, -0.0, { long, 3 }, { long, 3.0 } } do
      call(cluster[1], "account:a", "set", "x", value)
    end
    for i, entry in ipairs(cluster:history "account:a") do texts[i] = tostring(entry.changes.x.new) end
    assert.same({ "3", "3.0", "0.0", "-0.0" }, { table.unpack(texts, 1, 4) })
    assert.equal("{..., [2] = 3.0}", texts[6])
  end)

  it("shows where a large value has changed", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    local function change(old, new)
      call(cluster[1], "account:a", "set", "x", old)
      call(cluster[1], "account:a", "set", "x", new)
      local found = table.remove(cluster:history "account:a").changes.x
      return { found.old, found.new }
    end
    local long, kept = ("é"):rep(100), "..." .. ("é"):rep(10)
    assert.same({ kept .. "é1", kept .. "è2" }, change(long .. "é1", long .. "è2"))
    assert.same({ kept, kept .. "!" }, change(long, long .. "!"))
    assert.same({ "a" .. ("é"):rep(49) .. "...", "b" }, change("a" .. long, "b"))
    assert.same({ "{..., [3] = nil}", '{..., [3] = "c"}' }, change({ long, 0 / 0 }, { long, 0 / 0, "c" }))
    assert.same({ '{..., ann["a b"] = 1}', '{..., ann["a b"] = nil}' },
      change({ long, ann = { ["a b"] = 1, c = {} } }, { long, ann = { c = {} } }))
    assert.same({ ('{..., text = ..."%s"}'):format(kept:sub(4)), ('{..., text = ..."%s!"}'):format(kept:sub(4)) },
      change({ text = long }, { text = long .. "!" }))
    local numbers = {}
    for i = 1, 1000 do numbers[i] = i end
    assert.matches("^{%.%.%., %[1%] = 2, %[2%] = 3, .*%.%.%.$", change(numbers, { table.unpack(numbers, 2) })[2])
  end)

  it("takes values that are nested as deeply as a state or a message allows", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    cluster[1]:run(function()
      local function nested(depth) return depth == 1 and {} or { nested(depth - 1) } end
      actor "account".nest = function(self, depth, reason_depth)
        self.nested = nested(depth)
        return nil, reason_depth and nested(reason_depth)
      end
      _G.assert(select(2, actor "account" "a":nest(63)) == nil)
      actor "account"("a", { cast = true }):nest(1, 64)
    end)
    cluster:sleep(1000)
    local entries = cluster:history "account:a"
    assert.same({ "ok", "refused" }, column(entries, "outcome"))
    assert.same({ "string", "string" }, { type(entries[1].changes.nested.new), type(entries[2].reason) })
  end)

  it("takes no room from rows, and goes on when they are full", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    cluster[1]:run(function() require "phub.app.rows.format".MAX_ROWS = 3 end)
    for _ = 1, 3 do assert.is_true(call(cluster[1], "account:a", "note", "text")) end
    assert.equal("too_large", select(2, call(cluster[1], "account:a", "note", "text")).reason)
    assert.equal(1, call(cluster[1], "account:a", "add", 1))
    assert.same({ "note", "note", "note", "add" }, column(cluster:history "account:a", "method"))
  end)

  it("keeps the last entries, follows a change of the option, and ends with the actor", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    local function add(keep, count)
      cluster[1]:run(function() require "phub.app.actor.base.registry".get "account".history = keep end)
      cluster:sleep(5000) -- as after a deploy, the actor has a new instance
      for _ = 1, count do call(cluster[1], "account:a", "add", 1) end
      return column(cluster:history "account:a", "number")
    end
    assert.same({ 3, 4, 5 }, add(3, 5))
    for last = 6, 9 do assert.same({ last - 2, last - 1, last }, add(3, 1)) end
    assert.same({ 7, 8, 9, 10, 11 }, add(5, 2))
    assert.same({ 9, 10, 11, 12, 13 }, add(5, 2))
    assert.same({ 13, 14 }, add(2, 1))
    assert.same({ 14, 15 }, add(2, 1))
    call(cluster[1], "account:a", "close")
    assert.error_matches(function() cluster:history "account:a" end, "there is no actor account:a")
    assert.same({ 1 }, add(2, 1))
  end)

  it("is readable while the actor is suspended, and has only what is committed", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    call(cluster[1], "account:a", "add", 1)
    call(cluster[1], "account:a", "hang")
    assert.same({ "add" }, column(cluster:history "account:a", "method"))
  end)

  it("has a refusal that changes something, at most 32 fields, and not what a migration changes", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = function()
      local Map = actor("map", { state = { size = 0 }, history = 5, sleep_after = 1000 })
      function Map:fill(count)
        for i = 1, count do self[i] = true end
        self.size = count
        return nil, count > 1 and "too_many" or nil
      end
      actor.start()
    end }
    call(cluster[1], "map:m", "fill", 1)
    call(cluster[1], "map:m", "fill", 100)
    local entry = cluster:history "map:m"[2]
    assert.same({ "refused", "too_many", 68, { old = 1, new = 100 } },
      { entry.outcome, entry.reason, entry.omitted, entry.changes.size })
    cluster[1]:run(function()
      local def = require "phub.app.actor.base.registry".get "map"
      def.state_version, def.migrate_state = 2, function(saved) saved.is_migrated = true end
      local module = require "phub.app.actor.server".module(def)
      require "phub.actor.types".map = function() return phub.gen_server.start_link(module) end
    end)
    cluster:sleep(5000)
    call(cluster[1], "map:m", "fill", 0)
    assert.same({ size = { old = 100, new = 0 } }, cluster:history "map:m"[3].changes)
  end)

  describe("whose type has lost the option", function()
    after_each(gateway.finish)

    local function program(option)
      local path = folders.new() .. "/app.lua"
      folders.write(path, ([[
        local actor = require "phub.actor"
        local User = actor("user", { rows = { notes = {} }, %s })
        function User:set(address)
          self.address = address
          actor.rows "notes":append(address)
        end
        function User:get() return self.address .. " " .. actor.rows "notes":count() end
      ]]):format(option))
      return path
    end

    it("is hidden, survives a rollback, and is deleted by history = 0", function()
      local kept = program "history = 10"
      local cluster <close> = testing.cluster { nodes = 1, actors = kept, rehearse = true }
      for i = 1, 3 do call(cluster[1], "user:ann", "set", i) end
      for _, case in ipairs { { "", { 1, 2, 3 } }, { "history = 0", {} } } do
        cluster:deploy(program(case[1]))
        call(cluster[1], "user:ann", "set", "new")
        assert.error_matches(function() cluster:history "user:ann" end, "keeps no history")
        cluster:deploy(kept)
        assert.same(case[2], column(cluster:history "user:ann", "number"))
      end
      assert.equal("new 5", call(cluster[1], "user:ann", "get"))
    end)

    it("is deleted by phub state migrate", function()
      local storage, node = folders.new() .. "/data", nil
      local function run(...)
        local process = gateway.phub({ ... }, { env = { PHUB_NODE = node.name } })
        assert.same({ code = 0 }, process:wait(gateway.MS), process.errors)
        return process.out
      end
      local function deploy(option)
        if node then
          node.process:signal "term"
          node.process:wait(gateway.MS)
        end
        node = gateway.serve(program(option), { args = { "--storage", storage } })
        run("ready", "--wait", "60")
      end
      deploy "history = 10"
      for _, address in ipairs { "Old Street", "New Street" } do run("call", "user:ann", "set", address) end
      assert.not_matches("cleared", run("state", "migrate", "user"))
      assert.matches("Old Street", run("history", "user:ann"))
      deploy ""
      run("call", "user:bob", "set", "Side Street")
      assert.matches("cleared 1;", run("state", "migrate", "user"))
      deploy "history = 10"
      assert.not_matches("Street", run("history", "user:ann"))
      assert.equal("New Street 2\n", run("call", "user:ann", "get"))
    end)
  end)

  it("explains mistakes", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    assert.error_matches(function() cluster:history "shop:s" end, "actor type shop keeps no history")
    assert.error_matches(function() cluster:history "acount:a" end, "acount:a is not TYPE:NAME")
    assert.error_matches(function() cluster:history() end, "string expected")
    assert.error_matches(function() cluster[1]:run(function() actor("x", { history = -1 }) end) end, "history.*10000")
  end)
end)

-- Each sender adds its own amount, until the faults are over.
local function start_senders()
  local SENDERS = {
    [1] = function(key) return actor "account"("a", { key = key, timeout = HOUR, caller = "ann" }):add(1) end,
    [1000] = function(key) return actor "shop"("s", { key = key, timeout = HOUR }):bill("a", 1000) end,
    [1000000] = function(key) return actor "account"("a", { key = key, timeout = HOUR }):later(50, 1000000) end,
  }
  _G.sent = { running = 0, sum = 0 }
  for amount, send in pairs(SENDERS) do
    _G.sent.running = _G.sent.running + 1
    phub.process.spawn(function()
      for round = 1, 300 do
        _G.assert(send(amount .. "/" .. round))
        _G.sent.sum = _G.sent.sum + amount
        while amount == 1000000 and (actor "account" "a":get() or 0) // amount < round do phub.process.sleep(100) end
        if _G.sent.must_stop then break end
        phub.process.sleep(math.random(600))
      end
      _G.sent.running = _G.sent.running - 1
    end)
  end
end

local function stop_senders()
  _G.sent.must_stop = true
  while _G.sent.running > 0 do phub.process.sleep(100) end
  return _G.sent.sum
end

describe("through crashes, a history", function()
  for name, storage in pairs { directories = false, PostgreSQL = "postgresql://simulated" } do
    it("names each change of a balance once, in order, with its sender, with " .. name, function()
      for seed = FIRST, FIRST + SEEDS - 1 do
        local cluster <close> = testing.cluster { nodes = 4, seed = seed, timeout = 600000,
          node = { heartbeat_timeout = 2000 }, actors = { APP, storage = storage or nil } }
        cluster[4]:run(function() _G.assert(phub.drain "actors") end)
        cluster[4]:run(start_senders)
        cluster:faults { n = 12, kinds = { "kill", "kill", "stop", "pause" }, nodes = { 1, 2, 3 } }
        local sum, balance = cluster[4]:run(stop_senders), 0
        for number, entry in ipairs(cluster:history "account:a") do
          local amount = ({ ["user ann"] = 1, ["actor shop:s"] = 1000, timer = 1000000 })[entry.sender]
          assert.same({ number, { old = balance, new = balance + amount } }, { entry.number, entry.changes.balance })
          balance = balance + amount
        end
        assert.equal(sum, balance)
      end
    end)
  end
end)
