-- Turns the arguments of `children_redist_init` into those of `start_children`, which does the work.
local core = require "phub.core"
local departures = require "phub.strategy.departures"

local redistribution = {}

---@class phub.redistribution  the internal start option `redistribution`, read by lua/src/hubs/op.c
---@field node string  where the children are meant to go
---@field moving table<string, true>  by id: the calling handle_migration has got these children
---@field final table<string, true>  by id: these specs come from the registry

---@param entries table
---@return boolean
local function is_list(entries)
  local count = 0
  for _ in next, entries do count = count + 1 end
  return count == rawlen(entries)
end

---@param key? string
---@param message string
---@return phub.error
local function invalid_entry(key, message) return (select(2, core.refuse("invalid_child_spec", key, message))) end

---@param metadata any
---@return phub.error?
local function check_metadata(metadata)
  if type(metadata) ~= "table" then return invalid_entry("metadata", "a table expected") end
  local tag = rawget(metadata, "tag")
  if tag ~= nil and type(tag) ~= "string" then return invalid_entry("metadata.tag", "a string expected") end
  local _, err = core.copy(metadata, "metadata")
  if err then err.key = "metadata" end
  return err
end

--- The spec itself is checked by the start.
---@param entry any
---@return phub.error?
local function check_entry(entry)
  if type(entry) ~= "table" then return invalid_entry(nil, "{ spec =, metadata = } expected") end
  for key in next, entry do
    local name = type(key) == "string" and key or "?"
    if name ~= "spec" and name ~= "metadata" then return invalid_entry(name, "there is no such field") end
  end
  local metadata = rawget(entry, "metadata")
  if metadata ~= nil then return check_metadata(metadata) end
end

--- Invalid values stay, so that the start refuses them.
---@param given table
---@param child_metadata table<string, phub.metadata>  of the entries
---@return table
local function start_options(given, child_metadata)
  local options = {}
  for name, value in next, given do options[name] = value end
  if options.check_existing == nil or options.check_existing == true then options.check_existing = false end
  if type(options.child_metadata) == "table" then
    for id, metadata in next, options.child_metadata do child_metadata[id] = metadata end
  elseif options.child_metadata ~= nil then
    return options
  end
  options.child_metadata = next(child_metadata) ~= nil and child_metadata or nil
  return options
end

---@param hub phub.hub_or_id
---@param node string
---@param entries table  a list of `{ spec =, metadata = }`, not validated yet
---@param options table  likewise
---@return "redistribution_initiated"|"no_children_to_redistribute"|phub.start_future|nil
---@return phub.error?
function redistribution.start(hub, node, entries, options)
  if not is_list(entries) then return nil, core.error("children_not_list", "a list of children expected") end
  if rawget(options, "redistribution") ~= nil then
    return core.refuse("invalid_option", "redistribution", "there is no such option")
  end
  local migration = departures.current(hub)
  local how = { node = node, moving = {}, final = {} } ---@type phub.redistribution
  local specs, child_metadata = {}, {}
  for index = 1, rawlen(entries) do
    local entry = rawget(entries, index)
    local err = check_entry(entry)
    if err then
      err.index = index
      return nil, err
    end
    local spec = rawget(entry, "spec")
    local id = type(spec) == "table" and rawget(spec, "id")
    specs[index] = spec or false
    if type(id) == "string" then
      child_metadata[id] = rawget(entry, "metadata")
      how.moving[id] = migration and migration.given[id]
      how.final[id] = how.moving[id] or departures.is_offered(hub, spec) or nil
    end
  end
  options = start_options(options, child_metadata)
  options.redistribution = setmetatable(how, core.once_envelope)
  local result, err = core.start_children(hub, specs, options)
  return result == "start_initiated" and "redistribution_initiated" or result, err
end

return redistribution
