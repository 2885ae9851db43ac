-- Finds fields that were added inside a table of `state` or `defaults`. Actors that store the table never get them.
--
-- Such a table may also be a map from which methods remove keys. So a field counts as new only if no state has it.
local core = require "phub.core"

local nested_fields = {}

local next = core.unordered_next
local MAX_DEPTH = 5

---@class phub.check.nested_field
---@field path string
---@field inner table<string, phub.check.nested_field>
---@field lacking integer  how many states have the table, but not this field
---@field id? string  of the first of them
---@field is_stored? true  some state has the field

---@class phub.check.nested_fields
---@field by_type table<phub.actor.definition, table<string, phub.check.nested_field>>
local NestedFields = {}
NestedFields.__index = NestedFields

---@return phub.check.nested_fields
function nested_fields.new() return setmetatable({ by_type = {} }, NestedFields) end

---@param initial any
---@param prefix string
---@param depth integer
---@return table<string, phub.check.nested_field>
local function fields_of(initial, prefix, depth)
  local fields = {}
  if type(initial) ~= "table" or depth > MAX_DEPTH then return fields end
  for name, value in next, initial do
    if type(name) == "string" then
      local path = prefix .. name
      fields[name] = { path = path, inner = fields_of(value, path .. ".", depth + 1), lacking = 0 }
    end
  end
  return fields
end

---@param fields table<string, phub.check.nested_field>
---@param id string
---@param stored table
local function count(fields, id, stored)
  for name, field in next, fields do
    local value = rawget(stored, name)
    if value == nil then
      field.lacking = field.lacking + 1
      field.id = field.id or id
    else
      field.is_stored = true
      if type(value) == "table" then count(field.inner, id, value) end
    end
  end
end

---@param def phub.actor.definition
---@param id string
---@param state table  after its migration
function NestedFields:visit(def, id, state)
  self.by_type[def] = self.by_type[def] or fields_of(def.state, "", 1)
  count(self.by_type[def], id, state)
end

---@param found phub.check.findings
---@param def phub.actor.definition
---@param parent phub.check.nested_field
local function report_inside(found, def, parent)
  for _, field in next, parent.inner do
    if field.is_stored then
      report_inside(found, def, field)
    elseif field.id then
      found:add(field.id, {
        severity = "warning", kind = "missing_field", type = def.name, place = def.place,
        text = ("states lack the field %s, which only new actors get"):format(field.path),
        advice = "If the field is new, add it in migrate_state. If methods have set it to nil, store false instead.",
      }, field.lacking)
    end
  end
end

---@param found phub.check.findings
function NestedFields:report(found)
  for def, fields in next, self.by_type do
    for _, field in next, fields do report_inside(found, def, field) end
  end
end

return nested_fields
