-- A simulated cluster whose nodes start with lists of static children, and what a program sees of them.
local phub = require "phub"
local testing = require "phub.testing"
local folders = require "spec.support.folders"

local world = {}
world.__index = world

-- `list` has the argument of each child by id. The child "plain" is not durable.
local function start_hub(storage, list, started_by_program, is_observer)
  local counter = { starts = {} }
  package.loaded.counter = counter
  function counter.start(argument)
    table.insert(counter.starts, argument)
    return phub.gen_server.start_link(counter, argument)
  end
  function counter.init(argument) return { argument = argument, n = 0 } end
  function counter.prepare_handover_state(state) return state.n end
  function counter.alter_handover_state(state, n) state.n = n return state end
  function counter.handle_call(state, by)
    state.n = state.n + by
    return { argument = state.argument, n = state.n }
  end
  local function spec(id, argument)
    return { id = id, start = { "counter", "start", { argument } }, durable = id ~= "plain" or nil }
  end
  local specs = {}
  for id, argument in pairs(list) do table.insert(specs, spec(id, argument)) end
  assert(phub.start_link { hub_id = "h", storage = storage, child_specs = specs, runs_children = not is_observer })
  for id, argument in pairs(started_by_program or {}) do phub.start_child("h", spec(id, argument)) end
end

--- `kind` of storage: "memory", "directories" or "database".
function world.new(kind, lists, seed)
  local cluster = testing.cluster { nodes = #lists, seed = seed }
  local self = setmetatable({ cluster = cluster, kind = kind, folders = {} }, world)
  for i, list in ipairs(lists) do cluster[i]:run(start_hub, self:storage(i), list) end
  self:settle()
  return self
end

function world:__close(err)
  getmetatable(self.cluster).__close(self.cluster, err)
  folders.remove()
end

function world:storage(i)
  if self.kind ~= "directories" then return self.kind == "database" and "postgresql:///statics" end
  self.folders[i] = self.folders[i] or folders.new()
  return self.folders[i]
end

-- A database has retired the row of a child about a second after the child's end.
function world:settle()
  self.cluster:sleep(3000)
  self.cluster:settle()
  self.cluster:sleep(2000)
end

function world:start(i, list, started_by_program)
  if self.cluster[i] then self.cluster[i]:start() else self.cluster:add() end
  self.cluster[i]:run(start_hub, self:storage(i), list, started_by_program)
end

--- Returns a new node that is an observer.
function world:observe(list)
  local node = self.cluster:add()
  node:run(start_hub, self.kind ~= "directories" and self:storage(), list, nil, true)
  self:settle()
  return node
end

function world:restart(i, list, started_by_program)
  self.cluster[i]:stop()
  self:start(i, list, started_by_program)
  self:settle()
end

--- Adds `by` to the child's counter. Returns its argument and the counter, or the code of the error.
function world:call(i, id, by)
  return self.cluster[i]:run(function()
    local reply, err = phub.call("h", id, by or 0)
    if reply then return reply.argument, reply.n end
    return err.code
  end)
end

--- The arguments of the instances that have started on the node since its own start.
function world:starts(i)
  return self.cluster[i]:run(function() return package.loaded.counter.starts end)
end

function world:stop_child(i, id)
  self.cluster[i]:run(function() assert(phub.stop_child("h", id, { awaitable = true }):await():format()) end)
end

function world:forget(i, gone)
  local name = self.cluster[gone].name
  self.cluster[i]:run(function() assert(phub.node.forget(name)) end)
end

return world
