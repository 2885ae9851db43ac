-- skip: address thread (mostly waits for timeouts)
-- Hubs that run children only with a quorum, on real nodes that are killed, stopped and cut off.
-- timeout: 120
-- quick: quorums
local SLOWER = require "spec.support.slower"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"
local tally = require "spec.support.tally"

local CHILDREN = 40
local MS = 30000
local TIMEOUT_MS = 1000 * SLOWER
local FAST = ("heartbeat_interval = %d, heartbeat_timeout = %d,"):format(TIMEOUT_MS // 10, TIMEOUT_MS)

-- With leases, which last three quarters of the timeout. They must outlast the slow moments of a machine.
local LEASE_MS = 1500 * SLOWER
local SLOW = ("{ heartbeat_interval = %d, heartbeat_timeout = %d, unyieldable_timeout = %d }")
  :format(LEASE_MS // 8, LEASE_MS * 4 // 3, 4 * LEASE_MS)
local STATIC = "static_quorum { quorum_size = 2, startup_confirm = true }"

local TICK = [[
  return phub.start_children("h", require "spec.support.ticker".specs(...), { awaitable = true }):await().status ]]
local TICKERS = [[ return require "spec.support.ticker".list() ]]

local START = [[
  local specs = require "spec.support.census".specs("q", ...)
  return assert(phub.start_children("h", specs, { awaitable = true })):await().status ]]

local REFUSED = [[
  local child = { id = "late", start = { "spec.support.census", "start", { "late" } } }
  local _, start = phub.start_child("h", child)
  local _, stop = phub.stop_child("h", "q1")
  local _, _, _, waiting = phub.child_lookup("h", "q1", { with_metadata = true })
  return phub.is_partitioned("h"), start and start.code, stop and stop.code, waiting ]]

local function hub(strategy)
  return ('{ hub_id = "h", partition_tolerance_strategy = phub.strategy.partition_tolerance.%s }'):format(strategy)
end

local missing = network.missing()

describe("a hub with a quorum strategy", function()
  local c, net
  local ids = tally.ids("q", CHILDREN)

  after_each(function()
    if c then c:leave() end
    if net then net:close() end
    c, net = nil, nil
    os_process.finish()
  end)

  local function refuses(node)
    eventually(function() return node:eval [[ return phub.is_partitioned "h" ]] end, MS)
    assert.same({ true, "partitioned", "partitioned", "partitioned" }, { node:eval(REFUSED) })
  end

  local function refuses_starts(node)
    eventually(function() return node:eval [[ return phub.is_partitioned "h" ]] end, MS)
    assert.equal("partitioned", select(2, node:eval(REFUSED)))
  end

  it("stops its children when most nodes die, and starts them with enough new ones", function()
    c = cluster.start(3, { node = "{" .. FAST .. "}", hub = hub "dynamic_quorum { quorum_size = 51 }" })
    tally.hubs(c)
    assert.equal("ok", c[2]:eval(START, CHILDREN))
    tally.settle(c, ids)
    c[1]:kill()
    c[2]:kill()
    refuses(c[3])
    tally.settle(c, {})
    c:add() -- two of four
    tally.hubs(c)
    refuses(c[4])
    assert.same({}, tally.running(c))
    c:add()
    tally.settle(c, ids)
    for _, node in ipairs(c:live()) do assert.is_false(node:eval [[ return phub.is_partitioned "h" ]]) end
  end)

  it("runs its children on the larger side of a cut, then on all nodes", function()
    if missing then return pending(missing) end
    net = network.open(3)
    c = cluster.start(0, { hub = hub "dynamic_quorum { quorum_size = 51 }" })
    for i = 1, 3 do c:add(net:host(i, i > 1 and { 1 } or nil, FAST)) end
    tally.hubs(c)
    assert.equal("ok", c[1]:eval(START, CHILDREN))
    net:split({ 1 }, { 2, 3 })
    refuses(c[1])
    tally.settle(c, ids)
    assert.equal("", c[1]:eval [[ return require "spec.support.census".list() ]])
    net:heal()
    tally.hubs(c)
    tally.settle(c, ids)
    eventually(function() return tally.registries(c) end, MS)
    assert.is_false(c[1]:eval [[ return phub.is_partitioned "h" ]])
  end)

  -- What each node's instances have done, and whether of each child one has been going on since `now`.
  local function ticking(now)
    local all, running = {}, 0
    for _, node in ipairs(c:live()) do
      for _, instance in ipairs(node:eval(TICKERS)) do
        all[#all + 1] = instance
        if instance.last > now then running = running + 1 end
      end
    end
    return all, running
  end

  local function all_tick()
    eventually(function()
      local now = require "luv".hrtime()
      require "luv".sleep(100)
      return select(2, ticking(now)) == CHILDREN
    end, MS)
  end

  -- How many instances have there been? None does anything after a later one of its child has begun, but for the one
  -- whose callback ran just when its node was stopped.
  local function never_two()
    local all, late = ticking(0), {}
    for _, a in ipairs(all) do
      for _, b in ipairs(all) do
        if a.id == b.id and a.began < b.began and a.last > b.began then late[#late + 1] = a.id end
      end
    end
    assert(#late <= 1, "these go on beside a later instance: " .. table.concat(late, " "))
    return #all
  end

  local function begin(n)
    c = cluster.start(n, { node = SLOW, hub = hub(STATIC) })
    tally.hubs(c)
    eventually(function() return c[1]:eval [[ return not phub.is_partitioned "h" ]] end, MS)
    assert.equal("ok", c[1]:eval_within(MS, TICK, CHILDREN))
    all_tick()
  end

  it("lets no child of a stopped node do anything once others have taken it over", function()
    begin(3)
    c[1]:pause()
    local paused = c[1]
    paused.dead = true -- for the others
    all_tick()
    paused.dead = false
    paused:resume()
    all_tick()
    assert.is_true(never_two() > CHILDREN)
  end)

  it("loses no quorum while one node's Lua is busy", function()
    begin(2)
    local before = never_two()
    local busy = c[1]:send([[
      local till = phub.process.now() + ...
      phub.process.undisturbed(function() while phub.process.now() < till do end end) ]], 1.3 * LEASE_MS)
    local lost, done, err
    repeat
      lost = lost or c[2]:eval [[ return phub.is_partitioned "h" ]]
      done, err = pcall(busy, 1)
    until done or not tostring(err):find("not within", 1, true)
    assert.is_true(done, err)
    assert.is_false(lost)
    all_tick()
    assert.equal(before, never_two())
  end)

  -- A node of the name that it had before, with its file.
  local function with_file(files, i, old)
    local more = old and ("name = %q,"):format(old.name) or ""
    local strategy = ("majority_quorum { file = %q }"):format(files[i])
    local node = c:add { node = "{" .. more .. FAST .. "}", hub = hub(strategy) }
    node.name = old and old.name or node.name
    return node
  end

  it("waits for the others of its file after all have died", function()
    local files = { os.tmpname(), os.tmpname(), os.tmpname() }
    for _, file in ipairs(files) do os.remove(file) end
    c = cluster.start(0)
    for i = 1, 3 do with_file(files, i) end
    tally.hubs(c)
    assert.equal("ok", c[1]:eval(START, CHILDREN))
    eventually(function() -- all three know of three votes
      for _, file in ipairs(files) do
        local text = assert(io.open(file, "rb")):read "a"
        for i = 1, 3 do if not text:find(c[i].name, 1, true) then return nil, file .. " lacks " .. c[i].name end end
      end
      return true
    end, MS)
    for i = 1, 3 do c[i]:kill() end
    local first = with_file(files, 1, c[1])
    refuses_starts(first)
    with_file(files, 2, c[2])
    eventually(function() return not first:eval [[ return phub.is_partitioned "h" ]] end, MS)
    c:stop()
    c = nil
    for _, file in ipairs(files) do
      assert.is_nil(io.open(file .. ".new"))
      os.remove(file)
    end
  end)
end)
