-- The top-level fields that a step's function changes, in the state and in the rows that the method has got, by value.
-- Runs without the rule step_patches record these instead of a patch, and an SQL transaction must change none.
local core = require "phub.core"

local changes = {}

local next = core.unordered_next

---@alias phub.once.changes table<any, string>  packed values by key; a removed field has a packed nil
---@alias phub.once.row_changes { collection: string, key: integer|string, fields: phub.once.changes }[]

local function fields_of(self) return self.host.fields_of(self.state, self.module) end

local function pack(value) return (core.once_pack(value, "field")) end

-- A value that cannot be serialised is left out: the callback has to remove it before the commit anyway.
local function snapshot(fields)
  local packed = {}
  for key, value in next, fields do packed[key] = pack(value) or false end
  return packed
end

local function difference(before, fields)
  local found = {}
  for key, value in next, fields do
    local is_same = before[key] and core.equals_packed(value, before[key])
    if not is_same and type(key) ~= "table" and pack(key) then found[key] = pack(value) end
  end
  for key in next, before do
    if rawget(fields, key) == nil and type(key) ~= "table" and pack(key) then found[key] = pack(nil) end
  end
  return next(found) ~= nil and found or nil
end

local function assign(fields, recorded)
  for key, packed in next, recorded do rawset(fields, key, core.once_unpack(packed)) end
end

local function snapshot_rows(collections)
  local list = {}
  for collection, rows in next, collections do
    for key, row in next, rows do list[#list + 1] = { collection = collection, key = key, before = snapshot(row) } end
  end
  return list
end

-- A method may hold thousands of rows at each of its steps, so they are first compared as one value.
local function watch_rows(self)
  local collections = self.host.attached_rows(self.state) or {}
  local packed = pack(collections)
  local snapshots = not packed and snapshot_rows(collections)
  return function()
    if packed and core.equals_packed(collections, packed) then return nil end
    local list = {}
    for _, row in ipairs(snapshots or snapshot_rows(core.once_unpack(packed))) do
      local fields = difference(row.before, collections[row.collection][row.key])
      if fields then list[#list + 1] = { collection = row.collection, key = row.key, fields = fields } end
    end
    return list[1] and list
  end
end

--- Takes a snapshot, and returns a function that notes the changes since then in the step's outcome.
---@param self phub.once.instance
---@return fun(outcome: phub.once.outcome): phub.error?  the error says that the outcome is too large then
function changes.watch(self)
  local fields = fields_of(self) or {}
  local before, changed_rows = snapshot(fields), watch_rows(self)
  return function(outcome)
    outcome.changes, outcome.row_changes = difference(before, fields), changed_rows()
    if outcome.changes or outcome.row_changes then
      return (select(2, core.once_pack(outcome, "the step's results and fields")))
    end
  end
end

-- Returns one of the keys whose values it has put back.
local function restore(fields, before)
  local changed = difference(before, fields)
  for key in next, changed or {} do rawset(fields, key, before[key] and core.once_unpack(before[key])) end
  return changed and next(changed)
end

--- Takes a snapshot, and returns a function that undoes the changes since then, and describes one of them.
---@param self phub.once.instance
---@return fun(): string?
function changes.guard(self)
  local fields, collections = fields_of(self) or {}, self.host.attached_rows(self.state) or {}
  local before, packed = snapshot(fields), pack(collections)
  return function()
    local key = restore(fields, before)
    local text = key and ("the field %s of the state"):format(core.describe_key(key))
    if not packed or core.equals_packed(collections, packed) then return text end
    for _, row in ipairs(snapshot_rows(core.once_unpack(packed))) do
      if restore(collections[row.collection][row.key], row.before) then text = "a row of " .. row.collection end
    end
    return text
  end
end

--- Repeats the changes of a recorded step.
---@param self phub.once.instance
---@param outcome phub.once.outcome
function changes.assign(self, outcome)
  local fields = outcome.changes and fields_of(self)
  if fields then assign(fields, outcome.changes) end
  if not outcome.row_changes then return end
  for _, row in ipairs(outcome.row_changes) do
    local value = self.host.attach_row(self.state, row.collection, row.key)
    if type(value) == "table" then assign(value, row.fields) end
  end
end

return changes
