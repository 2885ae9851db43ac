-- What tables of options may hold: rules by field, checked with the name of the field that is wrong.
--
-- A rule is a function that answers nil for a value it accepts, else what it expected.
local callable = require "phub.internal.callable"
local core = require "phub.core"
local program = require "phub.internal.program"

local schema = {}

local USE_A_COLON = " (write hub:name(...) with a colon, or phub.name(hub, ...) with a dot)"
schema.USE_A_DOT = "call this function with a dot, not a colon"

---@alias phub.schema.rule fun(value: any): string?

--- Milliseconds: a number of at least 0; `math.huge` waits for ever.
---@type phub.schema.rule
function schema.ms(value)
  local ok = type(value) == "number" and value >= 0 -- NaN is neither
  if not ok then return "milliseconds (a number >= 0)" end
end

---@type phub.schema.rule
function schema.boolean(value)
  if type(value) ~= "boolean" then return "a boolean" end
end

--- A function, or a table that can be called.
---@type phub.schema.rule
function schema.callable(value)
  if not callable.is(value) then return "a function" end
end

---@type phub.schema.rule
function schema.table(value)
  if type(value) ~= "table" then return "a table" end
end

--- A whole number between two bounds.
---@param min integer
---@param max? integer
---@return phub.schema.rule
function schema.integer(min, max)
  max = max or 2 ^ 31 - 1
  return function(value)
    local n = math.type(value) and math.tointeger(value)
    if not n or n < min or n > max then return ("an integer from %d to %d"):format(min, max) end
  end
end

--- A number above `min` (or equal to it, when `inclusive`) and at most `max`.
---@return phub.schema.rule
function schema.number(min, max, inclusive)
  return function(value)
    local ok = type(value) == "number" and (value > min or inclusive and value == min) and value <= max
    if not ok then
      return ("a number %s %g and at most %g"):format(inclusive and "of at least" or "above", min, max)
    end
  end
end

--- A string of 1 to `max` bytes.
---@param max integer
---@return phub.schema.rule
function schema.string(max)
  return function(value)
    if type(value) ~= "string" or #value == 0 or #value > max then
      return ("a string of 1 to %d bytes"):format(max)
    end
  end
end

--- One of these values.
---@return phub.schema.rule
function schema.one_of(...)
  local values, names = {}, {}
  for i, value in ipairs { ... } do
    values[value] = true
    names[i] = ("%q"):format(value)
  end
  return function(value)
    if value == nil or not values[value] then return "one of " .. table.concat(names, ", ") end
  end
end

--- Either rule.
---@return phub.schema.rule
function schema.either(a, b)
  return function(value)
    local wanted_a = a(value)
    local wanted_b = wanted_a and b(value)
    if wanted_b then return wanted_a .. " or " .. wanted_b end
  end
end

--- Checks each field of `t`; an absent one is left to its default.
---@param t table
---@param rules table<string, phub.schema.rule>
---@param show? fun(value: any): string  schema.show, unless the fields may hold data
---@return any key  the field that is wrong, nil when none is
---@return string? message
function schema.check(t, rules, show)
  for key, value in next, t do
    local rule = rules[key]
    local wanted = rule and rule(value)
    local is_wrong = wanted or not rule
    if is_wrong and program.is_phub_module(t) then return "self", schema.USE_A_DOT end
    if not rule then return key, "unknown" end
    if wanted then return key, ("%s expected, got %s"):format(wanted, (show or schema.show)(value)) end
  end
end

