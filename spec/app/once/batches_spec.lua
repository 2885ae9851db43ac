-- Batches of casts: rules 19 to 21 of doc/dev/once_protocol.md, and what rules 16 and 17 mean for a batch.
local once = require "spec.support.once"
local rule = require "spec.app.support.rule"(it, assert)
local core = require "phub.core"
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local FAILOVER_MS = 20000

local function callbacks(code)
  function code.send(_, casts)
    for _, cast in ipairs(casts) do once.cast("b", table.unpack(cast)) end
  end
  function code.slowly(state, what, ms)
    process.sleep(ms)
    table.insert(state.log, what)
  end
  function code.held(state, what)
    once.gate "open"
    table.insert(state.log, what)
  end
  function code.picky(state, what)
    once.node.attempts = (once.node.attempts or 0) + 1
    assert(once.node.fixed, "a bug")
    table.insert(state.log, what)
  end
  function code.calls_first(state, what)
    once.call("c", "add", 1)
    code.picky(state, what)
  end
  function code.is_first(state) -- changes nothing, unless it is late
    if state.log[1] then table.insert(state.log, "late") end
  end
  function code.refuses_first(state)
    if not state.log[1] then error(core.error("refused", "not yet")) end
    table.insert(state.log, "late")
  end
  function code.ends(_, reason) return gen_server.stopping(reason) end
end

local function start(options)
  local c = once.placed(callbacks, nil, options)
  c:set_delays { network = 1, sync = 2 }
  return c
end

-- Casts that log the numbers from 1 on, and that log.
local function numbered(count, name, argument)
  local casts, log = {}, {}
  for i = 1, count do casts[i], log[i] = { name or "note", i, argument }, i end
  return casts, log
end

-- The sender's node keeps its envelopes in once.node.
local function record_envelopes(c)
  c[2]:run(function()
    local call = core.hub_call
    function core.hub_call(hub, target, envelope, options)
      table.insert(once.node, envelope)
      return call(hub, target, envelope, options)
    end
  end)
end

