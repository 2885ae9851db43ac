-- extra: many simulated clusters with megabytes of replies
-- Standing caches keep the failover of an actor with many sealed replies or rows short.
local core = require "phub.core"
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"
local tickets = require "spec.app.support.tickets"

local ID, REPLY, THRESHOLD = "booth:main", 32000, 200000
local FEW, MANY = 15, 150 -- replies
local NS_PER_BYTE, PIECE = 100, 60 << 10
local FILL_MS, EXPIRY_MS = 10000, 125000

describe("the caches of a large actor", function()
  local root
  after_each(folders.remove)

  local function start(options, replies)
    root = folders.new()
    local folder, size = root, options.nodes or 3
    local cluster = testing.cluster { nodes = size, zones = options.zones, seed = options.seed,
      node = { heartbeat_timeout = 2000 }, delays = { network = options.network or 5, sync = 2 },
      setup = function()
        core.set_cache_threshold(options.threshold or THRESHOLD)
        tickets.start({ cluster_size = size, storage = folder .. "/" .. core.node_self() },
          { sleep_after = options.sleeps and 1000 or 1000000000, rows = { notes = {} } })
        function _G.Booth.note(_, count, bytes)
          for _ = 1, count do require "phub.actor".rows "notes":append(("x"):rep(bytes)) end
          return true
        end
      end }
    local owner = cluster[1]:run(function()
      for i = 1, replies do tickets.sell("main", "k" .. i, { padding = REPLY }) end
      for _ = 1, options.rows or 0 do _G.assert(_G.Booth "main":note(1, REPLY)) end
      return phub.get_pid("actors", ID).node
    end)
    cluster.world:throttle(NS_PER_BYTE)
    cluster:sleep(FILL_MS)
    return cluster, tonumber(owner:match "%d+")
  end

  local function time_write(key)
    local began = core.now()
    assert(tickets.sell("main", key):find "is ticket")
    return core.now() - began
  end

  local function check_first_key(node)
    assert.matches("^<k1 is ticket 1>", node:run(tickets.sell, "main", "k1", { padding = REPLY }))
  end

  local function cache_holders(cluster)
    local holders = {}
    for _, node in ipairs(cluster) do
      if node:run(function() return core.hub_caches "actors".bytes end) > 0 then table.insert(holders, node) end
    end
    return holders
  end

  local function wait_in_crash(victim, client)
    victim:kill()
    local wait = client:run(time_write, "crash of " .. victim.name)
    victim:start()
    return wait
  end

  local function wait_in_deploy(cluster, victim, client, pause)
    client:run(function(name)
      _G.longest = 0
      _G.writing = "on"
      phub.process.spawn(function()
        for i = 1, math.maxinteger do
          _G.longest = math.max(_G.longest, time_write(name .. i))
          if _G.writing == "stopping" then break end
          core.sleep(pause)
        end
        _G.writing = nil
      end)
    end, victim.name)
    victim:stop()
    victim:start()
    cluster:sleep(3000)
    return client:run(function()
      _G.writing = "stopping"
      while _G.writing do core.sleep(10) end
      return _G.longest
    end)
  end

  -- Before each crash, the caches that the previous one has left behind expire.
  local function measure(options, replies)
    local cluster <close> = start(options, replies)
    local waits = { deploy = 0 }
    for i, victim in ipairs(cluster) do
      waits["crash of " .. i] = wait_in_crash(victim, cluster[i % #cluster + 1])
      cluster:sleep(EXPIRY_MS + 40000)
      assert.is_true(#cache_holders(cluster) <= 2)
    end
    for i, victim in ipairs(cluster) do
      local wait = wait_in_deploy(cluster, victim, cluster[i % #cluster + 1], options.sleeps and 1300 or 30)
      waits.deploy = math.max(waits.deploy, wait)
    end
    check_first_key(cluster[1])
    return waits
  end

  for _, options in ipairs {
    { nodes = 3 }, { nodes = 3, zones = { "a", "b", "c" }, sleeps = true },
    { nodes = 5, sleeps = true }, { nodes = 5, zones = { "a", "b", "c" } },
  } do
    local setting = ("%d nodes%s%s"):format(options.nodes, options.zones and " in zones" or "",
      options.sleeps and ", asleep" or "")
    it("let ten times the replies at most double a write's wait on " .. setting, function()
      local few, many = measure(options, FEW), measure(options, MANY)
      for event, wait in pairs(many) do
        assert(wait <= 2 * few[event], ("%s: %.0f ms instead of %.0f"):format(event, wait, few[event]))
      end
    end)
  end

  it("are what keeps that wait short", function()
    local function wait_without_caches(replies)
      local cluster <close>, owner = start({ threshold = 1 << 40 }, replies)
      return wait_in_crash(cluster[owner], cluster[owner % 3 + 1])
    end
    assert.is_true(wait_without_caches(MANY) > 3 * wait_without_caches(FEW))
  end)

  local function wait_after_pause(options, replies, delay)
    local cluster <close>, owner = start(options, replies)
    local client = cluster[owner % 3 + 1]
    cluster[owner]:pause()
    for i = 1, 4 do client:run(tickets.sell, "main", "missed " .. i, { padding = REPLY }) end
    cluster:sleep(3000)
    cluster[owner]:resume()
    if delay > 0 then cluster:sleep(delay) end
    local longest = 0
    for i = 1, 50 do longest = math.max(longest, (client:run(time_write, "later " .. i))) end
    check_first_key(client)
    return longest
  end

  -- A segment's number is the time of its sealing, so without a delay both owners choose the same one.
  for _, delay in ipairs { 0, 5 } do
    it(("serve a paused owner that seals once more, %d ms before its successor"):format(delay), function()
      local few, many = wait_after_pause({}, FEW, delay), wait_after_pause({}, MANY, delay)
      assert(many <= 2 * few, ("%.0f ms instead of %.0f"):format(many, few))
    end)
  end

  -- An owner that claims while its successor still runs may have to send a whole copy.
  it("serve a paused owner in whichever order it learns of its successor", function()
    local waits = {}
    for seed = 1, 10 do waits[seed] = wait_after_pause({ seed = seed }, FEW, 0) end
    assert(math.max(table.unpack(waits)) <= 2 * math.min(table.unpack(waits)), table.concat(waits, ", "))
  end)

  -- One round trip. `phub why` takes several, which would count as time of the fill.
  local function is_filled(node)
    local _, caches = require "phub.inspect.transfers".find("actors", ID, 5000)
    for _, name in ipairs(caches or {}) do
      if name == node then return true end
    end
    return false
  end

  local function is_shown_as_filled(node)
    local why = require "phub.inspect.why"
    return why.text(why.of({ "actors" }, ID)[1]):find("has a filled cache on " .. node, 1, true) ~= nil
  end

  -- Replaces the disk of the cache's node. Returns how long the new cache takes from its first bytes on.
  local function refill(cluster, owner, meanwhile)
    local holder = cache_holders(cluster)[1]
    assert.is_true(owner:run(is_shown_as_filled, holder.name))
    holder:kill()
    cluster:sleep(1000)
    assert(os.rename(root .. "/" .. holder.name, root .. "/old"))
    holder:start()
    local due = cluster:now() + 60000
    while not cache_holders(cluster)[1] and cluster:now() < due do cluster:sleep(20) end
    local began = cluster:now()
    assert.is_false(owner:run(is_filled, holder.name))
    repeat
      meanwhile(holder)
      assert.is_true(cluster:now() < due)
    until owner:run(is_filled, holder.name)
    return cluster:now() - began
  end

  it("hold up a write by only a few pieces while they are filled over a narrow link", function()
    local cluster <close>, owner = start({}, 2 * MANY)
    local ms_per_byte = 4 * NS_PER_BYTE / 1e6
    local usual, longest = cache_holders(cluster)[1]:run(time_write, "usual"), 0
    cluster.world:throttle(4 * NS_PER_BYTE)
    local duration = refill(cluster, cluster[owner], function(holder)
      longest = math.max(longest, holder:run(time_write, "at " .. cluster:now()))
    end)
    assert(longest < usual + 3 * PIECE * ms_per_byte, ("%.0f ms instead of %.0f"):format(longest, usual))
    assert(duration < 1.2 * 2 * MANY * REPLY * ms_per_byte, duration)
  end)

  it("are filled with several pieces in each round trip of a long link", function()
    local cluster <close>, owner = start({ network = 50 }, MANY)
    local round_trips = refill(cluster, cluster[owner], function() end) / 100
    assert(MANY * REPLY / round_trips > 4 * PIECE, round_trips)
  end)

  for _, sleeps in ipairs { false, true } do
    it("are kept for an actor that has only rows" .. (sleeps and ", asleep" or ""), function()
      local function wait_with_rows(count)
        local cluster <close>, owner = start({ sleeps = sleeps, rows = count }, 1)
        assert.equal(1, #cache_holders(cluster))
        cluster[owner]:kill()
        return cluster[owner % 3 + 1]:run(time_write, "after the crash")
      end
      local few, many = wait_with_rows(FEW), wait_with_rows(MANY)
      assert(many <= 2 * few, ("%.0f ms instead of %.0f"):format(many, few))
    end)
  end

  it("are not kept for a small actor", function()
    local cluster <close> = start({}, 4)
    assert.same({}, cache_holders(cluster))
  end)

  it("do not count for max_key_memory", function()
    local cluster <close> = start({}, MANY)
    assert.is_false(cache_holders(cluster)[1]:run(function()
      local key_memory = require "phub.internal.key_memory"
      key_memory.limit = core.key_memory() // 2
      return key_memory.is_full()
    end))
  end)

  it("may be missing, and then the operator sees the progress of the copy", function()
    local cluster <close>, owner = start({ threshold = 1 << 40 }, MANY)
    local client = cluster[owner % 3 + 1]
    local function describe_copy()
      local why = require "phub.inspect.why"
      for _, problem in ipairs((require "phub.inspect.problems".all({}, 1000))) do
        if problem.kind == "copying" then return why.text(why.of({ "actors" }, ID)[1]), problem.text end
      end
    end
    cluster.world:throttle(4 * NS_PER_BYTE)
    cluster[owner]:kill()
    cluster:sleep(500)
    local reason, problem = client:run(describe_copy)
    local pattern = "is being copied to n%d@%w+, and its calls wait: ([%d.]+) of 4%.%d MiB"
    assert.is_true(tonumber(reason:match(pattern)) > tonumber(problem:match(pattern)))
    client:run(time_write, "later")
    assert.is_nil((client:run(describe_copy)))
  end)

  for _, miss in ipairs { "is down", "ignores it" } do
    for _, threshold in ipairs { THRESHOLD, 100 } do
      local name = "lose an erased actor's replies if their node %s at the announcement, and the actor %s large"
      it(name:format(miss, threshold == THRESHOLD and "is no longer" or "stays"), function()
        local cluster <close>, owner = start({ threshold = threshold }, FEW)
        local holder = cache_holders(cluster)[1]
        local function has_reply()
          holder:run(function() core.hub_verify "actors" end) -- which empties the log
          cluster:sleep(2000)
          local path = ("%s/%s/hub.db"):format(root, holder.name)
          return (folders.read(path) .. folders.read(path .. "-wal")):find "is ticket" ~= nil
        end
        assert.is_true(has_reply())
        holder:run(function() require "phub.app.operator.erased".forget = function() return true end end)
        if miss == "is down" then holder:kill() end
        cluster[owner]:run(tickets.sell, "main", "erase", { method = "erase" })
        if miss == "is down" then holder:start() end
        if threshold == THRESHOLD then assert.is_true(has_reply()) end
        cluster:sleep(EXPIRY_MS)
        assert.is_false(has_reply())
        assert.equal(threshold == THRESHOLD and 0 or 1, #cache_holders(cluster))
      end)
    end
  end
end)
