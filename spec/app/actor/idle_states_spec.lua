-- An idle actor keeps its state packed, whatever has happened to it last. Its tables would lengthen the pauses of the
-- garbage collector. Random events happen to a cart, which is compared with a model after each.
--
-- PHUB_SPEC_SEEDS=n: the number of runs with each storage, from PHUB_SPEC_SEED on.
local actor = require "phub.actor"
local core = require "phub.core"
local folders = require "spec.support.folders"
local notices = require "phub.app.actor.state.notices"
local once = require "phub.app.once"
local phub = require "phub"
local size = require "spec.support.size"
local testing = require "phub.testing"

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or size(1, 20)
local FIRST = require "spec.support.seed"
local NODES, ROUNDS, SLEEP_MS, ID = 3, 3, 100000, "cart:a"
local MIGRATED = 100 -- what each version adds to the count

local function serve(storage, version)
  local items = {}
  for i = 1, 20 do items[i] = { article = i } end
  local Cart = actor("cart", {
    state = { visits = 0, items = items }, defaults = { coupons = {} }, rows = { log = {} }, reads = { "count" },
    history = 5, sleep_after = SLEEP_MS, state_version = version,
    migrate_state = function(saved, from) saved.visits = saved.visits + MIGRATED * (version - from) end,
  })
  function Cart:count() return self.visits + #self.coupons + actor.rows "log":count() end
  function Cart:visit()
    self.visits = self.visits + 1
    actor.emit("visited", self.visits)
  end
  function Cart.write_row() actor.rows "log":append(true) end
  function Cart:visit_after_step()
    actor.step("wait", function() phub.process.sleep(300) end)
    self:visit()
  end
  function Cart.plan() actor.after(100, "visit") end
  function Cart.refuse() return nil, "as planned" end
  function Cart:fail()
    self.visits = -1
    error "as planned"
  end
  actor("shop", {}).visit = function() _G.assert(Cart "a":visit()) end
  local number = phub.node.self():match "%d+"
  actor.start { cluster_size = NODES, storage = storage:find "^postgresql:" and storage or storage .. "/" .. number }
end

local function call(method, options)
  local cart = actor "cart"("a", options or { timeout = 60000 })
  return cart[method](cart)
end

-- The type of the state in the actor's process, if that is on this node.
local function form_here()
  local pid = core.get_pid("actors", ID)
  local child = pid and pid.node == phub.node.self() and once.instance_of(pid)
  return child and type(child.state.data) or nil
end

local function holder_of(cluster)
  for i = 1, NODES do
    local form = cluster[i]:run(form_here)
    if form then return cluster[i], form end
  end
end

local function restart(node)
  node:kill()
  node:start()
end

-- Each returns by how much the count grows.
local EVENTS = {
  function(c) return c[1]:run(call, "visit") and 1 end,
  function(c) return c[2]:run(call, "visit", { cast = true }) and 1 end,
  function(c) return c[3]:run(call, "visit_after_step") and 1 end,
  function(c) return c[1]:run(call, "plan") and 1 end,
  function(c) return c[1]:run(call, "write_row") and 1 end,
  function(c) return c[2]:run(function() return actor "shop" "s":visit() end) and 1 end,
  function(c) return c[2]:run(call, "refuse") == nil and 0 end,
  function(c) return c[3]:run(call, "fail") == nil and 0 end,
  function(c) -- the key expires
    c[1]:run(call, "visit", { key = "k" .. math.random(0), key_lifetime = 5000, timeout = 5000 })
    c:sleep(20000)
    return 1
  end,
  function(c) -- a reader wakes the actor
    c:sleep(3 * SLEEP_MS)
    return 0
  end,
  function(c)
    c[1]:run(phub.migrate_child, "actors", ID, c[math.random(NODES)].name)
    return 0
  end,
  function(c) -- a replay
    c[1]:run(call, "visit_after_step", { cast = true })
    c:sleep(150)
    restart((holder_of(c)))
    return 1
  end,
  function(c, deploy)
    deploy.version = deploy.version + 1
    for i = 1, NODES do restart(c[i]) end
    return MIGRATED
  end,
}

local STORAGES = { directories = folders.new, PostgreSQL = function() return "postgresql://simulated" end }

describe("the state of an idle actor", function()
  after_each(folders.remove)

  for name, new_storage in pairs(STORAGES) do
    it("is packed and whole after any event, with " .. name, function()
      testing.seeds(SEEDS, function(seed)
        math.randomseed(seed)
        local storage, deploy, count = new_storage(), { version = 1 }, 1
        local cluster <close> = testing.cluster { nodes = NODES, rehearse = true, timeout = 600000,
          setup = function() serve(storage, deploy.version) end }
        cluster:slow(1, 5)
        assert(cluster[1]:run(call, "write_row"))
        local order = {}
        for i = 1, ROUNDS * #EVENTS do table.insert(order, math.random(i), i % #EVENTS + 1) end
        for _, number in ipairs(order) do
          count = count + EVENTS[number](cluster, deploy)
          cluster:sleep(15000)
          assert.equal(count, (cluster[1]:run(call, "count")), "after event " .. number)
          assert.equal("string", select(2, holder_of(cluster)), "after event " .. number)
        end
      end, FIRST)
    end)
  end

  it("is what notices and events carry", function()
    local cluster <close> = testing.cluster { nodes = NODES, setup = function() serve("postgresql://simulated", 2) end }
    local carried = cluster[1]:run(function()
      call "visit"
      phub.process.sleep(1000)
      _G.assert(core.subscribe(notices.topic(ID), { info = 1 }))
      phub.process.sleep(1000)
      call "visit"
      local states = {}
      for i = 1, 2 do
        local version, state = core.state_value(phub.process.receive()[3].packed)
        states[i] = { version, state.visits }
      end
      return states
    end)
    assert.same({ { 2, 2 }, { 2, 2 } }, carried)
  end)
end)
