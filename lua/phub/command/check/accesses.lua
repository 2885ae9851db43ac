-- Observes which fields a migration reads in vain, and which it drops unread.
--
-- The named fields of each table are hidden until they are read. `next` and `rawget` miss them, so the result of such a
-- run serves nothing else.
local core = require "phub.core"

local accesses = {}

local next = core.unordered_next

---@class phub.check.accesses
---@field absent table<string, true>  fields that were read, and that the table has never had
---@field dropped table<string, true>
---@field hidden table<table, table<string, any>>  the unread fields of each table

---@param self phub.check.accesses
---@param value any
local function watch(self, value)
  if type(value) ~= "table" or value == core.json_null or self.hidden[value] then return end
  local hidden, was_stored = {}, {}
  self.hidden[value] = hidden
  for key, field in next, value do
    if type(key) == "string" then
      hidden[key] = field
      was_stored[key] = true
      value[key] = nil
    else
      watch(self, field)
    end
  end

  local function read(_, key)
    if type(key) ~= "string" then return nil end
    local field = hidden[key]
    if not was_stored[key] then self.absent[key] = true end
    hidden[key] = nil
    watch(self, field)
    rawset(value, key, field)
    return field
  end
  local function write(_, key, field)
    if hidden[key] ~= nil then self.dropped[key] = true end
    hidden[key] = nil
    rawset(value, key, field)
  end
  local function iterate()
    for key in next, hidden do read(value, key) end
    return next, value
  end
  setmetatable(value, { __index = read, __newindex = write, __pairs = iterate })
end

-- The tables of the result keep their unread fields. A field that the result has was not read in vain.
---@param self phub.check.accesses
---@param value any
---@param seen table<table, true>
local function keep(self, value, seen)
  if type(value) ~= "table" or seen[value] then return end
  seen[value] = true
  self.hidden[value] = nil
  for key, field in next, value do
    self.absent[key] = nil
    keep(self, field, seen)
  end
end

---@param value table  is unusable afterwards
---@param migrate fun(value: table): any
---@return phub.check.accesses?  nil if the migration fails
function accesses.observe(value, migrate)
  local self = { absent = {}, dropped = {}, hidden = {} }
  watch(self, value)
  local ok, result = pcall(migrate, value)
  if not ok then return nil end
  keep(self, result or value, {})
  for _, hidden in next, self.hidden do
    for key in next, hidden do self.dropped[key] = true end
  end
  return self
end

return accesses
