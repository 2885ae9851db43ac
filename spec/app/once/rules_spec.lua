-- The rules of doc/dev/once_protocol.md. Each has a scenario, which has to pass, and to fail when the rule is taken out.
local once = require "spec.support.once"
local rule = require "spec.app.support.rule"(it, assert)
local core = require "phub.app.core"
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local FAILOVER_MS = 20000

-- The callback `transfer` calls b, and then waits for the test.
local function transfers(code)
  function code.transfer(state, ms)
    state.n = state.n - 1
    local reply, err = once.call("b", "add", 1, ms)
    table.insert(state.log, reply or err.code)
    once.gate "commit"
  end
end

local start = once.placed

-- Node 2 crashes, and the others let callbacks pass their gate.
local function fail_over(c)
  c:set("commit", true, 1, 3)
  c[2]:kill()
  c:sleep(FAILOVER_MS)
end

local function error_of(c, id, ...)
  local _, err = c:call(id, ...)
  assert.equal("exit", err and err.code)
  return tostring(type(err.reason[2]) == "table" and err.reason[2].message or err.reason[2])
end

describe("exactly_once", function()
  rule("2: journals a call before it leaves", {
    ["no journal"] = { "replay.journal", "self:or_crash(self.put, self, instances.JOURNAL, self.journal.head)", "" },
    ["no wait for its commit"] = { "delivery.outbox", "if not self:checkpoint() then return UNKNOWN end", "" },
  }, function()
    local c <close> = start(transfers)
    c:cast("a", "transfer")
    c:sleep(500)
    fail_over(c)
    assert.same({ -1, 1 }, { c:state "a".n, c:state "b".n })
  end)

  rule("2: journals earlier replies", {
    ["no outcomes"] =
      { "effects.actions", "entry.outcome = assert(result.outcome)", "do return result.outcome end" },
  }, function()
    local c <close> = start(function(code)
      function code.copy(state)
        state.n = once.call("b", "get").n
        once.call("b", "add", state.n + 1)
        once.gate "commit"
      end
    end)
    c:cast("a", "copy")
    c:sleep(500)
    fail_over(c)
    assert.is_nil(c:why "a".suspended)
    assert.same({ 0, 1 }, { c:state "a".n, c:state "b".n })
  end)

  rule("3: replays before any other message", {
    ["no replay"] = { "server", "if self.journal then return callback.replay(self) end", "" },
  }, function()
    local c <close> = start(function(code)
      function code.init() process.send(process.self(), "from init") end
      function code.report(state)
        once.call("b", "note", #state.log)
        once.gate "commit"
        table.insert(state.log, "report")
      end
    end)
    local before = #c:state "a".log
    c:cast("a", "report")
    c:sleep(500)
    fail_over(c)
    assert.equal(0, c:logged "has broken the invariant")
    assert.is_nil(c:why "a".suspended)
    assert.same({ "report", "from init" }, { table.unpack(c:state "a".log, before + 1) })
    assert.same({ before }, { table.unpack(c:state "b".log, #c:state "b".log) })
  end)

  rule("4: resends a call until its outcome is known", {
    ["errors as outcomes"] = { "delivery.outbox", "if err then return explain(message, err) end",
      "if err then return outbox.answered { error = err } end" },
  }, function()
    local c <close> = start(transfers)
    c:set("commit", true, 1, 2)
    c:cast("a", "transfer", 200000) -- longer than any timeout
    c:sleep(500)
    c[3]:kill()
    c:sleep(FAILOVER_MS + 200000)
    assert.same({ { 1 }, 1 }, { c:state "a".log, c:state "b".n })
  end)

  rule("4: refuses a timeout", {
    ["timeouts"] = { "effects.intercept", 'kind == "call" and value ~= math.huge', "false" },
  }, function()
    local c <close> = start(function(code)
      function code.hurry(_, options) return phub.call("h", "b", { "add", 1 }, options) end
    end)
    assert.matches("leave out the timeout, or use a cast", error_of(c, "a", "hurry", 100))
    assert.matches("leave out the timeout", error_of(c, "a", "hurry", { timeout = 100 }))
    assert.equal(1, c:call("a", "hurry", math.huge))
  end)

  rule("5: saves the outcome with the target's state", {
    ["no receipts"] = { "commit", "message.sender and is_read(self, run, has_changed)", "message.sender" },
    ["receipts in memory"] = { "delivery.inbox", "  self:put(instances.RECEIPT .. from.call, receipt)", "" },
  }, function()
    local c <close> = start(function(code)
      function code.send() once.cast("b", "add", 1, 1000) end
    end)
    c:cast("a", "send")
    c:sleep(500)
    c[2]:pause() -- b commits, and its answer is not read
    c:sleep(1000)
    c[3]:run(function() process.kill(phub.get_pid("h", "b"), "kill") end)
    fail_over(c)
    assert.equal(1, c:state "b".n)
  end)

  rule("5: keeps no receipt of a read", {
    ["a receipt for each"] = { "commit", "message.sender and is_read(self, run, has_changed)", "false" },
  }, function()
    local c <close> = start(function(code)
      function code.read()
        once.call("b", "get")
        once.gate "commit"
      end
    end)
    c:call("b", "add", 1)
    c:cast("a", "read")
    c:sleep(500)
    assert.is_nil(c:why "b".receipts)
  end)

  rule("6: calls only exactly_once children", {
    ["calls by pid"] = { "effects.intercept", "(call, ...)\n  if current() then", "(call, ...)\n  if false then" },
    ["calls to any child"] = { "effects.intercept", "  local self, run = current()\n  if self then return nested_call",
      "  local self, run = current()\n  if self and is_exactly_once(hub_id, target) then return nested_call" },
  }, function()
    local c <close> = start(function(code)
      function code.by_id() return phub.call("h", "other", { "add", 1 }) end
      function code.by_spec() return phub.call("h", once.spec("new", { exactly_once = false }), { "add", 1 }) end
      function code.by_pid() return gen_server.call(phub.get_pid("h", "other"), { "add", 1 }) end
      function code.in_step()
        return gen_server.step("work", function() return phub.call("h", "other", { "add", 1 }) end)
      end
    end, { a = 2 })
    c:place({ other = 3 }, { exactly_once = false })
    for _, name in ipairs { "by_id", "by_spec", "by_pid" } do
      assert.matches("inside gen_server.step", error_of(c, "a", name))
    end
    assert.equal(1, c:call("a", "in_step"))
  end)

  for change, breakage in pairs {
    target = { "replay.entries", " or recorded.child ~= new.child then", " then" },
    message = { "replay.entries", "return recorded.body == new.body or", "return true or" },
    omission = { "replay.journal",
      "if skip_optional(self.journal.entries, run) then", "if false then" },
    caught = { "replay.journal", 'if run.phase == "diverged" then error(run.divergence, 0) end',
      'if run.phase == "diverged" then run.phase, run.consumed = "executing", #recorded(self) end' },
  } do
    rule("7: suspends a replay that differs from the journal: " .. change, { ["no comparison"] = breakage }, function()
      local c <close> = start(function(code)
        function code.pay(state)
          local is_new = once.node.changed
          if change == "caught" then pcall(once.call, "b", "add", is_new and 2 or 1) end
          if change ~= "caught" and not (is_new and change == "omission") then
            once.call(is_new and change == "target" and "c" or "b", "add", is_new and change == "message" and 2 or 1)
          end
          once.gate "commit"
          state.n = -1
        end
      end, { a = 2, b = 3, c = 3 })
      c:cast("a", "pay")
      c:sleep(500)
      c:set("changed", true, 1, 3)
      fail_over(c)
      assert.matches("entry 1 was a call to b with", (c:why "a".suspended or { error = "" }).error)
      c:set("changed", false, 1, 3) -- a rollback of the deploy
      assert.same({ -1, 1, 0 }, { c:state "a".n, c:state "b".n, c:state "c".n })
    end)
  end

  -- phub's `pairs` is written in C (lua/src/app/process/pairs.c), and has Lua's own as its second upvalue.
  rule("8: sorts pairs inside callbacks", {
    ["the table's own order"] =
      { "server", "\nreturn server\n", "\npairs = select(2, debug.getupvalue(pairs, 2))\nreturn server\n" },
  }, function()
    local c <close> = start(function(code)
      function code.each()
        local names = {}
        for i = 1, 20 do names["name" .. i] = true end
        for name in pairs(names) do once.call("b", "note", name) end
        once.gate "commit"
      end
    end)
    c:cast("a", "each")
    c:sleep(2000)
    fail_over(c)
    assert.is_nil(c:why "a".suspended)
    assert.equal(20, #c:state "b".log)
  end)

  rule("8: journals the result of a step, and keeps its key", {
    ["no result"] =
      { "effects.actions", "    entry.outcome = outcome\n    journal.update(self, run, number)", "" },
    ["no key"] = { "effects.actions", 'if not self:checkpoint() then error("the instance has ended", 0) end', "" },
  }, function()
    local c <close> = start(function(code)
      function code.draw(state)
        gen_server.step("work", function(key)
          phub.cast("h", "witness", { "note", key })
          once.gate "drawn"
        end)
        state.n = gen_server.step("work", function() return math.random(1 << 40) end)
        once.call("b", "add", state.n)
        once.gate "commit"
      end
    end)
    local function restart()
      c:sleep(500)
      c[2]:run(function() process.kill(phub.get_pid("h", "a"), "kill") end)
      c:sleep(500)
    end
    c:place({ witness = 1 }, { exactly_once = false })
    c:cast("a", "draw")
    restart()
    c:set("drawn", true, 2)
    restart()
    c:set("commit", true, 2)
    local keys = c:state "witness".log
    assert.same({ keys[1] or "a key", keys[1] }, keys)
    assert.is_nil(c:why "a".suspended)
    assert.equal(c:state "a".n, c:state "b".n)
  end)

  rule("9: suspends a callback that fails after a call, and completes it after a fix", {
    ["no suspension"] = { "failure", "is_abandoned or journal.has_effect(self, refusal ~= nil) or", "" },
  }, function()
    local c <close> = start(function(code)
      function code.pay(state)
        state.n = state.n - 1
        once.call("b", "add", 1)
        assert(once.node.fixed, "a bug")
        return "paid"
      end
    end)
    c[1]:run(function()
      process.spawn(function() once.node.reply = phub.call("h", "a", { "pay" }, { key = "k", timeout = 500000 }) end)
    end)
    c:sleep(100000)
    local suspended = c:why "a".suspended or {}
    assert.same({ 'handle_call with ["pay"]', '1. a call to b with ["add",1]: 1' }, suspended.journal)
    assert.is_true(suspended.attempts > 3 and suspended.attempts < 10)
    assert.equal(1, c:logged "is suspended")
    c:set("fixed", true, 2)
    assert.same({ -1, 1 }, { c:state "a".n, c:state "b".n })
    assert.equal("paid", c[1]:run(function() return once.node.reply end))
  end)

  rule("9: fails only the message if nothing has left its callback", {
    ["no rollback"] =
      { "failure", "return roll_back(self, reason, is_at_once)", "return" },
    ["a delayed restart"] = { "failure", "self.exactly_once and run.by_id ~= false or", "false or" },
  }, function()
    local c <close> = start(function(code)
      function code.spoil(state)
        state.n = 100
        gen_server.timer("spoil", 10)
        once.cast("a", "note", "from b")
        error "a bad request"
      end
      function code.try(state)
        for _ = 1, 10 do table.insert(state.log, select(2, once.call("b", "spoil")).code) end
      end
    end)
    local began = c:now()
    c:call("a", "try")
    assert.is_true(c:now() - began < 1000) -- the first delay of a child that backs off
    c:sleep(1000)
    assert.equal(("exit"):rep(10), table.concat(c:state "a".log))
    assert.is_nil(c:why "b".suspended)
    assert.equal(0, c:state "b".n)
  end)

  rule("10: saves casts with the state, and delivers them in order", {
    ["an outbox in memory"] = { "delivery.outbox",
      "self:put(push_cast(self, message, self.outbox.last + 1).record, message)",
      "push_cast(self, message, self.outbox.last + 1)" },
    ["no order"] = { "delivery.outbox", "  table.sort(numbers)\n", "" },
  }, function()
    local c <close> = start(function(code)
      function code.block() once.gate "commit" end
      function code.send() for i = 1, 30 do once.cast("b", "note", i) end end
    end)
    c:cast("b", "block")
    c:call("a", "send")
    fail_over(c)
    local expected = {}
    for i = 1, 30 do expected[i] = i end
    assert.same(expected, c:state "b".log)
  end)

  rule("10: lets a call wait for earlier casts to its target, and no other cast leave before the commit", {
    ["casts after the call"] = { "effects.actions", "if run.cast_targets then", "if false then" },
    ["casts to others before it"] =
      { "effects.casts", "local queued = run.cast_targets[address]", "local queued = run.casts" },
    ["casts again in a replay"] =
      { "effects.actions", "if not entry.sent or entry.is_early then", "entry.sent = nil if true then" },
  }, function()
    local c <close> = start(function(code)
      function code.send()
        once.cast("b", "note", "cast")
        once.cast("c", "note", "cast")
        once.call("b", "note", "call")
        once.gate "commit"
      end
    end, { a = 2, b = 3, c = 3 })
    c:cast("a", "send")
    c:sleep(500)
    assert.same({}, c:state "c".log)
    fail_over(c)
    assert.same({ { "cast", "call" }, { "cast" } }, { c:state "b".log, c:state "c".log })
  end)

  rule("10: retries a cast whose handler raises, while its target serves others", {
    ["no retry"] = { "failure", 'message.callback == "handle_cast" and for_cast or', "" },
  }, function()
    local c <close> = start(function(code)
      function code.picky(state) table.insert(state.log, (assert(once.node.fixed, "a bug"))) end
      function code.send()
        once.cast("b", "picky")
        once.cast("b", "note", "second")
      end
    end)
    c:call("a", "send")
    c:sleep(60000)
    assert.equal(1, c:call("b", "add", 1))
    c:set("fixed", "first", 3)
    c:sleep(31000)
    assert.same({ "first", "second" }, c:state "b".log)
  end)

  rule("11: holds other sends until the commit", {
    ["sends at once"] = { "effects.intercept",
      "if not run or arguments[at] == nil", "if true or arguments[at] == nil" },
  }, function()
    local c <close> = start(function(code)
      function code.announce()
        local witness = phub.get_pid("h", "witness")
        phub.topic.publish("news", "published")
        process.send(witness, "sent")
        phub.send("h", "witness", "sent by id")
        gen_server.cast(witness, { "note", "cast" })
        phub.cast("h", "witness", { "note", "cast by id" })
        once.call("b", "add", 1)
        once.gate "commit"
      end
      function code.subscribe() phub.topic.subscribe "news" end
    end)
    c:place({ witness = 1 }, { exactly_once = false })
    c:call("witness", "subscribe")
    c:cast("a", "announce")
    c:sleep(500)
    assert.same({}, c:state "witness".log)
    fail_over(c)
    local log = c:state "witness".log
    assert.same({ "topic_missed", "news", 1 }, table.remove(log, 1)) -- at the loss of the node
    assert.equal(5, #log)
  end)

  for name, cycle in pairs { ["a call back"] = { "a" }, two = { "a", "b" }, three = { "a", "b", "c" } } do
    rule("12: refuses one call of a deadlock: " .. name, {
      ["no detection"] = { "effects.actions", "deadlock.check(self, item)", "" },
    }, function()
      local c <close> = start(function(code)
        function code.ask(state, next_id, ...)
          process.sleep(100)
          local reply, err = once.call(next_id, ...)
          table.insert(state.log, err and err.code or "ok")
          return reply
        end
      end, { a = 2, b = 3, c = 1 })
      if #cycle == 1 then c:cast("a", "ask", "b", "ask", "a", "add", 1) end
      for i, id in ipairs(#cycle > 1 and cycle or {}) do c:cast(id, "ask", cycle[i % #cycle + 1], "add", 1) end
      c:sleep(10000)
      assert.is_nil(c:why "a".waits_for)
      local added, results = 0, ""
      for _, id in ipairs { "a", "b", "c" } do
        added, results = added + c:state(id).n, results .. table.concat(c:state(id).log)
      end
      assert.same({ 1, #cycle - 1 }, { select(2, results:gsub("circular_call", "")), added })
    end)
  end

  rule("13: lets a later callback answer a call, also after a crash", {
    ["no record of the reply"] =
      { "delivery.inbox", "  receipt.outcome = outcome\n  inbox.keep(self, from, receipt)", "  do return end" },
  }, function()
    local c <close> = start(function(code)
      function code.ask(state) state.n = once.call("a", "later") end
      function code.later(state)
        state.from = once.node.from
        gen_server.timer("answer", 5000)
        return gen_server.noreply
      end
      function code.answer(state) assert(gen_server.reply(state.from, 42)) end
    end)
    c:cast("b", "ask")
    c:sleep(500)
    fail_over(c)
    assert.is_nil(c:why "b".waits_for)
    assert.equal(42, c:state "b".n)
  end)

  rule("13: refuses a reply from a spawned process", {
    ["such replies"] = { "effects.intercept", "elseif from.exactly_once then", "elseif false then" },
  }, function()
    local c <close> = start(function(code)
      function code.ask() once.call("a", "later") end
      function code.later()
        process.spawn(function(from) once.node.error = select(2, pcall(gen_server.reply, from, 1)) end, once.node.from)
        return gen_server.noreply
      end
    end)
    c:cast("b", "ask")
    c:sleep(500)
    assert.matches("send the result to that child", c[2]:run(function() return tostring(once.node.error) end))
  end)

  rule("14: wants a key from processes that a callback spawns, and from steps", {
    ["no key"] = { "effects.intercept", "if not may_be_repeated() then return end", "do return end" },
  }, function()
    local c <close> = start(function(code)
      local function try(key)
        for _, send in ipairs { once.call, once.cast } do
          table.insert(once.node, tostring(select(2, pcall(send, "b", "add", 100))))
        end
        phub.call("h", "b", { "add", 1 }, { key = key })
      end
      function code.work()
        process.spawn(try, "child")
        process.spawn(function() process.spawn(try, "grandchild") end)
        gen_server.step("work", try)
        once.gate "commit"
      end
    end)
    c:cast("a", "work")
    c:sleep(500)
    local errors = c[2]:run(function() return table.concat(once.node, "\n") end)
    assert.equal(6, select(2, errors:gsub("use call with the option key", "")))
    fail_over(c)
    assert.equal(3, c:state "b".n)
  end)

  for _, how in ipairs { "stopping", "stop_child", "gen_server.stop" } do
    rule("15: drains the outbox of a child that has ended by " .. how, {
      ["an end at once"] = { "ending", "return next(self.queues) ~= nil or ", "return " },
    }, function()
      local c <close> = start(function(code)
        function code.block() once.gate "commit" end
        function code.send()
          once.cast("b", "add", 1)
          return how == "stopping" and gen_server.stopping("normal", true)
        end
      end)
      c:cast("b", "block")
      c:call("a", "send")
      c[1]:run(function()
        if how == "stop_child" then
          once.node.stop = phub.stop_child("h", "a", { awaitable = true, timeout = 60000 })
        elseif how == "gen_server.stop" then
          process.spawn(gen_server.stop, { hub = "h", child = "a" })
        end
      end)
      c:sleep(500)
      assert.equal("no_child", select(2, c:call("a", "get")).code)
      fail_over(c)
      assert.equal(1, c:state "b".n)
      assert.is_nil(c:why "a")
      if how == "stop_child" then assert.equal("ok", c[1]:run(function() return once.node.stop:await().status end)) end
    end)
  end

  rule("15: keeps the receipts of a child that has ended", {
    ["an end at once"] = { "ending", " or next(self.receipts) ~= nil", "" },
  }, function()
    local c <close> = start(function(code)
      function code.close()
        phub.send("h", "witness", "closed")
        return gen_server.stopping("normal", "closed")
      end
      function code.ask(state)
        table.insert(state.log, (once.call("b", "close")))
        once.gate "commit"
      end
    end)
    c:place({ witness = 1 }, { exactly_once = false })
    c:cast("a", "ask")
    c:sleep(500)
    fail_over(c)
    assert.same({ { "closed" }, { "closed" } }, { c:state "a".log, c:state "witness".log })
    assert.is_nil(c:why "b")
  end)

  rule("16: keeps a receipt until its sender has saved the outcome, however long that takes", {
    ["a release before the save"] = { "base.instance", "if result.holder then self.releases[#self.releases + 1] = {",
      "if result.holder then core.server_cast(result.holder, values.envelope { op = 'release', id = id }) _ = {" },
    ["an answer before the save"] = { "delivery.reminders", " or not self:checkpoint()", "" },
    ["expiry by age"] = { "delivery.reminders", "if is_unneeded(receipt.sender, id) then", "if true then" },
  }, function()
    for _, ms in ipairs { 500, 600000 } do
      local c <close> = start(transfers)
      c:cast("a", "transfer")
      c:sleep(ms)
      fail_over(c)
      assert.same({ -1, 1 }, { c:state "a".n, c:state "b".n })
    end
  end)

  rule("16: keeps a receipt whose outcome reaches the sender during another courier's checkpoint", {
    ["a shared list"] = { "base.instance", "local releases = EMPTY", "local releases = self.releases" },
  }, function()
    local c <close> = start(function(code)
      function code.block() once.gate "commit" end
      function code.send()
        once.cast("b", "block")
        once.cast("c", "add", 1, 500)
        phub.cast("h", "c", { "get" }) -- without the spec, so that it joins no batch
      end
    end, { a = 2, b = 3, c = 3 })
    c[2]:run(function() -- the first checkpoint, of b's courier, returns after c has answered
      local checkpoint = core.once_checkpoint
      function core.once_checkpoint(pid)
        core.once_checkpoint = checkpoint
        return checkpoint(pid), process.sleep(1000)
      end
    end)
    c:call("a", "send")
    c:sleep(100)
    c:cast("c", "block") -- so that no later checkpoint commits the removal of the cast
    c:sleep(2000)
    fail_over(c)
    assert.equal(1, c:state "c".n)
  end)

  rule("16: drops a receipt when its sender says so", {
    ["no release"] = { "base.instance", "if result.holder then", "if false then" },
  }, function()
    local c <close> = start(transfers)
    c:set("commit", true, 2)
    c:call("a", "transfer")
    c:sleep(100)
    assert.is_nil(c:why "b".receipts)
  end)

  for _, fate in ipairs { "lives", "has ended" } do
    rule("16: asks about a receipt whose release was lost, if its sender " .. fate, {
      ["no question"] = { "delivery.reminders", "then remind(self, id, receipt, schedule) end", "then end" },
    }, function()
      local c <close> = start(transfers)
      c:set("commit", true, 2)
      c[2]:run(function() core.server_cast = function() end end)
      c:call("a", "transfer")
      if fate == "has ended" then c[1]:run(phub.stop_child, "h", "a") end
      c:sleep(100)
      assert.equal(1, c:why "b".receipts)
      c:sleep(10000)
      assert.is_nil(c:why "b".receipts)
    end)
  end

  for _, target in ipairs { "the same instance", "a later instance", "a later child" } do
    rule("17: ignores a late duplicate that reaches " .. target, {
      ["no ticket"] = { "delivery.inbox", "if not issued or issued.value ~= ticket then return false end", "" },
    }, function()
      local c <close> = start(function(code)
        function code.take(state) -- refused at first, which leaves no receipt
          if state.n > 0 then state.n = state.n - 1 end
        end
        function code.pay()
          once.call("b", "take")
          once.call("b", "add", 1)
        end
      end)
      c[2]:run(function()
        local call = core.hub_call
        function core.hub_call(hub, id, envelope, options)
          table.insert(once.node, function() call(hub, once.spec "b", envelope) end)
          return call(hub, id, envelope, options)
        end
      end)
      c:call("a", "pay")
      c:sleep(5000)
      if target == "a later instance" then c[1]:run(phub.restart_child, "h", "b") end
      if target == "a later child" then
        c[1]:run(function() phub.stop_child("h", "b", { awaitable = true }):await() end)
      end
      c[2]:run(function()
        for i = 1, 4 do once.node[i]() end
        once.node[4]()
      end)
      assert.equal(0, c:logged "has run although it had a receipt")
      assert.equal(target == "a later child" and 0 or 1, c:state "b".n)
    end)
  end

  rule("18: resends a call with a key, which takes effect once", {
    ["no resend"] = { "delivery.caller",
      "if not RESENT[err.code] then return nil, doubt or err end", "do return nil, err end" },
    ["no record"] = { "delivery.inbox", "keys.put_reply(self, key, expires, digest, reply, message.owner)", "" },
  }, function()
    local c <close> = start(nil, { a = 2 })
    c:slow(100, 100)
    c[1]:run(function()
      process.spawn(function() once.node.reply = phub.call("h", "a", { "add", 1 }, { key = "k", timeout = 60000 }) end)
    end)
    c:sleep(250) -- the replica has the state, and the reply has not left
    fail_over(c)
    assert.same({ 1, 1 }, { c[1]:run(function() return once.node.reply end), c:state "a".n })
  end)

  rule("18: refuses a key with another message", {
    ["no comparison"] = { "server", "if not is_same then", "if false then" },
  }, function()
    local c <close> = start(nil, { a = 2 })
    local function add(n) return c[1]:run(phub.call, "h", "a", { "add", n }, { key = "k" }) end
    assert.same({ 1, 1 }, { add(1), (add(1)) })
    assert.equal("key_reused", (select(2, add(2)) or {}).code)
  end)

  rule("18: keeps a key for 24 hours, also if the wall clock jumps", {
    ["a shorter life"] = { "delivery.keys", "24 * HOUR", "22 * HOUR" },
    ["the wall clock"] = { "delivery.keys", "local now = proven_time(self)",
      "clock.now, clock.ends = clock.ends, clock.ends + clock.period local now = proven_time(self)" },
    ["no expiry"] = { "delivery.sweeps", "self:put(instances.KEY .. key, nil)", "" },
  }, function()
    local HOUR = 3600000
    local c <close> = start(function(code) -- as after a restart on a node whose clock is ahead
      function code.jump() gen_server.timer(core.once_timer, 0) end
    end, { a = 1 }, { nodes = 1, node = { heartbeat_interval = HOUR, heartbeat_timeout = 4 * HOUR } })
    local function add() return c[1]:run(phub.call, "h", "a", { "add", 1 }, { key = "k" }) end
    add()
    for _ = 1, 30 do c:call("a", "jump") end
    c:sleep(24 * HOUR)
    assert.equal(1, add())
    c:sleep(2 * HOUR)
    assert.is_nil(c:why "a".keys)
    assert.equal(2, add())
  end)
end)
