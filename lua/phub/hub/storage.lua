-- The option `storage` of a hub: what it accepts, and what becomes of files that are damaged.
local core = require "phub.core"
local ask = require "phub.peer.ask"
local builtin = require "phub.strategy.builtin"
local readiness = require "phub.hub.readiness"
local schema = require "phub.internal.schema"
local secrets = require "phub.internal.secrets"
local storage_path = require "phub.hub.storage_path"

local storage = {}

local PATH_BYTES = 4000
local CONNECT_MS = 5
local LOOK_MS, PATIENCE_MS = 50, 5000 -- for others that start at the same time
local TOGETHER_MS = 2000              -- between the last writes of nodes that went down together

---@class phub.storage
---@field postgresql? string  instead of the other fields: any connection string of libpq (doc/operations/postgresql.md)
---@field path? string  a folder of this hub on this node alone; it is made if need be
---@field sync? "always"|"interval"  default "always": answers wait for the disk; "interval": it is written within a second

local function is_path(value)
  return schema.string(PATH_BYTES)(value) or value:find("\0", 1, true) and "a path without a zero byte" or nil
end

local rules = { path = is_path, sync = schema.one_of("always", "interval") }

--- Messages must not show such a value, which may contain a password.
---@param value any
---@return boolean
function storage.is_url(value)
  return type(value) == "string" and (value:find "^postgresql://" or value:find "^postgres://") ~= nil
end

local is_folder_or_table = schema.either(is_path, schema.table)

---@type phub.schema.rule
function storage.rule(value)
  if value ~= false and not storage.is_url(value) then return is_folder_or_table(value) end
end

local function configure_database(checked, given)
  local target = given.postgresql
  for key in next, given do
    if key ~= "postgresql" then
      return core.refuse("invalid_config", "storage." .. tostring(key), "it does not go with storage.postgresql")
    end
  end
  if type(target) ~= "string" or target:find("\0", 1, true) then
    return core.refuse("invalid_config", "storage.postgresql", "a connection string without a zero byte expected")
  end
  secrets.remember_database(target)
  checked.database = target
end

--- Completes a hub's configuration for the core.
---@param checked table
---@param given? string|phub.storage|false
---@return nil
---@return phub.error?
function storage.configure(checked, given)
  readiness.note_directory(checked.hub_id, nil)
  if not given then return end
  local path_key = type(given) == "string" and "storage" or "storage.path"
  if type(given) == "string" then given = { [storage.is_url(given) and "postgresql" or "path"] = given } end
  if given.postgresql ~= nil then return configure_database(checked, given) end
  if storage.is_url(given.path) then
    return core.refuse("invalid_config", "storage.path", "a folder expected; a URL belongs in storage.postgresql")
  end
  local key, message = schema.check(given, rules)
  if key == nil and given.path == nil then key, message = "path", "missing" end
  if key ~= nil then return core.refuse("invalid_config", "storage." .. tostring(key), message) end
  local path, problem = storage_path.resolve(given.path)
  if not path then return core.refuse("invalid_config", path_key, problem) end
  if not checked.runs_children then
    return core.refuse("invalid_config", "storage", "a hub that runs no children stores nothing")
  end
  readiness.note_directory(checked.hub_id, path)
  checked.storage_path, checked.storage_always = path, given.sync ~= "interval"
end

--- Connects to the hub's database while other processes run. Where nothing can wait, `core.hub_start` connects.
---@param checked table  the hub's configuration
---@return userdata?  closes the connection, unless a hub has taken it
function storage.connect(checked)
  if not checked.database or not pcall(core.check_wait) then return nil end
  local _ <close> = readiness.begin_connecting()
  checked.client = core.client_open(checked.database, checked.hub_id)
  while checked.client and core.client_connects(checked.client) do core.sleep(CONNECT_MS) end
  return checked.client
end

--- Has this node's hub been in its cluster at that time, or has it gone on with that cluster since? Only a member with a
--- storage can vouch for the data: an observer forgets the children when the last member goes.
---@param hub_id string
---@param time integer  ms of the wall clock
---@return boolean
function storage.knows_of(hub_id, time)
  if not core.has_storage(hub_id) then return false end
  local founded, _, ended = core.hub_past(hub_id)
  return founded ~= nil and founded <= time and time <= (ended or math.huge) + TOGETHER_MS
end

