-- Simulated clusters with exactly_once children, whose callbacks a test supplies.
--
-- On each node, `once.code[name]` is a callback. A child handles the message { name, ... } by calling it with its state
-- and the other items, and a timer by the callback of the timer's name. `once.node` is a table for the test, which
-- begins empty with each start of the node.
local testing = require "phub.testing"
local phub = require "phub"

local once = { code = {}, node = {} }

-- ---- On a node

function once.spec(id, fields)
  local spec = { id = id, start = { "spec.support.once", "start", { id } }, durable = true, exactly_once = true,
    restart = "transient" }
  for key, value in pairs(fields or {}) do spec[key] = value or nil end
  return spec
end

function once.call(id, ...) return phub.call("h", once.spec(id), { ... }) end

function once.cast(id, ...) return phub.cast("h", once.spec(id), { ... }) end

function once.start(id) return phub.gen_server.start_link(once, id) end

function once.init(id)
  if once.code.init then once.code.init(id) end
  return { id = id, n = 0, log = {} }
end

function once.handle_call(state, message, from)
  once.node.from = from
  return (once.code[message[1]](state, table.unpack(message, 2)))
end

function once.handle_cast(state, message)
  local result = once.code[message[1]](state, table.unpack(message, 2))
  return getmetatable(result) and result or nil
end

function once.handle_info(state, message)
  if message[1] == "timer" then return once.handle_cast(state, { message[2] }) end
  table.insert(state.log, message)
end

function once.terminate(state, reason)
  if once.code.terminate then once.code.terminate(state, reason) end
end

function once.code.get(state) return state end

function once.code.add(state, n, ms)
  if ms then phub.process.sleep(ms) end
  state.n = state.n + n
  return state.n
end

function once.code.note(state, what)
  table.insert(state.log, what)
  return true
end

--- Waits until the test has set once.node[name] on this node.
function once.gate(name)
  while not once.node[name] do phub.process.sleep(50) end
end

-- ---- In the test

--- The change to lua/phub/app/once under which clusters are started: { module, old text, new text }.
once.breakage = nil

--- The source of a module with that change, for `once.preload`.
function once.broken_source(breakage)
  local name, old, new = table.unpack(breakage)
  local path = assert(package.searchpath("phub.app.once." .. name, package.path))
  local file <close> = assert(io.open(path))
  local source = file:read "a"
  local first, last = source:find(old, 1, true)
  assert(first and not source:find(old, last + 1, true), ("%s does not have this text once: %s"):format(path, old))
  source = source:sub(1, first - 1) .. new .. source:sub(last + 1)
  assert(load(source))
  return { name = "phub.app.once." .. name, path = path, source = source }
end

function once.check_breakage(breakage) once.broken_source(breakage) end

--- Has the node load a broken source, if there is one, in place of the module's file.
function once.preload(broken)
  if not broken then return end
  assert(not package.loaded[broken.name], "the module is loaded already")
  package.preload[broken.name] = assert(load(broken.source, "@" .. broken.path))
end

--- A cluster with a broken source is expected to fail, so it does not print its log.
function once.without_log_if(broken, cluster)
  if not broken then return cluster end
  return setmetatable(cluster, { __index = getmetatable(cluster).__index, __close = cluster.close })
end

local Cluster = {}

--- Starts the children on these nodes: { id = node number }.
function Cluster:place(places, fields)
  local ids = {}
  for id in pairs(places) do ids[#ids + 1] = id end
  table.sort(ids)
  for _, id in ipairs(ids) do
    self[1]:run(function(node)
      assert(phub.call("h", once.spec(id, fields), { "get" }))
      assert(phub.migrate_child("h", id, node))
    end, self[places[id]].name)
  end
  self:settle()
end

--- Calls from the first node, by id. Returns the reply, or nil and the error.
function Cluster:call(id, ...)
  return self[1]:run(function(message) return phub.call("h", id, message, 50000) end, { ... })
end

function Cluster:cast(id, ...)
  return self[1]:run(function(message) assert(phub.cast("h", id, message)) end, { ... })
end

function Cluster:state(id) return (assert(self:call(id, "get"))) end

--- The phub.once.status of the instance, and what `phub why` says. Nothing if there is no such child.
function Cluster:why(id)
  local text, holder = self[1]:run(function()
    local answer = require "phub.inspect.answers".why(id, "h")[1]
    local pid = phub.get_pid("h", id)
    return answer and require "phub.inspect.why".text(answer), pid and pid.node
  end)
  for _, node in ipairs(self) do
    if node.name == holder then
      return node:run(function() return require "phub.app.operator.stuck".status(phub.get_pid("h", id)) or {} end), text
    end
  end
  return text and {}, text
end

--- Sets once.node[name] on these nodes.
function Cluster:set(name, value, ...)
  for _, n in ipairs { ... } do self[n]:run(function() once.node[name] = value end) end
end

--- Kills the child's process.
function Cluster:crash(id)
  self[1]:run(function()
    assert(require "phub.core".child_await("h", id, 5000))
    phub.process.kill(phub.get_pid("h", id), "kill")
  end)
end

function Cluster:abandon(id)
  return self[1]:run(function() return require "phub.peer.ask".answer { "abandon", id } end)
end

function Cluster:logged(text)
  local log = self:log()
  return select(2, (type(log) == "table" and table.concat(log, "\n") or log):gsub(text:gsub("%p", "%%%0"), ""))
end

local function start_hubs(config, second)
  local hub, err = phub.start_link(config)
  if hub then return second and start_hubs(second) end
  assert(err.code == "storage_failed", err)
  phub.process.spawn(function() -- as a service manager would, until the database is back
    repeat phub.process.sleep(1000) until phub.start_link(config)
    if second then start_hubs(second) end
    phub.process.sleep(math.huge)
  end)
end

--- code(callbacks) runs on each node, and adds the test's callbacks. options.hub may return the options of a second hub.
---@param options? { nodes?: integer, hub?: (fun(config: table): table?), node?: table }
function once.cluster(code, options)
  options = options or {}
  local nodes, configure, broken = options.nodes or 3, options.hub, once.breakage and once.broken_source(once.breakage)
  local cluster = testing.cluster { nodes = nodes, node = options.node, timeout = 600000, setup = function()
    once.preload(broken)
    if code then code(once.code) end
    local config = { hub_id = "h", partition_tolerance_strategy =
      phub.strategy.partition_tolerance.static_quorum { quorum_size = nodes // 2 + 1, startup_confirm = true } }
    local second = configure and configure(config)
    start_hubs(config, second or nil)
  end }
  for name, method in pairs(Cluster) do rawset(cluster, name, method) end
  return once.without_log_if(broken, cluster)
end

--- A cluster with children in these places, by default a on node 2 and b on node 3.
function once.placed(code, places, options, fields)
  local c = once.cluster(code, options)
  c:place(places or { a = 2, b = 3 }, fields)
  return c
end

--- The options of a cluster for each kind of storage, by name.
once.storages = {
  replicas = {},
  PostgreSQL = { hub = function(config)
    config.storage, config.partition_tolerance_strategy = "postgresql://simulated", nil
  end },
}

return once
