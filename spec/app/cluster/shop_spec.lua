-- skip: thread (mostly waits for restarts)
-- The books of examples/shop are exact on real nodes that are killed under load. The customers are on an observer.
--
-- PHUB_SPEC_KILLS=n: how many kills. PHUB_SPEC_SEED=n: which nodes, and when.
-- timeout: 900
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"
local SLOWER = require "spec.support.slower"

local KILLS = tonumber(os.getenv "PHUB_SPEC_KILLS") or 2
local SEED = require "spec.support.seed"
local CUSTOMERS, PATIENCE_MS = 8, 120000 * SLOWER

local NODE = ("{ name = 'shop%%d@127.0.0.1', heartbeat_interval = %d, heartbeat_timeout = %d }")
  :format(100 * SLOWER, 1000 * SLOWER)

local SERVE = [[
  local bank, options = ...
  require "luv".os_setenv("BANK_URL", bank)
  dofile "examples/shop/shop.lua"
  phub.actor "order".HOLD_MS = 1500
  phub.actor.start(options) ]]

local LOAD = [[
  visits, visiting, is_open = 0, ..., true
  for _ = 1, visiting do
    phub.process.spawn(function()
      while is_open and not failure do
        local n = phub.process.undisturbed(function() visits = visits + 1 return visits end)
        failure = select(2, pcall(require "examples.shop.books".visit, n)) or failure
        phub.process.sleep(20)
      end
      phub.process.undisturbed(function() visiting = visiting - 1 end)
    end)
  end ]]

local AUDIT = [[
  local books = require "examples.shop.books"
  local differences, paid = books.audit(visits, ...)
  return differences, paid, visits ]]

describe("the shop on three nodes", function()
  local c, postgres

  after_each(function()
    for _, node in ipairs(c and c:live() or {}) do node:kill() end
    if postgres then postgres:stop() end
    postgres = nil
    gateway.finish()
  end)

  -- storage(n): that of member n, or of the observer if n is 0
  local function run(storage)
    math.randomseed(SEED)
    c = cluster.start(0)
    local members, bank = {}, gateway.serve "examples/shop/bank.lua"
    local function launch(n)
      members[n] = c:add { hub = false, node = NODE:format(n) }
      members[n]:eval(SERVE, bank.url, { cluster_size = 3, runs_children = n > 0, storage = storage(n) })
      return members[n]
    end
    local front = launch(0)
    local function serve(more)
      front:eval_within(PATIENCE_MS, [[
        local goal = visits + ...
        while visits < goal do
          assert(not failure, failure)
          phub.process.sleep(1)
        end ]], more)
    end
    for n = 1, 3 do launch(n) end
    c:settle()
    front:eval(LOAD, CUSTOMERS)
    for _ = 1, KILLS do
      local n = math.random(3)
      serve(math.random(2 * CUSTOMERS, 8 * CUSTOMERS))
      members[n]:kill()
      if math.random(2) == 1 then serve(2 * CUSTOMERS) end -- otherwise the node is back during the failover
      launch(n)
    end
    serve(2 * CUSTOMERS)
    front:eval_within(PATIENCE_MS,
      [[ is_open = false while visiting > 0 do phub.process.sleep(10) end assert(not failure, failure) ]])

    local collected = select(2, bank:get "/account/shop").balance
    local differences, paid, visits
    eventually(function() -- the last holds have to expire
      differences, paid, visits = front:eval_within(PATIENCE_MS, AUDIT, collected)
      return differences.open == 0 and differences.held == 0
    end, PATIENCE_MS)
    print(("# %d kills, %d orders, %d paid"):format(KILLS, visits, paid))
    assert.same({ money = 0, goods = 0, sold = 0, held = 0, open = 0 },
      (front:eval_within(PATIENCE_MS, AUDIT, collected)))
    assert.is_true(paid > 0 and collected > 0)
    for _, node in ipairs(c) do assert.equal(0, node:logged "is suspended", node.process.errors) end
  end

  it("has exact books with directories, seed " .. SEED, function()
    local disks = folders.new()
    run(function(n) return n > 0 and disks .. "/" .. n or nil end)
  end)

  it("has exact books with PostgreSQL, seed " .. SEED, function()
    postgres = servers.postgres()
    run(function() return postgres.url end)
  end)
end)
