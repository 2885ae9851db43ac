-- extra: it restores many backups
-- Joint backups of two hubs in directories restore with each cast exactly once, whatever faults they have met.
-- PHUB_SPEC_SEEDS=20 runs more histories, and PHUB_SPEC_FULL=1 all faults and all restores in each.
local coin_faults = require "spec.app.support.coin_faults"
local coin_site = require "spec.app.support.coin_site"
local commands = require "spec.support.commands"
local folders = require "spec.support.folders"
local operated = require "spec.support.operated"
local simulated_command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local FIRST_SEED = require "spec.support.seed"
local SEEDS = math.tointeger(os.getenv "PHUB_SPEC_SEEDS" or 1)
local IS_FULL = os.getenv "PHUB_SPEC_FULL" == "1"
local FAULTS, RESTORES = not IS_FULL and 4 or nil, not IS_FULL and 6 or nil

local Site = { urls = {}, restore_words = getmetatable(coin_site.new(0)).restore_words }
Site.__index = Site

function Site:__close(err) getmetatable(self.cluster).__close(self.cluster, err) end

local function start_coins(root, size, is_at_rest)
  local number = require "phub".node.self():match "%d+"
  require "spec.app.support.coins".start { actors = root .. "/actors" .. number, grid = root .. "/grid" .. number,
    size = size, is_at_rest = is_at_rest }
end

local function new_site() return setmetatable({ root = folders.new() }, Site) end

function Site:open(size, seed, is_at_rest)
  local root = self.root
  self.cluster = testing.cluster { nodes = size, seed = seed, timeout = 200000,
    node = { heartbeat_interval = 500, heartbeat_timeout = 2000 },
    setup = function() start_coins(root, size, is_at_rest) end }
  self.cluster:set_delays { network = math.random(2, 8), sync = math.random(5, 30) }
  return self
end

function Site:storage(hub, i) return ("%s/%s%d"):format(self.root, hub, i) end

function Site:is_up(i) return (self.cluster.world:is_up(i)) end

function Site:sleep(ms) self.cluster:sleep(ms) end

for _, name in ipairs { "start", "kill", "pause", "resume" } do
  Site[name] = function(self, i) self.cluster[i][name](self.cluster[i]) end
end

function Site:stop(numbers)
  for _, i in ipairs(numbers) do self.cluster.world:call(i, "stop") end
  for _, i in ipairs(numbers) do
    while self:is_up(i) do self:sleep(20) end
  end
end

function Site:heal()
  for _, node in ipairs(self.cluster) do
    operated.await_success(node)
    while operated.obstacle(node) do self:sleep(100) end
  end
end

function Site:call(i, name, argument)
  return self.cluster[i]:run(function() return require "spec.app.support.coins"[name](argument) end)
end

function Site:command(i, words)
  local host = simulated_command.start(self.cluster[i], words)
  return function() return simulated_command.finish(host) end
end

describe("joint backups of directories under faults", function()
  after_each(commands.finish)

  local function take_backups(seed)
    local site <close> = new_site():open(3, seed)
    return coin_faults.run(site, FAULTS)
  end

  for seed = FIRST_SEED, FIRST_SEED + SEEDS - 1 do
    it("have each cast exactly once, with seed " .. seed, function()
      math.randomseed(seed)
      coin_faults.check_some(take_backups(seed), RESTORES, function(backup)
        local copy, size = new_site(), math.random(4) == 1 and 3 or 1
        for i = 1, size do coin_site.succeed(copy:restore_words(backup.file, i)) end
        local _ <close> = copy:open(size, seed, true)
        copy:call(1, "audit", backup.least)
      end)
    end)
  end
end)
