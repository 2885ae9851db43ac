-- skip: thread (simulated nodes have no threads)
-- Children with several instances on real nodes: how many there are, and which one is active.
-- quick: replicas
local cluster = require "spec.support.simulated"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"

local CHILDREN = 20
local NODE = "{ heartbeat_interval = 200, heartbeat_timeout = 1600 }"

local START = [[
  local specs = {}
  for i = 1, ... do specs[i] = { id = "r" .. i, start = { "spec.support.replica", "start" } } end
  local result = assert(phub.start_children("h", specs, { awaitable = true })):await()
  local fewest = math.huge
  for _, started in ipairs(result.started) do
    local n = 0
    for _ in pairs(started.instances) do n = n + 1 end
    fewest = math.min(fewest, n)
  end
  return result.status, #result.started, fewest ]]

-- what each instance of each child says: { [id] = { { node=, role= } ... } }
local ASK = [[
  local all = {}
  for i = 1, ... do
    all["r" .. i] = {}
    for k, pid in ipairs(phub.get_pids("h", "r" .. i)) do
      all["r" .. i][k] = assert(phub.gen_server.call(pid, "?"))
    end
  end
  return all ]]

-- ends that instance of each child; the hub has started another one when this returns
local RESTART = [[
  local children, instance = ...
  for i = 1, children do
    local old, new = phub.get_pids("h", "r" .. i)[instance]
    phub.process.kill(old, "kill")
    repeat
      phub.process.sleep(1)
      new = phub.get_pids("h", "r" .. i)
    until #new == 2 and new[instance] ~= old
  end ]]

-- who answers a call by id, from this node
local CALL = [[
  local answers = {}
  for i = 1, ... do answers["r" .. i] = assert(phub.call("h", "r" .. i, "?")).node end
  return answers ]]

-- Nothing here may wait for the hubs to compare what they know.
local function hub(options)
  return ([[ {
    hub_id = "h",
    redundancy_strategy = phub.strategy.redundancy.replication { %s },
    synchronization_strategy = phub.strategy.synchronization.pubsub { sync_interval = 600000 },
  } ]]):format(options)
end

describe("replication", function()
  local c

  after_each(function()
    if c then c:stop() end
    os_process.finish()
  end)

  local function begin(n, options)
    c = cluster.start(n, { node = NODE, hub = hub(options) })
    c:settle()
    eventually(function() return c[1]:eval [[ return #phub.nodes("h") ]] == n - 1 end)
  end

  -- Each child has so many instances, of which so many are active; calls from any node reach an active one.
  local function has(copies, active)
    return eventually(function()
      local said = c:live()[1]:eval(ASK, CHILDREN)
      for id, instances in pairs(said) do
        if #instances ~= copies then return nil, ("%s has %d instances"):format(id, #instances) end
        local n = 0
        for _, one in ipairs(instances) do
          if one.role == "active" then n = n + 1 end
          if not one.role then return nil, id .. " has an instance without a role" end
        end
        if n ~= active then return nil, ("%s has %d active instances"):format(id, n) end
      end
      for _, node in ipairs(c:live()) do
        for id, name in pairs(node:eval(CALL, CHILDREN)) do
          for _, one in ipairs(said[id]) do
            if one.node == name and one.role ~= "active" then return nil, id .. " is called where it is passive" end
          end
        end
      end
      return said
    end, 20000)
  end

  it("keeps one active instance of each child, whoever dies", function()
    begin(3, "replication_factor = 2, replication_model = 'active_passive', redundancy_signal = 'all'")
    assert.same({ "ok", CHILDREN, 2 }, { c[2]:eval(START, CHILDREN) })
    has(2, 1)
    c[1]:kill()
    has(2, 1)
    c:add()
    has(2, 1)
    c[2]:stop()
    has(2, 1)
  end)

  it("answers no call where it stands by, whoever dies or leaves", function()
    begin(3, "replication_model = 'active_passive', redundancy_signal = 'all'")
    assert.same({ "ok", CHILDREN, 2 }, { c[2]:eval(START, CHILDREN) })
    has(2, 1)
    c[1]:eval([[
      passive, callers = {}, ...
      for i = 1, callers do
        phub.process.spawn(function()
          while not enough do
            local answer = phub.call("h", "r" .. i, "?", 10000)
            if answer and answer.role ~= "active" then passive[#passive + 1] = answer.node end
          end
          callers = callers - 1
        end)
      end ]], CHILDREN)
    c[3]:kill()
    has(2, 1)
    c:add()
    has(2, 1)
    c[2]:stop()
    has(2, 1)
    assert.same({}, c[1]:eval [[
      enough = true
      while callers > 0 do phub.process.sleep(1) end
      return passive ]])
  end)

  it("tells a restarted instance its role", function()
    begin(2, "replication_model = 'active_passive', redundancy_signal = 'all'")
    assert.same({ "ok", CHILDREN, 2 }, { c[2]:eval(START, CHILDREN) })
    has(2, 1)
    for instance = 1, 2 do
      c[1]:eval(RESTART, CHILDREN, instance)
      has(2, 1)
    end
  end)

  it("has as many instances as there are nodes, and more when nodes join", function()
    begin(1, "replication_factor = 'cluster_size', redundancy_signal = 'active'")
    assert.same({ "ok", CHILDREN, 1 }, { c[1]:eval(START, CHILDREN) })
    has(1, 1)
    c:add()
    has(2, 2)
    c:add()
    has(3, 3)
    c[2]:kill()
    has(2, 2)
    local stopped = c[1]:eval [[ return phub.stop_child("h", "r1", { awaitable = true }):await().stopped[1].nodes ]]
    assert.same({ c[1].name, c[3].name }, stopped)
    assert.same({}, c[3]:eval [[ return phub.get_pids("h", "r1") ]])
  end)

  it("loses only the instance here by children_terminate, and gets another one", function()
    begin(2, "replication_model = 'active_passive', redundancy_signal = 'all'")
    assert.same({ "ok", CHILDREN, 2 }, { c[1]:eval(START, CHILDREN) })
    has(2, 1)
    local here, ended, other_stays, is_new = c[1]:eval [[
      local function pids()
        local _, at = phub.child_lookup("h", "r1")
        return at
      end
      local before = pids()
      local result = require "phub.distributor".children_terminate("h", { "r1" })[1].result
      local here, other = before[phub.node.self()], nil
      for node, pid in pairs(before) do if node ~= phub.node.self() then other = pid end end
      local ended = not phub.process.alive(here)
      local now
      repeat now = pids()[phub.node.self()] until now and now ~= here or phub.process.sleep(1)
      return result, ended, phub.gen_server.call(other, "?") ~= nil, now ~= here ]]
    assert.same({ "ok", true, true, true }, { here, ended, other_stays, is_new })
    has(2, 1)
  end)

  it("comes with a rolling restart, without a call that fails", function()
    c = cluster.start(2, { node = NODE })
    c:settle()
    assert.same({ "ok", CHILDREN, 1 }, { c[1]:eval(START, CHILDREN) })
    c:add()
    c[3]:eval([[
      failed, count = {}, ...
      phub.process.spawn(function()
        while not enough do
          local id = "r" .. math.random(count)
          local answer, err = phub.call("h", id, "?", 10000)
          if not answer then failed[#failed + 1] = id .. " " .. tostring(err) end
          phub.process.sleep(1)
        end
      end) ]], CHILDREN)
    for i = 1, 2 do
      c[i]:stop()
      c:add { hub = hub "redundancy_signal = 'active'" }
      c:settle()
    end
    assert.equal(1, #c[3]:eval [[ return phub.get_pids("h", "r1") ]])
    assert.same({}, c[3]:eval [[ enough = true; return failed ]])
    c[3]:stop()
    has(2, 2)
  end)
end)
