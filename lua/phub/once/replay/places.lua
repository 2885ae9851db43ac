-- The place of each table and closure of a snapshot: a path by which a replay finds its own counterpart.
--
-- Paths from the state and from rows come first, since they survive more edits of the code than those through variables.
local core = require "phub.core"
local module_values = require "phub.once.replay.module_values"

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

local IS_PATH_KEY = { string = true, number = true, boolean = true }
local HAS_IDENTITY = { table = true, ["function"] = true, userdata = true, thread = true }

-- Adds what the queue's containers held. Without `of_modules` it passes no closure.
local function spread(found, snapshot, queue, of_modules)
  local function add(value, parent, key, site)
    if found[value] or of_modules and of_modules.values[value] then return end
    found[value] = { parent = parent, key = key, site = site }
    if snapshot.copies[value] then queue[#queue + 1] = value end
  end
  for _, container in ipairs(queue) do
    local is_table, site = type(container) == "table", found[container].site
    for key, held in next, snapshot.copies[container] do
      if is_table then
        local is_wanted = HAS_IDENTITY[type(held)] and (of_modules or type(held) ~= "function")
        if is_wanted and IS_PATH_KEY[type(key)] then add(held, container, key, site) end
      elseif HAS_IDENTITY[type(held[1])] and not of_modules.variables[debug.upvalueid(container, key)] then
        add(held[1], container, key, site_of(container, key))
      end
    end
  end
end

---@param self phub.once.instance
---@param snapshot phub.once.snapshot
---@param of_modules? phub.once.module_values  nil: only the places in the state and in rows
---@return phub.once.places
function places.find(self, snapshot, of_modules)
  local found, queue = {}, { snapshot.state }
  if snapshot.state then found[snapshot.state] = { root = "state" } end
  for collection, rows in next, self.host.attached_rows(self.state) or {} do
    for key, row in next, rows do
      if snapshot.copies[row] and not found[row] then
        found[row] = { root = "row", collection = collection, key = key }
        table.insert(queue, row)
      end
    end
  end
  spread(found, snapshot, queue)
  local has_variables = of_modules and snapshot.copies[snapshot.fn] and not of_modules.values[snapshot.fn]
  if not has_variables then return found end
  found[snapshot.fn] = { root = "step", site = "" }
  spread(found, snapshot, { snapshot.fn }, of_modules)
  return found
end

--- False if the change has no place, or is that of a module's variable.
---@param found phub.once.places
---@param change phub.once.change
---@param of_modules phub.once.module_values
---@return boolean
local function is_own(found, change, of_modules)
  if not found[change.container] then return false end
  return type(change.container) == "table" or not of_modules.variables[debug.upvalueid(change.container, change.key)]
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
  local found = places.find(self, snapshot, of_modules)
  local new_sites = {} ---@type table<phub.once.change, string>
  for _, change in ipairs(changes) do
    local site = found[change.container] and site_of_change(found, change)
    if site and not private_sites[site] then new_sites[change] = site end
  end
  if next(new_sites) then
    of_modules = module_values.refresh()
    found = places.find(self, snapshot, of_modules)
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
