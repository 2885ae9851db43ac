-- POST /TYPE/NAME/METHOD, GET /TYPE/NAME/READER and GET /TYPE/NAME: translates between HTTP and call.lua or view.lua.
local call = require "phub.app.gateway.call"
local hub = require "phub.app.actor.base.hub"
local input = require "phub.app.gateway.http.input"
local once = require "phub.app.once"
local response = require "phub.app.gateway.http.response"
local turns = require "phub.app.gateway.limits.turns"
local view = require "phub.app.gateway.live.view"

local endpoints = {}

---@param request phub.gateway.request
---@param wanted phub.gateway.call
---@return phub.gateway.response
local function respond(request, wanted)
  if hub.is_traced then
    local origin = once.entered_origin()
    wanted.trace = origin and origin.trace
  end
  local result, failed = call.run(request, wanted)
  if failed then return turns.run(request.lease.account, response.failure, failed) end
  if wanted.is_json then return response.json_text(result) end
  local kind = type(result)
  local may_be_long = kind == "table" or kind == "string" and #result > turns.SHORT_BYTES
  if may_be_long then return turns.run(request.lease.account, response.json, result) end
  return response.json(result)
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param plan phub.gateway.plan
---@param name string
---@return phub.gateway.response
function endpoints.call(request, config, plan, name)
  local timeout = request.timeout or config.timeout
  local wanted = {
    plan = plan, name = name, timeout = timeout, ttl = call.TTL_SHARE * timeout,
    body = request.body, decode = input.object, key = request.headers["idempotency-key"] or nil,
  }
  local lifetime = request.headers["phub-key-lifetime"]
  if lifetime then wanted.key_seconds = tonumber(lifetime:match "^%d+$") or 0 end
  return respond(request, wanted)
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param plan phub.gateway.plan  of a reader
---@param name string
---@return phub.gateway.response
function endpoints.read(request, config, plan, name)
  return respond(request, {
    plan = plan, name = name, timeout = request.timeout or config.timeout, body = request.target,
    decode = function(_, params) return input.query_arguments(params, request.query) end,
  })
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param def phub.actor.definition
---@param name string
---@return phub.gateway.response
function endpoints.view(request, config, def, name)
  local text, failed = view.get(request, request.timeout or config.timeout, def, name)
  if text then return response.json_text(text) end
  return response.failure(assert(failed))
end

return endpoints
