-- The top-level fields that a step's function changes, in the state and in the rows that the method has got. A replay
-- skips the function, so the new values are recorded with the step's results, and the replay assigns them.
local core = require "phub.core"
local program = require "phub.internal.program"

local changes = {}

local next = core.unordered_next

---@alias phub.once.changes table<any, string>  packed values by key; a removed field has a packed nil
---@alias phub.once.row_changes { collection: string, key: integer|string, fields: phub.once.changes }[]

local WARNING = "a step has changed %s. A replay skips the step and assigns the field, so a " ..
  "local that points into the field keeps the old contents: return the value, and assign it after the step"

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
---@param fn function  of the step
---@return fun(outcome: phub.once.outcome)
function changes.watch(self, fn)
  local fields = fields_of(self) or {}
  local before, changed_rows = snapshot(fields), watch_rows(self)
  return function(outcome)
    outcome.changes, outcome.row_changes = difference(before, fields), changed_rows()
    local field = changes.describe(outcome)
    if field then program.warn_once(program.place_of(fn), WARNING, field) end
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

--- One of the fields that a step has changed, in words. nil if there is none.
---@param outcome phub.once.outcome
---@return string?
function changes.describe(outcome)
  if outcome.changes then return ("the field %s of the state"):format(core.describe_key((next(outcome.changes)))) end
  local row = outcome.row_changes and outcome.row_changes[1]
  return row and ("the field %s of a row of %s"):format(core.describe_key((next(row.fields))), row.collection)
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
