-- Idempotency keys, mostly on durable children without exactly_once.
-- quick: idempotency keys
local once = require "spec.support.once"
local core = require "phub.app.core"
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local HOUR = 3600000
local QUIET = { nodes = 1, node = { heartbeat_interval = HOUR, heartbeat_timeout = 4 * HOUR } }

local function start(code, options, fields)
  local c = once.cluster(code, options)
  fields = fields or {}
  fields.exactly_once = fields.exactly_once or false
  c:place({ a = math.min(2, #c) }, fields)
  return c
end

local function keyed(c, key, ...)
  return c[1]:run(phub.call, "h", "a", { ... }, { key = key, timeout = 60000 })
end

local function code_of(_, err) return err and err.code end

describe("a call with a key", function()
  it("takes effect once, through kills of the child and of its node, without a quorum strategy too", function()
    local c <close> = start(nil, { hub = function(config) config.partition_tolerance_strategy = nil end })
    assert.same({ 1, 1, 2 }, { keyed(c, "k", "add", 1), keyed(c, "k", "add", 1), (keyed(c, "other", "add", 1)) })
    c:call("a", "add", 10)
    c[2]:run(function() process.kill(phub.get_pid("h", "a"), "kill") end)
    assert.equal(1, keyed(c, "k", "add", 1))
    c[2]:kill()
    assert.same({ 1, 2, 12 }, { keyed(c, "k", "add", 1), keyed(c, "other", "add", 1), c:state "a".n })
  end)

  for _, is_once in ipairs { false, true } do
    it("keeps its key in a move with handover" .. (is_once and ", with exactly_once" or ""), function()
      local c <close> = start(nil, { hub = function(config)
        config.migration_strategy = phub.strategy.migration.hot_swap { handover = true }
      end }, { exactly_once = is_once })
      c:slow(1, 20)
      c[1]:run(function()
        for i = 1, 200 do
          process.spawn(function()
            process.sleep(5 * i)
            for _ = 1, 3 do assert(phub.call("h", "a", { "add", 1 }, { key = "k" .. i, timeout = 60000 })) end
          end)
        end
      end)
      for _, to in ipairs { 3, 1, 2 } do assert(c[1]:run(phub.migrate_child, "h", "a", c[to].name)) end
      c:sleep(5000)
      assert.equal(200, c:state "a".n)
    end)
  end

  it("gets the first outcome again, also nil, a refusal or an error", function()
    local c <close> = start(function(code)
      function code.take(state) return state.n > 0 or nil end
      function code.fail(state)
        state.n = 100
        assert(once.node.fixed, "a bug")
      end
    end)
    assert.same({}, { keyed(c, "take", "take") })
    assert.equal("exit", code_of(keyed(c, "fail", "fail")))
    c:set("fixed", true, 2)
    assert.equal(1, c:call("a", "add", 1))
    assert.same({}, { keyed(c, "take", "take") })
    assert.matches("a bug", select(2, keyed(c, "fail", "fail")).reason[2])
    assert.equal(1, c:state "a".n)
  end)

  it("keeps the state if its reply cannot be sent, as any call does", function()
    local c <close> = start(function(code) function code.bad(state) state.n = state.n + 1 return print end end)
    for _ = 1, 2 do assert.equal("not_serialisable", code_of(keyed(c, "k", "bad"))) end
    assert.equal(1, c:state "a".n)
  end)

  it("leaves no timer that an operator sees", function()
    local c <close> = start()
    keyed(c, "k", "add", 1)
    assert.same({}, c[2]:run(function() return core.state_unpack(core.state_read("h", "a", 1000)).timers end))
  end)

  it("recognises a message whatever the order of its fields, also inside an error", function()
    local c <close> = start()
    local function send(from)
      return c[from]:run(function()
        local fields = {}
        for i = 1, 20 do fields["field" .. i] = i end
        return phub.call("h", "a", { "note", { fields, require "phub.internal.error".new("x", "y", fields) } },
          { key = "k" })
      end)
    end
    assert.same({ true, true, true }, { send(1), send(2), (send(3)) })
    assert.equal(1, #c:state "a".log)
  end)

  for _, who in ipairs { "a later callback", "another process" } do
    it("can be answered by " .. who, function()
      local c <close> = start(function(code)
        function code.later(state)
          state.n, state.from = state.n + 1, once.node.from
          gen_server.timer("answer", 1000)
          return gen_server.noreply
        end
        function code.answer(state)
          if who == "a later callback" then return gen_server.reply(state.from, "late") end
          process.spawn(gen_server.reply, state.from, "late")
        end
      end)
      assert.equal("timeout", code_of(c[1]:run(phub.call, "h", "a", { "later" }, { key = "k", timeout = 100 })))
      assert.equal("late", keyed(c, "k", "later"))
      assert.equal("timeout", code_of(c[1]:run(phub.call, "h", "a", { "later" }, { key = "lost", timeout = 100 })))
      c[2]:kill()
      assert.equal("late", keyed(c, "k", "later"))
      assert.matches("has ended before the reply", select(2, keyed(c, "lost", "later")).message)
      assert.equal(2, c:state "a".n)
    end)
  end

  it("is not resent to a new child if the callback may have ended the old one", function()
    local c <close> = start(function(code)
      function code.close()
        phub.send("h", "witness", "closed")
        return gen_server.stopping("normal", true)
      end
    end)
    c:place({ witness = 1 }, { exactly_once = false })
    local err = c[1]:run(function()
      local call = core.hub_call -- the first reply is lost
      local function lossy(...)
        call(...)
        lossy = call
        return nil, core.error("noconnection", "lost")
      end
      local spec, options = once.spec("a", { exactly_once = false }), { key = "k" }
      local function send(...) return lossy(...) end
      return select(2, require "phub.app.once.delivery.caller".call(send, "h", spec, { "close" }, options))
    end)
    assert.same({ "noconnection", { "closed" } }, { err and err.code, c:state "witness".log })
  end)

  it("starts its child from a spec, also through gen_server.call", function()
    local c <close> = once.cluster()
    local function add()
      return gen_server.call({ hub = "h", child = once.spec("a", { exactly_once = false }) }, { "add", 1 },
        { key = "k" })
    end
    assert.same({ 1, 1 }, { c[1]:run(add), (c[2]:run(add)) })
  end)

  it("is refused with an explanation where it cannot work", function()
    local c <close> = start()
    c:place({ plain = 2 }, { exactly_once = false, durable = false })
    local function refusal(send, id, options)
      local _, err = c[1]:run(send, "h", id, { "add", 1 }, options)
      assert.equal("invalid_option", err.code)
      return err.message
    end
    local plain_spec = once.spec("plain", { exactly_once = false, durable = false })
    assert.matches("add durable = true", refusal(phub.call, "plain", { key = "k" }))
    assert.matches("add durable = true", refusal(phub.call, plain_spec, { key = "k" }))
    assert.matches("use call", refusal(phub.cast, "a", { key = "k" }))
    for _, key in ipairs { "", 17, false, ("k"):rep(256) } do
      assert.matches("1 to 255 bytes", refusal(phub.call, "a", { key = key }))
    end
    assert.matches("timeout", refusal(phub.call, "a", { key = "k", timeout = "soon" }))
    assert.matches("colour", refusal(phub.call, "a", { key = "k", colour = 1 }))
    assert.equal("no_child", code_of(c[1]:run(phub.call, "h", "nobody", 1, { key = "k" })))
    assert.equal("not_serialisable", c[1]:run(function() return code_of(phub.call("h", "a", print, { key = "k" })) end))
    assert.same({ 0, 0 }, { c:state "a".n, c:state "plain".n })
  end)

  for _, sleeps in ipairs { false, true } do
    it("lasts 24 hours and then expires" .. (sleeps and ", while its child sleeps" or ""), function()
      local c <close> = start(nil, QUIET, { sleep_after = sleeps and 1000 })
      c:call("a", "get")
      keyed(c, "first", "add", 1)
      c:sleep(7.9 * HOUR)
      keyed(c, "k", "add", 1)
      c:sleep(24 * HOUR)
      assert.equal(sleeps, c[1]:run(phub.get_pid, "h", "a") == nil)
      assert.equal(2, keyed(c, "k", "add", 1))
      c:sleep(sleeps and 17 * HOUR or 2 * HOUR)
      assert.same({ 3, {} }, { keyed(c, "k", "add", 1), c:state "a".log })
    end)
  end

  for name, case in pairs {
    ["its spec"] = { spec = { key_lifetime = 600000 } },
    ["its call, rather than its spec"] = { spec = { key_lifetime = 5000 }, call = { key_lifetime = 600000 } },
    ["its call, while its child sleeps"] = { spec = { sleep_after = 1000 }, call = { key_lifetime = 600000 } },
    ["its timeout, if that is longer"] = { call = { key_lifetime = 1000, timeout = 600000 } },
  } do
    it("has the lifetime of " .. name, function()
      local c <close> = start(nil, QUIET, case.spec)
      local options, long = case.call or {}, { key = "long", key_lifetime = 48 * HOUR }
      local function add(with) return (c[1]:run(phub.call, "h", "a", { "add", 1 }, with)) end
      options.key = "k"
      assert.same({ 1, 2 }, { add(long), add(options) })
      c:sleep(599000)
      assert.equal(2, add(options))
      c:sleep(402000)
      assert.same({ 1, 1 }, { add(long), c:why "a".keys })
      assert.equal(3, add(options))
    end)
  end

  it("refuses a lifetime that is none, or that has no key", function()
    local c <close> = start()
    for _, lifetime in ipairs { 0, -1, 0 / 0, "1000", true } do
      local _, err = c[1]:run(phub.call, "h", "a", { "get" }, { key = "k", key_lifetime = lifetime })
      assert.same({ "invalid_option", "key_lifetime" }, { err.code, err.key })
      _, err = c[1]:run(phub.start_child, "h", once.spec("new", { key_lifetime = lifetime }))
      assert.same({ "invalid_child_spec", "key_lifetime" }, { err.code, err.key })
    end
    assert.matches("with the option key", select(2, c[1]:run(phub.call, "h", "a", 1, { key_lifetime = 5 })).message)
    local plain = once.spec("new", { key_lifetime = 5, durable = false, exactly_once = false })
    assert.matches("needs durable", select(2, c[1]:run(phub.start_child, "h", plain)).message)
    assert(c[1]:run(phub.call, "h", "a", { "get" }, { key = "k", key_lifetime = math.huge, timeout = math.huge }))
  end)

  for name, disturb in pairs {
    errors = function(c) c:call("a", "add", "no number") end,
    kills = function(c) c:crash "a" end,
    moves = function(c, round) assert(c[1]:run(phub.migrate_child, "h", "a", c[round % 3 + 1].name)) end,
  } do
    it("expires on time in spite of frequent " .. name, function()
      local c <close> = start(nil, nil, { exactly_once = true, key_lifetime = 240000 })
      local began = c:now()
      for round = 1, 50 do
        if keyed(c, "k", "add", 1) == 2 then break end
        disturb(c, round)
        c:sleep(7000)
      end
      assert.near(255000, c:now() - began, 15000)
    end)
  end

  for _, is_once in ipairs { false, true } do
    it("lasts while a repetition waits in the mailbox" .. (is_once and ", with exactly_once" or ""), function()
      local c <close> = start(nil, QUIET, { exactly_once = is_once, key_lifetime = 60000 })
      assert.equal(1, keyed(c, "k", "add", 1))
      for _ = 1, 40 do c:cast("a", "add", 0, 2500) end
      c:sleep(55000)
      assert.equal(1, keyed(c, "k", "add", 1))
      c:sleep(70000)
      assert.equal(2, keyed(c, "k", "add", 1))
    end)
  end

  it("leaves no record when many keys expire together, and costs Lua no memory until then", function()
    local c <close> = start(nil, QUIET, { key_lifetime = 600000 })
    local bytes = c[1]:run(function()
      local function used() return collectgarbage() and collectgarbage "count" * 1024 end
      phub.call("h", "a", { "get" }, { key = "first" })
      local before = used()
      for i = 1, 6000 do assert(phub.call("h", "a", { "add", 1 }, { key = "k" .. i })) end
      return (used() - before) / 6000
    end)
    assert.is_true(bytes < 20, bytes)
    assert.equal(6001, c:why "a".keys)
    c:sleep(700000)
    assert.is_nil(c:why "a".keys)
  end)

  it("is read as 0.2.0 has written it, and in the present form", function()
    local c <close> = start(nil, QUIET, { key_lifetime = 60000 })
    c[1]:run(function()
      local put = core.once_record
      function core.once_record(pid, name, value)
        if name == "kold" and value then
          value = { expires = value[1], digest = value[2], outcome = { reply = value[3] } }
        end
        put(pid, name, value)
      end
    end)
    local function record(key)
      keyed(c, key, "add", 1)
      return c[1]:run(function() return core.once_saved_record(phub.get_pid("h", "a"), "k" .. key) end)
    end
    assert.same({ { reply = "\1" }, "\2" }, { record "old".outcome, record "new"[3] })
    c:sleep(30000)
    assert.same({ 1, 2 }, { keyed(c, "old", "add", 1), (keyed(c, "new", "add", 1)) })
    c:sleep(40000)
    assert.is_nil(c:why "a".keys)
  end)

  it("keeps an exactly_once child that has ended for as long as the key lasts", function()
    local c <close> = start(function(code)
      function code.close() return gen_server.stopping("normal", "closed") end
    end, QUIET, { exactly_once = true, sleep_after = 1000 })
    assert.equal("closed", keyed(c, "k", "close"))
    c:sleep(24 * HOUR)
    assert.same({ "closed", "no_child" }, { keyed(c, "k", "close"), code_of(keyed(c, "other", "get")) })
    c:sleep(17 * HOUR)
    assert.is_nil(c:why "a")
  end)
end)
