-- The idempotency keys that routes send for different users.
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local APP = [[
  local phub = require "phub"
  local actor, gateway = phub.actor, phub.gateway
  local Tickets = actor("tickets", { state = { last = 0 }, public = { take = "" }, allow = function() return true end })
  function Tickets:take(how)
    if how == "slowly" then phub.process.sleep(3000) end
    if how == "in vain" then error "sold out" end
    self.last = self.last + 1
    return self.last
  end

  local function reply(result, err) return { json = result or err.code } end
  local function key_of(request) return request.query.key or "take:" .. request.headers["idempotency-key"] end
  gateway.route("POST /take", function(request)
    if request.query.link then assert(gateway.verify(request.query.link)) end
    return reply(Tickets("a", { key = key_of(request), timeout = 9000 }):take(request.query.how))
  end)
  gateway.route("POST /take/all", function(request)
    local results, errors = actor.all { { Tickets("a", { key = key_of(request) }), "take" } }
    return reply(results[1], errors and errors[1])
  end)
  local function take(key) return Tickets("a", { key = key }):take() end
  gateway.route("POST /take/async", function(request)
    return reply(phub.future.async(take, key_of(request)):await())
  end)
  gateway.route("POST /take/spawned", function(request)
    local done = phub.future.new()
    phub.process.spawn_link(function()
      phub.process.spawn(function() done:resolve(reply(take(key_of(request)))) end)
    end)
    return done:await()
  end)
  local opened, late = phub.future.new(), {}
  gateway.route("POST /take/later", function(request)
    local done = phub.future.new()
    table.insert(late, done)
    opened:on_done(function() done:resolve(reply(take(key_of(request))).json) end)
    return { json = true }
  end)
  gateway.route("POST /take/unawaited", function(request)
    local done = phub.future.new()
    table.insert(late, done)
    phub.future.async(function() return opened:await() and done:resolve(reply(take(key_of(request))).json) end)
    return { json = true }
  end)
  gateway.route("POST /open", function()
    opened:resolve(true)
    return { json = phub.future.all(late) }
  end)
  gateway.route("POST /link", function(request)
    return { json = gateway.token { sub = request.user.sub, exp = os.time() + 600 } }
  end) ]]

describe("a route's idempotency key", function()
  local cluster

  local function take(sender, key, path, node)
    local request = { method = "POST", path = path or "/take", headers = { ["Idempotency-Key"] = key } }
    if sender == "backend" then request.backend = true elseif sender ~= "stranger" then request.user = sender end
    return cluster[node or 1]:request(request).json
  end

  before_each(function()
    local file = folders.new() .. "/app.lua"
    folders.write(file, APP)
    cluster = testing.cluster { actors = file }
  end)
  after_each(function()
    cluster:close()
    folders.remove()
  end)

  it("is repeated only for the sender that has chosen it", function()
    local senders, count = { "ann", "bob", "backend", "stranger" }, 0
    for _, path in ipairs { "/take", "/take/all", "/take/async", "/take/spawned" } do
      for _, first in ipairs(senders) do
        count = count + 1
        assert.equal(count, take(first, "k" .. count, path))
        for _, second in ipairs(senders) do
          assert.equal(second == first and count or "key_reused", take(second, "k" .. count, path, 2))
        end
      end
    end
  end)

  it("keeps its owner after the request if the client has chosen it", function()
    for _, user in ipairs { "ann", "bob", "ann" } do take(user, "k", "/take/later") end
    assert.same({ 1, "key_reused", 1 }, take("eve", nil, "/open"))
  end)

  it("keeps its owner in a future.async that goes on after the answer", function()
    for _, user in ipairs { "ann", "bob" } do take(user, nil, "/take/unawaited?key=job1") end
    assert.same({ 1, "key_reused" }, take("eve", nil, "/open"))
  end)

  it("has no owner in a process that outlives the request, and may work for others", function()
    for _, user in ipairs { "ann", "bob" } do take(user, nil, "/take/later?key=job1") end
    assert.same({ 1, 1 }, take("eve", nil, "/open"))
  end)

  it("cannot repeat a call of a user or a backend from a spawned process", function()
    for i, case in ipairs { { "ann", "user:3:ann:k" }, { "backend", "backend:k" } } do
      local ticket = 2 * i - 1
      assert.equal(ticket, take(case[1], "k", "/tickets/a/take"))
      assert.equal("key_reused", take("bob", nil, "/take/spawned?key=" .. case[2]))
      assert.equal(ticket + 1, take("bob", nil, "/take/async?key=" .. case[2])) -- as the handler's own call
      assert.equal(ticket, take(case[1], "k", "/tickets/a/take"))
    end
  end)

  it("belongs to the user whose token the handler has verified", function()
    local function path_of(user) return "/take?link=" .. take(user, nil, "/link") end
    assert.equal(1, take("stranger", "k", path_of "ann"))
    assert.equal("key_reused", take("stranger", "k", path_of "bob"))
    assert.equal(1, take("ann", "k"))
  end)

  it("is shared with a webhook and with the program, in either order", function()
    assert.equal(1, take("ann", nil, "/take?key=payment1"))
    assert.equal(1, take("stranger", nil, "/take?key=payment1"))
    assert.equal(1, cluster[2]:run(function()
      return require "phub.actor" "tickets"("a", { key = "payment1" }):take()
    end))
    assert.equal(2, take("stranger", nil, "/take?key=payment2"))
    assert.equal(2, take("ann", nil, "/take?key=payment2"))
  end)

  it("keeps its owner with a failure, after a long method, when it is sealed, and after a crash", function()
    local failed = take("ann", "failed", "/take?how=in+vain")
    assert.equal(1, take("ann", "slow", "/take?how=slowly"))
    for i = 2, 150 do assert.equal(i, take("ann", "k" .. i)) end
    for i = 1, 3 do
      cluster[i]:kill()
      cluster[i]:start()
      cluster:settle()
    end
    for key, case in pairs { failed = { failed, "in+vain" }, slow = { 1, "slowly" }, k2 = { 2 }, k150 = { 150 } } do
      local path = case[2] and "/take?how=" .. case[2]
      assert.equal("key_reused", take("bob", key, path))
      assert.equal(case[1], take("ann", key, path))
    end
  end)
end)
