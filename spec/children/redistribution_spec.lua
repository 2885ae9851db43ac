-- children_redist_init skips the alter hooks only for the child that a migration strategy has got.
local phub = require "phub"
local testing = require "phub.testing"

local function setup()
  local seat = { altered = {} }
  function seat.start() return phub.gen_server.start_link(seat) end
  function seat.init() return {} end
  package.loaded.seat = seat
  local keeper = { name = "keeper", init = function() end }
  function keeper.handle_migration(_, _, children) seat.offered = children[1].spec end
  for _, hub_id in ipairs { "h", "other" } do
    local function alter(data)
      seat.altered[hub_id .. " " .. data.spec.id] = true
      return data
    end
    assert(phub.start_link {
      hub_id = hub_id, migration_strategy = keeper, hooks = { child_data_alter = { { id = "alter", fn = alter } } },
    })
  end
end

describe("children_redist_init", function()
  it("alters a migration's spec that is passed to another hub, or under another id", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = setup }
    cluster[1]:run(function()
      for i = 1, 20 do assert(phub.start_child("h", { id = "c" .. i, start = { "seat", "start" } })) end
    end)
    cluster:add()
    cluster:sleep(5000)
    cluster[1]:run(function()
      local seat = package.loaded.seat
      local function pass_to(hub_id)
        assert(phub.distributor.children_redist_init(hub_id, phub.node.self(), { { spec = seat.offered } }))
        assert(seat.altered[hub_id .. " " .. seat.offered.id], "not altered in " .. hub_id)
      end
      pass_to "other"
      seat.offered.id = "copy"
      pass_to "h"
    end)
  end)

  it("refuses its internal option", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = setup }
    assert.equal("invalid_option", cluster[1]:run(function()
      local _, err = phub.distributor.children_redist_init("h", phub.node.self(), {}, { redistribution = {} })
      return err and err.code
    end))
  end)
end)
