-- extra: a random suite
-- Accounts that pay each other in many ways, in cycles too, while nodes fail at random and children are stopped. Every
-- payment has to take effect once, and the messages of each pair have to arrive in order. After the faults nothing may
-- stay suspended or lingering, and no record may be left. The protocol's invariants are checked at each step.
--
-- Nodes 2 to 4 run the hub h. Node 5 observes h, and alone runs the hub `front`. Node 1 observes both, and has the clients.
--
-- PHUB_SPEC_SEEDS=n: the number of runs of each configuration, from PHUB_SPEC_SEED on.
-- timeout: 600
local folders = require "spec.support.folders"
local invariants = require "spec.app.support.invariants"
local once = require "spec.support.once"
local testing = require "phub.testing"
local core = require "phub.app.core"
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or os.getenv "PHUB_SPEC_FULL" and 10 or 2
local FIRST = require "spec.support.seed"
local ACCOUNTS, BOOTHS, CLIENTS, LEAST_PAYMENTS = 6, 2, 4, 50
local KEY_MS = 150000 -- longer than all faults together

local function count(state, name, change)
  state[name] = (state[name] or 0) + (change or 1)
  return state[name]
end

-- ---- The ways to pay 1. Each returns an error if it has had no effect.

local ways = {}

function ways.cast(state, to) assert(once.cast(to, "credit", state.id, count(state, "to " .. to))) end

function ways.call(state, to)
  local _, err = once.call(to, "credit", state.id, count(state, "to " .. to))
  if err then count(state, "to " .. to, -1) end
  return err
end

function ways.timer(state)
  count(state, "owed")
  gen_server.timer("repay", 3000)
end

-- A courier is a child that ends with its payment.
function ways.courier(_, to)
  assert(once.call("courier " .. gen_server.step("name", function(key) return key end), "carry", to, true))
end

-- Booths are stopped at any time, and their ids are used again.
function ways.booth_call(_, to, booth) return (select(2, once.call(booth, "carry", to))) end

function ways.booth_cast(_, to, booth)
  phub.stop_child("h", booth)
  assert(once.cast(booth, "carry", to))
end

function ways.flaky_cast(_, to) assert(once.cast(to, "add_sometimes")) end

function ways.suspension(state, to)
  gen_server.step("effect", function() end)
  local err = ways.call(state, to)
  assert(err or math.random(3) > 1, "a bug that comes and goes")
  return err
end

function ways.bad_request(state, to)
  ways.cast(state, to)
  error("a bad request at " .. gen_server.step(os.time))
end

-- Only its account stops a cart, so the cart keeps its one item until then.
function ways.new_cart(state, to)
  local cart = "cart of " .. state.id
  if state.has_cart and assert(once.call(cart, "get")).n ~= 1 then table.insert(state.log, cart .. " is lost") end
  local result = phub.future.await(phub.stop_child("h", cart, { awaitable = true }))
  local is_gone = result and (result.status == "ok" or result.errors[1].reason == "not_found")
  local items = is_gone and once.call(cart, "add", 1)
  if items and items ~= 1 then table.insert(state.log, cart .. " was not stopped") end
  state.has_cart = items == 1
  return ways.call(state, to)
end

local function code(callbacks)
  invariants.trace()
  local spec, NO_EFFECT = once.spec, { circular_call = true, calling_self = true, no_child = true }
  function once.spec(id) return spec(id, { sleep_after = 1000, key_lifetime = KEY_MS }) end

  function callbacks.credit(state, from, number)
    if count(state, "from " .. from) ~= number then table.insert(state.log, from .. " " .. number) end
    state.n = state.n + 1
  end

  function callbacks.add_sometimes(state)
    state.n = state.n + 1
    assert(math.random(4) > 1, "a bug that comes and goes")
  end

  function callbacks.carry(_, to, ends)
    assert(once.cast(to, "add", 1))
    return not ends or gen_server.stopping("normal", true)
  end

  function callbacks.pay(state, way, ...)
    count(state, "payments")
    local err = ways[way](state, ...)
    assert(not err or NO_EFFECT[err.code], err)
    if not err then state.n = state.n - 1 end
    return true
  end

  function callbacks.repay(state)
    assert(once.cast("a1", "add", state.owed))
    state.owed, state.repaid_at = 0, gen_server.step(os.time)
  end
end

-- ---- Clients

