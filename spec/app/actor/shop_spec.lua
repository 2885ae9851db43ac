-- examples/shop under random faults and a deploy with a new state_version, on each storage. The customers are on an
-- observer, so that every member can fail.
--
-- SHOP_SEEDS=n: how many runs, from PHUB_SPEC_SEED on.
local actor = require "phub.actor"
local books = require "examples.shop.books"
local folders = require "spec.support.folders"
local invariants = require "spec.app.support.invariants"
local phub = require "phub"
local size = require "spec.support.size"
local testing = require "phub.testing"

assert(loadfile("examples/shop/shop_spec.lua", "t", _ENV))() -- `make test` does not search that folder

local FIRST = require "spec.support.seed"
local SEEDS = tonumber(os.getenv "SHOP_SEEDS") or size(1, 20)
local VISITS, HOLD_MS, FRONT = 20, 30000, 4 -- visits in each of two rounds

-- The next release keeps a wallet's balance in another field.
local OLD = folders.read "examples/shop/shop.lua"
local NEW = OLD:gsub("self%.balance", "self.credit"):gsub("state = { balance = 0 }", [[state = { credit = 0 },
  state_version = 2, migrate_state = function(old) return { credit = assert(old.balance) } end]]) ..
  "function Wallet:get() return { balance = assert(self.credit) } end"

-- Shares a random part of one wallet among the others. A replay that differs would be suspended.
local function declare_raffle()
  local Raffle, Wallet = actor("raffle", {}), actor "wallet"
  function Raffle:draw()
    local prizes, total = {}, 0
    for n = 0, books.CUSTOMERS - 1 do
      prizes[tostring(n)] = math.random(2) + os.time() % 2
      total = total + prizes[tostring(n)]
    end
    _G.assert(Wallet(math.random(0, books.CUSTOMERS - 1)):charge(total))
    for name, prize in pairs(prizes) do
      phub.process.sleep(math.random(1000))
      _G.assert(Wallet(name, { cast = math.random() < 0.3 }):deposit(prize, os.time(), os.date()))
    end
    self.drawn_at = actor.now()
  end
end

local function serve(release)
  invariants.trace()
  local number = tonumber(phub.node.self():match "%d+")
  assert(load(release.source, "=shop.lua"))()
  declare_raffle()
  actor "order".HOLD_MS = HOLD_MS
  actor.start { cluster_size = 3, runs_children = number ~= FRONT,
    storage = release.url or number ~= FRONT and release.folder .. "/" .. number or nil }
end

local function send_customers(first)
  _G.outcomes = _G.outcomes or {}
  for n = first, first + VISITS - 1 do
    phub.process.spawn(function()
      phub.process.sleep((n - first) * 400)
      _G.outcomes[n] = { pcall(function()
        books.visit(n)
        return n % 3 == 0 and books.insist("raffle:" .. n, "draw", "draw")
      end) }
    end)
  end
end

local function await_customers()
  local drawn = 0
  for n = 1, 2 * VISITS do
    while not _G.outcomes[n] do phub.process.sleep(100) end
    assert(_G.outcomes[n][1], tostring(_G.outcomes[n][2]))
    drawn = drawn + (_G.outcomes[n][2] and 1 or 0)
  end
  return drawn
end

local function run(seed, release)
  local bank = books.bank()
  local faults = { n = 8, kinds = { "kill", "kill", "pause", "cut" }, nodes = { 1, 2, 3 } }
  local cluster <close> = testing.cluster { nodes = FRONT, seed = seed, http = bank.answer, timeout = 120000,
    node = { heartbeat_timeout = 2000 }, setup = function() serve(release) end }
  invariants.watch(cluster)
  cluster:slow(1, 20)
  cluster[FRONT]:run(send_customers, 1)
  cluster:faults(faults)
  cluster[FRONT]:run(send_customers, VISITS + 1)
  release.source = NEW
  for n = 1, 3 do -- some nodes crash into the new release, and so replay the old one's journals
    cluster:sleep(1000)
    if (seed + n) % 2 == 0 then cluster[n]:kill() else cluster[n]:stop() end
    cluster[n]:start()
  end
  cluster:faults(faults)
  local drawn = cluster[FRONT]:run(await_customers)
  cluster:sleep(HOLD_MS + 5000)
  assert.same(books.EXACT, (cluster[FRONT]:run(books.audit, 2 * VISITS, bank.collected)))
  assert.is_true(drawn > 0 and bank.collected > 0)
  for n = 1, 3 do
    local metrics = cluster[n]:run(phub.metrics)
    assert.same({ 0, 0 }, { metrics.suspended_children, metrics.failing_casts })
  end
end

describe("the shop in a deploy with faults", function()
  after_each(folders.remove)

  for seed = FIRST, FIRST + SEEDS - 1 do
    it("has exact books with directories, seed " .. seed, function()
      run(seed, { source = OLD, folder = folders.new() })
    end)
    it("has exact books with PostgreSQL, seed " .. seed, function()
      run(seed, { source = OLD, url = "postgresql://simulated" })
    end)
  end
end)
