-- A script is the plain data that determines a run. Any part of its steps is a script too.
local schema = require "phub.internal.schema"

local scripts = {}

---@class phub.simulation.script
---@field app string
---@field rules? string
---@field seed? integer  default 1
---@field nodes? integer  default 1
---@field params? table<string, string>  the names of the parameters when the test was printed, by TYPE.METHOD
---@field invented_at? integer  the first step that got an invented answer then; 0: the start of the application
---@field never_pauses? true  `at_rest` does not run between the steps; only findings.replay sets this
---@field steps phub.simulation.step[]

---@class phub.simulation.step
---@field [1] "call"|"private"|"view"|"list"|"watch"|"wait"|"crash"|"service"|"allow"|"rest"
---@field id? integer  of a request
---@field type? string
---@field name? any  like each argument, it may be { reply_of = ID, path = PATH } or { actor_of = TYPE, number = N }
---@field method? string  or the list, or the watched reader
---@field args? table<string, any>
---@field user? string  nil for a backend
---@field overlap? number  ms until the next step
---@field ms? number  the length of a wait or a watch, or the time before a crash
---@field node? integer
---@field fault? string

scripts.FAULTS = { "503", "unreachable", "reply lost", "slow", "none" } -- "none" lets a fault hit a later request

local CALL = { "id", "type", "name", "method" }
local REQUIRED = {
  call = CALL, private = CALL, view = { "id", "type", "name" }, list = { "id", "type", "method" },
  watch = { "id", "type", "name", "ms" }, wait = { "ms" }, crash = {}, service = { "fault" }, allow = {},
  rest = {},
}
local text, positive = schema.string(4096), schema.integer(1)
local SCRIPT = {
  app = text, rules = text, seed = schema.integer(math.mininteger), nodes = schema.integer(1, 64), steps = schema.table,
  params = schema.table, invented_at = schema.integer(0),
}
local STEP = {
  text, id = positive, type = text, name = function() end, method = text, args = schema.table, user = text,
  overlap = schema.ms, ms = schema.ms, node = positive, fault = schema.one_of(table.unpack(scripts.FAULTS)),
}
local RANKS = { type = 1, name = 2, method = 3, args = 4, user = 5, reply_of = 6 }
local LONG_BYTES = 50

---@return string? problem
local function check_fields(given, rules, required)
  local field, problem = schema.check(given, rules)
  if field ~= nil then return ("%s: %s"):format(field, problem) end
  for _, name in ipairs(required) do
    if given[name] == nil then return name .. " is missing" end
  end
end

---@param script table
---@return string? problem
function scripts.check(script)
  local problem = check_fields(script, SCRIPT, { "app", "steps" })
  if problem then return problem end
  for i, step in ipairs(script.steps) do
    local required = type(step) == "table" and REQUIRED[step[1]]
    problem = not required and "an unknown kind of step" or check_fields(step, STEP, required)
    if problem then return ("step %d: %s"):format(i, problem) end
  end
end

local function precedes(a, b)
  if type(a) ~= type(b) then return type(a) < type(b) end
  if type(a) == "number" then return a < b end
  if RANKS[a] ~= RANKS[b] then return (RANKS[a] or math.huge) < (RANKS[b] or math.huge) end
  return tostring(a) < tostring(b)
end

--- The keys, of any types, in a fixed order that suits steps.
---@param map table
---@return any[]
function scripts.keys_of(map)
  local keys = {}
  for key in pairs(map) do keys[#keys + 1] = key end
  table.sort(keys, precedes)
  return keys
end

--- Calls visit(value, path, container, key) for each value inside that is no table. A path is like ".items.1".
---@param value any
---@param visit fun(value: any, path: string, container: table, key: any)
function scripts.each_scalar(value, visit)
  local function walk(inner, path, container, key)
    if type(inner) ~= "table" then return visit(inner, path, container, key) end
    for _, name in ipairs(scripts.keys_of(inner)) do walk(inner[name], path .. "." .. name, inner, name) end
  end
  if value ~= nil then walk(value, "") end
end

local function scalar_source(value)
  if math.type(value) and tonumber(tostring(value)) == value then
    return value == math.mininteger and "math.mininteger" or tostring(value)
  end
  if type(value) == "string" and #value > LONG_BYTES then
    local last = value:match(utf8.charpattern .. "$") or "?"
    local head = value:sub(1, #value % #last)
    local count = #value // #last
    if value == head .. last:rep(count) then
      return (head == "" and "" or ("%q .. "):format(head)) .. ("(%q):rep(%d)"):format(last, count)
    end
  end
  return (("%q"):format(value):gsub("\n", "n"))
end

--- A Lua expression on one line.
---@param value any
---@return string
function scripts.source_of(value)
  if type(value) ~= "table" then return scalar_source(value) end
  local parts = {}
  for i, key in ipairs(scripts.keys_of(value)) do
    parts[i] = scripts.source_of(value[key])
    if key ~= i then
      local is_identifier = STEP[key] or tostring(key):find "^[%a_][%w_]*$" and load("local " .. key)
      parts[i] = (is_identifier and key or "[" .. scalar_source(key) .. "]") .. " = " .. parts[i]
    end
  end
  return parts[1] and "{ " .. table.concat(parts, ", ") .. " }" or "{}"
end

--- A test for busted.
---@param script phub.simulation.script
---@param title string
---@return string
function scripts.spec_of(script, title)
  local head = "  testing.replay { "
  for _, field in ipairs { "app", "rules", "seed", "nodes", "invented_at" } do
    if script[field] then head = ("%s%s = %s, "):format(head, field, scalar_source(script[field])) end
  end
  local lines = { ("it(%s, function()"):format(scalar_source(title)), head .. "steps = {" }
  for _, step in ipairs(script.steps) do table.insert(lines, "    " .. scripts.source_of(step) .. ",") end
  local params = script.params and ", params = " .. scripts.source_of(script.params) or ""
  return ("%s\n  }%s }\nend)\n"):format(table.concat(lines, "\n"), params)
end

return scripts