-- The last account is in the hub `front`, and only pays.
local function account(n) return n == ACCOUNTS and "front" or "h", once.spec("a" .. n) end

local function pay(key, way)
  local hub, from = account(math.random(ACCOUNTS))
  local message = { "pay", way, "a" .. math.random(ACCOUNTS - 1), "booth " .. math.random(BOOTHS) }
  local err
  repeat
    err = select(2, phub.call(hub, from, message, { key = key }))
    local lacked_memory = err and err.code == "start_failed" and tostring(err):find "memory"
  until not err or err.code ~= "timeout" and not lacked_memory
  if way == "bad_request" then assert(err and err.rolled_back, err) else assert(not err, err) end
  count(once.node, "payments", err and 0 or 1)
end

local function start_clients()
  local names = {}
  for name in pairs(ways) do names[#names + 1] = name end
  table.sort(names)
  for client = 1, CLIENTS do
    count(once.node, "clients")
    process.spawn(function()
      while not once.node.is_over or (once.node.payments or 0) < LEAST_PAYMENTS do
        pay(client .. "/" .. count(once.node, "keys"), names[math.random(#names)])
        if math.random(8) == 1 then phub.stop_child("h", "booth " .. math.random(BOOTHS)) end
        local victim = math.random(20) == 1 and phub.get_pid("h", "a" .. math.random(ACCOUNTS))
        if victim then process.kill(victim, "kill") end
        process.sleep(math.random(10) == 1 and 3000 or math.random(50))
      end
      count(once.node, "clients", -1)
    end)
  end
end

-- ---- Checks

local function audit()
  local books = { sum = 0, payments = -once.node.payments, disorder = {}, clients = once.node.clients }
  for n = 1, ACCOUNTS do
    local hub, spec = account(n)
    local state = assert(phub.call(hub, spec, { "get" }))
    books.sum, books.payments = books.sum + state.n, books.payments + (state.payments or 0)
    table.move(state.log, 1, #state.log, #books.disorder + 1, books.disorder)
  end
  return books
end

-- The children on this node that have ended, or that have a record of a message or a key.
local function leftovers()
  local found = {}
  for _, hub in ipairs(core.hubs()) do
    for id in pairs(hub:process_list()) do
      local pid = hub:get_pid(id)
      local status = pid and pid.node == phub.node.self() and require "phub.app.operator.stuck".status(pid)
      if status then status.record = next(core.once_add_messages(pid, {})) end
      if status and next(status) or id:find "^courier" then found[id] = status or true end
    end
  end
  return found
end

local function configure(config, number, storage)
  local quorum = phub.strategy.partition_tolerance.static_quorum
  local is_front, has_database = config.hub_id == "front", storage:find "^postgresql:"
  config.runs_children = number ~= 1 and is_front == (number == 5)
  config.storage = has_database and storage or config.runs_children and ("%s/%d"):format(storage, number) or nil
  config.partition_tolerance_strategy =
    not has_database and quorum { quorum_size = is_front and 1 or 2, startup_confirm = true } or nil
  return config
end

describe("exactly_once under random faults", function()
  after_each(folders.remove)

  for name, has_database in pairs { ["a quorum and storages"] = false, ["PostgreSQL"] = true } do
    it("keeps exact books and comes to rest with " .. name, function()
      testing.seeds(SEEDS, function(seed)
        local storage = has_database and "postgresql://simulated" or folders.new()
        local c <close> = once.cluster(code, { nodes = 5, hub = function(config)
          local number = tonumber(phub.node.self():match "%d+")
          configure(config, number, storage)
          if seed % 2 == 0 then config.migration_strategy = phub.strategy.migration.hot_swap { handover = true } end
          return (number == 1 or number == 5) and configure({ hub_id = "front" }, number, storage)
        end })
        invariants.watch(c)
        c:slow(1, 10)
        c[1]:run(start_clients)
        c:faults { n = 8, nodes = { 2, 3, 4, 5 },
          kinds = { "kill", "stop", "pause", "cut", "memory", has_database and "database" or "slow" } }
        c:set("is_over", true, 1)
        c:sleep(4 * KEY_MS)
        assert.same({ sum = 0, payments = 0, disorder = {}, clients = 0 }, c[1]:run(audit))
        for n = 2, 5 do assert.same({}, c[n]:run(leftovers)) end
      end, FIRST)
    end)
  end
end)
