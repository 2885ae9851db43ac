-- Parses and checks a client's message.
local core = require "phub.core"

local message = {}

---@class phub.gateway.message
---@field token? string
---@field user? string
---@field liveness? integer
---@field watch? string
---@field unwatch? string
---@field view? string
---@field call? string
---@field id? integer
---@field after? integer
---@field args? table<string, any>
---@field key? string
---@field key_lifetime? integer  seconds
---@field traceparent? string
---@field tracestate? string

local MAX_DEPTH = 33 -- the arguments may be as deep as a body
local MAX_ID = 1 << 53
local MAX_PATH = 1024
local SHOWN_BYTES = 40

--- Each returns the member as it is used, or nil and what was expected.
---@param value any
---@return any, string
local function text(value) return type(value) == "string" and value or nil, "a string" end

---@param value any
---@return any, string
local function path(value)
  return type(value) == "string" and #value <= MAX_PATH and value or nil, "a path of up to 1024 bytes"
end

---@param value any
---@return any, string
local function count(value)
  value = type(value) == "number" and math.tointeger(value)
  return value and value >= 0 and value <= MAX_ID and value or nil, "an integer from 0 to 2^53"
end

-- JSON libraries for Lua write an empty table as an array.
---@param value any
---@return any, string
local function object(value) return type(value) == "table" and value[1] == nil and value or nil, "an object" end

-- The members of each kind of message, which is named after its first.
local KINDS = {
  call = { call = path, id = count, after = count, args = object, key = text, key_lifetime = count,
    traceparent = text, tracestate = text },
  view = { view = path, id = count, after = count },
  watch = { watch = path },
  unwatch = { unwatch = path, id = count },
  token = { token = text, user = text },
  liveness = { liveness = count },
}
local NAMES = { "call", "watch", "unwatch", "view", "token", "liveness" }

---@param given table
---@return string? kind  nil for an empty message
---@return string? problem
local function check(given)
  local kind
  for i = 1, #NAMES do
    if given[NAMES[i]] ~= nil then
      kind = NAMES[i]
      break
    end
  end
  if not kind then return nil, next(given) and "a member token, call, view, watch or unwatch expected" or nil end
  for name, value in next, given do
    local read = KINDS[kind][name]
    if not read then return nil, #name <= SHOWN_BYTES and "unknown member " .. name or "a member is unknown" end
    local checked, expected = read(value)
    if checked == nil then return nil, ("%s: %s expected"):format(name, expected) end
    given[name] = checked
  end
  return kind
end

--- A message that is refused has only its `id`, if that can be found.
---@param source string
---@return phub.gateway.message
---@return string? kind  nil if the message is empty or refused
---@return string? problem
function message.parse(source)
  if not source:find "^[ \t\r\n]*{" then return {}, nil, "a message must be a JSON object" end
  local given, err = core.json_decode(source, MAX_DEPTH, false)
  if err then
    local id = source:sub(1, SHOWN_BYTES):match '^%s*{%s*"id"%s*:%s*(%d+)%s*,'
    return { id = (count(tonumber(id))) }, nil, "invalid JSON: " .. err.message
  end
  local kind, problem = check(given)
  if problem then return { id = (count(given.id)) }, nil, problem end
  return given, kind
end

--- The arguments of a call that `parse` has accepted.
---@param source string
---@return table<string, any>
function message.arguments(source) return message.parse(source).args or {} end

return message
