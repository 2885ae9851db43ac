-- Each member that has joined gets both hooks of its leave, once.
local phub = require "phub"
local testing = require "phub.testing"

local HOOKS = { "pre_cluster_join", "post_cluster_join", "pre_cluster_leave", "post_cluster_leave" }

local function setup(names)
  local slow = {}
  function slow.start() return phub.gen_server.start_link(slow) end
  function slow.init()
    phub.process.trap_exit(true)
    return {}
  end
  function slow.terminate() phub.process.sleep(3000) end
  package.loaded.slow = slow

  local events, hooks = {}, {}
  package.loaded.events = events
  for _, name in ipairs(names) do
    local function note(node)
      events[node] = events[node] or {}
      table.insert(events[node], name)
    end
    hooks[phub.hook[name]] = { { id = "note", fn = note } }
  end
  assert(phub.start_link { hub_id = "h", hooks = hooks })
end

local function events(node, other)
  return node:run(function(name) return package.loaded.events[name] end, other.name)
end

describe("the hooks of a leave", function()
  it("are also called on a node that joins while the other one is leaving", function()
    local cluster <close> = testing.cluster { nodes = 2, setup = function() setup(HOOKS) end }
    cluster[1]:run(function()
      local specs = {}
      for i = 1, 40 do specs[i] = { id = "c" .. i, start = { "slow", "start" } } end
      assert(phub.start_children("h", specs, { awaitable = true }):await():format())
    end)
    cluster[2]:run(function() phub.process.spawn(phub.stop, "h") end)
    cluster:sleep(100)
    cluster:add()
    cluster:sleep(20000)
    assert.same(HOOKS, events(cluster[1], cluster[2]))
    assert.same(HOOKS, events(cluster[3], cluster[2]))
  end)
end)

it("pre_children_redistribution reports the instances that return when a partition heals", function()
  local cluster <close> = testing.cluster { nodes = 2, setup = function()
    local idle = { events = {} }
    function idle.start() return phub.process.spawn_link(phub.process.sleep, math.huge) end
    package.loaded.idle = idle
    local function note(data) table.insert(idle.events, data.event .. " " .. data.children[1].id) end
    assert(phub.start_link {
      hub_id = "h",
      hooks = { [phub.hook.pre_children_redistribution] = { { id = "note", fn = note } } },
      redundancy_strategy = phub.strategy.redundancy.replication {},
    })
  end }
  cluster[1]:run(function()
    assert(phub.start_child("h", { id = "a", start = { "idle", "start" } }, { awaitable = true }):await():format())
  end)
  cluster:cut({ 1 }, { 2 })
  cluster:sleep(20000)
  cluster:heal()
  cluster:sleep(20000)
  assert.same({ "down a", "up a" }, cluster[1]:run(function() return package.loaded.idle.events end))
end)
