-- Warnings about the module of a gen_server, and about what its callbacks return. Each is a rule of advice.lua.
local core = require "phub.core"
local program = require "phub.internal.program"
local spelling = require "phub.internal.spelling"

local server_advice = {}

local PARAMETERS = {
  init = { "args" },
  handle_call = { "state", "message", "from" },
  handle_cast = { "state", "message" },
  handle_info = { "state", "message" },
  terminate = { "state", "reason" },
  prepare_handover_state = { "state" },
  alter_handover_state = { "state", "handover" },
  migrate_state = { "saved", "from_version" },
}
local CALLBACKS = { "init", "handle_call", "handle_cast", "handle_info", "terminate", "prepare_handover_state",
  "alter_handover_state", "migrate_state" }

-- A server works without these, so nothing else would reveal a misspelt one.
local OPTIONAL = { "terminate", "prepare_handover_state", "alter_handover_state" }
local IS_WORD = { terminal = true, terminator = true, terminated = true, germinate = true }

local IS_TAG = { ok = true, reply = true, noreply = true }

local DROPS = "this server has no handle_info%s, so it drops its timers, and what is sent or published to it"
local TAG = "%s has returned the tag %q, which phub takes for a value. %s"
local RESULTS = "init returns the state. handle_call returns the reply, and may add a new state. handle_cast and " ..
  "handle_info return a new state, or nothing"

local checked = setmetatable({}, { __mode = "k" }) ---@type table<function, true>  by `init`
local has_dropped = setmetatable({}, { __mode = "k" }) ---@type table<function, true>
local has_wrong_results = setmetatable({}, { __mode = "k" }) ---@type table<function, true>

-- True once for each module of the program's. Its table may be made anew for each server.
---@param seen table<function, true>
---@param module table
---@return boolean
local function is_first(seen, module)
  local init = module.init
  if seen[init] then return false end
  seen[init] = true
  return program.has_function(init)
end

-- A misspelt name keeps its beginning or its end, and about its length. That spares most comparisons, which are slow.
---@param name string
---@param callback string
---@return boolean
local function resembles(name, callback)
  if #name < #callback - #callback // 4 or #name > #callback + #callback // 4 then return false end
  local lower = name:lower()
  local is_near = lower:sub(1, 3) == callback:sub(1, 3) or lower:sub(-3) == callback:sub(-3)
  return is_near and spelling.closest(name, { [callback] = true }) ~= nil
end

---@param module table
---@param callback string  which the module lacks
---@return string?  the name of a function that was probably meant to be it
local function misspelling_of(module, callback)
  local found
  for name, fn in core.unordered_next, module do
    local is_candidate = type(name) == "string" and not PARAMETERS[name] and not IS_WORD[name]
    if is_candidate and resembles(name, callback) and program.has_function(fn) then
      found = found and found < name and found or name
    end
  end
  return found
end

---@param name string
---@param fn function
local function check_parameters(name, fn)
  local expected = PARAMETERS[name]
  local first, second, third = debug.getlocal(fn, 1), debug.getlocal(fn, 2), debug.getlocal(fn, 3)
  if first ~= "self" and second ~= "state" and third ~= "state" then return end
  local signature = ("%s(%s)"):format(name, table.concat(expected, ", "))
  local has_extra = debug.getinfo(fn, "u").nparams > #expected
  if first == "self" and (second == "state" or has_extra) then
    program.advise(program.place_of(fn), "define %s with a dot, not a colon", signature)
  elseif expected[1] == "state" and (second == "state" or third == "state") and not tostring(first):find "state" then
    program.advise(program.place_of(fn), "the state is the first parameter: %s", signature)
  end
end

--- A server starts whose module has no other at the moment.
---@param module table
function server_advice.starts(module)
  if not is_first(checked, module) then return end
  for _, name in ipairs(CALLBACKS) do
    if program.has_function(module[name]) then check_parameters(name, module[name]) end
  end
  for _, callback in ipairs(OPTIONAL) do
    local name = module[callback] == nil and misspelling_of(module, callback)
    if name then
      program.advise(program.place_of(module[name]), "phub never calls %s: did you mean %s?", name, callback)
    end
  end
end

--- A server without handle_info has got a message or a timer.
---@param module table
function server_advice.drops(module)
  if not is_first(has_dropped, module) then return end
  local name = misspelling_of(module, "handle_info")
  program.advise(program.place_of(module[name or "init"]), DROPS, name and " (but " .. name .. ")" or "")
end

--- A callback has returned a tag of OTP's, such as "noreply", with further values or in a table.
---@param module table
---@param callback string
---@param tag string
function server_advice.returns_tag(module, callback, tag)
  if not is_first(has_wrong_results, module) then return end
  local fn = program.has_function(module[callback]) and module[callback] or module.init
  program.advise(program.place_of(fn), TAG, callback, tag, RESULTS)
end

-- True if the error is about the first parameter of a callback.
---@param module table
---@param err string
---@return boolean
local function names_state(module, err)
  local variable = err:match "attempt to index a %a+ value %(local '([%w_]+)'%)"
  for _, name in ipairs { "handle_call", "handle_cast", "handle_info" } do
    local fn = module[name]
    if variable and program.has_function(fn) and debug.getlocal(fn, 1) == variable then return true end
  end
  return variable == "state"
end

---@param module table
---@param state any
---@param err string
---@return boolean
local function is_cause(module, state, err)
  if not err:find "attempt to" and not err:find "bad argument" then return false end
  if state == core.noreply then return true end
  if type(state) == "table" then return IS_TAG[rawget(state, 1)] and rawlen(state) <= 3 and err:find "nil" ~= nil end
  local has_read_field = err:find("nil value (field '", 1, true) or err:find("got nil", 1, true)
  return type(state) == "string" and has_read_field ~= nil or names_state(module, err)
end

-- A state is the program's data, so only a tag or its type is logged.
---@param state any
---@return string
local function describe(state)
  if state == core.noreply then return "gen_server.noreply" end
  if state == nil or type(state) == "boolean" then return tostring(state) end
  if IS_TAG[state] then return ("%q"):format(state) end
  if type(state) == "table" then return ("{ %q, ... }"):format(rawget(state, 1)) end
  return "a " .. type(state)
end

--- A callback has raised an error, perhaps because the result of an earlier one has become the state.
---@param module table
---@param state any
---@param err any
function server_advice.fails(module, state, err)
  if type(err) ~= "string" or not is_cause(module, state, err) then return end
  if not is_first(has_wrong_results, module) then return end
  program.advise(program.place_of(module.init), "the state of this server is %s. %s", describe(state), RESULTS)
end

return server_advice
