-- Observes which fields a migration reads in vain, and which it drops unread.
--
-- The named fields of each table are hidden until they are read. `next` and `rawget` miss them, so the result of such a
-- run serves nothing else.
local core = require "phub.core"
local spelling = require "phub.internal.spelling"

local accesses = {}

local next = core.unordered_next

---@class phub.check.accesses
---@field absent table<string, integer>  fields that were read, and that their table has never had: its depth
---@field read table<string, any>  the other fields that were read, with a value
---@field dropped table<string, true>
---@field hidden table<table, table<string, any>>  the unread fields of each table

---@param self phub.check.accesses
---@param value any
---@param depth integer
local function watch(self, value, depth)
  if type(value) ~= "table" or value == core.json_null or self.hidden[value] then return end
  local hidden, is_known = {}, {}
  self.hidden[value] = hidden
  for key, field in next, value do
    if type(key) == "string" then
      hidden[key] = field
      is_known[key] = true
      value[key] = nil
    else
      watch(self, field, depth + 1)
    end
  end

  local function read(_, key)
    if type(key) ~= "string" then return nil end
    local field = hidden[key]
    if not is_known[key] then self.absent[key] = depth end
    if field ~= nil then self.read[key] = field end
    hidden[key] = nil
    watch(self, field, depth + 1)
    rawset(value, key, field)
    return field
  end
  local function write(_, key, field)
    if hidden[key] ~= nil then self.dropped[key] = true end
    is_known[key] = true
    hidden[key] = nil
    rawset(value, key, field)
  end
  local function iterate()
    for key in next, hidden do read(value, key) end
    return next, value
  end
  setmetatable(value, { __index = read, __newindex = write, __pairs = iterate })
end

-- The tables of the result keep their unread fields.
---@param self phub.check.accesses
---@param value any
---@param kept table<any, true>  gets the keys and values
local function keep(self, value, kept)
  if value ~= value or kept[value] then return end
  kept[value] = true
  if type(value) ~= "table" then return end
  self.hidden[value] = nil
  for key, field in next, value do
    keep(self, key, kept)
    keep(self, field, kept)
  end
end

-- A migration may test or copy a field by its name, and misspell it where it needs the value.
---@param self phub.check.accesses
---@param kept table<any, true>
local function drop_misspelt(self, kept)
  local lost = {}
  for key, field in next, self.read do
    if not (kept[key] or kept[field]) then lost[key:lower()] = key end
  end
  for key in next, self.absent do
    local meant = not kept[key] and spelling.closest(key, lost)
    if meant then self.dropped[lost[meant]] = true end
  end
end

---@param value table  is unusable afterwards
---@param migrate fun(value: table): any
---@return phub.check.accesses?  nil if the migration fails
function accesses.observe(value, migrate)
  local self = { absent = {}, read = {}, dropped = {}, hidden = {} }
  watch(self, value, 1)
  local ok, result = pcall(migrate, value)
  if not ok then return nil end
  local kept = {}
  keep(self, result or value, kept)
  drop_misspelt(self, kept)
  for _, hidden in next, self.hidden do
    for key in next, hidden do self.dropped[key] = true end
  end
  return self
end

return accesses
