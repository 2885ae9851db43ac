-- Functions that ask other nodes work where messages cannot be received.
local phub = require "phub"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"

local function setup()
  local app = { start = function() return phub.gen_server.start_link { init = function() return {} end } end }
  function app.start_after_job()
    app.job()
    return app.start()
  end
  package.loaded.app = app
  assert(phub.start_link { hub_id = "h" })
  local Lamp = phub.actor("lamp", { state = { watts = 40 }, reads = { "read" } })
  function Lamp:touch() return self.watts end
  function Lamp:read() return self.watts end
  app.Lamp = Lamp
  assert(phub.actor.start())
end

local PLACES = {
  ["a hook's handler"] = function(job)
    phub.register_hook_handlers("h", "mine", { { id = "job", fn = job } })
    phub.hook_manager.dispatch_hook("h", "mine", {})
  end,
  ["a start function"] = function(job)
    package.loaded.app.job = job
    assert(phub.supervisor.start_link { children = { { id = "a", start = { "app", "start_after_job" } } } })
  end,
  ["a coroutine"] = function(job) coroutine.wrap(job)() end,
}

-- Among so many ids, some belong to the other node.
local JOBS = {
  restart_child = function(id)
    assert(phub.future.await(phub.start_child("h", { id = id, start = { "app", "start" } }, { awaitable = true })))
    return phub.restart_child("h", id)
  end,
  ["a reader of an actor"] = function(id)
    local lamp = package.loaded.app.Lamp(id)
    return lamp:touch() == lamp:read()
  end,
}

for place, enter in pairs(PLACES) do
  for name, job in pairs(JOBS) do
    it(("%s works in %s"):format(name, place), function()
      local cluster <close> = testing.cluster { nodes = 2, seed = SEED, setup = setup }
      assert.is_true(cluster[1]:run(function()
        local done = phub.future.new()
        enter(function()
          done:resolve(select(2, pcall(function()
            for i = 1, 12 do assert(job("c" .. i)) end
            return true
          end)))
        end)
        return done:await()
      end))
    end)
  end
end
