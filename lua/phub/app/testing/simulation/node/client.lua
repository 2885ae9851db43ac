-- Sends the request of a step through the node's gateway, as a client would.
local actor = require "phub.app.actor"
local core = require "phub.core"
local failure = require "phub.app.gateway.base.failure"
local gateway = require "phub.app.testing.gateway"
local json = require "phub.json"
local registry = require "phub.app.actor.base.registry"
local shapes = require "phub.internal.shapes"
local signature = require "phub.internal.signature"

local client = {}

local PAUSE_MS = 500
local FIRST_UNDECIDED_STATUS = 502

local function query_of(text, args)
  local fields = {}
  for _, param in ipairs(assert(signature.parse(text or ""))) do
    local value = args[param.name]
    if value ~= nil then
      local written = shapes.IS_TEXT[param.type] and value or json.encode(value)
      table.insert(fields, param.name .. "=" .. gateway.escape(written))
    end
  end
  return fields[1] and "?" .. table.concat(fields, "&") or ""
end

local function path_of(step)
  return ("/%s/%s%s"):format(step.type, gateway.escape(step.name), step.method and "/" .. step.method or "")
end

--- Each gets a request that has only the credentials, and returns the response.
---@type table<string, fun(step: phub.simulation.step, request: table, def: table, rules: phub.simulation.rules): table>
local SENDERS = {}

function SENDERS.view(step, request)
  request.path = path_of(step)
  return gateway.answer(request)
end

function SENDERS.call(step, request)
  request.path = path_of(step)
  request.json = json.object(step.args)
  request.headers = { ["idempotency-key"] = "step-" .. step.id }
  return gateway.answer(request)
end

function SENDERS.list(step, request, def)
  request.path = ("/_list/%s/%s%s"):format(step.type, step.method, query_of(def.lists[step.method].params, step.args))
  return gateway.answer(request)
end

function SENDERS.watch(step, request, def)
  local watch = require "phub.app.testing.watch"
  request.actor = step.type .. "/" .. step.name
  if step.method then request.actor = path_of(step) .. query_of(def.public[step.method], step.args) end
  local refusal = watch.open(step.id, request)
  if refusal then return refusal end
  core.spawn(function()
    core.sleep(step.ms)
    watch.close(step.id)
  end)
  return { status = 200 }
end

function SENDERS.private(step, _, _, rules)
  local params = assert(signature.parse(rules.calls[step.type .. "." .. step.method]))
  local args = signature.bind(params, core.copy(step.args))
  local is_valid, ref = pcall(actor(step.type) --[[@as function]], step.name, { key = "step-" .. step.id })
  if not (args and is_valid) then return { status = 400 } end
  local result, err = ref[step.method](ref, table.unpack(args, 1, args.n))
  return { status = err and failure.of_call(err).status or 200, json = result }
end

--- The function of the application that answers the step. Raises if there is none.
---@param step phub.simulation.step
---@return function
function client.function_of(step)
  local def = registry.get(step.type) or error("there is no actor type " .. step.type, 0)
  local list = step[1] == "list" and def.lists and def.lists[step.method] --[[@as table?]]
  if type(list) == "table" then return list.query end
  local fn = def.methods[step.method] or not step.method and def.view
  return fn or error(("%s has no %s"):format(step.type, step.method or "view"), 0)
end

---@param step phub.simulation.step
---@param rules phub.simulation.rules
---@return phub.testing.gateway_response
function client.attempt(step, rules)
  local user = step.user and core.copy(rules.claims[step.user] or { sub = step.user })
  return SENDERS[step[1]](step, { user = user, backend = not user or nil }, assert(registry.get(step.type)), rules)
end

--- Repeats the request under one key until its outcome is known.
---@param step phub.simulation.step
---@param rules phub.simulation.rules
---@return phub.testing.gateway_response
function client.send(step, rules)
  local response, pause = client.attempt(step, rules), 0
  while response.status >= FIRST_UNDECIDED_STATUS do
    pause = pause + PAUSE_MS
    core.sleep(pause)
    response = client.attempt(step, rules)
  end
  return response
end

return client
