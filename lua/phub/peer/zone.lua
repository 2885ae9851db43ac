-- This node's zone, and the barrier at which the nodes of a zone meet when they are stopped together.
--
-- Gateways take different times to finish their requests. Without the barrier, the first node to stop its hubs would hand
-- children to the others, which would move them again. A barrier that times out costs only those moves.
local ask = require "phub.peer.ask"
local core = require "phub.core"

local zone = {
  name = nil, ---@type string?
  is_missing = false, -- this node is one of several on its host, joins other hosts, and has no zone
}

zone.MISSING = "with directories, -n and --join need --zone, such as this host's address. Otherwise both copies of " ..
  "a state may be on this host, and would be lost with it"

local SIGNAL_MS = 300     -- signals that are sent together arrive within this time
local ANSWER_MS = 1000
local GATEWAY_MS = 12000  -- a gateway has stopped by then, with its default timeout
local POLL_MS = 10
local RELEASE = "phub.zone_release"

local is_leaving = false
local waiter ---@type phub.pid?  the process that has reached the barrier

--- The node has started.
---@param name? string
function zone.enter(name)
  zone.name = name
  is_leaving = false
  waiter = nil
end

--- The node has begun to leave.
function zone.leave() is_leaving = true end

---@generic T
---@param read fun(): T
---@param ms number
---@return T
local function poll(read, ms)
  local deadline = core.now() + ms
  while not read() and core.now() < deadline do core.sleep(POLL_MS) end
  return read()
end

ask.handle("zone_is_leaving", function(_, name)
  return name == zone.name and poll(function() return is_leaving end, SIGNAL_MS)
end)

ask.handle("zone_waiter", function() return poll(function() return waiter end, GATEWAY_MS) end)

---@return table<string, phub.pid>  by node
local function await_waiters()
  local answers = ask.some(core.node_list(), { "zone_is_leaving", zone.name }, ANSWER_MS)
  local leavers = {}
  for name, leaves in pairs(answers) do
    if leaves then table.insert(leavers, name) end
  end
  return (ask.some(leavers, { "zone_waiter" }, GATEWAY_MS))
end

---@param message any
---@return boolean
local function is_release(message) return type(message) == "table" and message[1] == RELEASE end

--- Waits until all leaving nodes of this zone are about to stop their hubs.
function zone.await_leavers()
  if not zone.name or not core.hubs()[1] then return end
  local own = core.self()
  waiter = own
  core.spawn(function() core.send(own, { RELEASE, await_waiters() }) end)
  local release = core.receive(is_release, ANSWER_MS + GATEWAY_MS)
  if not release then return end
  -- Each node passes the release on, so that it precedes the news of that node's leave on every connection.
  for _, pid in pairs(release[2]) do
    if pid ~= own then core.send(pid, release) end
  end
end

return zone