--- A wrong value that may come from an argument or a state, as a piece of a message: see lua/src/values/describe.h.
---@param value any
---@return string
function schema.describe(value)
  if value == nil or core.errors_quote() then return schema.show(value) end
  local text = "a " .. type(value)
  if text == "a string" then return value == "" and "an empty string" or ("a string of %d bytes"):format(#value) end
  if text ~= "a number" then return text end
  if value ~= value then return "NaN" end
  if value < 0 then return "a negative number" end
  return math.floor(value) ~= value and "a fraction" or text
end

--- A name or a setting as a short piece of a message.
---@return string
function schema.show(value)
  if type(value) == "string" then
    return #value <= 40 and ("%q"):format(value) or "a string of " .. #value .. " bytes"
  end
  if type(value) == "number" or type(value) == "boolean" or value == nil then return tostring(value) end
  return "a " .. type(value)
end

-- The number of an argument as Lua counts: in a call of a hub's method the hub is none. level: of the function that has
-- the argument. Other objects have methods of the same names, such as ws:send, and count without self already.
local function place_of(n, name, level)
  local how = n > 1 and core.hub_methods[name] and debug.getinfo(level, "n")
  return how and how.namewhat == "method" and n - 1 or n
end

-- True for `hub.name("text", ...)`, whose first argument is taken for the id of a hub. level: as for place_of
local function lacks_hub(name, level)
  if not core.hub_methods[name] then return false end
  local _, first = debug.getlocal(level, 1)
  return type(first) == "string" and not core.is_alive(first)
end

--- Raises as `luaL_argerror` does.
---@param n integer
---@param name string
---@param wanted string
---@param level? integer  whose line the message names; default: the caller of the function that calls this
function schema.argerror(n, name, wanted, value, level)
  level = level or 3
  local hint = n == 1 and program.is_phub_module(value) and " (" .. schema.USE_A_DOT .. ")" or ""
  if n == 1 and core.hub_methods[name] and wanted == "hub or its id" then hint = USE_A_COLON end
  if n > 1 and lacks_hub(name, level) then hint = USE_A_COLON end
  error(("bad argument #%d to '%s' (%s expected, got %s)%s"):format(place_of(n, name, level), name, wanted,
    value == nil and "nil" or type(value), hint), level)
end

--- Raises, as `schema.argerror` does, unless the argument is a list of strings.
---@param n integer
---@param name string
function schema.strings(n, name, value)
  if type(value) ~= "table" then schema.argerror(n, name, "list of strings", value, 4) end
  for i = 1, #value do
    if type(value[i]) ~= "string" then schema.argerror(n, name, ("string in place %d"):format(i), value[i], 4) end
  end
end

local FOLDER = debug.getinfo(1, "S").source:match "^(.-)internal/schema%.lua$" or "=?"

-- The line of Lua that has called phub, as the start of a message. As for a function of C there is none if C has called,
-- `pcall` for example.
local function place()
  local level, through_c = 3, false
  while true do
    local info = debug.getinfo(level, "Sl")
    if not info then return "" end
    if info.currentline > 0 and info.source:sub(1, #FOLDER) ~= FOLDER then
      return through_c and "" or ("%s:%d: "):format(info.short_src, info.currentline)
    end
    through_c = info.what == "C"
    level = level + 1
  end
end

local function relayed(name, more, ok, ...)
  if ok then return ... end
  local message = ...
  if type(message) ~= "string" then error(message, 0) end
  local n, why = message:match "^bad argument #(%d+) to '.-' (.*)$"
  if n and tonumber(n) <= more then
    message = ("calling '%s' on bad self %s"):format(name, why)
  elseif n then
    message = ("bad argument #%d to '%s' %s"):format(n - more, name, why)
  end
  error(place() .. message, 0)
end

--- Calls `fn` of another library for phub's function `name`: errors name that function, and the user's line.
---@param name string
---@param more integer  arguments that `fn` has before those of `name`: 1 for methods
---@param fn function
---@return any ...
function schema.relay(name, more, fn, ...) return relayed(name, more, pcall(fn, ...)) end

--- Raises, as `luaL_checkoption` does, unless the argument is one of these strings.
---@param n integer
---@param name string
function schema.option(n, name, value, ...)
  if type(value) ~= "string" then schema.argerror(n, name, "string", value, 4) end
  for _, known in ipairs { ... } do
    if value == known then return end
  end
  error(("bad argument #%d to '%s' (invalid option '%s')"):format(place_of(n, name, 3), name, value), 3)
end

--- Is this a hub that runs here? Raises, for the function `name`, for what is neither hub nor id.
---@param name string
---@return true?, table? err  `not_alive`
function schema.hub(name, hub)
  if type(hub) ~= "string" and not core.is_hub(hub) then
    schema.argerror(1, name, "hub or its id", hub, 4)
  end
  if core.is_alive(hub) then return true end
  return nil, core.error("not_alive", "no such hub: " .. (type(hub) == "string" and hub or hub.hub_id))
end

return schema
