-- A node returns from a pause, and claims its actors before it has met the restarted node that now runs them.
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local ACTORS, SEEDS = 24, 10

-- A raised refusal is a rollback, which waits for its commit without a journal.
local APP = [[
local actor = require "phub.actor"
local Clerk = actor("clerk", { state = { count = 0 } })
function Clerk:wait() actor.step("wait", function() require "phub.process".sleep(100) end) end
function Clerk.refuse() return nil, "declined" end
function Clerk:decline() assert(self:refuse()) end
function Clerk:add() self.count = self.count + 1 end]]

local function keep_calling(method)
  local process, clerk = require "phub.process", require "phub.actor" "clerk"
  for id = 1, ACTORS do
    process.spawn(function()
      for serial = 1, 20 do
        local reference = clerk(id, { key = ("%s %s %d"):format(process.self(), method, serial) })
        reference[method](reference)
      end
    end)
  end
end

local function add_to_all()
  for id = 1, ACTORS do
    local _, err = require "phub.actor" "clerk"(id):add()
    assert(not err, err)
  end
end

-- Only the specs of plain hubs have this option.
local function remove_shutdown_limit()
  local calls = require "phub.app.actor.calls"
  local spec_of = calls.spec
  function calls.spec(...)
    local spec = spec_of(...)
    spec.shutdown = "infinity"
    return spec
  end
end

describe("an actor whose node returns from a pause", function()
  after_each(folders.remove)

  for seed = 1, SEEDS do
    local setup = seed % 2 == 0 and remove_shutdown_limit or nil
    it(("answers again, with seed %d and %s shutdown limit"):format(seed, setup and "no" or "a"), function()
      local file = folders.new() .. "/clerk.lua"
      folders.write(file, APP)
      local cluster <close> = testing.cluster { seed = seed, actors = { file }, setup = setup,
        node = { heartbeat_timeout = 2000 }, delays = { sync = seed % 3 * 0.5 } }
      cluster[2]:run(keep_calling, "wait")
      cluster:sleep(550)
      cluster[2]:pause()
      cluster:sleep(3000)
      cluster[3]:kill()
      cluster:sleep(1500)
      cluster[3]:start()
      cluster:sleep(200)
      cluster[1]:run(add_to_all)
      cluster[1]:run(keep_calling, "decline")
      cluster[3]:run(keep_calling, "decline")
      cluster[2]:resume()
      cluster:sleep(20000)
      cluster[1]:run(add_to_all)
    end)
  end
end)
