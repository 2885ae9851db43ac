-- A program in several releases, some of which have a bug. Its functions run on the nodes.
local actor = require "phub.actor"
local phub = require "phub"

local app = {}

app.CHILDREN = 24

---@class release
---@field version? integer
---@field bug? "alter"|"migrate"|"prepare"|"start"|"first_start"|"crash"|"no_module"|"unserialisable"

local function define_server(release)
  local bug, has_started = release.bug, {}
  local counter = { state_version = release.version }
  function counter.start(id)
    local is_first = not has_started[id]
    has_started[id] = true
    if bug == "start" or (bug == "first_start" and is_first) then error "the bug" end
    return phub.gen_server.start_link(counter)
  end
  function counter.init()
    if bug == "crash" then phub.process.send_after(release.crash_ms or 50, phub.process.self(), "crash") end
    return { n = 0 }
  end
  function counter.handle_info(_, message)
    if message == "crash" then error "the bug" end
  end
  function counter.handle_call(state, by)
    state.n = state.n + by
    return state.n
  end
  function counter.prepare_handover_state(state)
    if bug == "prepare" then error "the bug" end
    return { n = state.n, file = bug == "unserialisable" and print or nil }
  end
  function counter.alter_handover_state(state, old)
    if bug == "alter" then error "the bug" end
    state.n = old.n
    return state
  end
  function counter.migrate_state(state)
    if bug == "migrate" then error "the bug" end
    return state
  end
  if bug ~= "no_module" then package.loaded.counter = counter end
end

function app.start(kind, release)
  define_server(release)
  local strategy = phub.strategy
  assert(phub.start_link {
    hub_id = "actors",
    migration_strategy = strategy.migration[kind.migration or "cold_swap"] { handover = kind.migration ~= nil },
    redundancy_strategy = kind.replicas and strategy.redundancy.replication {
      replication_factor = kind.replicas, replication_model = "active_passive",
    },
    dsup_shutdown_timeout = 5000,
  })
end

--- The source of a release's actor type.
function app.actor_source(release)
  return ([[
local Counter = require "phub.actor"("counter", { state = { n = 0 }, state_version = %d,
  migrate_state = function(state) if %s then error "the bug" end return state end })
function Counter:add(by) self.n = self.n + by return self.n end
]]):format(release.version or 1, release.bug == "migrate")
end

function app.add(kind, i, by)
  if kind.actors then return actor "counter"(i):add(by) end
  local id = "c" .. i
  return phub.call("actors", { id = id, start = { "counter", "start", { id } }, durable = kind.durable }, by, 10000)
end

local load

--- Adds to all children in turn until `end_load`.
function app.begin_load(kind)
  load = { added = {}, goes_on = true }
  phub.process.spawn(function()
    while load.goes_on do
      for i = 1, app.CHILDREN do
        local n, err = app.add(kind, i, 1)
        load.error = load.error or not n and tostring(err)
        load.added[i] = (load.added[i] or 0) + 1
      end
      phub.process.sleep(200)
    end
    load.has_ended = true
  end)
end

function app.end_load()
  load.goes_on = false
  while not load.has_ended do phub.process.sleep(50) end
  return load.added, load.error
end

return app
