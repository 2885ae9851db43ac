-- Loads and checks a rules file. Each run and each node has its own copy.
local loading = require "phub.app.testing.simulation.loading"
local main_chunk = require "phub.app.testing.main_chunk"
local Random = require "phub.testing.random"
local schema = require "phub.internal.schema"
local scripts = require "phub.app.testing.simulation.scripts"
local signature = require "phub.internal.signature"

---@class phub.simulation.rules
---@field always table<string, fun(self: table, name: string): boolean?>  by type
---@field at_rest? fun(world: table): boolean?
---@field http? fun(request: phub.testing.request): phub.testing.response?
---@field sql? phub.testing.sql
---@field users string[]
---@field claims table<string, table>  by user
---@field values table<string, any[]>
---@field calls table<string, string>  signatures, by TYPE.METHOD
---@field setup? fun()
---@field libraries string[]

local function is_function(value) return type(value) == "function" end
local function is_string(value) return type(value) == "string" end
local function is_user(value) return is_string(value) or type(value) == "table" and is_string(value.sub) end
local function is_choice(value) return type(value) == "table" and value[1] ~= nil end
local function a_function(value) return not is_function(value) and "a function" or nil end

---@return phub.schema.rule
local function table_of(is_key, is_value, expected)
  return function(given)
    if type(given) ~= "table" then return expected end
    for key, value in pairs(given) do
      if not (is_key(key) and is_value(value)) then return expected end
    end
  end
end

local FIELDS = {
  at_rest = a_function, http = a_function, sql = a_function, setup = a_function,
  always = table_of(is_string, is_function, "a table of functions by actor type"),
  users = table_of(math.tointeger, is_user, "a list of names, or of claims with sub,"),
  values = table_of(is_string, is_choice, "a table of non-empty lists"),
  calls = table_of(is_string, is_string, "a table of signatures by TYPE.METHOD"),
  libraries = table_of(math.tointeger, is_string, "a list of module names"),
}

local function sorted_pairs(map)
  local keys, index = scripts.keys_of(map), 0
  return function()
    index = index + 1
    return keys[index], map[keys[index]]
  end
end

---@param wall_ms fun(): number
local function simulated_os(wall_ms)
  local library, first_ms = setmetatable({}, { __index = os }), wall_ms()
  function library.time(date) return date and os.time(date) or math.floor(wall_ms() / 1000) end
  function library.date(format, time) return os.date(format, time or library.time()) end
  function library.clock() return (wall_ms() - first_ms) / 1000 end
  return library
end

-- Outside the nodes, Lua's own `pairs`, `math.random` and clocks differ from one OS process to the next.
local function outside_globals(file, run)
  math.randomseed(Random.new(run.seed):seed())
  local globals = setmetatable({ pairs = sorted_pairs, os = simulated_os(run.wall_ms) }, { __index = _G })
  function globals.require(name)
    return loading.run(file, function() return require(name) end) -- also later, in a rule
  end
  return globals
end

--- Raises if the file is invalid.
---@param file? string
---@param run? { seed: integer, wall_ms: fun(): number }  nil on a node
---@return phub.simulation.rules
return function(file, run)
  local given = {}
  if file then
    local chunk, problem = loadfile(file, "t", run and outside_globals(file, run) or _G)
    if not chunk then error(problem, 0) end
    if run then
      given = loading.run(file, chunk)
    else
      local _ <close> = setmetatable({}, { __close = main_chunk.let_modules_wait() })
      given = chunk()
    end
  end
  if type(given) ~= "table" then error(file .. " must return a table", 0) end
  local field, problem = schema.check(given, FIELDS)
  if field ~= nil then error(("%s: %s: %s"):format(file, field, problem), 0) end
  local rules = { always = {}, values = {}, calls = {}, libraries = {}, claims = {} }
  for name, value in pairs(given) do rules[name] = value end
  for name, text in sorted_pairs(rules.calls) do
    local _, mistake = signature.parse(text)
    if mistake then error(("%s: calls: %s: %s"):format(file, name, mistake), 0) end
  end
  rules.users = {}
  for i, user in ipairs(given.users or { "ann", "bob", "cleo" }) do
    local claims = is_string(user) and { sub = user } or user
    rules.users[i] = claims.sub
    rules.claims[claims.sub] = claims
  end
  if not rules.users[1] then error(file .. ": users: the list is empty", 0) end
  return rules
end
