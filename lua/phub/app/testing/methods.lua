-- The functions and methods with which a test uses actors and the gateway.
local errors = require "phub.testing.errors"
local schema = require "phub.internal.schema"

local check_up = errors.check_up

---@class phub.testing
local testing = {}

---@class phub.testing.node
local Node = {}

---@class phub.testing.cluster
local Cluster = {}

--- Performs the steps that `phub simulate` has printed, and raises if they give an error or a warning.
---@param script phub.simulation.script
function testing.replay(script)
  if type(script) ~= "table" then schema.argerror(1, "replay", "table", script) end
  local problem = require "phub.app.testing.simulation.scripts".check(script)
  if problem then error(("bad argument #1 to 'replay' (%s)"):format(problem), 2) end
  local found = require "phub.app.testing.simulation.findings".replay(script)
  if found then error(found, 2) end
end

--- Passes an HTTP request to the node's routes and actors as its gateway would, and returns the response.
---@param request phub.testing.gateway_request
---@return phub.testing.gateway_response
function Node:request(request)
  if type(request) ~= "table" then schema.argerror(1, "request", "table", request) end
  local problem = require "phub.app.testing.gateway".check(request)
  if problem then error(("bad argument #1 to 'request' (%s)"):format(problem), 2) end
  check_up(self, "request")
  return (self:run(function(given) return require "phub.app.testing.gateway".answer(given) end, request))
end

--- Watches an actor through the node's gateway, with its events.
---@param options phub.testing.watch_options
---@return phub.testing.watch?
---@return phub.testing.gateway_response? refusal
function Node:watch(options)
  if type(options) ~= "table" then schema.argerror(1, "watch", "table", options) end
  local problem = require "phub.app.testing.watch".check(options)
  if problem then error(("bad argument #1 to 'watch' (%s)"):format(problem), 2) end
  check_up(self, "watch")
  return require "phub.app.testing.watch".new(self, options)
end

--- Empties the directory that the option `actors` has given to the node, which must not run.
function Node:erase()
  local cluster = self.cluster --[[@as table]]
  local actors = cluster.actors
  if cluster.world:is_up(self.number) then error(("'erase': %s still runs"):format(self.name), 2) end
  if not actors or not actors.folder then error("'erase': the cluster needs the option actors, without storage", 2) end
  cluster:note("loses its disk", self.number)
  assert(require "phub.testing.shell".remove_folder(actors.folder .. "/" .. self.number))
end

--- Makes a rolling deploy: restarts each running node with this file of actor types, and waits until it is ready.
---@param file string
---@param options? phub.testing.deploy_options
function Cluster:deploy(file, options)
  if type(file) ~= "string" then schema.argerror(1, "deploy", "string", file) end
  if options ~= nil and type(options) ~= "table" then schema.argerror(2, "deploy", "table", options) end
  require "phub.app.testing.deploy"(self, file, options or {})
end

--- The history of an actor whose type has that option, the oldest entry first. Raises if it cannot be read.
---@param id string  TYPE:NAME
---@return phub.actor.history_entry[]
function Cluster:history(id)
  if type(id) ~= "string" then schema.argerror(1, "history", "string", id) end
  return require "phub.app.testing.history"(self, id)
end

return { testing = testing, Node = Node, Cluster = Cluster }
