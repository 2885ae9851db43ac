-- Restarts on demand, for phub/hub/functions.lua. Each node that has an instance of the child is asked in turn to
-- restart it (core/hub/requests/restart.c), so replicas are never all down at once.
local ask = require "phub.peer.ask"
local conversion = require "phub.hub.conversion"
local core = require "phub.core"
local departures = require "phub.strategy.departures"
local existence = require "phub.hub.existence"
local monitors = require "phub.peer.monitors"
local NewSpec = require "phub.hub.new_spec"
local schema = require "phub.internal.schema"

local restart = {}

local TIMEOUT_MS, POLL_MS = 60000, 10
local REASON_MS = 100 -- for the node of a child that fails to say why
local rules = { timeout = schema.ms }

--- The nodes that have the child, and its running instances by node.
---@param hub_id string
---@param id string
---@return string[], table<string, phub.pid>
local function holders(hub_id, id)
  local nodes, running = {}, {}
  while true do
    local node, state, pid = core.child_holder(hub_id, id, #nodes + 1)
    if not node then return nodes, running end
    nodes[#nodes + 1], running[node] = node, state == "running" and pid or nil
  end
end

---@param running table<string, phub.pid>
---@return integer
local function count(running)
  local total = 0
  for _ in pairs(running) do total = total + 1 end
  return total
end

---@param nodes string[]
---@param running table<string, phub.pid>
---@return string[]  those of `nodes` whose instance does not run
local function down_nodes(nodes, running)
  local down = {}
  for _, node in ipairs(nodes) do
    if not running[node] then down[#down + 1] = node end
  end
  return down
end

ask.handle("failure_here", function(_, hub_id, id)
  for i = 1, math.maxinteger do
    local node, state, reason = core.child_holder(hub_id, id, i)
    if not node then return nil end
    if node == core.node_self() and state ~= "running" then return reason end
  end
end)

ask.handle("unblock_here", function(_, hub_id, id) core.child_unblock(hub_id, id) end)

--- Lets a child start that has blocked its node. Each node has a mark of its own, and this one may have none.
---@param hub_id string
---@param id string
---@param deadline number
local function unblock(hub_id, id, deadline)
  ask.all({ "unblock_here", hub_id, id }, math.max(math.min(deadline - core.now(), REASON_MS), 0))
end

--- The error of a restart whose time is over, although an instance runs.
---@param hub_id string
---@param id string
---@return phub.error
local function replica_timeout(hub_id, id)
  local err = core.error("timeout", "the child has not restarted in time")
  local deadline = core.now() + REASON_MS
  while true do -- A replica that fails to start may be on its way to the next node.
    local nodes, running = holders(hub_id, id)
    local reasons = ask.some(down_nodes(nodes, running), { "failure_here", hub_id, id }, REASON_MS)
    err.reason = select(2, next(reasons))
    local lacks_replicas = count(running) < core.hub_instances(hub_id)
    if err.reason or not lacks_replicas or core.now() >= deadline then return err end
    core.sleep(POLL_MS)
  end
end

--- Waits before the next look. Returns an error if the child is gone or ruined, or the time is over.
---@param hub_id string
---@param id string
---@param deadline number
---@param ms number
---@return phub.error?
local function pause(hub_id, id, deadline, ms)
  local err = existence.await(hub_id, id, deadline)
  if err then return err end
  if core.now() >= deadline then
    return select(2, core.child_await(hub_id, id, REASON_MS)) or replica_timeout(hub_id, id)
  end
  -- A child that failed to start on one node would fall asleep again on the next one.
  local _, state = core.child_holder(hub_id, id, 1)
  if state == "asleep" or state == "state" then err = select(2, core.child_await(hub_id, id, POLL_MS)) end
  if err and err.code == "ruined" then return err end
  core.sleep(ms)
end

--- True if that node has begun the restart; false if it has to be asked again, or another node has the child now.
---@param node string
---@param hub_id string
---@param id string
---@param spec? phub.new_spec
---@param deadline number
---@return boolean?, phub.error?
local function ask_to_restart(node, hub_id, id, spec, deadline)
  local question = { "restart_here", hub_id, id } ---@type table?
  local refusal
  if spec then question, refusal = spec:question() end
  if not question then return nil, refusal end
  local answers, errors = ask.some({ node }, question, math.max(deadline - core.now(), 0))
  local err = errors[node]
  if err and err.code == "node_receive_timeout" then return nil, core.error("timeout", node .. " does not answer") end
  return answers[node], err
end

--- True if `node` runs a new instance, or runs none and enough instances run elsewhere.
---@param running table<string, phub.pid>
---@param node string
---@param before table<string, phub.pid>
---@param enough integer
---@return boolean
local function is_replaced(running, node, before, enough)
  if running[node] then return running[node] ~= before[node] end
  return count(running) >= math.max(enough, 1)
end

--- True if `node` no longer runs the hub, and the remaining instances all run.
---@param hub_id string
---@param id string
---@param node string
---@return boolean
local function runs_without(hub_id, id, node)
  local nodes, running = holders(hub_id, id)
  for _, holder in ipairs(nodes) do
    if holder == node or not running[holder] then return false end
  end
  for _, member in ipairs(core.nodes(hub_id, { include_local = true }) or {}) do
    if member == node then return false end
  end
  return nodes[1] ~= nil
end

--- Returns the first of `candidates` that is among `holding`, and whose instance has not been restarted.
--- This node comes last, because the caller may end with its instance.
---@param candidates string[]
---@param holding string[]
---@param done table<string, true>
---@return string?
local function next_turn(candidates, holding, done)
  local holds = {}
  for _, node in ipairs(holding) do holds[node] = true end
  local own ---@type string?
  for _, node in ipairs(candidates) do
    if holds[node] and not done[node] then
      if node ~= core.node_self() then return node end
      own = node
    end
  end
  return own
end

--- An error if one of `nodes` was lost before its restart. Behind a partition, it still runs the old spec.
---@param nodes string[]
---@param done table<string, true>
---@param leavers table<string, true>
---@return phub.error?
local function missed_replica(nodes, done, leavers)
  local is_connected = { [core.node_self()] = true }
  for _, node in ipairs(core.node_list()) do is_connected[node] = true end
  for _, node in ipairs(nodes) do
    local is_lost = not is_connected[node] and not leavers[node]
    if is_lost and not done[node] then
      return core.error("noconnection", node .. " was lost before its replica had restarted")
    end
  end
end

--- If only the new spec is durable, the child first saves its state, with which the next instance begins.
---@param hub_id string
---@param id string
---@param spec phub.new_spec
---@param deadline number
---@return phub.error?
local function convert(hub_id, id, spec, deadline)
  if core.once_kind(hub_id, id) ~= "plain" then return nil end
  local err = spec:prepare()
  if err or not spec.final.durable then return err end
  return (select(2, conversion.await(hub_id, id, math.max(deadline - core.now(), 0))))
end

---@param hub_id string
---@param id string
---@param spec? phub.new_spec
---@param deadline number
---@return true?, phub.error?
local function restart_all(hub_id, id, spec, deadline)
  local problem = existence.await(hub_id, id, deadline)
  if problem then return nil, spec and spec:prepare() or problem end -- an invalid spec is the more useful error
  problem = spec and convert(hub_id, id, spec, deadline)
  if problem then return nil, problem end
  local first_holders = holders(hub_id, id)
  local candidates = first_holders
  local leavers = monitors.leavers()
  local left = math.max(#first_holders, 1)
  local done = {} ---@type table<string, true>
  while true do
    local nodes, before = holders(hub_id, id)
    -- Replicas that are down go first and must run again. Otherwise a bad spec could stop the last running one.
    local lacks_replicas = count(before) < core.hub_instances(hub_id)
    local down = lacks_replicas and left > 0 and next_turn(down_nodes(nodes, before), nodes, done)
    local enough = count(before) + (down and 1 or 0)
    local node = down or next_turn(candidates, nodes, done)
    if not node and left > 0 then -- an instance has moved, or no node can start it, which a new spec may change
      candidates = nodes
      node = not nodes[1] and core.node_self() or next_turn(nodes, nodes, done)
    end
    if not node then break end
    local begun, err = ask_to_restart(node, hub_id, id, spec, deadline)
    if err and leavers[node] then err = nil end
    if begun and lacks_replicas then
      err = pause(hub_id, id, deadline, POLL_MS) -- a new spec reaches the other nodes first
      unblock(hub_id, id, deadline)
    end
    local ms = begun and 0 or POLL_MS -- Most restarts are over at once, and restart_children makes many in turn.
    repeat
      err = err or pause(hub_id, id, deadline, ms)
      ms = math.min(2 * ms + 1, POLL_MS)
      if err then return nil, err end
      local _, running = holders(hub_id, id)
    until not begun or is_replaced(running, node, before, enough) or runs_without(hub_id, id, node)
    if begun then done[node], left = true, left - 1 end
  end
  problem = spec and #first_holders > 1 and missed_replica(first_holders, done, leavers) or nil
  return not problem or nil, problem
end

---@param hub phub.hub_or_id
---@param child string|phub.hub_child_spec
---@param options? phub.move_options
---@return true?, phub.error?
function restart.restart_child(hub, child, options)
  local alive, err = schema.hub("restart_child", hub)
  local kind = type(child)
  if kind ~= "string" and kind ~= "table" then schema.argerror(2, "restart_child", "child id or spec", child) end
  if options ~= nil and type(options) ~= "table" then schema.argerror(3, "restart_child", "table", options) end
  if not alive then return nil, err end
  local key, message = schema.check(options or {}, rules)
  if key ~= nil then return core.refuse("invalid_option", tostring(key), message) end
  local id = kind == "table" and child.id or child
  if type(id) ~= "string" then return core.refuse("invalid_child_spec", "id", "a child id is a string") end
  core.check_wait()
  local hub_id = type(hub) == "string" and hub or hub.hub_id
  local deadline = core.now() + (options and rawget(options, "timeout") or TIMEOUT_MS)
  departures.note_need(hub_id, id)
  if core.child_lookup(hub_id, id) then -- waits for a stop that this node has requested
    core.child_exists(hub_id, id, math.max(deadline - core.now(), 0))
  end
  local spec = type(child) == "table" and NewSpec.new(hub_id, child) or nil
  local done, problem
  repeat
    done, problem = restart_all(hub_id, id, spec, deadline)
    if done and spec then done, problem = spec:await_stored(deadline) end
  until done ~= false
  return done, problem
end

return restart
