-- Moving children on demand: functions that take a hub first, for phub/hub/functions.lua.
local core = require "phub.core"
local departures = require "phub.strategy.departures"
local processhub_names = require "phub.internal.processhub_names"
local schema = require "phub.internal.schema"

local moves = {}

---@class phub.move_options
---@field timeout? number  ms, default 60000

---@class phub.drain_options: phub.move_options
---@field quiet_time? number  ms for which the moved children must run without a crash, default 0

---@class phub.drained
---@field moved integer  children that have gone to other nodes
---@field forced integer  the same, though they had asked to stay (`process.stay`)
---@field kept integer  children that no other node can run
---@field down? integer  children that have left this node and run nowhere, if there are any
---@field lost? string[]  the ids of the children that have lost their state, if there are any

local TIMEOUT = 60000
local HELD = "migrate_child would wait for this call of handle_migration, which has to move child %s itself"
local ANY_HELD = "drain would wait for this call of handle_migration, which has to move its children first"
local RULES = {
  drain = { timeout = schema.ms, quiet_time = schema.ms },
  migrate_child = { timeout = schema.ms },
}

-- The timeout in the options, which are argument n of the function `name`; or nil and an error.
local function timeout_of(n, name, options)
  if options == nil then return TIMEOUT end
  if type(options) ~= "table" then schema.argerror(n, name, "table", options, 4) end
  local key, message = schema.check(options, RULES[name])
  if key == nil then return options.timeout or TIMEOUT end
  return core.refuse("invalid_option", tostring(key), processhub_names.message_for(RULES[name], key, message))
end

function moves.drain(hub, options)
  local alive, err = schema.hub("drain", hub)
  local timeout, wrong = timeout_of(2, "drain", options)
  if not alive then return nil, err end
  if not timeout then return nil, wrong end
  if departures.holds_any(hub) then return nil, core.error("incompatible_strategies", ANY_HELD) end
  core.check_wait()
  local over
  over, err = core.hub_drain(hub, timeout, options and options.quiet_time or 0)
  if not over then return nil, err end
  return over:await(math.huge)
end

function moves.migrate_child(hub, id, node, options)
  local alive, err = schema.hub("migrate_child", hub)
  if type(id) ~= "string" then schema.argerror(2, "migrate_child", "string", id) end
  if node ~= nil and type(node) ~= "string" then schema.argerror(3, "migrate_child", "string", node) end
  local timeout, wrong = timeout_of(4, "migrate_child", options)
  if not alive then return nil, err end
  if not timeout then return nil, wrong end
  if node == "" then return nil, core.error("node_not_found", "a node's name is empty") end
  if departures.holds(hub, id, node) then return nil, core.error("incompatible_strategies", HELD:format(id)) end
  core.check_wait()
  local over
  over, err = core.hub_migrate(hub, id, node, timeout)
  if not over then return nil, err end
  return over:await(math.huge)
end

return moves
