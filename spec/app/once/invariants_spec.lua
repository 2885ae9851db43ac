-- extra: a random suite
-- Actors pay several others at a time, by calls and casts, while commits are slow and crashes are aimed at saves. The
-- protocol's invariants are checked at each step (spec/app/support/invariants.lua), and the books at the end.
--
-- A fault between two couriers of one sender needs several targets with casts under way, and a commit that lasts longer
-- than a round trip to one of them. A crash at a random time hardly ever falls into such a window, so the books alone
-- would not show the fault.
--
-- PHUB_SPEC_SEEDS=n: the number of runs with each storage, from PHUB_SPEC_SEED on.
local folders = require "spec.support.folders"
local invariants = require "spec.app.support.invariants"
local once = require "spec.support.once"
local phub = require "phub"
local testing = require "phub.testing"

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or os.getenv "PHUB_SPEC_FULL" and 20 or 2
local FIRST = require "spec.support.seed"
local PAYERS, WALLETS, CRASHES, FRONT = 2, 8, 6, 4

local function declare(actor)
  local Wallet = actor("wallet", { state = { balance = 0, last = {}, disorder = 0 } })
  function Wallet:add(payer, number)
    if number ~= (self.last[payer] or 0) + 1 then self.disorder = self.disorder + 1 end
    self.balance, self.last[payer] = self.balance + 1, number
    return self.balance
  end
  function Wallet:get() return self end

  local Payer = actor("payer", { state = { paid = 0, rounds = 0, sent = {} } })
  function Payer:pay(wallets, calls)
    for i, wallet in ipairs(wallets) do
      self.paid, self.sent[wallet] = self.paid + 1, (self.sent[wallet] or 0) + 1
      _G.assert(Wallet(wallet, { cast = i > calls }):add(actor.name(), self.sent[wallet]))
    end
    self.rounds = self.rounds + 1
    return true
  end
  function Payer:get() return self end
end

local function serve(storage, broken)
  once.preload(broken)
  invariants.trace()
  local actor = require "phub.actor" -- as an upvalue, the module would be loaded before the breakage
  declare(actor)
  local number = tonumber(phub.node.self():match "%d+")
  local own = number ~= FRONT and storage .. "/" .. number or nil
  actor.start { cluster_size = 3, runs_children = number ~= FRONT,
    storage = storage:find "^postgresql:" and storage or own }
end

local function start_clients()
  _G.clients = { running = 2 * PAYERS, rounds = 0 }
  for client = 1, 2 * PAYERS do
    phub.process.spawn(function()
      for round = 1, math.huge do
        local wallets = {}
        for i = 1, math.random(4) do wallets[i] = "w" .. math.random(WALLETS) end
        local payer = require "phub.actor" "payer"(client % PAYERS, { key = client .. "/" .. round, timeout = 600000 })
        _G.assert(payer:pay(wallets, math.random(4) == 1 and math.random(2) or 0))
        _G.clients.rounds = _G.clients.rounds + 1
        if _G.clients.must_stop then break end
        phub.process.sleep(math.random(300))
      end
      _G.clients.running = _G.clients.running - 1
    end)
  end
end

local function audit()
  local books = { money = 0, rounds = -_G.clients.rounds, disorder = 0, clients = _G.clients.running }
  for n = 0, PAYERS - 1 do
    local payer = _G.assert(require "phub.actor" "payer"(n):get())
    books.money, books.rounds = books.money - payer.paid, books.rounds + payer.rounds
  end
  for n = 1, WALLETS do
    local wallet = _G.assert(require "phub.actor" "wallet"("w" .. n):get())
    books.money, books.disorder = books.money + wallet.balance, books.disorder + wallet.disorder
  end
  return books
end

-- Kills the node that next writes a fact of this kind: at once, during the commit, or just after it.
local function crash_at_save(cluster, checker, kind)
  local victim, deadline = nil, cluster:now() + 60000
  function checker.on_write(node, facts)
    for _, fact in ipairs(facts) do victim = victim or fact:sub(1, 1) == kind and node or nil end
  end
  while not victim do
    assert(cluster:now() < deadline, "no progress")
    cluster:sleep(1)
  end
  checker.on_write = nil
  cluster:sleep(100 ^ math.random() - 1)
  cluster[victim]:kill()
  cluster:sleep(math.random(1000))
  cluster[victim]:start()
end

local function run(seed, storage, broken)
  math.randomseed(seed)
  local cluster <close> = once.without_log_if(broken, testing.cluster { nodes = FRONT, seed = seed, timeout = 600000,
    node = { heartbeat_timeout = 2000 }, setup = function() serve(storage, broken) end })
  local checker = invariants.watch(cluster)
  cluster[FRONT]:run(start_clients)
  for crash = 1, CRASHES do
    cluster:slow(1, math.random(5, 60))
    cluster:sleep(math.random(3000))
    crash_at_save(cluster, checker, ({ "s", "o", "r", "k" })[(seed + crash) % 4 + 1])
  end
  cluster[FRONT]:run(function() _G.clients.must_stop = true end)
  cluster:heal()
  cluster:sleep(120000)
  assert.same({ money = 0, rounds = 0, disorder = 0, clients = 0 }, cluster[FRONT]:run(audit))
  return checker.checks
end

local STORAGES = { directories = folders.new, PostgreSQL = function() return "postgresql://simulated" end }

-- For each invariant: { module of lua/phub/app/once, its text, the text that breaks the invariant }. A breakage that shows
-- only after a crash gets more seeds.
local BREAKAGES = {
  ["a receipt is released only after its sender's outcome is committed"] =
    { "base.instance", "local releases = EMPTY", "local releases = self.releases" },
  ["a message leaves only after its journal or outbox is committed"] =
    { "delivery.outbox", "if not self:checkpoint() then", "if false then" },
  ["a reply leaves only after its commit"] =
    { "delivery.inbox", "core.server_reply(caller, { outcome = receipt",
      "(receipt.sender and core.once_answer or core.server_reply)(caller, { outcome = receipt" },
  ["a reply to a key leaves only after its commit"] =
    { "delivery.inbox", "if caller then core.server_reply(", "if caller then core.once_answer(" },
  ["a message id commits once"] =
    { "delivery.inbox", "local receipt = self.receipts[id]", "local receipt; self.receipts[id] = nil", seeds = 20 },
}

describe("the invariants of exactly_once", function()
  after_each(folders.remove)

  for name, storage in pairs(STORAGES) do
    it("hold while crashes are aimed at saves, with " .. name, function()
      testing.seeds(SEEDS, function(seed)
        local checks = run(seed, storage())
        for invariant in pairs(BREAKAGES) do assert(checks[invariant], "never checked: " .. invariant) end
      end, FIRST)
    end)
  end

  for invariant, breakage in pairs(BREAKAGES) do
    it("are checked: " .. invariant, function()
      local broken = once.broken_source(breakage)
      assert.error_matches(function()
        testing.seeds(breakage.seeds or SEEDS, function(seed) run(seed, folders.new(), broken) end, FIRST)
      end, invariant, 1, true)
    end)
  end
end)
