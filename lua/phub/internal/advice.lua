-- The rules behind lua/src/values/advice.h: warnings about failures that a program may never look at.
local causes = require "phub.internal.causes"
local core = require "phub.core"
local program = require "phub.internal.program"
local server_advice = require "phub.internal.server_advice"

local advice = {}

local MAX_DEPTH = 40 -- frames of phub's between a failure and the program

--- The names of the functions that programs call as statements.
---@type table<function, string>
local statements = {}
for field, name in pairs {
  send = "send", send_after = "send_after", hub_send = "send", hub_cast = "cast", server_cast = "cast",
  spawn = "spawn", spawn_link = "spawn_link", spawn_monitor = "spawn_monitor", run = "run", save = "save",
  server_timer = "timer", subscribe = "subscribe", publish = "publish", start_child = "start_child",
  start_children = "start_children", stop_child = "stop_child", stop_children = "stop_children",
} do
  statements[core[field]] = name
end

---@param fn function  of phub's, in Lua. It passes its errors to `failed`, unless C has made them
---@param name string
function advice.add_statement(fn, name) statements[fn] = name end

---@param value any
---@return boolean
local function is_error(value)
  local metatable = type(value) == "table" and debug.getmetatable(value)
  return metatable and metatable.__name == "phub.error" or false
end

-- True if the results of `f` go to a function that reports or examines them, as in `assert(f())`. That function is then
-- in a temporary slot of the caller. For a cast or send only `assert` counts, which raises the error.
---@param name string  of `f`
---@param level integer  of the frame that has called `f`, as the caller counts
---@return boolean
local function is_read(name, level)
  local slot, value
  for i = 1, math.huge do
    local next_slot, next_value = debug.getlocal(level + 1, i)
    if not next_slot then break end
    slot, value = next_slot, next_value
  end
  if slot ~= "(temporary)" then return false end
  if name ~= "cast" and name ~= "send" then return true end
  return value ~= nil and (value == assert or value == package.loaded.luassert)
end

-- The keys of a message and the values of options may be secrets. The error itself keeps them.
---@param text string
---@return string
local function without_data(text)
  return (text:gsub('%[".*"%]', "[...]"):gsub('%[".*', "[...]"):gsub('got ".*"', "got a string"))
end

--- A function of phub's is about to return this error.
---@param err phub.error
---@return boolean  true: a repetition at the innermost line of Lua needs no further look
function advice.failed(err)
  local name, name_level, is_nested = nil, 0, false
  for level = 2, MAX_DEPTH do
    local info = debug.getinfo(level, "Slf")
    if not info then break end
    if program.owns(info) then
      if name and not (name_level == level - 1 and is_read(name, level)) then
        local place = ("%s:%d"):format(info.short_src, info.currentline)
        program.advise(place, name .. " has failed: " .. err.code .. ": %s", without_data(err.message))
      end
      return not (name and is_nested)
    end
    is_nested = is_nested or info.what ~= "C"
    if statements[info.func] or info.what ~= "C" then name, name_level = statements[info.func], level end
  end
  return true
end

local rules = { failed = advice.failed }

---@param text string  which names its place
function rules.warn(text) program.advise(nil, (text:gsub("%%", "%%%%"))) end

--- A cast or a send has a spec with exactly_once, which its child lacks. Logs the first such child of each hub.
---@param hub string
---@param id string
function rules.lacks_exactly_once(hub, id)
  program.warn_once("hub " .. hub, "child %s runs without exactly_once, but gets a message whose spec has it. " ..
    "Restart the children with the new spec, as restart_child does, and then deploy their callers", id)
end

local IS_MISTAKE = { invalid_option = true, invalid_config = true, invalid_child_spec = true, not_serialisable = true }

--- A child's first start has failed. A reason that its start function has chosen is the program's own business.
---@param reason any
---@param start? function
function rules.start_failed(reason, start)
  for _ = 1, 10 do -- the child may be a supervisor
    if is_error(reason) and reason.code == "start_failed" then reason = reason.reason end
  end
  if is_error(reason) and IS_MISTAKE[reason.code] and start and program.has_function(start) then
    return program.advise(program.place_of(start), "a child cannot start: %s", without_data(tostring(reason)))
  end
  local was_raised = type(reason) == "table" and reason[1] == "error" and type(reason[3]) == "string"
  if not was_raised then return end
  local text = is_error(reason[2]) and without_data(tostring(reason[2])) or core.text(reason[2])
  local place = causes.place_of(text) or causes.place_of(reason)
  if place and text:sub(1, #place + 2) == place .. ": " then text = text:sub(#place + 3) end
  program.advise(place, "a child cannot start: %s", (text:gsub("%s+no field package%.preload.*", "")))
end

--- Runs where a child's module has raised the error. Only a text has a line of its own.
---@param err any
function rules.load_failed(err)
  local place = is_error(err) and program.place()
  if not place then return end
  local hint = err.code == "cannot_wait" and ". Wait in init, or require the module in the main chunk first" or ""
  err.message = ("%s: %s%s"):format(place, err.message, hint)
end

---@param start function  whose first parameter is `self`
---@param count integer  of its arguments
function rules.start_takes_self(start, count)
  local info = debug.getinfo(start, "u")
  if info.nparams <= count and not info.isvararg then return end
  program.advise(program.place_of(start), "define a start function with a dot, not a colon: it gets no self")
end

-- `phub.run(main())` passes nothing if `main` returns nothing. Only the source tells it from `phub.run()`.
function rules.run_has_no_arguments()
  local caller = debug.getinfo(4, "Sl") -- above the rule, its caller in C, and phub.run
  if not (caller and program.owns(caller)) then return end
  local code = require "phub.internal.sources".line_of_frame(caller):gsub("%-%-.*", "")
  local called = code:match "%f[%w_]run%s*%(%s*([%a_][%w_.:]*)%s*%b()%s*%)"
  if not called or called:find "unpack$" or called == "select" then return end
  local text = "phub.run has got no function, because %s() returns nothing. Pass the function without calling it"
  program.advise(program.place(), text, called)
end

-- True if only the standalone interpreter can catch an error of `phub.run`.
---@return boolean
local function is_uncaught()
  local _, is_main = coroutine.running()
  if not is_main then return false end
  local level = 5 -- above the rule, its caller in C, and phub.run
  while debug.getinfo(level + 1, "l") do
    if debug.getinfo(level, "S").what == "C" then return false end
    level = level + 1
  end
  return type(rawget(_G, "arg")) == "table"
end

--- `phub.run` raises its function's error again, so the interpreter's traceback lacks the frames that matter.
---@param err any
---@param traceback any
---@return string?  to be raised instead
function rules.run_failed(err, traceback)
  if type(err) ~= "string" or type(traceback) ~= "string" or not is_uncaught() then return nil end
  local hint = err:find("(method 'await')", 1, true) and " (a start or stop returns a future with awaitable = true)"
  return ("%s%s\nin the function of phub.run, %s"):format(err, hint or "", causes.trim(traceback))
end

for name, rule in pairs(server_advice) do rules["server_" .. name] = rule end
core.set_advice(rules)

return advice
