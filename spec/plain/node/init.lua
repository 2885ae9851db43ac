-- What run.lua calls on a node: it starts the program and its hubs, and looks at the outcome.
local calls = require "spec.plain.node.calls"
local children = require "spec.plain.node.children"
local draw = require "spec.plain.draw"
local entries = require "spec.plain.entries"
local jobs = require "spec.plain.node.jobs"
local marks = require "spec.plain.node.marks"
local phub = require "phub"
local plans = require "spec.plain.plan"
local program = require "spec.plain.node.program"
local readiness = require "phub.hub.readiness"
local report = require "spec.plain.report"
local sorted_keys = require "phub.internal.sorted_keys"
local subjects = require "spec.plain.node.subjects"
local timeouts = require "spec.plain.node.timeouts"

local process = phub.process

local FUEL_PER_SCRIPT, MOST_FUEL = 12, 40

local node = {}

local function draw_hooks(hub)
  local hooks = {}
  for _, key in ipairs(program.plan.hooks) do
    hooks[key] = { draw.chance(program.plan.hooked) and program.handler(key) or nil }
  end
  for _, name in ipairs(sorted_keys(phub.hook)) do
    if name ~= "ANY" then table.insert(hooks[phub.hook[name]], subjects.handler(hub.id, name)) end
  end
  table.insert(hooks[phub.hook.child_data_alter], { id = "mark", fn = marks.alter })
  return hooks
end

local function configure(hub, folder)
  local config = { hub_id = hub.id, runs_children = program.number ~= hub.observer, child_specs = {} }
  for name, value in pairs(hub.options) do config[name] = value end
  if hub.storage == "database" then
    config.storage = "postgresql://simulated/test"
  elseif hub.storage and config.runs_children then
    config.storage = { path = ("%s/%s%d"):format(folder, hub.id, program.number), sync = hub.storage }
  end
  for kind, chosen in pairs(hub.strategies) do
    local make = entries.named[chosen.name].make or phub.strategy[kind][chosen.name]
    config[kind .. "_strategy"] = make(chosen.options)
  end
  config.hooks = draw_hooks(hub)
  for i, id in ipairs(hub.static) do config.child_specs[i] = children.static_spec(hub, id) end
  return config
end

local function start_node()
  local plan = program.plan
  calls.make("node.start", 0, {
    name = plan.names[program.number], join = plan.names, heartbeat_timeout = plan.heartbeat, time_slice = 1,
    labels = plans.labels_of(plan, program.number),
  })
end

-- A hub without a node takes children from a shared database as one side of a partition does, which is not gentle.
local function may_start(hub)
  return not (program.plan.is_gentle and hub.storage == "database" and readiness.is_leaving())
end

-- Starts the hub and the node again whenever an action has stopped them.
local function keep_running(hub, config)
  process.trap_exit(true)
  local supervisor
  while not program.is_leaving do
    if not phub.is_alive(hub.id) and may_start(hub) then
      if supervisor then process.kill(supervisor, "shutdown") end
      if hub.is_supervised then
        supervisor = calls.make("supervisor.start_link", nil, { children = { phub.child_spec(config) } })
      else
        local started = calls.make("phub.start_link", nil, config)
        program.hub_pids[hub.id] = started and started.pid
      end
    end
    if not phub.node.address() then start_node() end
    process.sleep(draw.pick(10, 500, 3000))
  end
  process.sleep(math.huge) -- the supervisor is linked to this process
end

--- From now on the node runs scripts.
function node.begin()
  process.spawn(function()
    while not program.is_calm do
      program.fuel = math.min(program.fuel + FUEL_PER_SCRIPT, MOST_FUEL)
      process.spawn(program.script)
      process.sleep(math.random(0, program.plan.pause))
    end
  end)
end

---@param setup { plan: plain.plan, folder: string, has_begun: boolean }
function node.boot(setup)
  local plan = setup.plan
  program.plan = plan
  program.number = tonumber(phub.node.self():match "%d+")
  report.set_source("n" .. program.number, process.now)
  for i, name in ipairs(plan.actions) do program.actions[i] = entries.named[name] end
  if plan.has_handover_callbacks then children.add_handover_callbacks() end
  children.limit_callbacks()
  for _, hub in ipairs(plan.hubs) do
    local config = configure(hub, setup.folder)
    process.spawn(function() keep_running(hub, config) end)
  end
  if setup.has_begun then node.begin() end
end

local function kept_ids(hub) return { hub.id .. ":keep1", hub.id .. ":keep2", hub.id .. ":keep3" } end