describe("a batch of casts", function()
  for storage, options in pairs(once.storages) do
    it("delivers 1,500 casts in a few round trips, and leaves nothing behind, with " .. storage, function()
      local c <close> = start(options)
      local casts = {}
      for i = 1, 1500 do casts[i] = { "add", 1 } end
      c:call("a", "send", casts)
      c:sleep(200)
      assert.equal(1500, c:state "b".n)
      assert.same({ {}, {} }, { c:why "a", (c:why "b") })
    end)
  end

  for limit, node in pairs { [1 << 20] = {}, [200000] = { max_message = 200000 } } do
    it(("has at most %d bytes"):format(limit), function()
      local c <close> = start { node = node }
      c[2]:run(function()
        function once.code.large() once.code.send(nil, (numbered(60, "note", ("x"):rep(1000):rep(30)))) end
      end)
      record_envelopes(c)
      c:call("a", "large")
      c:sleep(500)
      assert.same(select(2, numbered(60)), c:state "b".log)
      local bytes = c[2]:run(function() return #once.node[2].casts end)
      assert.is_true(bytes > limit / 3 and bytes <= limit)
    end)
  end

  it("is not gathered again for each cast if the target takes single casts", function()
    local c <close> = start()
    c[3]:run(function()
      require "phub.app.once.delivery.batches".prepare = function(self, ids, caller)
        once.node.offered = (once.node.offered or 0) + #ids
        require "phub.app.once.delivery.inbox".prepare(self, ids[1], caller)
      end
    end)
    local casts, log = numbered(100)
    c:call("a", "send", casts)
    c:sleep(3000)
    assert.same(log, c:state "b".log)
    assert.is_true(c[3]:run(function() return once.node.offered end) <= 3 * #casts)
  end)

  it("goes on in order for two senders if another message restarts its target", function()
    local c <close> = start()
    c:place { c = 1 }
    for _, sender in ipairs { "a", "c" } do c:call(sender, "send", (numbered(20, "slowly", 20))) end
    c:sleep(100)
    assert.is_nil((c:call("b", "picky")))
    c:sleep(2000)
    local log, seen = c:state "b".log, { [0] = 2 }
    for _, number in ipairs(log) do
      seen[number] = (seen[number] or 0) + 1
      assert.is_true(seen[number] <= seen[number - 1])
    end
    assert.equal(40, #log)
  end)

  it("stops at a cast that fails, which the operator sees and can abandon", function()
    local c <close> = start()
    c:call("a", "send", { { "note", 1 }, { "picky", 2 }, { "note", 3 }, { "picky", 4 }, { "note", 5 } })
    c:sleep(8000)
    local status = c:why "a"
    assert.same({ { 1 }, 4, '["picky",2]' }, { c:state "b".log, status.outbox, status.failing_casts[1].message })
    assert.equal(status.failing_casts[1].attempts, c[3]:run(function() return once.node.attempts end))
    assert(c:abandon "a")
    c:sleep(50)
    assert.same({ 1, 3 }, c:state "b".log)
    c:set("fixed", true, 3)
    c:sleep(2000)
    assert.same({ 1, 3, 4, 5 }, c:state "b".log)
  end)

  for _, cure in ipairs { "fixed", "abandoned" } do
    it("waits for a cast that suspends its target, until that is " .. cure, function()
      local c <close> = start()
      c:call("a", "send", { { "note", 1 }, { "calls_first", 2 }, { "note", 3 } })
      c:sleep(5000)
      assert.equal(2, c:why "a".outbox)
      if cure == "fixed" then c:set("fixed", true, 3) else assert(c:abandon "b") end
      c:sleep(10000)
      assert.same({ cure == "fixed" and { 1, 2, 3 } or { 1, 3 }, 1 }, { c:state "b".log, c:state "c".n })
      assert.equal(cure == "fixed" and 0 or 1, c:logged "drops a cast")
    end)
  end

  for reason, log in pairs { normal = { 2, 3 }, restart = { 1, 2, 3 } } do
    it("goes on after a cast that stops its target with the reason " .. reason, function()
      local c <close> = start()
      c:call("a", "send", { { "note", 1 }, { "ends", reason }, { "note", 2 }, { "note", 3 } })
      c:sleep(5000)
      assert.same(log, c:state "b".log)
    end)
  end

  it("starts no child for the casts without a spec that follow its end", function()
    local c <close> = start()
    c[2]:run(function()
      function once.code.mixed(_, first)
        phub.cast("h", first, { "ends", "normal" })
        for i = 1, 2 do phub.cast("h", "b", { "note", i }) end
      end
    end)
    for round, first in ipairs { "b", once.spec "b" } do
      c:call("a", "mixed", first)
      c:sleep(5000)
      assert.equal(2 * round, c:logged "drops a cast")
      assert.is_nil((c:why "b"))
    end
  end)

  it("sends each cast with the spec as it was, although the callback reuses its table", function()
    local c <close> = start()
    c[2]:run(function()
      function once.code.reuse()
        local spec = once.spec "b"
        for i, id in ipairs { "b", "b", "c", "b" } do
          spec.id = id
          phub.cast("h", spec, { "note", i })
        end
        spec.id = "d"
      end
    end)
    c:call("a", "reuse")
    c:sleep(500)
    assert.same({ { 1, 2, 4 }, { 3 } }, { c:state "b".log, c:state "c".log })
  end)

  it("lets its target move between two casts", function()
    local c <close> = start()
    local casts, log = numbered(100, "slowly", 20)
    c:call("a", "send", casts)
    c:sleep(100)
    assert(c[1]:run(phub.migrate_child, "h", "b", c[1].name))
    assert.is_true(#c:state "b".log < 15)
    c:sleep(5000)
    assert.same(log, c:state "b".log)
  end)

  rule("16: keeps its receipts until the sender has saved the outcomes", {
    ["a release with the answer"] = { "delivery.batches", "  self.batches[batch.ticket] = nil\n",
      "  for _, cast in ipairs(batch.casts) do inbox.release(self, cast[1]) end\n" },
  }, function()
    local c <close> = start()
    local casts, log = numbered(5, "slowly", 20)
    c:call("a", "send", casts)
    c:sleep(50)
    c[2]:kill()
    c:sleep(FAILOVER_MS)
    assert.same(log, c:state "b".log)
    assert.is_nil(c:why "b".receipts)
  end)

  rule("17: runs no cast whose ticket another courier has replaced", {
    ["one ticket for all"] = { "server", " or not inbox.redeem(self, id, batch.ticket)", "" },
  }, function()
    local c <close> = start()
    record_envelopes(c)
    c:call("a", "send", { { "held", 1 }, { "note", 2 } })
    c:sleep(100)
    c[2]:run(function() -- as the sender's next instance, which gets its ticket before the batch goes on
      local function request(envelope) return core.hub_call("h", "b", setmetatable(envelope, core.once_envelope)) end
      local id = once.node[1].batch[2]
      process.spawn(function()
        local ticket = request { op = "prepare", id = id }.ticket
        process.sleep(500)
        request { op = "execute", id = id, ticket = ticket, kind = "cast", sender = { hub = "h", id = "a" },
          body = core.once_pack({ "note", 2 }, "message") }
      end)
    end)
    c:sleep(10)
    c:set("open", true, 3)
    c:sleep(2000)
    assert.same({ 1, 2 }, c:state "b".log)
  end)

  rule("19: keeps a receipt of a cast that changes nothing", {
    ["no receipt"] = { "commit", " or self.running_batch", "" },
    ["a receipt in memory"] = { "delivery.inbox", "  self:put(instances.RECEIPT .. from.call, receipt)",
      "  if not receipt.outcome.unchanged then self:put(instances.RECEIPT .. from.call, receipt) end" },
  }, function()
    local c <close> = start()
    c:call("a", "send", { { "is_first" }, { "note", 1 }, { "held", 2 } })
    c:sleep(100)
    assert.equal(2, c:why "b".receipts)
    c:set("open", true, 1, 2)
    c[3]:kill()
    c:sleep(FAILOVER_MS)
    assert.same({ 1, 2 }, c:state "b".log)
  end)

  rule("20: ends at a cast without a receipt", {
    ["a failure that counts as delivered"] = { "failure", "batches.finish(self, self.running_batch, answer)",
      "self.running_batch.delivered = self.running_batch.delivered + 1 batches.finish(self, self.running_batch)" },
  }, function()
    local c <close> = start()
    c:call("a", "send", { { "refuses_first" }, { "note", 1 }, { "picky", 2 }, { "held", 3 } })
    c:sleep(100)
    c:set("fixed", true, 1, 2)
    c:set("open", true, 1, 2)
    c[3]:kill()
    c:sleep(FAILOVER_MS)
    assert.same({ 1, 2, 3 }, c:state "b".log)
    assert.equal(1, c:logged "has refused")
  end)

  rule("21: lets other messages pass between its casts, and answers within a second", {
    ["all casts in a row"] = { "server", "  batches.advance(self, exit ~= nil)\n",
      "  if batch.casts[batch.delivered + 2] then batch.delivered = batch.delivered + 1 " ..
      "self:rest() return run_next_cast(self, batch) end batches.advance(self, exit ~= nil)\n" },
    ["no deadline"] = { "delivery.batches", " or core.now() >= batch.deadline", "" },
  }, function()
    local c <close> = start()
    local casts, log = numbered(100, "slowly", 100)
    c:call("a", "send", casts)
    c:sleep(50)
    assert.same({ 1 }, c:state "b".log)
    c:sleep(1500)
    assert.equal(90, c:why "a".outbox)
    c:sleep(10000)
    assert.same(log, c:state "b".log)
  end)
end)
