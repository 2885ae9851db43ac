-- The results of a distributor under exactly_once.
local distributor = require "phub.distributor"
local phub = require "phub"

local fixture = assert(loadfile("spec/children/distributor_results_fixture.lua", "t", _ENV))()
local DATABASE = fixture.DATABASE
local new_cluster = fixture.new_cluster

describe("children_redist_init", function()
  it("is not repeated by the replay of a callback", function()
    local cluster <close> = new_cluster(1, { storage = DATABASE })
    assert.same({ "ok", 2, 2 }, cluster[1]:run(function()
      local seat, attempts = package.loaded.seat, 0
      function seat.handle_call()
        local future = distributor.children_redist_init("h", "x", { { spec = seat.spec "b" } }, { awaitable = true })
        local status = future:await().status
        phub.gen_server.step("after", function() return true end)
        attempts = attempts + 1
        if attempts == 1 then phub.process.kill(phub.process.self(), "kill") end
        return status
      end
      local spec = seat.spec("a", { durable = true, exactly_once = true })
      local status = assert(phub.call("h", spec, "go", { key = "k", timeout = 30000 }))
      return { status, attempts, seat.altered }
    end))
  end)
end)
