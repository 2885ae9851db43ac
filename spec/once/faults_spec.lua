-- Accounts that pay each other by calls and casts, in cycles too, while nodes fail at random. Every payment has to take
-- effect once, and the messages of each pair have to arrive in order.
--
-- PHUB_SPEC_SEEDS=n: the number of runs of each configuration.
-- timeout: 600
local folders = require "spec.support.folders"
local once = require "spec.support.once"
local testing = require "phub.testing"
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or 2
local ACCOUNTS, CLIENTS = 6, 4

local function code(callbacks)
  local spec = once.spec
  function once.spec(id) return spec(id, { sleep_after = 1000 }) end

  local function count(state, name)
    state[name] = (state[name] or 0) + 1
    return state[name]
  end

  function callbacks.credit(state, from, number)
    if count(state, "from " .. from) ~= number then table.insert(state.log, from .. " " .. number) end
    state.n = state.n + 1
  end

  -- A courier is a child that ends with its payment.
  function callbacks.carry(_, to)
    assert(once.cast(to, "add", 1))
    return gen_server.stopping("normal", true)
  end

  function callbacks.pay(state, to)
    local way, id = gen_server.step(function(key) return math.random(4), key end)
    state.n = state.n - 1
    count(state, "payments")
    if way == 1 then return assert(once.cast(to, "credit", state.id, count(state, "to " .. to))) end
    if way == 2 then return assert(once.call("courier " .. id, "carry", to)) end
    if way == 3 then
      count(state, "owed")
      return assert(gen_server.timer("repay", 3000))
    end
    local _, err = once.call(to, "credit", state.id, count(state, "to " .. to))
    if not err then return true end
    assert(err.code == "circular_call" or err.code == "calling_self", err)
    state.n, state["to " .. to] = state.n + 1, state["to " .. to] - 1
    return true
  end

  function callbacks.repay(state)
    assert(once.cast("a1", "add", state.owed))
    state.owed, state.repaid_at = 0, gen_server.step(os.time)
  end
end

local function start_clients()
  once.node.payments, once.node.clients = 0, CLIENTS
  for client = 1, CLIENTS do
    process.spawn(function()
      for n = 1, math.huge do
        if once.node.is_over then break end
        local from, message = once.spec("a" .. math.random(ACCOUNTS)), { "pay", "a" .. math.random(ACCOUNTS) }
        local err
        repeat
          err = select(2, phub.call("h", from, message, { key = client .. "/" .. n }))
        until not err or err.code ~= "timeout"
        assert(not err, err)
        once.node.payments = once.node.payments + 1
        process.sleep(math.random(10) == 1 and 3000 or math.random(50))
      end
      once.node.clients = once.node.clients - 1
    end)
  end
end

local function audit()
  local books = { sum = 0, payments = -once.node.payments, disorder = {}, clients = once.node.clients, couriers = 0 }
  for n = 1, ACCOUNTS do
    local state = assert(once.call("a" .. n, "get"))
    books.sum, books.payments = books.sum + state.n, books.payments + (state.payments or 0)
    table.move(state.log, 1, #state.log, #books.disorder + 1, books.disorder)
  end
  for id in pairs(phub.process_list "h") do books.couriers = books.couriers + (id:find "^courier" or 0) end
  return books, once.node.payments
end

describe("exactly_once under random faults", function()
  after_each(folders.remove)

  for name, has_database in pairs { ["a quorum and storages"] = false, ["PostgreSQL"] = true } do
    it("keeps exact books with " .. name, function()
      testing.seeds(SEEDS, function(seed)
        local folder = folders.new()
        local c <close> = once.cluster(code, { hub = function(config)
          config.storage = has_database and "postgresql://simulated" or folder .. "/" .. phub.node.self()
          if has_database then config.partition_tolerance_strategy = nil end
          if seed % 2 == 0 then config.migration_strategy = phub.strategy.migration.hot_swap { handover = true } end
        end })
        c:slow(1, 10)
        c[1]:run(start_clients)
        c:faults { n = 6, nodes = { 2, 3 },
          kinds = { "kill", "stop", "pause", "cut", "memory", has_database and "database" or "slow" } }
        c:set("is_over", true, 1)
        c:sleep(120000)
        local books, payments = c[1]:run(audit)
        assert.same({ sum = 0, payments = 0, disorder = {}, clients = 0, couriers = 0 }, books)
        assert.is_true(payments > 20)
        for n = 1, ACCOUNTS do assert.is_nil((c:why("a" .. n) or {}).receipts) end
      end)
    end)
  end
end)
