-- The parameters of a Lua function, with the types that its `---@param` annotations give them.
local parameters = {}

---@class phub.types.parameter
---@field name string  or "..."
---@field type string  in the syntax of LuaLS
---@field is_optional boolean

local lines_by_source = {} ---@type table<string, string[]>

---@param source string
---@return string[]  empty unless the source is a readable file
local function lines_of(source)
  if lines_by_source[source] then return lines_by_source[source] end
  local lines = {}
  local file <close> = source:find "^@" and io.open(source:sub(2))
  if file then
    for line in file:lines() do table.insert(lines, line) end
  end
  lines_by_source[source] = lines
  return lines
end

-- A colon belongs to a type only before a function's result. Elsewhere it begins the description.
local TOKENS = {
  "^fun%b()%s*:%s*", "^%b{}", "^%b<>", "^%b()", "^%b[]", '^%b""', "^%b''", "^%s*|%s*", "^[%w_.?-]+",
}

--- Cuts off the description that may follow a type.
---@param text string
---@return string
local function leading_type(text)
  for _, pattern in ipairs(TOKENS) do
    local token = text:match(pattern)
    if token then return token .. leading_type(text:sub(#token + 1)) end
  end
  return ""
end

---@param info debuginfo
---@return table<string, phub.types.parameter>
local function read_annotations(info)
  local lines = lines_of(info.source)
  local annotated = {}
  for number = info.linedefined - 1, 1, -1 do
    local comment = (lines[number] or ""):match "^%s*%-%-+%s*(.*)"
    if not comment then break end
    if comment:find "^@generic" then return {} end -- its names mean nothing elsewhere
    local name, mark, rest = comment:match "^@param%s+([%w_.]+)(%??)%s+(.*)"
    local declared = leading_type(rest or "")
    if declared:find "fun%(" then declared = "(" .. declared .. ")" end -- or the next parameter would be a result
    if declared ~= "" then annotated[name] = { name = name, type = declared, is_optional = mark == "?" } end
  end
  return annotated
end

--- Those after the first, which is `self` or a task's owner. Without an annotation, a parameter takes anything.
---@param fn function
---@return phub.types.parameter[]
---@return phub.types.parameter? rest  for `...`
function parameters.of(fn)
  local info = debug.getinfo(fn, "Su")
  local annotated = read_annotations(info)
  local list = {}
  for i = 2, info.nparams do
    local name = debug.getlocal(fn, i) or "_"
    list[i - 1] = annotated[name] or { name = name, type = "any", is_optional = true }
  end
  if not info.isvararg then return list end
  return list, annotated["..."] or { name = "...", type = "any", is_optional = false }
end

return parameters
