-- Restarts on demand, which keep the state.
local testing = require "phub.testing"
local phub = require "phub"

local FIRST_SEED = require "spec.support.seed"

local function setup(replicas)
  local wallet = {}
  function wallet.start(currency)
    if currency == "none" then return nil, "no such currency" end
    if currency == "slow" then phub.process.sleep(300) end
    return phub.gen_server.start_link(wallet, currency)
  end
  function wallet.init(currency) return { sum = 0, currency = currency } end
  function wallet.alter_handover_state(state, saved)
    return { sum = math.max(saved.sum, state.sum), currency = state.currency }
  end
  function wallet.handle_call(state, amount)
    state.sum = state.sum + amount
    return state
  end
  function wallet.spec(currency, restart)
    return { id = "w", start = { "wallet", "start", { currency } }, durable = not replicas, restart = restart }
  end
  package.loaded.wallet = wallet
  assert(phub.start_link {
    hub_id = "h",
    redundancy_strategy = replicas and phub.strategy.redundancy.replication { replication_factor = replicas } or nil,
    migration_strategy = replicas == 1 and phub.strategy.migration.hot_swap { handover = true } or nil,
    child_specs = { { id = "static", start = { "wallet", "start", { "EUR" } } } },
  })
end

local function open(restart) return assert(phub.call("h", package.loaded.wallet.spec("EUR", restart), 100)) end

local function balance() return assert(phub.call("h", "w", 0, 30000)) end

local function deposit() return assert(phub.call("h", "w", 500)).sum end

local function instances() return (select(2, phub.child_lookup("h", "w"))) end

local function restart(currency, timeout)
  return phub.restart_child("h", currency and package.loaded.wallet.spec(currency) or "w", { timeout = timeout })
end

local function new_cluster(replicas, seed)
  local cluster = testing.cluster { nodes = 0, seed = seed }
  for _ = 1, 3 do cluster:add():run(setup, replicas) end
  cluster:settle()
  return cluster
end

-- A cluster in which the child runs on node `side`, and on the other side of a partition too.
local function partition(replicas, side)
  local cluster = new_cluster(replicas, FIRST_SEED)
  cluster[1]:run(open)
  cluster:settle()
  cluster:cut({ side }, { side % 3 + 1, (side + 1) % 3 + 1 })
  cluster:sleep(60000)
  return cluster
end

