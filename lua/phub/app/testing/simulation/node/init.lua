-- The side of a run that lies on each node. Only nodes load the application.
local client = require "phub.app.testing.simulation.node.client"
local confinement = require "phub.app.testing.simulation.node.confinement"
local core = require "phub.core"
local detectors = require "phub.app.testing.simulation.node.detectors"
local format = require "phub.app.rows.format"
local hub_states = require "phub.hub.states"
local json = require "phub.json"
local load_rules = require "phub.app.testing.simulation.rules"
local observers = require "phub.app.actor.observe.observers"
local problems = require "phub.app.testing.simulation.problems"
local registry = require "phub.app.actor.base.registry"
local states = require "phub.app.actor.state.states"

local READ_MS = 30000

local native ---@type phub.testing.native
local rules_path ---@type string?
local rules ---@type phub.simulation.rules
local chunk ---@type function

--- What a run can order. Each job is a process, and its result becomes an event.
local jobs = {}

--- The rules load here too, because their modules may wait.
---@return table<string, true>?  see confinement.start
function jobs.start(app)
  local work = native.read_meter()
  rules = load_rules(rules_path)
  detectors.install(rules)
  native.rewind_meter(work)
  local hubs
  chunk, hubs = confinement.start(app)
  for name in pairs(rules.always) do
    if not registry.get(name) then error("always: there is no actor type " .. name, 0) end
  end
  for name in pairs(rules.calls) do
    local type_name, method = name:match "^(.*)%.(.*)$"
    local def = registry.get(type_name)
    if not (def and def.methods[method]) then error("calls: there is no method " .. name, 0) end
  end
  return hubs
end

function jobs.setup()
  local failure = problems.try("setup", rules.setup)
  if failure then error(failure, 0) end
end

function jobs.survey() return require "phub.app.testing.simulation.node.survey"(chunk, rules) end

function jobs.send(step)
  local work = native.read_meter()
  detectors.requested[core.self()] = client.function_of(step)
  local response = client.send(step, rules)
  detectors.requested[core.self()] = nil
  native.rewind_meter(work)
  return { status = response.status, text = response.json ~= nil and json.encode(response.json) }
end

--- Shows each of these actors to all users.
function jobs.view(ids)
  local work = native.read_meter()
  for _, id in ipairs(ids) do
    local def, name = assert(registry.parse_id(id))
    for _, user in ipairs(def.view and rules.users or {}) do
      client.attempt({ "view", type = def.name, name = name, user = def.allow and user }, rules)
    end
    native.rewind_meter(work)
  end
end

--- An empty table for each type.
local function by_type()
  local tables = {}
  for _, def in ipairs(registry.all()) do tables[def.name] = not def.is_hidden and {} or nil end
  return tables
end

--- By collection and key; nil if they cannot be read.
local function read_rows(def, id)
  local collections, parts = {}, {}
  if not def.rows then return collections end
  for name in pairs(def.rows) do collections[name] = {} end
  local function add(pieces) table.insert(parts, table.concat(pieces)) end
  if not hub_states.read_whole(registry.HUB, id, READ_MS, add) then return nil end
  for name, record in pairs(assert(core.state_unpack(table.concat(parts))).rows or {}) do
    local collection, key = format.parse(name)
    if collections[collection] then collections[collection][key] = core.once_unpack(record[2]) end
  end
  return collections
end

--- The fields `actors` and `rows` of a world.
function jobs.read(ids)
  local actors, rows, work = by_type(), by_type(), native.read_meter()
  for _, id in ipairs(ids) do
    local def, name = assert(registry.parse_id(id))
    local state, err = states.read(def, name, READ_MS)
    if err then return nil end
    if state then
      actors[def.name][name] = setmetatable(state, nil)
      rows[def.name][name] = read_rows(def, id)
      if not rows[def.name][name] then return nil end
    end
    native.rewind_meter(work)
  end
  return core.once_pack({ actors = actors, rows = rows }, "states")
end

---@param agent table
---@param given_native phub.testing.native
---@param rules_file? string
---@param libraries string[]
---@param max_work integer
---@param nodes integer  in the run
return function(agent, given_native, rules_file, libraries, max_work, nodes)
  native = given_native
  confinement.enter(libraries, native.wall, nodes)
  rules_path = rules_file
  local functions = native.start_meter(max_work)

  -- The argument comes as text, since the order of a table's keys differs from one OS process to the next.
  function agent.begin_job(id, name, source)
    local argument = assert(load("return " .. source))()
    core.spawn(function()
      local ok, result = pcall(jobs[name], argument)
      if ok then detectors.emit("done", id, result) else detectors.emit("failed", core.text(result)) end
    end)
  end

  -- After a jump of the clock, a chain of timers may have to catch up with a year.
  function agent.excuse_timers()
    observers.add { ended = function(call)
      if call.kind == "timer" then native.rewind_meter(0) end
    end }
  end

  function agent.signature_of(kind, type_name, method)
    local def = registry.get(type_name) or {}
    if kind == "private" then return rules.calls[type_name .. "." .. method] end
    if kind ~= "list" then return def.public and def.public[method] end
    local list = def.lists and def.lists[method]
    return list and (list.params or "")
  end

  function agent.has_awake_actor() return next(core.process_list(registry.HUB, "local") or {}) ~= nil end
  function agent.functions_run() return functions end
  agent.take_events = detectors.take_events
  agent.by_type = by_type
  agent.task_progress = detectors.task_progress
  agent.activity = detectors.activity
  agent.read_meter = native.read_meter
end
