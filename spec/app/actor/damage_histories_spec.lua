-- extra: a random suite
-- One node's files are damaged at random, among writes, restarts and backups. DAMAGE_SEEDS=n runs more histories.
local uv = require "luv"
local damage_files = require "spec.app.support.damage_files"
local damaged = require "spec.app.support.damaged"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local FIRST_SEED = require "spec.support.seed"
local SEEDS = tonumber(os.getenv "DAMAGE_SEEDS") or os.getenv "PHUB_SPEC_FULL" and 20 or 3
local NODES = 3
local random = math.random

local function pick(list) return list[random(#list)] end

local function shuffled(list)
  for i = #list, 2, -1 do
    local j = random(i)
    list[i], list[j] = list[j], list[i]
  end
  return list
end

local function work(world, node)
  if random(3) > 1 then
    world:add(node, { table.unpack(shuffled(damaged.all_books()), 1, random(6)) }, random(3))
  end
  if random(3) == 1 then world:back_up(node) end
  world.cluster:sleep(pick { 0, 3, 20, 1500 })
end

local function damage_anything(world)
  local cluster = world.cluster
  local victim, second, third = table.unpack(shuffled { 1, 2, 3 })
  local is_down = {}
  local function crash(node)
    if not is_down[node] then world:crash(node) end
    is_down[node] = true
  end

  work(world, third)
  if random(3) == 1 then -- the victim's last writes are claims
    crash(second)
    cluster:sleep(random(30))
    work(world, third)
  end
  local moment = pick { "running", "running", "crashed", "outage", "outage", "stopped" }
  if moment == "stopped" then
    cluster[victim]:stop()
    is_down[victim] = true
  elseif moment == "outage" then
    for node = 1, NODES do crash(node) end
  elseif moment == "crashed" then
    crash(victim)
  end
  damage_files(world, victim)
  if not is_down[third] then work(world, third) end
  for node = 1, NODES do
    if random(4) == 1 then crash(node) end
  end

  for _, node in ipairs(shuffled { 1, 2, 3 }) do
    if is_down[node] then cluster[node]:start() end
    work(world, node)
    if random(6) == 1 then -- in the middle of a repair
      world:crash(node)
      cluster[node]:start()
    end
  end
  world:verify(victim) -- as it would by itself within a week
  world:await_repair()
end

-- The files stay consistent, and the victim forms a majority with either of the others. Chance alone rarely does that.
local function lose_last_writes(world)
  local victim, second, third = table.unpack(shuffled { 1, 2, 3 })
  local log = world:path(victim, "hub.db-wal")
  local is_after_claims = random(2) == 1
  world:sql(victim, "PRAGMA wal_checkpoint(TRUNCATE)")
  if is_after_claims then world:crash(second) end
  world:add_to_all(third, 1)
  if not is_after_claims then world:crash(second) end
  world:crash(victim)
  world:crash(third)
  damaged.truncate(log, random(0, uv.fs_stat(log).size // 2))
  for _, node in ipairs(shuffled { victim, second }) do world.cluster[node]:start() end
  world.cluster:sleep(random(8000))
  world:back_up(second)
  world:add(second, damaged.all_books(), 1)
  world.cluster[third]:start()
  world:await_repair()
end

describe("a cluster with one damaged directory at a time", function()
  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  for seed = FIRST_SEED, FIRST_SEED + SEEDS - 1 do
    it("loses nothing, and repairs itself, with seed " .. seed, function()
      math.randomseed(seed)
      local world <close> = damaged.cluster(NODES, seed)
      for node = 1, NODES do world:verify(node) end -- moves the data from the log to hub.db
      for _, round in ipairs(shuffled { damage_anything, damage_anything, damage_anything, lose_last_writes }) do
        round(world)
      end
      world:add_to_all(random(NODES), 0)
      world.cluster:sleep(2000)
      for book, copies in pairs(world:count_copies()) do assert.is_true(copies >= 2, "book " .. book) end
      assert.is_true(world:back_up(random(NODES)))
      assert.is_false(world:has_reported_loss())
    end)
  end
end)
