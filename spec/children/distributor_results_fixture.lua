-- What distributor_results_spec.lua shares with its counterpart in spec/app.
local phub = require "phub"
local testing = require "phub.testing"

local DATABASE = "postgresql://simulated/db"

-- A node's `package.loaded.seat` is its module of children, and has what the node has seen.
local function setup(options)
  local seat = { ends = 0, altered = 0, admitted = 0, forwarded = {} }
  function seat.spec(id, fields)
    local spec = { id = id, start = { "seat", "start", {} } }
    for name, value in pairs(fields or {}) do spec[name] = value end
    return spec
  end
  function seat.start(...)
    if seat.is_broken or ... == "broken" then return nil, "broken" end
    phub.process.sleep(seat.start_ms or 0)
    return phub.gen_server.start_link(seat, { ... })
  end
  function seat.init(marks) return { marks = marks } end
  function seat.alter_handover_state(state) return state end
  function seat.handle_call(state) return state.marks end
  package.loaded.seat = seat

  local function alter(data)
    seat.altered = seat.altered + 1
    seat.metadata = data.metadata
    if options.marks then table.insert(data.spec.start[3], phub.node.self() .. " " .. seat.altered) end
    data.spec.sleep_after = data.spec.sleep_after or options.sleep_after
    return data
  end
  local function note_forwarded(list)
    for _, entry in ipairs(list) do table.insert(seat.forwarded, entry.node) end
  end
  local strict = setmetatable({ name = "strict" }, { __index = phub.strategy.distribution.consistent_hashing {} })
  function strict.children_init(_, _, specs, start_options)
    seat.admitted = seat.admitted + 1
    seat.options = start_options
    if specs[1].shutdown == 13 then return nil, { code = "unlucky", message = "not 13" } end
    return true
  end
  local function nothing() end
  local slow_sync = { name = "slow", init = nothing, init_sync = nothing }
  function slow_sync.propagate(_, hub, changes)
    for _, node in ipairs(hub:nodes() or {}) do hub:sync_send(node, changes) end
  end
  function slow_sync.handle_synchronization(_, hub, changes)
    phub.process.sleep(seat.sync_ms or 50)
    hub:sync_apply(changes)
  end
  local by_worker = { name = "worker", init = nothing }
  function by_worker.handle_migration(_, hub, children, node)
    local done = phub.future.new()
    phub.process.spawn(function()
      for _, child in ipairs(children) do phub.distributor.children_terminate(hub, { child.spec.id }) end
      done:resolve(phub.distributor.children_redist_init(hub, node, children))
    end)
    done:await()
  end
  assert(phub.start_link {
    synchronization_strategy = options.has_slow_sync and slow_sync or nil,
    migration_strategy = options.has_worker and by_worker or nil,
    hub_id = "h",
    storage = options.storage,
    distribution_strategy = options.admits and strict or nil,
    redundancy_strategy = options.factor and
      phub.strategy.redundancy.replication { replication_factor = options.factor },
    child_specs = options.static and { seat.spec("static", { durable = true }) },
    hooks = {
      [phub.hook.child_data_alter] = { { id = "mark", fn = alter } },
      [phub.hook.registry_pid_removed] = { { id = "count", fn = function() seat.ends = seat.ends + 1 end } },
      [phub.hook.forwarded_migration] = { { id = "note", fn = note_forwarded } },
    },
  })
end

local function new_cluster(nodes, options)
  local cluster = testing.cluster {
    nodes = nodes, seed = options.seed, delays = { network = 5 }, setup = function() setup(options) end,
  }
  cluster:settle()
  return cluster
end

return { DATABASE = DATABASE, new_cluster = new_cluster }
