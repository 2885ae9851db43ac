-- Which names and values a query may contain. They are those that core/hub/host/fields.h derives from a state.
local fields = {}

---@alias phub.find.value string|number|boolean

local BYTES = 255

---@param name any
---@return boolean
function fields.is_name(name)
  return type(name) == "string" and #name <= BYTES and name:find "^[A-Za-z_][A-Za-z0-9_]*$" ~= nil
end

--- The value as a field holds it, or nil if no field can.
---@param value any
---@return phub.find.value?
function fields.normalise(value)
  local kind = type(value)
  if kind == "number" and value - value == 0 then return math.tointeger(value) or value end
  if kind == "string" and #value <= BYTES and utf8.len(value) and not value:find "\0" then return value end
  if kind == "boolean" then return value end
end

--- True for a list of up to `most` names.
---@param list any
---@param most integer
---@return boolean
function fields.is_list(list, most)
  if type(list) ~= "table" then return false end
  local count = 0
  for _ in pairs(list) do
    count = count + 1
    if count > most or not fields.is_name(list[count]) then return false end
  end
  return true
end

--- A copy with only the listed fields, or `all` itself if there is no list.
---@generic T
---@param all table<string, T>
---@param names? string[]
---@return table<string, T>
function fields.pick(all, names)
  if not names then return all end
  local picked = {}
  for _, name in ipairs(names) do picked[name] = all[name] end
  return picked
end

return fields
