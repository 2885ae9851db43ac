-- slow: real nodes under faults, with PostgreSQL
-- timeout: 1200
-- skip: thread valgrind (real nodes and PostgreSQL)
-- Joint backups of two hubs restore with each cast exactly once, whatever faults they have met.
-- PHUB_SPEC_FULL=1 runs all faults, and more restores.
local coin_faults = require "spec.app.support.coin_faults"
local coin_site = require "spec.app.support.coin_site"
local commands = require "spec.support.commands"
local servers = require "spec.support.servers"

local SEED = require "spec.support.seed"
local IS_FULL = os.getenv "PHUB_SPEC_FULL" == "1"
local FAULTS, RESTORES = not IS_FULL and 3 or nil, IS_FULL and 10 or 3

local LAYOUTS = { {}, { "actors", "grid" }, { "actors" }, { "grid" } } -- the hubs in PostgreSQL

describe("joint backups of real nodes under faults", function()
  local postgres
  local databases = 0
  before_each(function() postgres = servers.postgres() end)
  after_each(function()
    postgres:stop()
    commands.finish()
  end)

  local function urls_of(layout)
    databases = databases + 1
    local urls, url = {}, layout[1] and postgres:create("coins" .. databases)
    for _, hub in ipairs(layout) do urls[hub] = url end
    return urls
  end

  local function take_backups(layout)
    local site <close> = coin_site.new(3, urls_of(layout))
    return coin_faults.run(site, FAULTS, layout[1] and postgres)
  end

  for number, layout in ipairs(LAYOUTS) do
    local place = layout[1] and table.concat(layout, " and ") .. " in PostgreSQL" or "directories"
    it(("have each cast exactly once, with %s and seed %d"):format(place, SEED), function()
      math.randomseed(SEED, number)
      coin_faults.check_some(take_backups(layout), RESTORES, function(backup)
        local size = math.random(4) == 1 and 3 or 1
        coin_site.check_backup(backup.file, size, urls_of(LAYOUTS[math.random(#LAYOUTS)]), backup.least)
      end)
    end)
  end
end)
