-- POST /TYPE/NAME/METHOD
local access = require "phub.gateway.access"
local backlog = require "phub.gateway.backlog"
local calls = require "phub.actor.calls"
local core = require "phub.core"
local input = require "phub.gateway.input"
local response = require "phub.gateway.response"
local signature = require "phub.internal.signature"

local MAX_KEY = 128
local KEY_SECONDS = 24 * 3600
local CALL_BYTES, TEXT_FACTOR, TABLE_FACTOR = 4096, 4, 32 -- memory for a call, and for each byte of its body

local signatures = {} ---@type table<string, phub.gateway.signature>  by their text

---@param request phub.gateway.request
---@param timeout number
---@return table? options  for calls.invoke
---@return string? problem
local function options_of(request, timeout)
  local key, lifetime = request.headers["idempotency-key"], request.headers["phub-key-lifetime"]
  local sub = request.user and request.user.sub
  local seconds = lifetime and (tonumber(lifetime:match "^%d+$") or 0) or KEY_SECONDS
  if seconds < 1 then return nil, "Phub-Key-Lifetime: a whole number of seconds expected, at least 1" end
  if not key then return { caller = sub, timeout = timeout } end
  if #key == 0 or #key > MAX_KEY then return nil, ("Idempotency-Key: 1 to %d bytes expected"):format(MAX_KEY) end
  return {
    caller = sub, timeout = timeout, key_lifetime = seconds < KEY_SECONDS and seconds * 1000 or nil,
    key = sub and "user:" .. #sub .. ":" .. sub .. ":" .. key or "backend:" .. key, -- actors store keys in this form
  }
end

---@param declared string
---@param body string
---@return { n: integer, [integer]: any }?
---@return string? problem
local function arguments_of(declared, body)
  local named, problem = input.object(body)
  if not named then return nil, problem end
  signatures[declared] = signatures[declared] or assert(signature.parse(declared))
  return signature.bind(signatures[declared], named)
end

---@param args { n: integer, [integer]: any }
---@param body string
---@return integer
local function memory_of(args, body)
  for i = 1, args.n do
    if type(args[i]) == "table" then return CALL_BYTES + #body * TABLE_FACTOR end
  end
  return CALL_BYTES + #body * TEXT_FACTOR
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param def phub.actor.definition
---@param name string
---@param method string
---@return phub.gateway.response
return function(request, config, def, name, method)
  local declared = def.public and rawget(def.public, method)
  if not declared then return response.not_found "there is no such public method" end
  request.method_label = method
  local options, bad_header = options_of(request, config.timeout) -- before `allow` can change the claims
  local denial = access.authorize(request.user, def, name, method)
  if denial then return denial end
  local args, bad_body = arguments_of(declared, request.body)
  if not (options and args) then return response.bad_request(assert(bad_header or bad_body)) end

  local slot <close> = backlog.admit(def, name, memory_of(args, request.body), config.max_calls)
  if not slot then return response.busy "too many calls are waiting, and this attempt did not run" end
  local result, err = calls.invoke(def, name, method, args, options)
  if not err then return response.json(result) end
  if err.code == "timeout" and not err.waiting or err.code == "circular_call" then
    backlog.hold(slot, def, name, config.timeout)
  elseif err.code == "not_serialisable" or err.code == "too_large" then -- the actor's node has logged nothing
    core.log("error", ("gateway: %s of %s: %s"):format(method, def.name, err.message))
  end
  return response.failure(err)
end
