-- A handover callback makes a server move with its state, unless the strategy says `handover = false`.
local phub = require "phub"
local testing = require "phub.testing"

local function make_strategy(plan)
  local builtin = phub.strategy.migration[plan.kind] { handover = plan.handover }
  if not plan.is_custom then return builtin end
  return {
    name = "custom",
    init = function() end,
    handle_migration = function(_, ...) return builtin:handle_migration(...) end,
  }
end

-- `plan.callbacks_until`: nodes that start later than that, in seconds, have the module without callbacks.
local function setup(plan)
  local function define(name)
    local module = { init = function() return { items = {} } end }
    function module.start() return phub.gen_server.start_link(module) end
    function module.handle_call(state, item)
      table.insert(state.items, item)
      return table.concat(state.items)
    end
    package.loaded[name] = module
    return module
  end
  define "plain"
  define("only_alter").alter_handover_state = function(_, state) return state end
  local both = define "both"
  if os.time() < (plan.callbacks_until or math.huge) then
    function both.prepare_handover_state(state) return state.items end
    function both.alter_handover_state(_, items) return { items = items } end
  end
  local redundancy = plan.has_replicas
    and phub.strategy.redundancy.replication { replication_factor = 2, replication_model = "active_passive" }
  assert(phub.start_link { hub_id = "h", migration_strategy = make_strategy(plan),
    redundancy_strategy = redundancy or nil })
end

local function add(item)
  local replies = {}
  for _, id in ipairs { "plain", "only_alter", "both" } do
    replies[id] = assert(phub.call("h", { id = id, start = { id, "start" } }, item))
  end
  return replies
end

local function deploy(plan)
  local cluster <close> = testing.cluster { nodes = 2, time = 0, setup = function() setup(plan) end }
  cluster[1]:run(add, "a")
  cluster:sleep(30000)
  for i = 1, 2 do
    cluster[i]:stop()
    cluster[i]:start()
    cluster:settle()
  end
  return cluster[1]:run(add, "b")
end

for _, kind in ipairs { "cold_swap", "hot_swap" } do
  describe("a rolling restart with " .. kind, function()
    local IMPLIED = { plain = "b", only_alter = "ab", both = "ab" }
    local FRESH = { plain = "b", only_alter = "b", both = "b" }

    it("keeps the states of servers with a handover callback, and of no others", function()
      assert.same(IMPLIED, deploy { kind = kind })
    end)

    it("does so for replicas, and under a custom strategy", function()
      assert.same(IMPLIED, deploy { kind = kind, has_replicas = true })
      assert.same(IMPLIED, deploy { kind = kind, is_custom = true })
    end)

    it("keeps none with handover = false", function()
      assert.same(FRESH, deploy { kind = kind, handover = false })
      assert.same(FRESH, deploy { kind = kind, handover = false, is_custom = true })
    end)

    it("gives a fresh state to a module that has lost its callbacks", function()
      assert.same({ plain = "b", only_alter = "ab", both = "b" }, deploy { kind = kind, callbacks_until = 20 })
    end)
  end)
end
