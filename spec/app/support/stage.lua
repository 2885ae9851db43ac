-- One simulated node with a storage, on which `Puppet "p"` runs a script as its method.
local actor = require "phub.actor"
local actors = require "spec.app.support.actors"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local stage = {}

local Stage = {}
Stage.__index = Stage

function Stage:__close(err) getmetatable(self.cluster).__close(self.cluster, err) end

--- Each start of the node takes a fresh copy of `scripts` and of their variables, as it would load a module anew.
--- `options` are for testing.cluster.
function stage.new(scripts, options)
  local folder = folders.new()
  options = options or {}
  options.nodes, options.timeout = 1, 600000
  function options.setup()
    actors.scripts = scripts
    actor.start { storage = folder }
  end
  local cluster = testing.cluster(options)
  return setmetatable({ cluster = cluster, node = cluster[1] }, Stage)
end

--- Calls the script as a method of `Puppet(name)`.
function Stage:call(name, script, ...)
  return self.node:run(function(...) return actor "puppet"(name, { timeout = 300000 }):act(script, ...) end, ...)
end

--- Begins the script on `Puppet "p"`, and lets a second pass.
function Stage:begin(script, ...)
  self.node:run(function(...) actor "puppet"("p", { cast = true }):act(script, ...) end, ...)
  self.cluster:sleep(1000)
end

--- Kills the node, starts it again, and lets a minute pass.
function Stage:crash()
  self.node:kill()
  self.node:start()
  self.cluster:sleep(60000)
end

--- The committed state of a puppet, or false.
function Stage:state(name)
  return self.node:run(function()
    local state = require "phub.app.actor.state.states".read(require "phub.app.actor.base.registry".get "puppet",
      name or "p", 5000)
    return state and setmetatable(state, nil)
  end)
end

--- How often the log has this text.
function Stage:count(text) return select(2, self.cluster:log():gsub(text:gsub("%p", "%%%0"), "")) end

return stage
