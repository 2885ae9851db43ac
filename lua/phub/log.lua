-- The program's own log lines: doc/api/meter.md. They are written at once, so they also show what a failed method has
-- done. Logging never raises, because an error could suspend an actor.
require "phub.internal.lua_version"
local as_utf8 = require "phub.internal.as_utf8"
local async = require "phub.internal.async"
local attempts = require "phub.internal.attempts"
local core = require "phub.core"
local is_receiver = require "phub.internal.log".is_receiver
local sorted_keys = require "phub.internal.sorted_keys"
local utf8_prefix = require "phub.internal.utf8_prefix"

local next = core.unordered_next

local LINE_BYTES = 1000 -- of the message and the fields together: less than PH_LOG_TEXT
local FIELDS_BYTES, VALUE_BYTES = 700, 200
local MAX_MEMBERS = math.floor(VALUE_BYTES / #'"a":1') -- of an object in a field: no more can fit
local OMITTED = '"...":true'

---@param value any
---@return boolean
local function has_own_text(value)
  local metatable = debug.getmetatable(value)
  return metatable ~= nil and rawget(metatable, "__tostring") ~= nil
end

---@param value any
---@return string
local function text_of(value)
  if type(value) == "string" then return value end
  if has_own_text(value) then
    local ok, text = pcall(tostring, value)
    if ok then return text end
  end
  return core.text(value)
end

---@param text string
---@param bytes integer
---@return string  UTF-8 without a NUL
local function shorten(text, bytes)
  text = as_utf8(utf8_prefix(text, bytes + 4)):gsub("\0", " ")
  if #text <= bytes then return text end
  return utf8_prefix(text, bytes - 3) .. "..."
end

local encode

-- Each of these returns JSON, and whether nothing was left out. The caller checks that the JSON fits.

---@param list any[]
---@param room integer
---@return string, boolean
local function encode_list(list, room)
  local items, is_complete = {}, true
  room = room - #"[]"
  for i = 1, rawlen(list) do
    local item, is_whole = encode(rawget(list, i), room)
    is_complete = is_complete and is_whole and #item <= room
    if #item > room then break end
    items[i] = item
    room = room - #item - #","
  end
  return "[" .. table.concat(items, ",") .. "]", is_complete
end

---@param groups table<string, any>[]  of members, of which the earlier ones are left out last
---@param room integer
---@param is_complete boolean
---@return string, boolean
local function encode_object(groups, room, is_complete)
  local members = {}
  room = room - #OMITTED - #"{}"
  for _, group in ipairs(groups) do
    for _, name in ipairs(sorted_keys(group)) do
      local prefix = core.json_encode(name) .. ":"
      local value, is_whole = encode(group[name], math.min(room - #prefix - #",", VALUE_BYTES))
      local fits = #prefix + #value < room
      is_complete = is_complete and is_whole and fits
      if fits then
        members[#members + 1] = prefix .. value
        room = room - #prefix - #value - #","
      end
    end
  end
  if not is_complete then members[#members + 1] = OMITTED end
  return "{" .. table.concat(members, ",") .. "}", is_complete
end

-- Collectors fix the type of a field at its first value, so the type must not depend on the size or the contents.
-- The room shrinks with each level, which ends cycles.
---@param value any
---@param room integer  for a table
---@return string, boolean
function encode(value, room)
  local json = type(value) ~= "string" and core.json_encode_small(value)
  if json and (#json <= room or type(value) ~= "table") then return json, true end
  if type(value) == "number" then return "null", true end
  if type(value) ~= "table" or has_own_text(value) then
    return core.json_encode(shorten(text_of(value), VALUE_BYTES)), true
  end
  local is_object = core.json_is_object(value)
  if room <= #OMITTED + #"{}" then return is_object and "{" .. OMITTED .. "}" or "[]", false end
  if not is_object then return encode_list(value, room) end
  local members, count = {}, 0
  for name, member in next, value do
    count = count + 1
    if count > MAX_MEMBERS then break end
    members[shorten(text_of(name), VALUE_BYTES)] = member
  end
  return encode_object({ members }, room, count <= MAX_MEMBERS)
end

-- The function of a future.async works for the process that has started it.
---@return phub.pid
local function find_principal()
  local pid = core.self()
  while async.job_of(pid) do pid = async.job_of(pid).owner.pid end
  return pid
end

---@param pid phub.pid
---@return table<string, string>
local function find_context(pid)
  local context = {}
  if attempts.actor_of then context.child, context.task = attempts.actor_of(pid) end
  context.child = context.child or core.log_child(pid)
  local trace = attempts.trace and attempts.trace()
  context.trace_id = trace and trace.trace_id
  return context
end

-- The context comes first, so that it is never omitted. A given field replaces one of the same name there.
---@param context table<string, any>
---@param given any
---@return string  a JSON object
local function encode_fields(context, given)
  if type(given) ~= "table" then given = { value = given } end
  local others = {}
  for name, value in next, given do
    local group = context[name] and context or others
    group[shorten(text_of(name), VALUE_BYTES)] = value
  end
  return (encode_object({ context, others }, FIELDS_BYTES, true))
end

---@alias phub.log.write fun(message: any, fields?: table<string, any>)

---@class phub.log
local log = {}

---@param level "error"|"warn"|"info"|"debug"
---@return phub.log.write
local function writer(level)
  if not core.log_is_shown(level) then return function() end end
  return function(message, fields, ...)
    local has_colon = rawequal(message, log)
    if has_colon then message, fields = fields, ... end
    local pid = find_principal()
    if is_receiver(pid) or attempts.is_check then return end
    if attempts.is_repeating and attempts.is_repeating() then return end
    local json = encode_fields(find_context(pid), fields)
    local text = utf8_prefix(text_of(message), 2 * LINE_BYTES):gsub("\n[ \t]*", " <- ")
    core.log_program(level, shorten(text, LINE_BYTES - #json), json)
  end
end

log.error = writer "error"
log.warn = writer "warn"
log.info = writer "info"
--- Writes only with PHUB_LOG=debug.
log.debug = writer "debug"

return log
