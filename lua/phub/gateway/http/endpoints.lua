-- POST /TYPE/NAME/METHOD, GET /TYPE/NAME/READER and GET /TYPE/NAME: translates between HTTP and call.lua or view.lua.
local call = require "phub.gateway.call"
local input = require "phub.gateway.http.input"
local response = require "phub.gateway.http.response"
local turns = require "phub.gateway.limits.turns"
local view = require "phub.gateway.live.view"

local endpoints = {}

---@param result any
---@param failed phub.gateway.failure?
---@return phub.gateway.response
local function respond(result, failed) return failed and response.failure(failed) or response.json(result) end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param def phub.actor.definition
---@param name string
---@param method string
---@return phub.gateway.response
function endpoints.call(request, config, def, name, method)
  if call.is_public(def, method) then request.method_label = method end
  local lifetime = request.headers["phub-key-lifetime"]
  return turns.run(request.lease.account, respond, call.run(request, config.timeout, {
    def = def, name = name, method = method, body = request.body, decode = input.object,
    key = request.headers["idempotency-key"] or nil,
    key_seconds = lifetime and (tonumber(lifetime:match "^%d+$") or 0) or nil,
  }))
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param def phub.actor.definition
---@param name string
---@param method string  a public reader
---@return phub.gateway.response
function endpoints.read(request, config, def, name, method)
  request.method_label = method
  return turns.run(request.lease.account, respond, call.run(request, config.timeout, {
    def = def, name = name, method = method, body = request.target,
    decode = function(_, params) return input.query_arguments(params, request.query) end,
  }))
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param def phub.actor.definition
---@param name string
---@return phub.gateway.response
function endpoints.view(request, config, def, name)
  request.method_label = "view"
  local text, failed = view.get(request, config.timeout, def, name)
  return text and response.json_text(text) or response.failure(assert(failed))
end

return endpoints
