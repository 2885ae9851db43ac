-- Hooks on real nodes: what each node hears when others join, leave and die.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"
local counter = require "spec.support.counter"

-- Handlers for all hooks of phub's, which note what they hear in `heard`.
local HUB = [[ (function()
  heard = {}
  local hooks = {}
  for name, key in pairs(phub.hook) do
    if type(key) == "string" and name ~= "drain_completed" then
      hooks[key] = { { id = "spec", fn = function(data) heard[#heard + 1] = { name, data } end } }
    end
  end
  return { hub_id = "h", hooks = hooks }
end)() ]]

local CHILDREN = 20

describe("hooks", function()
  local c

  after_each(function()
    if c then c:stop() end
    os_process.finish()
  end)

  -- What a node has heard of these hooks, in order.
  local function heard(node, ...)
    return node:eval([[
      local wanted, list = {}, {}
      for _, name in ipairs { ... } do wanted[name] = true end
      for _, one in ipairs(heard) do
        if wanted[one[1] ] then list[#list + 1] = one end
      end
      return list ]], ...)
  end

  local function nodes(node)
    return heard(node, "pre_cluster_join", "post_cluster_join", "pre_cluster_leave", "post_cluster_leave")
  end

  local function hears(node, expected)
    eventually(function() return #nodes(node) >= #expected end)
    assert.same(expected, nodes(node))
  end

  -- Where the children run, by what a node has heard of the registry.
  local function told(node)
    local at = {}
    for _, one in ipairs(heard(node, "registry_pid_inserted", "registry_pid_removed")) do
      local id = one[2].id
      at[id] = at[id] or {}
      for name in pairs(one[2].instances or {}) do at[id][name] = true end
      for _, name in ipairs(one[2].nodes or {}) do at[id][name] = nil end
    end
    return at
  end

  local function where(node)
    return node:eval [[
      local at = {}
      for id, instances in pairs(phub.process_list "h") do
        at[id] = {}
        for name in pairs(instances) do at[id][name] = true end
      end
      return at ]]
  end

  it("tell of nodes and of all children", function()
    c = cluster.start(2, { hub = HUB, node = "{ heartbeat_interval = 200, heartbeat_timeout = 1600 }" })
    local one, two = c[1].name, c[2].name
    hears(c[1], { { "pre_cluster_join", two }, { "post_cluster_join", two } })
    assert.equal("ok", c[1]:eval([[
      return phub.start_children("h", ..., { awaitable = true }):await().status ]], counter.specs(CHILDREN)))
    local begun = 0
    for _, node in ipairs(c) do
      for _, event in ipairs(heard(node, "process_startups")) do begun = begun + #event[2] end
    end
    assert.equal(CHILDREN, begun)

    local three = c:add()
    local expected = { { "pre_cluster_join", two }, { "post_cluster_join", two },
      { "pre_cluster_join", three.name }, { "post_cluster_join", three.name } }
    hears(c[1], expected)
    eventually(function() return #heard(three, "post_cluster_join") >= 2 end)
    assert.same({ [one] = true, [two] = true }, (function()
      local met = {}
      for _, event in ipairs(nodes(three)) do met[event[2]] = true end
      return met
    end)())
    for _, node in ipairs { c[2], three } do
      node[node == three and "stop" or "kill"](node)
      table.insert(expected, { "pre_cluster_leave", node.name })
      table.insert(expected, { "post_cluster_leave", node.name })
      hears(c[1], expected)
    end
    eventually(function()
      local n = 0
      for _, at in pairs(where(c[1])) do n = n + (at[one] and 1 or 0) end
      return n == CHILDREN
    end)
    assert.same(where(c[1]), told(c[1]))
  end)

  it("name the nodes of a child in the order of the alphabet", function()
    c = cluster.start(3, { hub = ([[ (function()
      local config = %s
      config.redundancy_strategy = phub.strategy.redundancy.replication { replication_factor = 3 }
      return config
    end)() ]]):format(HUB) })
    eventually(function() return #c[1]:eval [[ return phub.nodes "h" ]] == 2 end)
    c[1]:eval([[ return phub.start_children("h", ..., { awaitable = true }):await().status ]], counter.specs(CHILDREN))
    c:add()
    eventually(function() return heard(c[1], "pre_children_redistribution")[1] end)
    local names = { "child_data_alter", "pre_children_start", "post_children_start", "pre_children_redistribution" }
    for _, name in ipairs(names) do
      local children = 0
      for _, event in ipairs(heard(c[1], name)) do
        for _, child in ipairs(event[2].children or event[2].nodes and { event[2] } or event[2]) do
          local sorted = table.move(child.nodes, 1, #child.nodes, 1, {})
          table.sort(sorted)
          assert.same({ name, sorted }, { name, child.nodes })
          assert.equal(3, #sorted)
          children = children + 1
        end
      end
      assert.is_true(children > 0, name)
    end
  end)

  it("tell of children that move, which slow and failing handlers do not hold up", function()
    c = cluster.start(1, { hub = ([[ (function()
      local config = %s
      config.migration_strategy = phub.strategy.migration.hot_swap { handover = true, handover_data_wait = 600000 }
      for _, list in pairs(config.hooks) do
        list[2] = { id = "slow", p = 1, fn = function()
          local begun = phub.process.now()
          repeat until phub.process.now() - begun > 50
          error "slow and wrong"
        end }
      end
      for i = 1, 2 do
        table.insert(config.hooks[phub.hook.registry_pid_inserted],
          { id = "endless " .. i, fn = function()
            phub.process.yield()
            while true do local _ = {} end -- see preempt_spec
          end })
      end
      return config
    end)() ]]):format(HUB) })
    c[1]:eval([[ return phub.start_children("h", ..., { awaitable = true }):await().status ]], counter.specs(CHILDREN))
    c:launch()
    local count = c[1]:eval_within(60000, [[
      local count, moved = 0, 0
      while moved == 0 or phub.is_locked "h" do
        count = count + 1
        for i = 1, ... do
          assert(phub.call("h", "c" .. i, "add", 30000) == count)
        end
        moved = 0
        for _, event in ipairs(heard) do
          if event[1] == "children_migrated" then moved = moved + #event[2].children end
        end
      end
      return count ]], CHILDREN)
    c[2]:ready()
    assert.is_true(count > 0)

    local there = {}
    for id, at in pairs(where(c[1])) do there[id] = at[c[2].name] end
    eventually(function()
      local migrated = {}
      for _, event in ipairs(heard(c[1], "children_migrated")) do
        assert.equal(c[2].name, event[2].node)
        for _, child in ipairs(event[2].children) do migrated[child.spec.id] = true end
      end
      return next(there) and pcall(assert.same, there, migrated)
    end)
    local up = { event = "nodeup", node = c[2].name }
    eventually(function() return heard(c[1], "post_nodes_redistribution")[1] end)
    assert.same({ { "pre_nodes_redistribution", up }, { "post_nodes_redistribution", up } },
      heard(c[1], "pre_nodes_redistribution", "post_nodes_redistribution"))
    assert.same({ { "priority_state_updated", { level = 10, options = {} } },
      { "priority_state_updated", { level = 0, options = {} } } }, heard(c[1], "priority_state_updated"))
  end)

  it("name a lost state in the logbook of the examples", function()
    local lines = {}
    local hooks = require "examples.hooks.logbook" (function(line) lines[#lines + 1] = line end)
    local log = hooks[require "phub".hook.state_lost][1].fn
    log { reason = "conflict", child_id = "purse" }
    log { reason = "majority_lost" }
    assert.same({ "state_lost: purse: conflict", "state_lost: any child: majority_lost" }, lines)
  end)

  it("are all in the logbook of the examples", function()
    c = cluster.start(1, { hub = false })
    local HUBS = [[
      logged, begin = {}, false
      package.loaded.held = { start = function(id)
        while not begin do phub.process.sleep(5) end
        return require "spec.support.census".start(id)
      end }
      local hooks = require "examples.hooks.logbook" (function(line) logged[line:match "^([%w_]+): ."] = true end)
      local strategy = phub.strategy
      assert(phub.start_link { hub_id = "plain", hooks = hooks, max_concurrent_starts = 1 })
      assert(phub.start_link { hub_id = "copies", hooks = hooks,
        redundancy_strategy = strategy.redundancy.replication })
      assert(phub.start_link { hub_id = "h", hooks = hooks,
        migration_strategy = strategy.migration.cold_swap { handover = true } })
      assert(phub.start_link { hub_id = "balanced", hooks = hooks,
        distribution_strategy = strategy.distribution.centralized_load_balancer { push_interval = 50 } }) ]]
    c[1]:eval(HUBS)
    c[1]:eval [[
      local census = require "spec.support.census"
      assert(phub.start_children("copies", census.specs("b", 5), { awaitable = true })):await()
      local specs = {}
      for i = 1, 40 do specs[i] = { id = "a" .. i, start = { "held", "start", { "a" .. i } } } end
      require "spec.handover.application".open { "server1" }
      assert(phub.send("h", "server1", { stays = true }))
      assert(phub.start_children("plain", specs)) ]]
    c:add():eval(HUBS)
    c[1]:eval [[ phub.call("copies", "b1", "no such message") ]] -- it crashes
    local all = c[1]:eval [[
      local all = {}
      for name, key in pairs(phub.hook) do all[name] = type(key) == "string" or nil end
      all.child_data_alter = nil
      all.state_lost = nil -- this cluster has no saved states
      return all ]]
    local function logged(but)
      local names = {}
      for _, node in ipairs(c) do
        for name in pairs(node:eval "return logged") do names[name] = true end
      end
      for _, name in ipairs(but) do names[name] = true end
      return assert(pcall(assert.same, all, names))
    end
    eventually(function() return c[1]:eval [[ return logged.forwarded_migration ]] end)
    for _, node in ipairs(c) do node:eval [[ begin = true ]] end
    eventually(function() return c[2]:eval [[ return next(phub.process_list("plain", "local")) ~= nil ]] end)
    local leave = { "pre_cluster_leave", "post_cluster_leave", "coordinator_shutdown", "children_migrated",
      "priority_state_updated" }
    c[1]:eval [[ assert(phub.drain "balanced") ]]
    c[1]:eval [[ assert(phub.drain("h", { timeout = 1000 })) ]]
    eventually(function() return logged(leave) end)
    c[2]:eval [[ for _, id in ipairs { "plain", "copies", "balanced" } do phub.stop(id) end ]]
    eventually(function() return logged {} end)
  end)
end)
