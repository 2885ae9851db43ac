-- Makes JSON objects of the tables that a result or a view declares as maps or records. By their keys alone, an empty one
-- would be written as an array, and so would a map with the keys 1 to n.
local core = require "phub.core"

local declared_objects = {}

--- Returns the value, or a copy of those parts that it has to change: a view may return parts of a state or constants.
---@alias phub.object_marker fun(value: any): any

local next = core.unordered_next

---@param source table
---@return table
local function copy_of(source)
  local copy = {}
  for key, value in next, source do copy[key] = value end
  return core.json_set_nulls(copy, core.json_nulls(source))
end

--- False for a record with a required field, whose name makes it an object.
---@param shape phub.shape
---@return boolean
local function may_look_like_array(shape)
  for _, field in ipairs(shape.fields or {}) do
    if not field.is_optional then return false end
  end
  return shape.kind == "map" or shape.kind == "record"
end

---@param shape phub.shape
---@return phub.object_marker?  nil if no value of the shape needs a mark
function declared_objects.marker(shape)
  local mark_element = shape.element and declared_objects.marker(shape.element)
  local by_field, needs_mark = {}, may_look_like_array(shape)
  for _, field in ipairs(shape.fields or {}) do by_field[field.name] = declared_objects.marker(field.shape) end
  local has_inner = mark_element or next(by_field)
  if not (needs_mark or has_inner) then return nil end
  return function(value)
    if type(value) ~= "table" then return value end
    local copy
    for key, inner in next, has_inner and value or {} do
      local mark = type(inner) == "table" and (mark_element or by_field[key])
      local marked = mark and mark(inner)
      if marked and not rawequal(marked, inner) then
        copy = copy or copy_of(value)
        copy[key] = marked
      end
    end
    local is_misread = not core.json_is_object(value) and (shape.kind == "map" or needs_mark and next(value) == nil)
    if is_misread then return setmetatable(copy or copy_of(value), core.json_object) end
    return copy and setmetatable(copy, debug.getmetatable(value)) or value
  end
end

return declared_objects
