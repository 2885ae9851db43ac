-- Hubs with the strategy `centralized_load_balancer`: busy nodes get fewer new children.
-- quick: the load balancer
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"
local tally = require "spec.support.tally"

local START = [[
  local prefix, count = ...
  local specs = {}
  for i = 1, count do specs[i] = { id = prefix .. i, start = { "spec.support.census", "start", { prefix .. i } } } end
  return assert(phub.start_children("h", specs, { awaitable = true })):await().status ]]

describe("the load balancer", function()
  local c

  after_each(function()
    if c then c:stop() end
    os_process.finish()
  end)

  local function begin(n, options)
    c = cluster.start(n, { hub = ([[{ hub_id = "h", distribution_strategy =
      phub.strategy.distribution.centralized_load_balancer { push_interval = 100, %s } }]]):format(options or "") })
    tally.hubs(c)
  end

  local function scores(node)
    return node:eval [[
      local scores = {}
      for name, entry in pairs(phub.strategy.distribution.centralized_load_balancer.scoreboard "h") do
        scores[name] = entry.score
      end
      return scores ]]
  end

  local function on(where, node)
    local n = 0
    for _, names in pairs(where) do
      if names[1] == node.name then n = n + 1 end
    end
    return n
  end

  it("gives a node that burns its CPU few new children, and moves none that run", function()
    begin(3)
    c[2]:eval [[
      local function burn() while not rawget(_G, "done") do phub.process.yield() end end
      for _ = 1, 20 do phub.process.spawn(burn) end ]]
    eventually(function()
      for _, node in ipairs(c) do -- all know the same
        local score = scores(node)
        -- Waiting for the CPU counts as load, so on a busy machine the idle nodes score up to 40.
        local busy, idle = score[c[2].name], math.max(score[c[1].name], score[c[3].name])
        if busy <= 40 or busy - idle <= 25 then return false, ("busy: %.0f, idle: %.0f"):format(busy, idle) end
      end
      return true
    end, 30000)
    assert.equal("ok", c[1]:eval(START, "c", 300))
    local ids = tally.ids("c", 300)
    tally.settle(c, ids)
    local where = tally.running(c)
    assert.is_true(on(where, c[2]) < 75, "on the busy node: " .. on(where, c[2]))
    c[2]:eval "done = true"

    local new = c:add()
    tally.hubs(c)
    assert.same(where, tally.running(c))
    c[1]:kill() -- the leader
    tally.settle(c, ids)
    local now = tally.running(c)
    for id, names in pairs(now) do
      if where[id][1] ~= c[1].name then assert.same(where[id], names) end
    end
    assert.is_true(on(now, new) > 20 and on(now, c[3]) > on(where, c[3]) + 20, "all went to one node")
    eventually(function() return scores(c[3])[new.name] > 0 end)
  end)

  it("moves a share to a node that joins, if it is to", function()
    begin(2, "nodeup_redistribution = true")
    assert.equal("ok", c[1]:eval(START, "c", 100))
    local new = c:add()
    tally.hubs(c)
    eventually(function()
      local n = on(tally.running(c), new)
      return n > 10 and n < 60
    end)
    tally.settle(c, tally.ids("c", 100))
  end)

  it("takes a node for busy that others keep from the CPU it needs", function()
    if not io.open "/proc/self/schedstat" then return pending "the kernel does not count that" end
    local cpu = io.open "/proc/self/status":read "a":match "Cpus_allowed_list:%s*(%d+)"
    local one = { within = { "taskset", "-c", cpu } }
    local all = {}
    for i = 1, 3 do all[i] = os_process.lua([[ while true do end ]], one) end
    local node = os_process.lua([[
      local phub = require "phub"
      local balancer = phub.strategy.distribution.centralized_load_balancer
      phub.run(function()
        phub.start_link { hub_id = "h", distribution_strategy = balancer { push_interval = 100 } }
        phub.process.spawn(function() while true do phub.process.yield() end end)
        repeat phub.process.sleep(10) until select(2, next(balancer.scoreboard "h")).score > 30
        print "busy"
      end) ]], one)
    all[4] = node
    local ok, err = pcall(node.expect, node, "busy")
    for _, p in ipairs(all) do p:kill() end
    assert(ok, err)
  end)

  it("tells new scores by a hook", function()
    begin(2)
    for _, node in ipairs(c) do
      local leader, names = node:eval [[
        local future = phub.future.new()
        assert(phub.register_hook_handlers("h", phub.hook.scoreboard_updated,
          { { id = "x", fn = function(data) future:resolve(data) end } }))
        local data, names = future:await(10000), {}
        for name, entry in pairs(data.scoreboard) do
          assert(entry.score >= 0 and entry.score <= 100)
          names[#names + 1] = name
        end
        table.sort(names)
        return data.node, names ]]
      assert.equal(c[1].name, leader)
      assert.same({ c[1].name, c[2].name }, names)
    end
  end)

  it("goes with one instance of each child only", function()
    local phub = require "phub"
    local own = { name = "two", init = type, replication_factor = function() return 2 end, master_node = type }
    for _, redundancy in ipairs { phub.strategy.redundancy.replication, own } do
      local hub, err = phub.start_link { hub_id = "h", redundancy_strategy = redundancy,
        distribution_strategy = phub.strategy.distribution.centralized_load_balancer }
      assert.is_nil(hub)
      assert.same({ "incompatible_strategies", "redundancy_strategy" }, { err.code, err.key })
    end
  end)
end)
