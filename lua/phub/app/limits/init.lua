-- A limit on the rate and the concurrency of work in the whole cluster (doc/api/limits.md).
local schema = require "phub.internal.schema"

local limits = {}

---@class phub.limits.definition  what one node knows of a limit
---@field name string
---@field interval number  ms between two grants
---@field concurrent number
---@field hub string
---@field spec phub.hub_child_spec  of the limiter
---@field permits table<thread, phub.limits.permit>  that are awaited or held
---@field limiter? phub.limits.contact
---@field lookup? { agent: phub.pid, done: phub.future.object }  while the limiter is being located
---@field problem? phub.error  of the last lookup

--- A value for the option `limit`. Calling it with a key, such as a tenant, gives that key a fair share.
---@class phub.limit
---@field def phub.limits.definition
---@field key string
---@overload fun(key: string|integer): phub.limit

local MAX_KEY = 1024

local Limit = { __name = "phub.limit" }

function Limit:__call(key)
  local integer = type(key) == "number" and math.tointeger(key)
  if integer then key = tostring(integer) end
  if type(key) ~= "string" or #key > MAX_KEY then
    schema.argerror(1, "limit " .. self.def.name, ("integer or string of up to %d bytes"):format(MAX_KEY), key)
  end
  return setmetatable({ def = self.def, key = key }, Limit)
end

---@param hub string  that runs the limiter
---@param name string
---@param interval number
---@param concurrent number
---@return phub.limit
function limits.new(hub, name, interval, concurrent)
  local spec = { id = "_limit:" .. name, start = { "phub.limits.limiter", "start" }, restart = "transient" }
  local def = { name = name, interval = interval, concurrent = concurrent, hub = hub, spec = spec,
    permits = setmetatable({}, { __mode = "k" }) }
  return setmetatable({ def = def, key = "" }, Limit)
end

--- For the option `limit`.
---@type phub.schema.rule
function limits.rule(value)
  if getmetatable(value) ~= Limit then return "the result of actor.limit" end
end

return limits
