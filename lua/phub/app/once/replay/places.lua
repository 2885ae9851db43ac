-- The place of each table and closure of a snapshot: a path by which a replay finds its own counterpart.
--
-- Paths from the state and from rows come first, since they survive more edits of the code than those through variables.
local core = require "phub.core"
local module_values = require "phub.app.once.replay.module_values"

local places = {}

local next = core.unordered_next

---@class phub.once.place
---@field root? "state"|"row"|"step"
---@field collection? string  of a row
---@field parent? table|function  unless it is a root
---@field key? any  in the parent or the collection. In a closure, the index of the variable
---@field site? string  the last variable on the path. nil: the place is in the state or in a row

---@alias phub.once.places table<any, phub.once.place>

--- The sites that have turned out to hold only a run's own values. They need no further search of the modules.
---@type table<string, true>
local private_sites = {}

local function site_of(fn, index)
  local info = debug.getinfo(fn, "S")
  return ("%s:%d:%d"):format(info.short_src, info.linedefined, index)
end

--- Each place is worked out when it is looked up, since a step usually changes few of the tables.
---@param snapshot phub.once.snapshot
---@param of_modules? phub.once.module_values  nil: only the places in the state and in rows
---@return phub.once.places
function places.find(snapshot, of_modules)
  local function look_up(found, value)
    local place, position, parent, key = rawget(found, value), snapshot.copy:find(value)
    if place or not position then return place end
    local is_saved = position <= snapshot.last_saved
    if not is_saved and (not of_modules or of_modules.values[value]) then return nil end
    if snapshot.roots[value] then return snapshot.roots[value] end
    local above = look_up(found, parent)
    if not above then return nil end
    place = { parent = parent, key = key, site = above.site }
    if type(parent) == "function" then
      if assert(of_modules).variables[debug.upvalueid(parent, key)] then return nil end
      place.site = site_of(parent, key)
    end
    found[value] = place
    return place
  end
  return setmetatable({}, { __index = look_up })
end

--- False if the change has no place, or is that of a module's variable.
---@param found phub.once.places
---@param change phub.once.change
---@param of_modules phub.once.module_values
---@return boolean
local function is_own(found, change, of_modules)
  local container = change.container
  if not found[container] then return false end
  if type(container) ~= "function" then return true end
  return not of_modules.variables[debug.upvalueid(container, change.key)]
end

local function site_of_change(found, change)
  if type(change.container) == "function" then return site_of(change.container, change.key) end
  return found[change.container].site
end

--- The changes that concern the run, and the places for those.
---@param self phub.once.instance
---@param snapshot phub.once.snapshot
---@param changes phub.once.change[]
---@return phub.once.change[]
---@return phub.once.places
function places.of_changes(self, snapshot, changes)
  local of_modules = module_values.current(self)
  local found = places.find(snapshot, of_modules)
  local new_sites = {} ---@type table<phub.once.change, string>
  for _, change in ipairs(changes) do
    local site = found[change.container] and site_of_change(found, change)
    if site and not private_sites[site] then new_sites[change] = site end
  end
  if next(new_sites) then
    of_modules = module_values.refresh()
    found = places.find(snapshot, of_modules)
  end
  local own, shared_sites = {}, {}
  for _, change in ipairs(changes) do
    if is_own(found, change, of_modules) then
      table.insert(own, change)
    elseif new_sites[change] then
      shared_sites[new_sites[change]] = true
    end
  end
  for _, site in next, new_sites do private_sites[site] = not shared_sites[site] or nil end
  return own, found
end

return places
