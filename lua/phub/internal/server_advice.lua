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

-- What OTP's callbacks call the parameter that they get before the state.
local IS_MESSAGE = { msg = true, message = true, req = true, request = true }

local IS_TAG = { ok = true, reply = true, noreply = true }

local DROPS = "this server has no handle_info%s, so it drops its timers, and what is sent or published to it"
local TAG = "%s has returned the tag %q, which phub takes for a value. %s"
local RESULTS = "init returns the state. handle_call returns the reply, and may add a new state. handle_cast and " ..
  "handle_info return a new state, or nothing"

local IGNORED = "%%s has returned %s in the place of a new state. Only a table replaces the state of %s, so that " ..
  "result is ignored"
local MISPLACED = "%s has returned gen_server.refusing as a new state, so the server keeps its state, and nobody " ..
  "gets the error. A refusal is the first result of handle_call, or the value of gen_server.reply"

local AWAKE = "%s: %s does not fall asleep while %s"
local AWAKE_WHILE = {
  timer = "it has a pending process.send_after to itself. With gen_server.timer it can sleep meanwhile",
  process = "a linked process that it has spawned lives. A process of its init would not keep it awake",
}

local has_stayed_awake = setmetatable({}, { __mode = "k" }) ---@type table<table|string, true>
local has_ignored = setmetatable({}, { __mode = "k" }) ---@type table<function, table<string, true>>  by callback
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