--- True if all other members run, know of no damage of their own, and have every state among them.
---@param hub_id string
---@return boolean
local function are_others_intact(hub_id)
  local answers, errors = ask.all({ "verify_here", hub_id, false }, PATIENCE_MS)
  for _, storages in pairs(answers) do
    for _, status in ipairs(storages) do
      if status.damaged or status.storage_error then return false end
      for _, name in ipairs(status.absent_members) do
        if name ~= core.node_self() then return false end
      end
    end
  end
  if next(errors) then return false end
  answers, errors = ask.all({ "lacks_states", hub_id }, PATIENCE_MS)
  for _, lacks_states in pairs(answers) do
    if lacks_states then return false end
  end
  return next(errors) == nil
end

-- A node in view that knows of that time, or nil. With `needs_all`, the other members must be intact too.
local function knows_better(hub_id, written, needs_all)
  if not pcall(core.check_wait) then return nil end
  local deadline = core.now() + PATIENCE_MS
  while core.node_started() and core.now() < deadline and (core.node_joins() or core.node_list()[1]) do
    for name, knows in pairs(ask.all({ "knows_of", hub_id, written }, PATIENCE_MS)) do
      if knows == true and (not needs_all or are_others_intact(hub_id)) then return name end
    end
    core.sleep(LOOK_MS)
  end
end

---@param err any
---@return boolean
local function is_damage(err) return type(err) == "table" and err.code == "storage_damaged" end

---@param strategy? table  of partition tolerance
---@return boolean
local function is_quorum(strategy)
  local definition = strategy and builtin.definition(strategy)
  if not definition then return false end
  return definition.name ~= "divergence"
end

local READ_ERROR_ADVICE = "The disk may be damaged. Its files are unchanged, because they may have the only copy " ..
  "of a state: try again, with all other members running. If the error stays, copy the files with ddrescue, " ..
  "restore a backup, or empty the directory"

---@param checked table  the hub's configuration
---@param start fun(): phub.hub?, phub.error?
---@param skips_read_errors boolean  otherwise such an error has the code `io`
---@return phub.hub?
---@return phub.error?
local function salvage(checked, start, skips_read_errors)
  checked.storage_salvages = true
  checked.storage_skips_read_errors = skips_read_errors
  local hub, err = start()
  checked.storage_salvages = nil
  checked.storage_skips_read_errors = nil
  return hub, err
end

--- Starts a hub whose directory was refused as damaged: with the readable records, or else with none.
---
--- With a quorum strategy, the register waits for better copies and reports what is lost. Any other hub would run from
--- the remains at once, so it needs a member that knows at least as much.
---@param checked table  the hub's configuration
---@param strategy? table  of partition tolerance
---@param err any  of the first attempt
---@param start fun(): phub.hub?, phub.error?
---@return phub.hub?
---@return phub.error?
function storage.recover(checked, strategy, err, start)
  if checked.database or not is_damage(err) then return nil, err end
  local function log(outcome, ...)
    core.log("error", ("hub %s: %s; %s"):format(checked.hub_id, err.message, outcome:format(...)))
  end
  local written, has_served = core.storage_written(checked.storage_path)
  local has_quorum = is_quorum(strategy)
  if not has_quorum and not knows_better(checked.hub_id, written) then return nil, err end

  local hub, salvage_err = salvage(checked, start, false)
  if type(salvage_err) == "table" and salvage_err.code == "io" then
    if not knows_better(checked.hub_id, written, true) then
      err.message = ("%s. %s"):format(salvage_err.message, READ_ERROR_ADVICE)
      return nil, err
    end
    hub, salvage_err = salvage(checked, start, true)
  end
  if hub then
    local aside = core.storage_salvaged(hub)
    log("it is %s, and its readable records are kept", aside == "" and "replaced" or "set aside as " .. aside)
    return hub
  end
  if not is_damage(salvage_err) then return nil, salvage_err end

  -- Nothing is readable. An empty node is harmless if it cannot found a cluster by itself.
  local awaits_cluster = has_served and checked.founding_size > 1
  if has_quorum and not awaits_cluster and not knows_better(checked.hub_id, written) then return nil, err end
  local folder, problem = core.storage_set_aside(checked.storage_path)
  if not folder then
    log("it cannot be set aside: %s", problem)
    return nil, err
  end
  log("it is set aside as %s, and made anew from what the other nodes know", folder)
  return start()
end

return storage
