-- The program of the generated deploys (generated_spec.lua). Its functions run on the nodes.
local actor = require "phub.actor"
local phub = require "phub"

local process = phub.process

local release = {}

release.HUB = "actors"
release.FUNCTIONS = { "alpha", "beta" }

local SLEEP_MS = 1500

---@class fault
---@field how "raise"|"hang"|"exit"
---@field place "load"|"start"|"init"|"prepare"|"alter"|"migrate"|"message"
---@field target string  the start function that has it
---@field delay_ms? integer  after it has reached its place; nil: at once
---@field lasts_ms? integer  after the node's start; nil: for good

--- Returns the function that the code calls at each place.
local function make_trap(fault, name)
  local ends_at = fault and fault.lasts_ms and process.now() + fault.lasts_ms or math.huge
  return function(place)
    if not fault or fault.target ~= name or fault.place ~= place or process.now() >= ends_at then return end
    if fault.delay_ms then process.sleep(fault.delay_ms) end
    if fault.how == "raise" then error "the bug" end
    if fault.how == "exit" then process.exit "the bug" end
    process.sleep(math.max(0, ends_at - process.now()))
  end
end

-- `crash_ms`: each instance crashes at that age, in every release.
local function define_server(name, trap, version, crash_ms)
  local server = { state_version = version }
  function server.start()
    trap "start"
    return phub.gen_server.start_link(server)
  end
  function server.init()
    trap "init"
    if crash_ms then process.send_after(crash_ms, process.self(), "crash") end
    return { n = 0 }
  end
  function server.handle_info() error "the old bug" end
  function server.handle_call(state, by)
    trap "message"
    state.n = state.n + by
    return state.n
  end
  function server.migrate_state(state)
    trap "migrate"
    return state
  end
  package.preload[name] = function()
    trap "load"
    return server
  end
  return server
end

local function add_handover(server, trap)
  function server.prepare_handover_state(state)
    trap "prepare"
    return state
  end
  function server.alter_handover_state(_, old)
    trap "alter"
    return old
  end
end

local function define_type(name, trap, version, plan)
  local Type = actor(name, { state = { n = 0 }, state_version = version, sleep_after = plan.sleeps and SLEEP_MS or nil,
    migrate_state = function(state)
      trap "migrate"
      return state
    end })
  function Type:add(by)
    self.n = self.n + by
    return self.n
  end
end

function release.start(plan, storage, version, fault)
  local strategy = phub.strategy
  local options = { storage = storage, dsup_shutdown_timeout = 10000 }
  for _, name in ipairs(release.FUNCTIONS) do
    local trap = make_trap(fault, name)
    if plan.children == "actors" then
      define_type(name, trap, version, plan)
    else
      local server = define_server(name, trap, version, plan.crash_ms[name])
      if plan.handover then add_handover(server, trap) end
    end
  end
  options.distribution_strategy = strategy.distribution[plan.distribution](plan.distribution_options or {})
  if plan.children == "actors" then
    options.cluster_size = 3
    actor.start(options)
    return
  end
  options.founding_size = storage and plan.storage == "directories" and 3 or nil
  options.hub_id = release.HUB
  options.migration_strategy = strategy.migration[plan.migration] { handover = plan.handover }
  assert(phub.start_link(options))
end

local function id_of(name, number) return ("%s:%d"):format(name, number) end

function release.create(plan, name, number, node)
  if plan.children == "actors" then return assert(actor(name)(number):add(1)) end
  local id = id_of(name, number)
  local spec = { id = id, start = { name, "start" }, durable = plan.children == "durable" or nil,
    sleep_after = plan.sleeps and SLEEP_MS or nil }
  local mapping = plan.distribution == "guided" and { [id] = { node } } or nil
  assert(phub.start_child(release.HUB, spec, { child_mapping = mapping }))
  assert(phub.call(release.HUB, id, 1))
end

local function call(plan, name, number)
  if plan.children == "actors" then return actor(name)(number):add(0) end
  return phub.call(release.HUB, id_of(name, number), 0)
end

--- Calls each child every second, from now on.
function release.begin_traffic(plan)
  for name, count in pairs(plan.counts) do
    for number = 1, count do
      process.spawn(function()
        while true do
          process.spawn(function() pcall(call, plan, name, number) end)
          process.sleep(1000)
        end
      end)
    end
  end
end

--- Returns the count of each child that answers, by id.
function release.read_counts(plan)
  local futures, counts = {}, {}
  for name, count in pairs(plan.counts) do
    for number = 1, count do
      futures[id_of(name, number)] = phub.future.async(function() return select(2, pcall(call, plan, name, number)) end)
    end
  end
  for id, future in pairs(futures) do
    local count = future:await()
    if math.type(count) then counts[id] = count end
  end
  return counts
end

--- Calls each child of that start function until it answers, for up to `ms`. Returns the counts by id.
function release.await_counts(plan, name, ms)
  local futures, counts, deadline = {}, {}, process.now() + ms
  for number = 1, plan.counts[name] do
    futures[number] = phub.future.async(function()
      while process.now() < deadline do
        local _, count = pcall(call, plan, name, number)
        if math.type(count) then return count end
        process.sleep(500)
      end
    end)
  end
  for number, future in ipairs(futures) do counts[id_of(name, number)] = future:await(2 * ms) end
  return counts
end

--- Returns the set of the ids of the children that this node has.
function release.list_own()
  local ids, own = {}, phub.node.self()
  require "phub.inspect.answers".children({ node = own }, function(page)
    for _, id in ipairs(page) do ids[id] = true end
  end)
  return ids
end

return release
