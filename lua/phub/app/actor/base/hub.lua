-- Starts the hub of actors.
local added_fields = require "phub.app.actor.base.added_fields"
local config = require "phub.hub.config"
local core = require "phub.app.core"
local demands = require "phub.hub.demands"
local field_record = require "phub.app.actor.base.field_record"
local future = require "phub.future"
local gen_server = require "phub.gen_server"
local in_memory = require "phub.hub.in_memory"
local mistakes = require "phub.app.actor.base.mistakes"
local node_options = require "phub.internal.node_options"
local phub = require "phub"
local registry = require "phub.app.actor.base.registry"
local schema = require "phub.internal.schema"
local storage = require "phub.hub.storage"
local storage_path = require "phub.hub.storage_path"

local hub = {
  has_started = false,
  is_traced = false,
  --- A future of the check that needs the running hub, until that check has passed. Actors wait for it before they start.
  ---@type phub.future.object?
  field_check = nil,
  --- phub.testing keeps the record of its simulated database here.
  ---@type string?
  simulated_directory = nil,
}

---@class phub.actor.start_options : phub.config
---@field hub_id? "actors"
---@field cluster_size? integer  how many nodes run actors; default 1, but required with `join` and a directory

local RULES = { cluster_size = schema.integer(1, 1000), hub_id = schema.one_of(registry.HUB) }
function RULES.callback_timeout() return "actors have no time limit, because they would replay the method" end
for name in next, config.rules do
  RULES[name] = RULES[name] or function() end -- start_link checks the value
end

local function is_database(given) return storage.is_url(given) or type(given) == "table" and given.postgresql ~= nil end

local function configure(options)
  local size, settings = options.cluster_size or 1, { hub_id = registry.HUB }
  if not is_database(options.storage) then
    settings.founding_size = size
    settings.partition_tolerance_strategy = phub.strategy.partition_tolerance.static_quorum {
      quorum_size = size // 2 + 1, startup_confirm = true, leases = false,
    }
  end
  for name, value in next, options do settings[name] = value end
  settings.cluster_size = nil
  return settings
end

local NEEDS_SIZE = "a node with join and a directory needs the number of nodes that run actors, such as " ..
  "cluster_size = 3. Otherwise a node with a new disk could found a second cluster"

---@param options phub.actor.start_options
---@return phub.hub.demand
local function demand_of(options)
  local needs_storage = in_memory.needs_storage(options)
  local has_directory = options.storage and not is_database(options.storage)
  local needs_size = has_directory and not options.cluster_size and not options.founding_size
  return function(node)
    if needs_storage then return select(2, core.refuse_saver()) end
    if needs_size and node.join[1] then return select(2, core.refuse("invalid_config", "cluster_size", NEEDS_SIZE)) end
  end
end

-- ---- New fields of `state`

---@param given any  the option `storage`, not checked yet
---@return phub.actor.field_record?
local function record_in_directory(given)
  local path = type(given) == "table" and given.path or given
  if is_database(given) then
    path = hub.simulated_directory
  elseif type(path) == "string" then
    path = storage_path.resolve(path)
  end
  return type(path) == "string" and field_record.in_directory(path) or nil
end

--- The database and the search for actors need the running hub, which is stopped again after a refusal.
---@param started phub.hub
---@param number? integer  of the hub in its database
---@return string? refusal  nil also if the caller cannot wait. Then a refusal is only logged
local function check_in_hub(started, number)
  local check, ended, can_wait = future.new(), future.new(), pcall(core.check_wait)
  hub.field_check = check
  assert(core.spawn(function()
    if number then added_fields.read(field_record.in_database(number)) end
    local refusal = added_fields.first_refusal()
    if refusal then
      if not can_wait then core.log("error", refusal) end
      check:reject(core.error("invalid_config", refusal))
      phub.stop(started)
    else
      hub.field_check = nil
      check:resolve(true)
      added_fields.store()
    end
    ended:resolve(refusal or false)
  end))
  return can_wait and ended:await(math.huge) or nil
end

--- Starts an actor or a task. Code that is going to be refused runs neither.
---@param module table
---@return phub.pid?, phub.error?
function hub.start_child(module)
  if hub.field_check then
    local has_passed, err = hub.field_check:await(math.huge)
    if not has_passed then return nil, err end
  end
  return gen_server.start_link(module)
end

--- For a type that is declared while the hub runs.
---@param def phub.actor.definition
function hub.add_type(def)
  core.hub_declare_type(registry.HUB, def.name, def.state_version)
  if hub.field_check then return end -- that check will see the type
  if core.find_database(registry.HUB) then assert(core.spawn(added_fields.store)) else added_fields.store() end
end

-- ---- The start

---@param options phub.actor.start_options
---@return phub.hub
function hub.start(options)
  mistakes.check_options("actor.start", options, RULES)
  local demand = demand_of(options)
  local unmet = core.node_started() and demand(node_options.in_force)
  if unmet then mistakes.raise("actor.start: %s", unmet.message) end
  local is_running = core.is_alive(registry.HUB) -- then the start fails, and that hub keeps its record
  if not is_running then added_fields.read(record_in_directory(options.storage)) end
  local refusal = not is_running and added_fields.early_refusal()
  if refusal then error(refusal, 0) end
  local started, err = phub.start_link(configure(options))
  if not started then
    if err and err.code == "invalid_config" then mistakes.raise("actor.start: %s", err.message) end
    error(err)
  end
  local encoding = select(3, core.hub_database(started))
  if encoding and encoding ~= "UTF8" then -- some texts could not be stored as fields, and would fail their saves
    phub.stop(started)
    mistakes.raise("actor.start: actors need a database with the encoding UTF8, not %s", encoding)
  end
  for _, def in ipairs(registry.all()) do core.hub_declare_type(started, def.name, def.state_version) end
  demands.add(started, demand)
  hub.has_started = true
  local number = core.find_database(started)
  hub.field_check = nil
  if number or added_fields.exist() then refusal = check_in_hub(started, number) else added_fields.store() end
  if refusal then error(refusal, 0) end
  return started
end

return hub