describe("restart_child", function()
  for _, when in ipairs { "permanent", "transient", "temporary" } do
    it("gives a " .. when .. " child a new process with the same state, from any node", function()
      local cluster <close> = new_cluster()
      cluster[1]:run(open, when)
      for _, node in ipairs(cluster) do
        assert.is_true(node:run(function()
          local before = phub.get_pid("h", "w")
          return assert(phub.restart_child("h", "w")) and assert(phub.get_pid("h", "w")) ~= before
        end))
        assert.equal(100, node:run(balance).sum)
      end
    end)
  end

  for seed = FIRST_SEED, FIRST_SEED + 9 do
    it("fails no call, seed " .. seed, function()
      local cluster <close> = new_cluster(nil, seed)
      cluster[1]:run(open)
      cluster:slow(1, 5)
      for _, node in ipairs(cluster) do
        node:run(function()
          phub.process.spawn(function()
            for _ = 1, 100 do assert(phub.call("h", "w", 1)) end
          end)
        end)
      end
      for i = 1, 10 do assert(cluster[i % 3 + 1]:run(restart)) end
      cluster:sleep(10000)
      assert.equal(400, cluster[1]:run(balance).sum)
    end)
  end

  it("leaves unread calls to the next instance, and does not repeat the call that it interrupts", function()
    local cluster <close> = new_cluster()
    cluster[1]:run(open)
    for _, node in ipairs(cluster) do
      node:run(function()
        local wallet = package.loaded.wallet
        local add = wallet.handle_call
        function wallet.handle_call(state, amount)
          if amount == "hang" then phub.process.sleep(60000) end
          return add(state, amount)
        end
      end)
    end
    local function begin_call(amount)
      phub.process.spawn(function()
        local _, err = phub.call("h", "w", amount)
        package.loaded.wallet[amount] = err and err.code or "ok"
      end)
    end
    local function outcome(amount) return package.loaded.wallet[amount] end
    cluster[1]:run(begin_call, "hang")
    cluster:sleep(100)
    for _, node in ipairs(cluster) do node:run(begin_call, 1) end
    cluster:sleep(100)
    assert(cluster[1]:run(restart))
    cluster:sleep(1000)
    assert.equal("exit", cluster[1]:run(outcome, "hang"))
    for _, node in ipairs(cluster) do assert.equal("ok", node:run(outcome, 1)) end
    assert.equal(103, cluster[1]:run(balance).sum)
  end)

  it("changes the spec on every node", function()
    local cluster <close> = new_cluster()
    cluster[1]:run(open)
    assert(cluster[2]:run(restart, "CHF"))
    assert.same({ sum = 100, currency = "CHF" }, cluster[1]:run(balance))
    local holder = next(cluster[1]:run(instances))
    local other = cluster[1].name == holder and cluster[2] or cluster[1]
    for _, node in ipairs(cluster) do
      if node.name == holder then node:kill() end
    end
    cluster:settle()
    assert.same({ sum = 100, currency = "CHF" }, other:run(balance))
    assert(other:run(function() return assert(phub.stop_child("h", "w", { awaitable = true })):await():format() end))
  end)

  it("keeps the state through specs that cannot start", function()
    local cluster <close> = new_cluster()
    cluster[1]:run(open)
    local _, err = cluster[1]:run(restart, "none", 500)
    assert.same({ "timeout", "no such currency" }, { err.code, err.reason })
    _, err = cluster[2]:run(function()
      return phub.restart_child("h", { id = "w", start = { "mistyped", "start" }, durable = true }, { timeout = 5000 })
    end)
    assert.equal("timeout", err.code)
    assert(cluster[3]:run(restart, "CHF", 500))
    assert.same({ sum = 100, currency = "CHF" }, cluster[1]:run(balance))
  end)

  it("gives an observer the same reason as a member when the new spec cannot start", function()
    local cluster <close> = new_cluster()
    local observer = cluster:add()
    observer:run(function() assert(phub.start_link { hub_id = "h", runs_children = false }) end)
    cluster:settle()
    cluster[1]:run(open)
    local function restart_as(start)
      return phub.restart_child("h", { id = "w", start = start, durable = true }, { timeout = 5000 })
    end
    for reason, start in pairs {
      ["no such currency"] = { "wallet", "start", { "none" } },
      module_not_found = { "mistyped", "start" },
    } do
      for _, node in ipairs { cluster[1], observer } do
        local _, err = node:run(restart_as, start)
        assert.same({ node.name, "timeout", reason }, { node.name, err.code, err.reason })
        assert(node:run(restart_as, { "wallet", "start", { "CHF" } }))
        assert.same({ sum = 100, currency = "CHF" }, node:run(balance))
      end
    end
  end)

  it("restarts each replica", function()
    local cluster <close> = new_cluster(3)
    cluster[1]:run(open)
    cluster:settle()
    assert.equal(3, cluster[1]:run(function()
      local before, changed = select(2, phub.child_lookup("h", "w")), 0
      assert(phub.restart_child("h", package.loaded.wallet.spec "CHF"))
      for node, pid in pairs((select(2, phub.child_lookup("h", "w")))) do
        if pid ~= before[node] and phub.gen_server.call(pid, 0).currency == "CHF" then changed = changed + 1 end
      end
      return changed
    end))
  end)

  it("restarts each replica if one of them asks for it", function()
    local cluster <close> = new_cluster(3)
    cluster[1]:run(open)
    for _, node in ipairs(cluster) do
      cluster:settle()
      local before = node:run(instances)
      node:run(function()
        package.loaded.wallet.handle_cast = function() phub.restart_child("h", "w") end
        phub.gen_server.cast(instances()[phub.node.self()], "restart")
      end)
      cluster:sleep(10000)
      local after = node:run(instances)
      for _, holder in ipairs(cluster) do assert.not_equal(before[holder.name], assert(after[holder.name])) end
    end
  end)

  it("says why a replica fails to start, also if the time ends while it moves to the next node", function()
    for seed = FIRST_SEED, FIRST_SEED + 19 do
      local cluster <close> = new_cluster(2, seed)
      cluster[1]:run(open)
      cluster:settle()
      assert.equal("no such currency", select(2, cluster[1]:run(restart, "none", 5000)).reason, seed)
    end
  end)

  for _, replicas in ipairs { 2, 3 } do
    it(("keeps the other %d of its replicas while one fails to start, and says why"):format(replicas - 1), function()
      local cluster <close> = new_cluster(replicas, FIRST_SEED)
      cluster[1]:run(open)
      cluster:settle()
      for _, node in ipairs(cluster) do
        local _, err = node:run(restart, "none", 5000)
        assert.same({ "timeout", "no such currency" }, { err.code, err.reason })
        assert.equal(replicas - 1, #node:run(function() return phub.get_pids("h", "w") end))
      end
      local fewest, currencies = cluster[1]:run(function()
        local fewest, currencies = math.huge, {}
        local correction = phub.future.async(phub.restart_child, "h", package.loaded.wallet.spec "slow")
        while not correction:is_done() do
          fewest = math.min(fewest, #phub.get_pids("h", "w"))
          phub.process.sleep(10)
        end
        assert(correction:await())
        for i, pid in ipairs(phub.get_pids("h", "w")) do currencies[i] = phub.gen_server.call(pid, 0).currency end
        return fewest, table.concat(currencies)
      end)
      assert.same({ replicas - 1, ("slow"):rep(replicas) }, { fewest, currencies })
    end)
  end

  for kind, replicas in pairs { durable = false, plain = 1, replicated = 3 } do
    it("gives its spec to a " .. kind .. " child behind a partition, after the heal", function()
      for side = 1, 3 do
        local cluster <close> = partition(replicas, side)
        local restarter = replicas and side or (side + 1) % 3 + 1 -- a durable child needs the majority
        assert(cluster[restarter]:run(restart, "CHF"))
        local sum = cluster[side % 3 + 1]:run(deposit)
        cluster:heal()
        cluster:sleep(60000)
        assert.equal(("CHF"):rep(replicas or 1), cluster[1]:run(function()
          local currencies = ""
          for _, pid in pairs(instances()) do currencies = currencies .. phub.gen_server.call(pid, 0).currency end
          return currencies
        end))
        if replicas ~= 3 then assert.equal(sum, cluster[1]:run(balance).sum) end
      end
    end)
  end

  it("waits for a majority to restart a durable child, and loses none of that side's writes", function()
    for side = 1, 3 do
      local cluster <close> = partition(false, side)
      local _, err = cluster[side]:run(restart, "CHF", 5000)
      assert.matches("^timeout: .*children that save wait for", tostring(err))
      local sum = cluster[side % 3 + 1]:run(deposit)
      cluster:heal()
      cluster:sleep(60000)
      assert.equal(sum, cluster[side]:run(balance).sum)
    end
  end)

  local function restart_with_new_code()
    package.loaded.wallet2 = package.loaded.wallet
    return phub.restart_child("h", { id = "w", start = { "wallet2", "start", { "CHF" } } })
  end

  for case, restart_on in pairs {
    ["the other side's clock lags"] = function(node)
      node:set_time(node:run(function() return os.time() end) * 1000 + 3600000)
      return node:run(restart, "CHF")
    end,
    ["the other side lacks the new code"] = function(node) return node:run(restart_with_new_code) end,
  } do
    it("keeps the state of both sides of a partition, if " .. case, function()
      for side = 1, 3 do
        for _, writer in ipairs { side, side % 3 + 1 } do
          local cluster <close> = partition(1, side)
          assert(restart_on(cluster[side]))
          local sum = cluster[writer]:run(deposit)
          cluster:heal()
          cluster:sleep(60000)
          assert.same({ sum = sum, currency = "CHF" }, cluster[1]:run(balance))
        end
      end
    end)
  end

  for kind, replicas in pairs { durable = false, plain = 1 } do
    it("restarts a " .. kind .. " child that has missed its spec, if no other instance is left", function()
      local cluster <close> = new_cluster(replicas, FIRST_SEED)
      cluster[1]:run(open)
      cluster:add():run(function() assert(phub.start_link { hub_id = "h" }) end) -- lacks the module, and knows the spec
      cluster:add():run(setup, replicas)
      cluster:settle()
      cluster:cut({ 1, 2, 5 }, { 3, 4 })
      cluster:sleep(60000)
      local _, err = cluster[3]:run(restart, "CHF", 5000)
      assert.equal(not replicas and "timeout" or nil, err and err.code) -- a durable child cannot start there
      local sum = cluster[1]:run(deposit)
      cluster:sleep(1000)
      cluster[3]:kill()
      cluster:heal()
      cluster:sleep(60000)
      assert.same({ sum = sum, currency = "CHF" }, cluster[1]:run(balance))
    end)
  end

  it("leaves unread calls to the other side's instance, if a partition heals during the restart", function()
    local cluster <close> = partition(1, 1)
    cluster[1]:run(function()
      local wallet = package.loaded.wallet
      local add = wallet.handle_call
      function wallet.handle_call(state, amount)
        if amount ~= "hang" then return add(state, amount) end
        phub.process.trap_exit(true)
        phub.process.sleep(60000)
      end
      phub.process.spawn(phub.call, "h", "w", "hang")
      phub.process.spawn(function() wallet.error = select(2, phub.call("h", "w", 1, 30000)) or false end)
      phub.process.sleep(100)
      phub.process.spawn(restart)
    end)
    cluster:sleep(100)
    cluster:heal()
    cluster:sleep(60000)
    assert.is_false(cluster[1]:run(function() return package.loaded.wallet.error end))
  end)

  it("refuses a spec that would change a static child, or whether a child is durable", function()
    local cluster <close> = new_cluster()
    cluster[1]:run(open)
    for id, pattern in pairs { static = "child_specs", w = "durable" } do
      for _, node in ipairs(cluster) do
        local _, err = node:run(function(child)
          return phub.restart_child("h", { id = child, start = { "wallet", "start", { "CHF" } } })
        end, id)
        assert.equal("invalid_child_spec", err.code)
        assert.matches(pattern, err.message)
      end
    end
    assert.same({ sum = 100, currency = "EUR" }, cluster[1]:run(balance))
  end)
end)

describe("a new spec", function()
  it("is acknowledged only when a second node has it", function()
    local cluster <close> = new_cluster()
    cluster[1]:run(open)
    local holder = next(cluster[1]:run(instances))
    for _, node in ipairs(cluster) do
      if node.name == holder then holder = node end
    end
    local others = {}
    for _, node in ipairs(cluster) do others[#others + 1] = node ~= holder and node.number or nil end
    cluster:cut({ holder.number }, others)
    local restarted, err = holder:run(restart, "USD", 1000)
    assert.is_nil(restarted)
    assert.equal("timeout", err.code)
  end)
end)
