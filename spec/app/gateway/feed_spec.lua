-- The order of live views, and the reads that notices save, on simulated nodes.
local testing = require "phub.testing"
local phub = require "phub"
local feed = require "phub.app.gateway.live.feed"
local registry = require "phub.app.actor.base.registry"
local states = require "phub.app.actor.state.states"

local APP = "spec/app/support/served.lua"
local process = phub.process

-- Runs on a node. Each state that the reader gets is appended to it.
local function watch(type_name, name, field)
  local reader = {}
  function reader.update(_, _, snapshot) reader[#reader + 1] = snapshot.state and snapshot.state[field] or 0 end
  function reader.close() reader.is_closed = true end
  reader.feed = feed.join(registry.get(type_name), name, reader)
  return reader
end

local function count_reads()
  local fetch, counter = states.fetch, { reads = 0 }
  function states.fetch(...)
    counter.reads = counter.reads + 1
    return fetch(...)
  end
  return counter
end

describe("a feed", function()
  it("takes small states from the notices, also of actors that share a topic", function()
    local cluster <close> = testing.cluster { actors = APP }
    for _, node in ipairs(cluster) do
      local seen, reads = node:run(function()
        local counter, prefix, readers = count_reads(), phub.node.self() .. ("x"):rep(236), {}
        local function change(n)
          for i, reader in ipairs(readers) do assert(phub.actor "probe"(reader.feed.name):set(n * i)) end
          process.sleep(200)
        end
        readers[1] = watch("probe", phub.node.self(), "n")
        process.sleep(2000)
        for _ = 1, 3 do change(-math.random(1000)) end
        local before = counter.reads
        for n = 1, 10 do change(n) end
        local spent = counter.reads - before
        readers[2], readers[3] = watch("probe", prefix .. "a", "n"), watch("probe", prefix .. "b", "n")
        process.sleep(2000)
        for n = 11, 20 do change(n) end
        local last = {}
        for i, reader in ipairs(readers) do last[i] = { table.unpack(reader, #reader - 9) } end
        return last, spent
      end)
      assert.equal(0, reads)
      for i = 1, 3 do
        for n = 11, 20 do assert.equal(n * i, seen[i][n - 10]) end
      end
    end
  end)

  it("delivers small and large states", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    local sizes = cluster[1]:run(function()
      local reader, seen = watch("probe", "a", "n"), {}
      for i, size in ipairs { 10, 100000, 20 } do
        assert(phub.actor "probe" "a":set(("x"):rep(size)))
        process.sleep(2000)
        seen[i] = #tostring(reader[#reader])
      end
      return seen
    end)
    assert.same({ 10, 100000, 20 }, sizes)
  end)

  for name, storage in pairs { directories = false, PostgreSQL = "postgresql://simulated/phub" } do
    it("never goes backwards, and ends with the latest state, through faults with " .. name, function()
      testing.seeds(os.getenv "PHUB_SPEC_FULL" and 40 or 3, function()
        local cluster <close> = testing.cluster { actors = { APP, storage = storage or nil } }
        cluster:slow(1, 60)
        cluster[1]:run(function()
          local test = { readers = {}, acknowledged = {}, is_running = true }
          package.loaded.test = test
          for i = 1, 3 do
            local wallet = "w" .. i
            test.acknowledged[wallet] = 0
            process.spawn(function()
              while test.is_running do
                test.acknowledged[wallet] = phub.actor "wallet"(wallet):deposit(1) or test.acknowledged[wallet]
                process.sleep(math.random(300))
              end
            end)
            process.spawn(function() -- each new watcher causes a read, which races with the notices
              while test.is_running do
                local reader = watch("wallet", wallet, "balance")
                reader[0], test.readers[#test.readers + 1] = test.acknowledged[wallet], reader
                process.sleep(math.random(3000))
              end
            end)
          end
        end)
        cluster:sleep(20000)
        cluster:faults { n = 3, kinds = { "kill", "stop", "pause", "cut" }, nodes = { 2, 3 } }
        cluster:sleep(5000)
        cluster[1]:run(function()
          local test, open = package.loaded.test, 0
          test.is_running = false
          process.sleep(15000)
          for _, reader in ipairs(test.readers) do
            for i = 1, #reader do assert(reader[i] >= reader[i - 1], reader[i] .. " after " .. reader[i - 1]) end
            if not reader.is_closed then
              open = open + 1
              assert(reader[#reader] == phub.actor "wallet"(reader.feed.name):deposit(0), "the latest state is missing")
            end
          end
          assert(open > 0)
        end)
      end, (require "spec.support.seed"))
    end)
  end
end)
