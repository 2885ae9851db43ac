-- A collision is a group of incidents that begin together. Any 20 lives in a row have each pair of incidents in some
-- collision. The groups are a covering design, which a greedy search builds from the table.
local entries = require "spec.app.year.entries"

local collisions = { LIVES = 20 }

local MEMBERS, NODE_TAKERS = 4, 2 -- at most
local SMALL_LIVES = 2 -- have too few nodes for collisions

---@class year.slot  what a life has to have
---@field storage? year.storage
---@field is_small? boolean
---@field groups year.entry[][]

local function count_with(group, field)
  local count = 0
  for _, entry in ipairs(group) do
    if entry[field] then count = count + 1 end
  end
  return count
end

--- True if two of the incidents harm disks, since one disk has to stay good.
---@param group year.entry[]
function collisions.needs_spare_disk(group)
  local count = 0
  for _, entry in ipairs(group) do
    if entry.takes_nodes and entry.storage == "directories" then count = count + 1 end
  end
  return count > 1
end

-- An exclusive incident runs first, and meets only what begins right after it.
local function is_valid(group)
  local most = count_with(group, "is_exclusive") > 1 and 2 or MEMBERS
  return #group <= most and count_with(group, "takes_nodes") <= NODE_TAKERS
end

local function count_new_pairs(group, entry, met)
  local count = 0
  for _, member in ipairs(group) do
    if member == entry then return 0 end
    if not met[member][entry] then count = count + 1 end
  end
  return count
end

local function complete(group, candidates, met)
  local best, most = nil, 0
  for _, entry in ipairs(candidates) do
    local count = count_new_pairs(group, entry, met)
    if count > most and is_valid { entry, table.unpack(group) } then best, most = entry, count end
  end
  if not best then return group end
  table.insert(group, best)
  return complete(group, candidates, met)
end

local function note_pairs(group, met)
  for _, a in ipairs(group) do
    for _, b in ipairs(group) do met[a][b] = true end
  end
end

-- The later entry of the table leads, so a restore precedes the damage that would rule it out. Groups that need
-- more nodes come first, so that few lives have that cost.
local function cover(storage, met)
  local candidates, groups = {}, {}
  for _, entry in ipairs(entries.incidents) do
    if (entry.storage or storage) == storage then table.insert(candidates, 1, entry) end
  end
  for i, a in ipairs(candidates) do
    for j = i + 1, #candidates do
      if not met[a][candidates[j]] then
        local group = complete({ a, candidates[j] }, candidates, met)
        local is_large = count_with(group, "configure") > 0 or collisions.needs_spare_disk(group)
        table.insert(groups, is_large and 1 or #groups + 1, group)
        note_pairs(group, met)
      end
    end
  end
  return groups
end

-- Neighbouring groups share incidents. So a life has few kinds, and few lives have those that excuse much.
local function deal(slots, groups, lives)
  for life = 1, lives do
    local slot = { groups = { table.unpack(groups, (life - 1) * #groups // lives + 1, life * #groups // lives) } }
    for _, group in ipairs(slot.groups) do
      for _, entry in ipairs(group) do slot.storage = slot.storage or entry.storage end
    end
    table.insert(slots, slot)
  end
end

local function design()
  local slots, met = {}, {}
  for _, entry in ipairs(entries.incidents) do met[entry] = {} end
  local with_database = cover("postgresql", met)
  local with_directories = cover("directories", met)
  local lives = collisions.LIVES - SMALL_LIVES
  deal(slots, with_database, math.ceil(lives * #with_database / (#with_database + #with_directories)))
  deal(slots, with_directories, lives - #slots)
  for _ = 1, SMALL_LIVES do table.insert(slots, { storage = "postgresql", is_small = true, groups = {} }) end
  return slots
end

local SLOTS = design()

---@param seed integer
---@return year.slot
function collisions.slot_of(seed) return SLOTS[seed % collisions.LIVES + 1] end

return collisions
