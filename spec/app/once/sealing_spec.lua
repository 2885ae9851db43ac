-- extra: thousands of keyed calls in each test
-- Sealed idempotency keys (doc/dev/keys.md), on simulated nodes.
local folders = require "spec.support.folders"
local operated = require "spec.support.operated"
local phub = require "phub"
local size = require "spec.support.size"
local testing = require "phub.testing"
local tickets = require "spec.app.support.tickets"

local SEED = require "spec.support.seed"
local LIFETIME, KEYS = 600000, size(400, 1000) -- a segment has 64 keys or more

local function total(cluster, metric)
  local sum = 0
  for _, node in ipairs(cluster) do sum = sum + node:run(phub.metrics)[metric] end
  return sum
end

local function has_loss(cluster) return operated.problems(cluster[1]).lost_states ~= nil end

local function holder_of(cluster)
  cluster[1]:run(tickets.count, "a")
  local name = cluster[1]:run(function() return phub.get_pid("actors", "booth:a").node end)
  for _, node in ipairs(cluster) do
    if node.name == name then return node end
  end
end

local function sell(node, first, last, options) return node:run(tickets.sell_range, "a", first, last, options) end

-- Asserts that each key returns its first reply, and that none has run again.
local function check(node, replies, options)
  local sold = node:run(tickets.count, "a")
  assert.same(replies, sell(node, 1, #replies, options))
  assert.equal(sold, node:run(tickets.count, "a"))
end

local function start(storage, options)
  options = options or {}
  local folder, nodes = folders.new(), options.nodes or 3
  local cluster = testing.cluster { nodes = nodes, seed = options.seed, timeout = 600000, setup = function()
    if options.least_keys then require "phub.app.once.delivery.segments".least_keys = options.least_keys end
    local place = storage == "PostgreSQL" and "postgresql:///keys" or folder .. "/" .. phub.node.self()
    tickets.start({ cluster_size = nodes, storage = place }, { sleep_after = options.sleep_after })
  end }
  return cluster, folder
end

local function count_reads()
  local core = require "phub.app.core"
  local read = core.once_read_segment
  _G.reads = {}
  function core.once_read_segment(pid, name)
    _G.reads[name] = (_G.reads[name] or 0) + 1
    return read(pid, name)
  end
end

local function most_reads()
  local most = 0
  for _, count in pairs(_G.reads) do most = math.max(most, count) end
  return most
end

after_each(folders.remove)

for _, storage in ipairs { "directories", "PostgreSQL" } do
  local copies = storage == "PostgreSQL" and 1 or 2

  describe("with " .. storage .. ", sealed keys", function()
    it("take a few bytes of memory each, however large their replies are", function()
      local cluster <close> = start(storage)
      local function memory_after(first, last)
        sell(cluster[1], first, last, { padding = 100 })
        cluster:sleep(2000)
        return total(cluster, "key_memory_bytes")
      end
      local before = memory_after(1, 2000)
      local growth = memory_after(2001, 6000) - before
      assert.equal(6000 * copies, total(cluster, "keys"))
      assert.is_true(growth / (4000 * copies) < 15, growth)
    end)

    it("keep up with replies that each fill a segment", function()
      local cluster <close> = start(storage)
      local padding = 70000
      for i = 1, size(40, 100) do sell(cluster[1], i, i, { padding = padding }) end
      cluster:sleep(2000)
      local held = total(cluster, "key_memory_bytes") / (padding * copies)
      assert.is_true(held < 4, held)
    end)

    for _, sleep_after in ipairs { 1000, 1000000000 } do
      it("return their replies after crashes and moves, with sleep_after = " .. sleep_after, function()
        local cluster <close> = start(storage, { sleep_after = sleep_after })
        local replies = sell(cluster[1], 1, KEYS)
        for _, how in ipairs { "kill", "stop", "kill" } do
          local node = holder_of(cluster)
          cluster:sleep(3000)
          node[how](node)
          cluster:sleep(20000)
          check(node == cluster[1] and cluster[2] or cluster[1], replies)
          node:start()
          cluster:settle()
          check(node, replies)
        end
        for _, node in ipairs(cluster) do node:kill() end
        for _, node in ipairs(cluster) do node:start() end
        cluster:sleep(20000)
        check(cluster[3], replies)
      end)

      it("last for their lifetimes and then leave, with sleep_after = " .. sleep_after, function()
        local cluster <close> = start(storage, { sleep_after = sleep_after })
        local long, short = { lifetime = 10 * LIFETIME }, { lifetime = LIFETIME }
        local replies = {}
        for first = 1, KEYS, 20 do
          table.move(sell(cluster[1], first, first + 9, long), first, first + 9, first, replies)
          table.move(sell(cluster[1], first + 10, first + 19, short), first + 10, first + 19, first + 10, replies)
        end
        cluster:sleep(LIFETIME - 60000)
        check(cluster[1], replies)
        cluster:sleep(2 * LIFETIME)
        cluster[1]:run(tickets.sell, "a", "k1")
        cluster:sleep(500)
        assert.equal(KEYS // 2 * copies, total(cluster, "keys"))
        local again = sell(cluster[1], 1, KEYS, short)
        for i = 1, KEYS do assert.equal((i - 1) % 20 < 10, again[i] == replies[i], i) end
        check(cluster[1], again)
        cluster:sleep(12 * LIFETIME)
        cluster[1]:run(tickets.count, "a")
        cluster:sleep(500)
        assert.equal(0, total(cluster, "keys"))
        assert.equal(0, total(cluster, "key_memory_bytes"))
      end)
    end

    it("last if a short one follows a change of members, while the count of uptime lags", function()
      local cluster <close> = start(storage)
      cluster[1]:run(tickets.sell, "other", "k")
      cluster:sleep(60000)
      local replies = sell(cluster[1], 1, 100)
      cluster[3]:stop()
      cluster[3]:start()
      cluster:sleep(1000)
      local short = cluster[1]:run(tickets.sell, "a", "short", { lifetime = 30000 })
      cluster:sleep(25000)
      assert.equal(short, cluster[1]:run(tickets.sell, "a", "short"))
      cluster:sleep(120000)
      check(cluster[1], replies)
    end)

    it("are made of a backlog that has filled max_key_memory", function()
      local cluster <close> = start(storage, { nodes = 1, least_keys = 1000000 })
      local node = cluster[1]
      local replies = sell(node, 1, 3 * KEYS)
      node:stop()
      node:start()
      node:run(function()
        require "phub.app.once.delivery.segments".least_keys = 64
        require "phub.internal.key_memory".limit = 50000
      end)
      local refusals = 0
      while refusals < 20 and node:run(tickets.sell, "a", "new") == "busy" do refusals = refusals + 1 end
      assert.is_true(refusals > 0 and refusals < 20, refusals)
      check(node, replies)
    end)

    it("are read once for a run of repetitions, in any order and with bounded memory", function()
      local cluster <close> = start(storage, { nodes = 1 })
      local node, large = cluster[1], { padding = 6000 }
      node:run(count_reads)
      local replies = sell(node, 1, 500)
      for i = 1, 500 do
        local number = i * 131 % 500 + 1
        assert.equal(replies[number], node:run(tickets.sell, "a", "k" .. number))
      end
      assert.equal(1, node:run(most_reads))
      node:run(function()
        for _ = 1, 2 do tickets.sell_range("b", 1, 1000, large) end
      end)
      assert.equal(1, node:run(most_reads))
      check(node, replies) -- the 6 MB of booth:b have displaced them
      assert.equal(2, node:run(most_reads))
    end)

    it("keep refusals, and refuse another message", function()
      local cluster <close> = start(storage, { least_keys = 1 })
      sell(cluster[1], 1, 10)
      assert.equal("sold_out", cluster[1]:run(tickets.sell, "a", "late", { method = "refuse" }))
      sell(cluster[1], 11, 20)
      assert.equal("sold_out", cluster[1]:run(tickets.sell, "a", "late", { method = "refuse" }))
      assert.equal("key_reused", cluster[1]:run(tickets.sell, "a", "late"))
      assert.equal("key_reused", cluster[1]:run(tickets.sell, "a", "k3", { padding = 1 }))
    end)

    it("lose their replies in an erasure, and still do not run again", function()
      local cluster <close>, folder = start(storage, { least_keys = 4 })
      check(cluster[1], sell(cluster[1], 1, 300)) -- which caches the bodies
      for round = 1, 2 do
        assert.is_true(cluster[1]:run(tickets.sell, "a", "erase " .. round, { method = "erase" }))
        for i, reply in ipairs(sell(cluster[1], 1, 300 * round)) do assert.equal("erased", reply, i) end
        cluster:sleep(5000)
        assert.is_false(storage == "PostgreSQL" and cluster.world:database_contains "is ticket")
        for _, node in ipairs(cluster) do node:stop() end
        for _, node in ipairs(storage == "directories" and cluster or {}) do
          assert.is_nil(folders.read(("%s/%s/hub.db"):format(folder, node.name)):find "is ticket")
        end
        for _, node in ipairs(cluster) do node:start() end
        assert.matches("is ticket", sell(cluster[1], 300 * round + 1, 300 * round + 300)[300 * round + 1])
      end
    end)

    it("agree with a model under random calls, lifetimes and faults", function()
      for seed = SEED, SEED + size(1, 3) - 1 do
        math.randomseed(seed)
        local cluster <close> = start(storage, { seed = seed, least_keys = math.random(4), sleep_after = 5000 })
        local known = {}
        for _ = 1, 400 do
          local key, began = "k" .. math.random(120), cluster:now()
          local lifetime = LIFETIME << math.random(0, 3)
          local reply = cluster[1]:run(tickets.sell, "a", key, { lifetime = lifetime, timeout = 60000 })
          local first = known[key]
          assert.matches("is ticket", reply)
          if first and cluster:now() < first.lasts_until then assert.equal(first.reply, reply, seed) end
          if not first or reply ~= first.reply then known[key] = { reply = reply, lasts_until = began + lifetime } end
          if math.random(20) == 1 then cluster:sleep(math.random(LIFETIME // 2)) end
          if math.random(60) == 1 then
            local node = cluster[math.random(3)]
            node[math.random(2) == 1 and "kill" or "stop"](node)
            node:start()
            cluster:settle()
          end
        end
      end
    end)
  end)
end

describe("a sealed key that cannot be read", function()
  local function spoil(folder, node, reply)
    local path = ("%s/%s/hub.db"):format(folder, node.name)
    local bytes, count = folders.read(path):gsub(reply, string.upper)
    folders.write(path, bytes)
    return count > 0
  end

  -- A reply may span two pages, so several are spoilt.
  local function spoil_everywhere(cluster, folder, replies)
    for _, node in ipairs(cluster) do node:stop() end
    for _, node in ipairs(cluster) do
      for i = 1, 3 do spoil(folder, node, replies[i]) end
    end
    for _, node in ipairs(cluster) do node:start() end
  end

  it("waits while the database refuses the read, and new keys run", function()
    local cluster <close> = start "PostgreSQL"
    local replies = sell(cluster[1], 1, KEYS)
    cluster.database:set_row("booth:a", "unreadable")
    assert.equal("timeout", cluster[1]:run(tickets.sell, "a", "k1", { timeout = 5000 }))
    assert.matches("is ticket " .. KEYS + 1, cluster[1]:run(tickets.sell, "a", "new"))
    assert.equal(1, select(2, cluster:log():gsub("booth:a waits for the database", "")))
    cluster.database:set_row("booth:a", "healthy")
    check(cluster[1], replies)
  end)

  it("is answered from the other copy", function()
    local cluster <close>, folder = start "directories"
    local replies = sell(cluster[1], 1, KEYS)
    local holder = holder_of(cluster)
    holder:run(function() require "phub.app.core".hub_verify "actors" end) -- which empties the log
    cluster:sleep(5000)
    assert(spoil(folder, holder, replies[1]) or spoil(folder, holder, replies[2]))
    assert.matches("is ticket", holder:run(tickets.sell, "a", "new")) -- after a write, no page is cached
    check(holder, replies)
    cluster:sleep(30000)
    assert.matches("sealed idempotency keys are unreadable", cluster:log())
    assert.is_false(has_loss(cluster))
  end)

  for _, nodes in ipairs { 1, 3 } do
    it(("is refused if all copies are damaged, and the other keys work on %d nodes"):format(nodes), function()
      local cluster <close>, folder = start("directories", { nodes = nodes })
      local replies = sell(cluster[1], 1, KEYS)
      spoil_everywhere(cluster, folder, replies)
      local refused = 0
      for i, reply in ipairs(sell(cluster[1], 1, KEYS)) do
        if reply == "storage_damaged" then refused = refused + 1 else assert.equal(replies[i], reply) end
      end
      assert.is_true(refused > 0 and refused < KEYS // 4, refused)
      assert.equal(KEYS, cluster[1]:run(tickets.count, "a"))
      assert.is_true(has_loss(cluster))
      assert.matches("is ticket " .. KEYS + 1, cluster[1]:run(tickets.sell, "a", "new"))
    end)
  end
end)

describe("sealed keys in directories", function()
  it("survive the loss of each disk in turn", function()
    local cluster <close>, folder = start "directories"
    local replies = sell(cluster[1], 1, 3 * KEYS, { padding = 100 })
    for _, node in ipairs(cluster) do
      node:kill()
      assert(os.rename(folder .. "/" .. node.name, folder .. "/lost-" .. node.name))
      node:start()
      cluster:sleep(30000)
    end
    check(cluster[1], replies, { padding = 100 })
    assert.is_false(has_loss(cluster))
  end)
end)

describe("a repetition", function()
  it("seals nothing, so it works while the database is full", function()
    local cluster <close> = start("PostgreSQL", { nodes = 1 })
    local replies = {}
    for i = 1, 70 do
      replies[i] = cluster[1]:run(tickets.sell, "a", "k" .. i)
      cluster.database:fill(true)
      assert.equal(replies[i], cluster[1]:run(tickets.sell, "a", "k" .. i, { timeout = 500 }))
      cluster.database:fill(false)
    end
  end)
end)