function node.start_kept()
  for _, hub in ipairs(program.plan.hubs) do
    local ids, specs = kept_ids(hub), {}
    for i, id in ipairs(ids) do specs[i] = children.spec(hub, id) end
    local options = children.place(hub, ids, { awaitable = true, check_existing = false, timeout = 30000 })
    local result = phub.future.await(phub.start_children(hub.id, specs, options))
    for _, child in ipairs(result and result.started or {}) do report.note("started", child.id) end
  end
end

function node.excuse_until(time) calls.excused_until = time end

--- The node is about to get a signal.
function node.prepare_to_leave()
  program.is_leaving = true
  if program.has_ended then return end -- a stop may be under way
  local running = {}
  for _, hub in ipairs(program.plan.hubs) do
    if phub.is_alive(hub.id) then table.insert(running, hub.id) end
  end
  report.note("leaving", phub.node.self())
  phub.node.before_stop(function()
    report.note("prepared", phub.node.self())
    for _, id in ipairs(running) do
      if not phub.is_alive(id) then report.fail("hub %s has stopped before a function of before_stop", id) end
    end
  end)
end

local is_listed = {}

function node.audit()
  calls.audit()
  timeouts.audit()
  for _, hub in ipairs(program.number == 1 and program.plan.hubs or {}) do
    for _, id in ipairs(jobs.judged_ids(hub)) do
      if not is_listed[id] then report.note("listed", id) end
      is_listed[id] = true
    end
  end
end

function node.calm_down() program.is_calm = true end

--- Does what the manual asks of an operator after a disconnect, and of a custom strategy whose results have changed.
function node.reconnect()
  for _, name in ipairs(program.plan.names) do phub.node.connect(name) end
  for _, hub in ipairs(program.plan.hubs) do
    for _, chosen in pairs(hub.strategies) do
      local recover = entries.named[chosen.name].recover
      if recover then recover(hub.id) end
    end
  end
end

--- As an operator does when `join` names nodes that never start. No cluster is founded without a majority of them.
function node.forget_unused(nodes)
  for i = nodes + 1, #program.plan.names do phub.node.forget(program.plan.names[i]) end
end

local function find_unlisted(hub_id, registry)
  for pid in pairs(children.instances) do
    local child = process.alive(pid) and process.info(pid).child
    local entry = child and registry[child.id]
    local has_entry = entry and entry.instances[pid.node] == pid
    if child and child.hub == hub_id and not has_entry then return ("%s of %s is not listed"):format(pid, child.id) end
  end
end

local function find_problem(hub_id, id, instance)
  local waiting = select(4, phub.child_lookup(hub_id, id, { with_metadata = true }))
  if waiting and waiting ~= "asleep" then return ("a child stays %s: %s"):format(waiting, id) end
  if instance and not process.alive(instance) then return "a listed pid is dead: " .. id end
end

local function find_silent(hub_id, registry)
  for id in pairs(registry) do
    if id:find ":keep" then
      local reply, err = phub.call(hub_id, id, "ping")
      if reply ~= "pong" then return ("a kept child gives %s: %s"):format(err and err.code, id) end
    end
  end
end

---@return table<string, string>?  the registry, as a text for each id
---@return string?  or what is wrong on this node
function node.inspect(hub)
  local hub_id = hub.id
  local registry, texts = phub.registry_dump(hub_id), {}
  if not registry or phub.is_partitioned(hub_id) then return nil, "the hub does not run, or is partitioned" end
  local problem = find_unlisted(hub_id, registry)
  for id, child in pairs(registry) do
    problem = problem or find_problem(hub_id, id, child.instances[phub.node.self()])
    if child.spec.sleep_after then child.instances = nil end -- another node's ping may have woken it
    if not (child.spec.sleep_after and hub.storage == "database") then texts[id] = report.show(child) end
  end
  problem = problem or find_silent(hub_id, registry)
  return not problem and texts or nil, problem
end

--- The nodes of the model's plain children. Other children may have saved, and then wait for no node.
---@return table<string, string>  by id
function node.find_awaited(hub_id)
  local places = {}
  for _, id in ipairs { "m1", "m2" } do
    local spec, instances = phub.child_lookup(hub_id, id)
    places[id] = spec and next(instances)
  end
  return places
end

--- Has each remaining job count once more, which shows that it runs, and with which state.
function node.note_remaining()
  for _, hub in ipairs(program.plan.hubs) do
    for _, id in ipairs(kept_ids(hub)) do -- a sleeper in a database is in no registry
      if phub.call(hub.id, id, "ping") == "pong" then report.note("remains", id) end
    end
    for _, id in ipairs(jobs.ids(hub)) do
      report.note("remains", id)
      assert(phub.send(hub.id, id, {}))
    end
  end
end

return node
