-- The rule of turns for watched readers (doc/dev/live_design.md), and what a user's own watches and reads wait for.
local live = require "spec.app.support.live"

local call, watch = live.call, live.watch

describe("a user's wait for a reader", function()
  local COSTS = { "ms=999999", "ms=999999", "ms=900", "ms=40", "ms=4" }

  for seed = 1, tonumber(os.getenv "SEEDS") or 8 do
    it("depends on the admitted users, and not on their targets, with seed " .. seed, function()
      local state = seed
      local function random(n)
        state = state * 6364136223846793005 + 1442695040888963407
        return (state >> 33) % n + 1
      end
      local cluster <close> = live.cluster()
      local node, members, others = cluster[1], { ann = true }, random(6)
      for i = 1, others do members["user" .. i] = true end
      call(node, "project", "set", members, "t0")
      local function share(target) -- users beyond `others` are strangers
        for _ = 1, random(3) do watch(node, target, "user" .. random(others + 3)) end
      end
      for tag = 1, 30 + random(30) do share(("/project/a/slow?%s&tag=%d"):format(COSTS[random(#COSTS)], tag)) end
      local target = "/project/a/slow?ms=" .. ({ 0, 20, 80, 80 })[seed % 4 + 1]
      if random(2) == 1 then share(target) end
      cluster:sleep(random(4000))
      -- Each other user has a turn in progress, and one more. Three cannot fill a slow lane.
      local bound = 300 + 100 * others + (target:find "80" and others > 3 and 10000 or 0)
      local ann = watch(node, target)
      for step = 1, 4 do
        assert.same({ actor = target, view = "t" .. step - 1 }, ann:next(bound))
        cluster:sleep(random(3000))
        call(node, "project", "post", "t" .. step)
      end
    end)
  end
end)

describe("a slow reader that many users share", function()
  it("takes no more time for that", function()
    local cluster <close> = live.cluster()
    local node, members = cluster[1], {}
    for i = 1, 20 do
      members["user" .. i] = true
      watch(node, "/project/a/slow?ms=0&loops=10000000", "user" .. i) -- 100 ms
    end
    local function now() return node:run(function() return require "phub.core".now() end) end
    local began = now()
    while now() < began + 2400 do
      call(node, "project", "set", members)
      cluster:sleep(50)
    end
    assert.near(6, live.probe(node).runs, 2)
  end)
end)

describe("a slow client", function()
  it("gets other results while an expired one is made again, and gets that one although it stays busy", function()
    local cluster <close> = live.cluster()
    local writes = cluster[1]:run(function()
      local core, gateway, writes = require "phub.core", require "phub.app.testing.gateway", {}
      local reply, lease = gateway.route {
        path = "/_watch?actor=/project/a/mine&actor=" .. gateway.escape "/project/a/large?bytes=20000&ms=3100",
        user = { sub = "ann", exp = core.wall() // 1000 + 3600 },
      }
      lease:close()
      local connection = { close = function() end, stays_open = function(_, ms) return core.sleep(ms) or true end }
      function connection.write(_, text)
        if not text:find "data:" then return true end
        table.insert(writes, { at = core.now(), is_large = #text > 20000 })
        require "phub.actor" "project" "a":post("t" .. #writes)
        core.sleep(5000)
        return true
      end
      core.spawn(function() reply.stream(connection) end)
      core.sleep(22000)
      return writes
    end)
    local has_large = false
    for i = 2, 5 do
      assert.near(5000, writes[i].at - writes[i - 1].at, 200)
      has_large = has_large or writes[i].is_large
    end
    assert.is_true(has_large)
  end)
end)

describe("an endless allow that takes the state", function()
  for _, path in ipairs { "/project/a", "/project/a/mine" } do
    it("holds up no other read of its user, and ends with 503, for " .. path, function()
      local cluster <close> = live.cluster()
      local status, ended_before, statuses = cluster[1]:run(function()
        local core, gateway, statuses = require "phub.core", require "phub.app.testing.gateway", {}
        local function get()
          local reply, lease = gateway.route { path = path, user = { sub = "ann", exp = core.wall() // 1000 + 3600 } }
          lease:close()
          return gateway.response_of(reply).status
        end
        package.loaded.probe.delays.ann = 1e9
        for _ = 1, 20 do core.spawn(function() table.insert(statuses, get()) end) end
        core.sleep(200)
        package.loaded.probe.delays.ann = nil
        local status = get()
        local ended = #statuses
        core.sleep(31000)
        return status, ended, table.concat(statuses)
      end)
      assert.same({ 200, 0, ("503"):rep(20) }, { status, ended_before, statuses })
    end)
  end
end)

describe("a reader's target", function()
  it("counts against the budget `watches` while it is watched", function()
    local cluster <close> = live.cluster()
    local function count()
      return cluster[1]:run(function()
        local user = { sub = "ann", exp = require "phub.core".wall() // 1000 + 3600 }
        local _, lease = require "phub.app.testing.gateway".route { path = "/project/a", user = user }
        lease:close()
        lease.account.budgets.budget.watches = 2
        return lease.account.watches
      end)
    end
    local first = watch(cluster[1], "/project/a/page?last=1")
    watch(cluster[1], "/project/a/page?last=2")
    assert.equal(2, count())
    local _, refusal = cluster[1]:watch { actor = "/project/a/mine", user = "ann" }
    assert.matches("budget watches", refusal.body)
    first:close()
    watch(cluster[1], "/project/a/mine")
  end)
end)
