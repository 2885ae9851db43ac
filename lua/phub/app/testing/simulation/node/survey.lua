-- Finds out what can be requested of the application, and whom `allow` admits while no actor exists.
local actor = require "phub.app.actor"
local core = require "phub.core"
local program = require "phub.internal.program"
local read_source = require "phub.app.testing.simulation.source"
local registry = require "phub.app.actor.base.registry"
local signature = require "phub.internal.signature"
local sorted_keys = require "phub.internal.sorted_keys"
local sources = require "phub.internal.sources"
local states = require "phub.app.actor.state.states"

---@class phub.simulation.action
---@field kind "call"|"private"|"view"|"list"|"watch"
---@field type string
---@field method? string
---@field params phub.gateway.signature
---@field needs_actor boolean
---@field writes boolean
---@field admitted table<string, string[]>  users, by the actor's name
---@field has_changing_access? boolean  `allow` depends on a state
---@field has_allow? boolean
---@field uses_caller? boolean  or, as a view, takes the user

---@class phub.simulation.survey : phub.simulation.source
---@field actions phub.simulation.action[]
---@field places table<string, string>  of the types, and of their methods by TYPE.METHOD

local MAX_WORDS = 200 -- that are tried as names
local WAITED_MS = 0.05

--- The application's file, and the modules in and below its directory, by their names on a node.
local function texts_of(chunk)
  local main = debug.getinfo(chunk, "S")
  local directory = main.source:match "^@.*/" or "@./"
  local texts = {}
  for path, source in pairs(sources.read(chunk)) do
    if path == main.source then
      texts[main.short_src] = source.text
    elseif path:sub(1, #directory) == directory then
      texts[path:sub(#directory + 1)] = source.text
    end
  end
  return texts
end

--- True if a function has the constant "caller", or uses one that does: a local one, a method, or one of a module.
local function mentions_caller(fn, methods, seen)
  if fn == actor.caller then return true end
  if seen[fn] or not program.has_function(fn) then return false end
  seen[fn] = true
  local code, used, tables = string.dump(fn, true), {}, { methods }
  if code:find("caller", 1, true) then return true end
  for i = 1, debug.getinfo(fn, "u").nups do
    local _, value = debug.getupvalue(fn, i)
    table.insert(type(value) == "table" and tables or used, value or false)
  end
  for name in code:gmatch "[%a_][%w_]*" do
    for _, members in ipairs(tables) do table.insert(used, rawget(members, name) or false) end
  end
  for _, other in ipairs(used) do
    if type(other) == "function" and mentions_caller(other, methods, seen) then return true end
  end
  return false
end

---@param def phub.actor.definition
---@param kind string
---@param method? string  nil for the view
local function uses_caller(def, kind, method)
  if kind == "list" then return false end
  if method then return mentions_caller(def.methods[method], def.methods, {}) end
  return type(def.view) == "function" and debug.getinfo(def.view, "u").nparams > 1
end

-- An `allow` that raises counts as admitting, so that a run reports it.
local function ask_allow(def, action, names, rules)
  action.has_allow = true
  action.has_changing_access = def.allow_takes_state
  for _, name in ipairs(names) do
    local users = {}
    for _, user in ipairs(rules.users) do
      local state, began = states.adopt(def, core.copy(def.state)), core.now()
      local ok, verdict = pcall(def.allow, core.copy(rules.claims[user]), name, action.method or "view", state)
      if not ok or verdict == true then table.insert(users, user) end
      if core.now() - began > WAITED_MS then action.has_changing_access = true end
    end
    action.admitted[name] = users[1] and users
  end
end

local function names_for(def, words, rules)
  local names = {}
  for i, name in ipairs(rules.values[def.name] or rules.users) do names[i] = tostring(name) end
  if rules.values[def.name] then return names end
  return table.move(words, 1, math.min(#words, MAX_WORDS), #names + 1, names)
end

---@param survey phub.simulation.survey
---@param def phub.actor.definition
---@param rules phub.simulation.rules
local function add_type(survey, def, rules)
  local names = names_for(def, survey.words, rules)
  local function add(kind, method, text)
    local plan = kind ~= "list" and def.plans[method]
    local action = {
      kind = kind, type = def.name, method = method, params = signature.parse(text or ""), admitted = {},
      needs_actor = plan and plan.needs_actor, writes = plan and not plan.is_reader,
      uses_caller = uses_caller(def, kind, method),
    }
    if def.allow and kind ~= "private" and kind ~= "list" then ask_allow(def, action, names, rules) end
    table.insert(survey.actions, action)
  end
  survey.places[def.name] = def.place:match "^.*%d"
  for _, method in ipairs(sorted_keys(def.methods)) do
    local public, private = (def.public or {})[method], rules.calls[def.name .. "." .. method]
    survey.places[def.name .. "." .. method] = program.place_of(def.methods[method])
    if public then add("call", method, public) end
    if public and def.plans[method].is_reader then add("watch", method, public) end
    if private then add("private", method, private) end
  end
  for _, list in ipairs(sorted_keys(def.lists or {})) do add("list", list, def.lists[list].params) end
  if def.view then add "view" end
  if def.view then add "watch" end
end

--- Raises if a key of `values` would have no effect.
---@param survey phub.simulation.survey
---@param rules phub.simulation.rules
local function check_values(survey, rules)
  local is_parameter = {}
  local function add(action, shape)
    if shape.element then add(action, shape.element) end
    for _, field in ipairs(shape.fields or {}) do
      is_parameter[field.name] = true
      is_parameter[("%s.%s.%s"):format(action.type, action.method, field.name)] = true
      add(action, field.shape)
    end
  end
  for _, action in ipairs(survey.actions) do add(action, { fields = action.params }) end
  for _, key in ipairs(sorted_keys(rules.values)) do
    if not (is_parameter[key] or registry.get(key)) then error("values: there is no parameter or type " .. key, 0) end
  end
end

---@param chunk function  of the application
---@param rules phub.simulation.rules
---@return phub.simulation.survey
return function(chunk, rules)
  local survey = read_source(texts_of(chunk)) --[[@as phub.simulation.survey]]
  survey.actions = {}
  survey.places = {}
  for _, def in ipairs(registry.all()) do
    if not def.is_hidden then add_type(survey, def, rules) end
  end
  check_values(survey, rules)
  return survey
end