-- A misspelt name keeps about its length. That spares most comparisons, which are slow.
---@param name string
---@param callback string
---@return boolean
local function resembles(name, callback)
  return math.abs(#name - #callback) <= 3 and spelling.is_slip(name, callback)
end

-- True if the file that defines the function names it a second time, as when the module calls it.
---@param name string
---@param fn function
---@return boolean
local function is_used(name, fn)
  local code = require "phub.internal.sources".text_of(fn):gsub("%-%-[^\n]*", "")
  local count = 0
  for field in code:gmatch "[.:]([%a_][%w_]*)" do count = count + (field == name and 1 or 0) end
  local is_in_constructor = code:find("[{,;]%s*" .. name:gsub("%p", "%%%0") .. "%s*=%s*function") ~= nil
  return count > (is_in_constructor and 0 or 1)
end

---@param module table
---@param callback string  which the module lacks
---@return string?  the name of a function that was probably meant to be it
local function misspelling_of(module, callback)
  local found
  for name, fn in core.unordered_next, module do
    local is_candidate = type(name) == "string" and not PARAMETERS[name] and not IS_WORD[name]
    if is_candidate and resembles(name, callback) and program.has_function(fn) and not is_used(name, fn) then
      found = found and found < name and found or name
    end
  end
  return found
end

-- True if a later parameter of the callback has the name `state`, and the first one has not.
---@param name string
---@param fn function
---@return boolean
local function has_late_state(name, fn)
  if PARAMETERS[name][1] ~= "state" or tostring(debug.getlocal(fn, 1)):find "state" then return false end
  return debug.getlocal(fn, 2) == "state" or debug.getlocal(fn, 3) == "state"
end

-- A message or a handover may well be named `state`, so that name alone proves nothing.
---@param name string
---@param fn function
---@return boolean
local function has_wrong_parameters(name, fn)
  local first, second, third = debug.getlocal(fn, 1), debug.getlocal(fn, 2), debug.getlocal(fn, 3)
  if first ~= "self" and second ~= "state" and third ~= "state" then return false end
  local has_extra = debug.getinfo(fn, "u").nparams > #PARAMETERS[name]
  if first == "self" and has_extra then return true end
  if not has_late_state(name, fn) then return false end
  local is_reason_or_from = name == "terminate" or third == "state"
  local is_third_a_message = first == "self" and third ~= nil and third ~= "_" and not third:find "from"
  return has_extra or is_reason_or_from or is_third_a_message or IS_MESSAGE[first:lower():match "^_?(.*)"] == true
end

---@param name string
---@param fn function
local function warn_of_parameters(name, fn)
  local signature = ("%s(%s)"):format(name, table.concat(PARAMETERS[name], ", "))
  local has_colon = debug.getlocal(fn, 1) == "self"
  local text = has_colon and "define %s with a dot, not a colon" or "the state is the first parameter: %s"
  program.advise(program.place_of(fn), text, signature)
end

--- A server starts whose module has no other at the moment.
---@param module table
function server_advice.starts(module)
  if not is_first(checked, module) then return end
  for _, name in ipairs(CALLBACKS) do
    local fn = module[name]
    if program.has_function(fn) and has_wrong_parameters(name, fn) then warn_of_parameters(name, fn) end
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

---@param module table
---@param callback string
---@return string
local function place_of_callback(module, callback)
  return program.place_of(program.has_function(module[callback]) and module[callback] or module.init)
end
server_advice.place_of_callback = place_of_callback

--- A callback has returned a tag of OTP's, such as "noreply", with further values or in a table.
---@param module table
---@param callback string
---@param tag string
function server_advice.returns_tag(module, callback, tag)
  if not is_first(has_wrong_results, module) then return end
  program.advise(place_of_callback(module, callback), TAG, callback, tag, RESULTS)
end

-- Several modules may share the lines of their callbacks, so the name is a part of the warning's format.
---@param module table
---@return string
local function describe_server(module)
  local found
  for name, loaded in core.unordered_next, package.loaded do
    if rawequal(loaded, module) and type(name) == "string" then found = found and found < name and found or name end
  end
  return found and "a server of the module " .. found:gsub("%%", "%%%%") or "its server"
end

--- A child has been idle for its sleep_after, but would lose something that a callback has begun.
---@param module table
---@param child string  "child a of hub h"
---@param cause "timer"|"process"
function server_advice.stays_awake(module, child, cause)
  -- A program may make its table anew for each server. Actors have a table for each type, and share phub's `init`.
  local is_own = program.has_function(module.init)
  local place = is_own and program.place_of(module.init) or "sleep_after"
  local key = is_own and place .. describe_server(module) or module
  if has_stayed_awake[key] then return end
  has_stayed_awake[key] = true
  core.log("warn", AWAKE:format(place, child, AWAKE_WHILE[cause]), "advice")
end

-- True if the function has `return true`, or `return ..., true` in handle_call. Else `true` is a tail call's result.
---@param fn function
---@param callback string
---@return boolean
local function returns_true(fn, callback)
  local info, number = debug.getinfo(fn, "S"), 0
  local pattern = callback == "handle_call" and "%f[%w_]return .*,%s*true%s+[^%s)},]" or "%f[%w_]return%s+true%W"
  for line in require "phub.internal.sources".text_of(fn):gmatch "([^\n]*)\n?" do
    number = number + 1
    local is_inside = number >= info.linedefined and number <= info.lastlinedefined
    if is_inside and (line:gsub("%-%-.*", "") .. " ;"):find(pattern) then return true end
  end
  return false
end

--- A callback has returned something that cannot replace a table. Numbers are not worth a warning: they mostly come from
--- a tail call, such as of `gsub`.
---@param module table
---@param callback string
---@param result any
function server_advice.ignores_result(module, callback, result)
  local fn, kind = module[callback], type(result)
  if kind ~= "string" and kind ~= "boolean" and kind ~= "table" then return end
  local what = kind == "table" and "an error" or kind == "string" and "a string" or tostring(result)
  has_ignored[fn] = has_ignored[fn] or {}
  if has_ignored[fn][what] then return end
  has_ignored[fn][what] = true
  if result == true and not (program.has_function(fn) and returns_true(fn, callback)) then return end
  program.advise(place_of_callback(module, callback), IGNORED:format(what, describe_server(module)), callback)
end

--- A callback has returned a refusal in the place of the new state.
---@param module table
---@param callback string
function server_advice.misplaces_refusal(module, callback)
  program.advise(place_of_callback(module, callback), MISPLACED, callback)
end

-- The fields that the failing line reads from a variable of that name.
---@param fn function  the callback
---@param err string
---@param variable string
---@return string[]
local function fields_read(fn, err, variable)
  local info, fields = debug.getinfo(fn, "S"), {}
  local file, line = err:match "^(.-):(%d+):"
  if file ~= info.short_src then return fields end
  info.currentline = math.tointeger(tonumber(line)) or 0
  local code = require "phub.internal.sources".line_of_frame(info)
  for name, field in code:gmatch "%f[%w_.]([%a_][%w_]*)%.([%a_][%w_]*)" do
    if name == variable then table.insert(fields, field) end
  end
  return fields
end

-- True if the callback has failed because it takes a later parameter for the server's state.
---@param fn function
---@param state any
---@param err string
---@return boolean
local function mistakes_parameter(fn, state, err)
  if err:find "attempt to index a %a+ value %(local 'state'%)" then return true end
  for _, field in ipairs(fields_read(fn, err, "state")) do
    if type(state) == "table" and rawget(state, field) ~= nil then return true end
  end
  return false
end

-- True if the failing expression has read a field of the state, and has got nil.
---@param fn function
---@param err string
---@return boolean
local function misses_field(fn, err)
  local missing = err:match "nil value %(field '([%w_]+)'%)"
  if not missing and not err:find("got nil", 1, true) and not err:find "compare .*nil" then return false end
  for _, field in ipairs(fields_read(fn, err, debug.getlocal(fn, 1) or "state")) do
    if field == missing or not missing then return true end
  end
  return false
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
---@param fn function  the callback
---@param state any
---@param err string
---@return boolean
local function is_cause(module, fn, state, err)
  if type(state) == "table" then return IS_TAG[rawget(state, 1)] and rawlen(state) <= 3 and misses_field(fn, err) end
  return type(state) == "string" and misses_field(fn, err) or names_state(module, err)
end

-- A state is the program's data, so only a tag or its type is logged.
---@param state any
---@return string
local function describe(state)
  if state == nil or type(state) == "boolean" then return tostring(state) end
  if IS_TAG[state] then return ("%q"):format(state) end
  if type(state) == "table" then return ("{ %q, ... }"):format(rawget(state, 1)) end
  return "a " .. type(state)
end

--- A callback has raised an error, perhaps because the result of an earlier one has become the state.
---@param module table
---@param callback string
---@param state any
---@param err any
function server_advice.fails(module, callback, state, err)
  local fn = module[callback]
  if type(err) ~= "string" or not program.has_function(fn) then return end
  if not err:find "attempt to" and not err:find "bad argument" then return end
  local has_wrong_order = has_late_state(callback, fn) and mistakes_parameter(fn, state, err)
  if has_wrong_order then return warn_of_parameters(callback, fn) end
  if not is_cause(module, fn, state, err) or not is_first(has_wrong_results, module) then return end
  program.advise(program.place_of(module.init), "the state of this server is %s. %s", describe(state), RESULTS)
end

return server_advice
