-- What a query means, in plain Lua. It shares no code with phub.
local model = {}

local RANKS = { ["nil"] = 1, string = 2, number = 3, boolean = 4 }

function model.fields(state)
  local fields = {}
  for key, value in pairs(state) do
    local kind = type(value)
    local fits = kind == "boolean" or kind == "number" and math.abs(value + 0.0) < math.huge or
      kind == "string" and #value < 256 and utf8.len(value) and not value:find "\0"
    if fits and type(key) == "string" and #key < 256 and key:find "^[%a_][%w_]*$" then fields[key] = value end
  end
  return fields
end

local function meets(value, operator, wanted)
  if wanted == nil then return true end -- an optional condition
  if operator == "=" then return value == wanted end
  return type(value) == type(wanted) and (value < wanted) == (operator == "<")
end

function model.matches(query, fields)
  for _, condition in ipairs(query.where or {}) do
    if not meets(fields[condition[1]], condition[2], condition[3]) then return false end
  end
  return true
end

function model.is_before(query, a, b)
  local sign, field = (query.order or ""):match "^(%-?)(.*)"
  if sign == "-" then a, b = b, a end
  local x, y = a.fields[field], b.fields[field]
  if x == y then return a.name < b.name end
  if type(x) ~= type(y) then return RANKS[type(x)] < RANKS[type(y)] end
  return y == true or y ~= false and x < y
end

--- The rows of all pages.
function model.rows(query, states)
  local rows = {}
  for name, state in pairs(states) do
    local fields = model.fields(state)
    if model.matches(query, fields) then rows[#rows + 1] = { name = name, fields = fields } end
  end
  table.sort(rows, function(a, b) return model.is_before(query, a, b) end)
  for _, row in ipairs(query.select and rows or {}) do
    local all = row.fields
    row.fields = {}
    for _, name in ipairs(query.select) do
      local value = states[row.name][name]
      if type(value) == "number" then value = all[name] end
      row.fields[name] = value
    end
  end
  return rows
end

return model
