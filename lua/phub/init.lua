-- phub: supervised processes, kept running across a cluster of nodes.
--
-- A positional argument of a wrong type raises; everything else that goes wrong is `nil, err`. The
-- functions that take a hub are in hub.lua.
require "phub.internal.lua_version"
require "phub.internal.libraries"
local core = require "phub.core"
require "phub.internal.error"
local advice = require "phub.internal.advice"
local closing = require "phub.internal.closing"
local leaving = require "phub.internal.leaving"
local schema = require "phub.internal.schema"
local future = require "phub.future"
local config = require "phub.hub.config"
local storage = require "phub.hub.storage"

---@class phub : phub.hub_functions
---@field actor phub.actor|phub.actor.declare  loaded when it is used first
---@field cqueues table  cqueues, whose loops let other processes run; loaded when it is used first
---@field copas table  copas, whose loop lets other processes run; loaded when it is used first
---@field crypto phub.crypto  loaded when it is used first
---@field gateway phub.gateway  loaded when it is used first
---@field http phub.http  loaded when it is used first
---@field json phub.json  loaded when it is used first
---@field log phub.log  loaded when it is used first
---@field meter phub.meter  loaded when it is used first
---@field luv phub.luv  luv for processes; loaded when it is used first
---@field socket phub.socket  luasocket for processes; loaded when it is used first
local phub = {
  _VERSION = "phub " .. core.version,

  --- Runs the event loop until fn(...), a process of its own, has returned: gives its results, or raises its
  --- error. Without fn: until `halt`.
  ---@type fun(fn?: function, ...: any): ...: any
  run = core.run,
  --- Ends a `run` without a function; with an exit code it ends the program, as a signal does.
  ---@type fun(exit_code?: integer)
  halt = core.halt,
  --- A descriptor that can be read when phub has something to do, for programs that have a loop of their own.
  --- phub closes it.
  ---@type fun(): integer?, phub.error?
  fd = core.fd,
  --- Does what is due, and never waits; for programs that have a loop of their own. Gives the ms until the next turn
  --- is due, or math.huge.
  ---@type fun(): number
  turn = core.outer_turn,
  --- Whether SIGTERM and SIGINT leave the cluster gracefully and end the program, as they do by default.
  ---@type fun(on: boolean): true?, phub.error?
  handle_signals = core.handle_signals,
  --- Log lines go to fn(line), in a process of its own, and not to stderr; nil: to stderr again.
  ---@type fun(fn?: fun(line: phub.log_line)): true
  log_to = require "phub.internal.log".to,

  --- What this node does, in numbers (doc/operations/monitoring.md).
  ---@type fun(): table<string, number>
  metrics = require "phub.inspect.metrics".read,

  node = require "phub.node",
  process = require "phub.process",
  coroutine = require "phub.coroutine",
  gen_server = require "phub.gen_server",
  supervisor = require "phub.supervisor",
  topic = require "phub.topic",
  future = future,
  start_result = require "phub.start_result",
  stop_result = require "phub.stop_result",
  distributor = require "phub.distributor",
  strategy = require "phub.strategy",
  hook = require "phub.hook",
  hook_manager = require "phub.hook_manager",
  os_process = require "phub.os_process",
}

for name, fn in pairs(require "phub.hub.functions".functions) do rawset(phub, name, fn) end

--- Starts a hub on this node; hubs of one id on connected nodes work together.
---@param given phub.config
---@return phub.hub? hub
---@return phub.error? err  `invalid_config` (`err.key`), `invalid_child_spec`, `already_started`, `storage_in_use`,
--- `storage_version`, `storage_damaged`, `storage_full`, `storage_failed`
function phub.start_link(given)
  if type(given) ~= "table" then schema.argerror(1, "start_link", "table", given) end
  local checked, specs = config.check(given)
  if not checked then
    advice.failed(specs --[[@as phub.error]])
    return nil, specs
  end
  local function start()
    if leaving.stops_hubs() and core.hub_decline_start() then
      return nil, core.error("not_alive", "a supervisor starts no hub while the node leaves")
    end
    leaving.await_hub_start()
    return core.hub_start(checked, specs, given.child_metadata)
  end
  return closing(storage.connect(checked), function()
    local hub, err = start()
    if hub then return hub end
    return storage.recover(checked, given.partition_tolerance_strategy, err, start)
  end)
end

advice.add_statement(phub.start_link, "start_link")

--- A child spec that makes a hub the child of a `phub.supervisor`.
---@param given phub.config  `phub.start_link` says what is wrong with it
---@return phub.child_spec
function phub.child_spec(given)
  if type(given) ~= "table" then schema.argerror(1, "child_spec", "table", given) end
  local own = {}
  for key, value in next, given do own[key] = value end
  return { id = given.hub_id, start = { "phub", "start_link", { own } }, type = "supervisor" }
end

--- Waits for a future (deprecated: `phub.future.await`). A call's `nil, err` passes through.
---@param value any
---@param err? any
---@return any value
---@return any err  `invalid_await_input` for what is no future
function phub.await(value, err)
  if future.is(value) then return value:await() end
  if value == nil and err ~= nil then return nil, err end
  return nil, core.error("invalid_await_input", "not a future")
end

--- Stops every hub of this node and waits for all of them (`node.stop` begins with this).
local function stop_hubs()
  local ends = {}
  for _, hub in ipairs(core.hubs()) do
    ends[#ends + 1] = core.hub_stop(hub, true)
  end
  for _, over in ipairs(ends) do
    over:await(math.huge)
  end
end
leaving.register("hubs", stop_hubs)

-- A program that does not use these need not load them, nor the libraries that they need.
local OPTIONAL = {
  socket = "phub.socket", luv = "phub.luv", cqueues = "phub.cqueues", copas = "phub.copas",
  json = "phub.json", actor = "phub.actor", gateway = "phub.gateway", http = "phub.http", crypto = "phub.crypto",
  sql = "phub.sql", meter = "phub.meter", log = "phub.log",
}

return setmetatable(phub, {
  __index = function(_, name) return OPTIONAL[name] and require(OPTIONAL[name]) end,
})
