-- Simulated nodes whose actors run given functions as tasks or methods, and a service that notes their requests.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local hidden_actors = require "spec.app.support.hidden_actors"
local phub = require "phub"
local testing = require "phub.testing"

local workshop = {}

local Workshop = {}
Workshop.__index = Workshop

function Workshop:__close(err) getmetatable(self.cluster).__close(self.cluster, err) end

local function declare(code)
  local Worker = actor("worker", { state = { notes = {} } })
  function Worker:start(...) self.task = actor.task(...) end
  function Worker.perform(_, name, ...) return code[name](nil, ...) end
  function Worker:cancel() return actor.cancel_task(self.task) end
  function Worker:note(value) table.insert(self.notes, value) end
  function Worker:read() return self.notes end
  for name, fn in pairs(code) do Worker.tasks[name] = fn end
end

--- `answer(request, number)` is the service. `options` are for testing.cluster. Each start of a node copies `code`.
function workshop.new(code, answer, options)
  local self, folder = setmetatable({ requests = {} }, Workshop), folders.new()
  options = options or { nodes = 1 }
  local size = options.nodes
  options.rehearse, options.timeout = true, 600000
  function options.setup()
    declare(code)
    actor.start { cluster_size = size, storage = folder .. "/" .. phub.node.self():match "%d+" }
  end
  function options.http(request)
    table.insert(self.requests, request)
    local response = answer and answer(request, #self.requests) or {}
    request.at, request.is_unsent = self.cluster:now(), response.unsent
    request.ends_at = request.at + (response.delay or 0)
    return response
  end
  self.cluster = testing.cluster(options)
  self.node = self.cluster[1]
  return self
end

function Workshop:call(name, method, ...)
  return self.node:run(function(...)
    local worker = actor "worker"(name, { timeout = 500000 })
    return worker[method](worker, ...)
  end, ...)
end

function Workshop:start(name, ...) assert(self:call(name, "start", ...)) end

function Workshop:cancel(name) assert(self:call(name, "cancel")) end

function Workshop:sleep(ms) self.cluster:sleep(ms) end

--- Returns how many ms the node has taken to end. `how` is "stop" or "kill".
function Workshop:restart(how)
  local began = self.cluster:now()
  self.node[how](self.node)
  local ms = self.cluster:now() - began
  self.node:start()
  return ms
end

--- The bodies that the service has received.
function Workshop:bodies()
  local bodies = {}
  for _, request in ipairs(self.requests) do
    if not request.is_unsent then table.insert(bodies, request.body) end
  end
  return table.concat(bodies, " ")
end

--- What `phub why` says of all tasks and maps.
function Workshop:tasks()
  local text = table.concat(self.node:run(hidden_actors.describe), "\n")
  return (text:gsub("%f[_]_limit:[^\n]*\n?", ""))
end

--- The most of these requests that the service has worked on at once.
function workshop.most_concurrent(requests)
  local most, active = 0, {}
  for _, request in ipairs(requests) do
    for i = #active, 1, -1 do
      if active[i].ends_at <= request.at then table.remove(active, i) end
    end
    table.insert(active, request)
    most = math.max(most, #active)
  end
  return most
end

--- The most of them that have arrived within a second.
function workshop.highest_rate(requests)
  local most, first = 0, 1
  for last, request in ipairs(requests) do
    while requests[first].at <= request.at - 1000 do first = first + 1 end
    most = math.max(most, last - first + 1)
  end
  return most
end

return workshop
