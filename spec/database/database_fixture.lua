-- What database_spec.lua shares with its counterpart in spec/app.
local testing = require "phub.testing"
local phub = require "phub"

local URL = "postgresql:///test"

local function start_hub(config)
  local counter = require "spec.support.counter"
  package.loaded.alarm = package.loaded.alarm or setmetatable({
    start = function() return phub.gen_server.start_link(package.loaded.alarm, {}) end,
    start_badly = function() return nil, "no" end,
    handle_call = function(state, request)
      if math.type(request) then return phub.gen_server.timer("alarm", request) end
      return counter.handle_call(state, request)
    end,
    handle_info = function(state) state.rang = os.time() end,
  }, { __index = counter })
  config = config or {}
  config.hub_id, config.storage = "h", config.storage == nil and URL or config.storage or nil
  local hub, err = phub.start_link(config)
  return hub ~= nil, err and err.code
end

local function spec(id, fields)
  local child = { id = id, start = { "alarm", "start" }, durable = true }
  for key, value in pairs(fields or {}) do child[key] = value end
  return child
end

local function reason_of(future, err)
  if not future then return err.code end
  local result = future:await(math.huge)
  return result.status == "ok" and "ok" or result.errors[1].reason
end

local function stop(id) return reason_of(phub.stop_child("h", id, { awaitable = true })) end

local function call(child, request, timeout)
  local reply, err = phub.call("h", child, request, timeout)
  return err and err.code or reply
end

local function listed()
  local ids = {}
  for id in pairs(phub.process_list "h") do ids[#ids + 1] = id end
  table.sort(ids)
  return ids
end

local function cluster_of(nodes, config)
  local cluster = testing.cluster { nodes = nodes, timeout = 200000 }
  for _, node in ipairs(cluster) do assert(node:run(start_hub, config)) end
  cluster:settle()
  return cluster
end

return {
  URL = URL,
  start_hub = start_hub,
  spec = spec,
  reason_of = reason_of,
  stop = stop,
  call = call,
  listed = listed,
  cluster_of = cluster_of,
}
