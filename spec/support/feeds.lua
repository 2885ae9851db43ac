-- A hub "feeds" on simulated nodes, for the specs of updates. A feed counts items. Its argument is its version, and
-- some versions make its start fail.
local phub = require "phub"

local gen_server, process = phub.gen_server, phub.process

local MODULE = "spec.support.feeds"
local START_MS = 20

local feeds = {
  log = {}, -- on a node: { at =, id =, version = } of each start
}

local server = {}

function server.init(args)
  local id, version = table.unpack(args)
  assert(version ~= "fails", "no such version")
  table.insert(feeds.log, { at = process.now(), id = id, version = version })
  process.sleep(version == "hangs" and 3600000 or version == "slow" and 2000 or START_MS)
  return { count = 0, version = version }
end

function server.handle_call(state, request)
  if request.traps then process.trap_exit(true) end
  if request.stays ~= nil then process.stay(request.stays) end
  if request.withholds ~= nil then state.withholds = request.withholds end
  if request.ms then process.sleep(request.ms) end
  if request.stays_afterwards then process.stay(true) end
  state.count = state.count + (request.items or 0)
  return { count = state.count, version = state.version, node = phub.node.self() }
end

function server.handle_cast(state, request) server.handle_call(state, request) end

function server.prepare_handover_state(state)
  assert(not state.withholds, "not now")
  return state.count
end

function server.alter_handover_state(state, count)
  assert(state.version ~= "refuses", "no such state")
  state.count = math.max(state.count, count)
  return state
end

function feeds.start(id, version) return gen_server.start_link(server, { id, version }) end

function feeds.spec(id, fields)
  local spec = { id = id, start = { MODULE, "start", { id, 1 } } }
  for name, value in pairs(fields or {}) do spec[name] = value end
  return spec
end

-- ---- On a node

--- Starts f1 to fN with the tag "acme". The count of each is its number.
function feeds.start_all(n, fields, options)
  local specs = {}
  for i = 1, n do specs[i] = feeds.spec("f" .. i, fields) end
  options = options or {}
  options.metadata = { tag = "acme" }
  options.awaitable = true
  assert(assert(phub.start_children("feeds", specs, options)):await():format())
  for i = 1, n do assert(phub.call("feeds", "f" .. i, { items = i })) end
end

--- The version that each of f1 to fN runs. Raises if one has lost its count.
function feeds.versions(n)
  local versions = {}
  for i = 1, n do
    local reply = assert(phub.call("feeds", "f" .. i, {}, 30000))
    assert(reply.count == i, ("f%d counts %d"):format(i, reply.count))
    versions[i] = reply.version
  end
  return versions
end

function feeds.set_version(which, version, options)
  return phub.update_children("feeds", which, function(child) child.spec.start[3][2] = version end, options)
end

function feeds.move(which, labels, version, options)
  return phub.update_children("feeds", which, function(child)
    child.spec.requires = labels
    child.spec.start[3][2] = version
  end, options)
end

function feeds.set_metadata(which, name, value, options)
  return phub.update_children("feeds", which, function(child) child.metadata[name] = value end, options)
end

--- Begins `feeds[name](...)` in a process, and keeps its results in `feeds.outcome`.
function feeds.begin(name, ...)
  feeds.outcome = nil
  process.spawn(function(...) feeds.outcome = table.pack(feeds[name](...)) end, ...)
end

function feeds.await_outcome()
  while not feeds.outcome do process.sleep(10) end
  return table.unpack(feeds.outcome, 1, 2)
end

function feeds.starts() return feeds.log end

function feeds.call(id, request) return phub.call("feeds", id, request or {}, 30000) end

function feeds.child(id) return assert(phub.children("feeds", { prefix = id }))[1] end

function feeds.pids()
  local pids = {}
  for id, instances in pairs(phub.process_list "feeds") do
    for node, pid in pairs(instances) do pids[id .. " " .. node] = tostring(pid) end
  end
  return pids
end

-- ---- In the test

--- Calls one of the functions above on a node.
function feeds.on(node, name, ...)
  return node:run(function(...) return require(MODULE)[name](...) end, ...)
end

---@param configure? fun(): table  the hub's configuration; it runs on each node
---@param options? table  of the cluster
function feeds.cluster(configure, options)
  options = options or {}
  options.timeout = 200000
  options.delays = options.delays or { network = 1, sync = 2 }
  function options.setup()
    local config = configure and configure() or {}
    config.hub_id = "feeds"
    assert(phub.start_link(config))
  end
  return require "phub.testing".cluster(options)
end

--- The node on which the feed answers, and another one.
function feeds.nodes_of(cluster, id)
  local name = feeds.on(cluster[1], "call", id).node
  for i, node in ipairs(cluster) do
    if node.name == name then return node, cluster[i % #cluster + 1] end
  end
end

return feeds
