-- What the cluster knows of one charger, as a child of the hub "devices". It outlives the charger's connections.
local Account = require "account"
local phub = require "phub"

local charger = {}

--- Starts this node's part of the hub.
---@param storage string|false  a directory, or false to keep the states in memory
---@param nodes integer  in the cluster
function charger.start_hub(storage, nodes)
  assert(phub.start_link {
    hub_id = "devices", storage = storage, founding_size = nodes,
    partition_tolerance_strategy = phub.strategy.partition_tolerance.static_quorum {
      quorum_size = nodes // 2 + 1, startup_confirm = true, leases = false,
    },
  })
end

-- ---- For callers

---@alias devices.status { wh: integer, is_on: boolean }

--- Starts the charger's child unless it exists. Fails with "taken" if the charger belongs to another account.
---@param name string
---@param account string
---@return devices.status?, any
function charger.install(name, account)
  local spec = {
    id = name, start = { "charger", "start", { name } }, durable = true, exactly_once = true, sleep_after = 60000,
  }
  local status, err = phub.call("devices", spec, { "install", account })
  if status == false then return nil, "taken" end
  return status, err
end

--- Takes a reading of the charger's meter, which counts from 0 and never goes back. So a repeated reading is harmless.
---@param name string
---@param wh integer
---@return devices.status?, any
function charger.report(name, wh) return phub.call("devices", name, { "report", wh }) end

---@param name string
---@return devices.status?, any
function charger.status(name) return phub.call("devices", name, { "status" }) end

--- The topic on which the child publishes its status when it is switched.
---@param name string
---@return string
function charger.topic(name) return "charger/" .. name end

-- ---- The child

function charger.start(name) return phub.gen_server.start_link(charger, name) end

function charger.init(name) return { name = name, wh = 0, is_on = false } end

local function status_of(state) return { wh = state.wh, is_on = state.is_on } end

function charger.handle_call(state, message)
  local kind, value = message[1], message[2]
  if kind == "install" then
    if state.account and state.account ~= value then return false end
    if not state.account then Account(value, { cast = true }):add_charger(state.name) end
    state.account = value
  elseif kind == "report" and value > state.wh then
    -- The cast and the new reading are one commit, so no crash loses energy or bills it twice.
    Account(state.account, { cast = true }):bill(value - state.wh)
    state.wh = value
  end
  return status_of(state)
end

function charger.handle_cast(state, message) -- { "switch", is_on }
  state.is_on = message[2]
  phub.topic.publish(charger.topic(state.name), status_of(state))
end

return charger
