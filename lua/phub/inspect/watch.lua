-- What a node tells the status pages of all nodes: how it does, and what it knows of one child.
local application = require "phub.inspect.application"
local core = require "phub.core"
local metrics = require "phub.inspect.metrics"
local zone = require "phub.peer.zone"

local watch = {}

local LINES = 100
local SHOWN_ID = 100 -- bytes of an id that the log shows

---@class phub.watch.node
---@field zone? string
---@field metrics table<string, number>
---@field moves integer[]     children that came here from other nodes, in each of the last 60 minutes, the newest first
---@field restarts integer[]  children that were started again here
---@field calls? phub.watch.calls  nil: the node has no hub
---@field application phub.inspect.application

---@class phub.watch.calls  of children, from this node, in all its hubs
---@field at number  when they were counted, ms of this node's clock
---@field bounds number[]  as in phub.histogram
---@field buckets integer[]
---@field errors integer

---@return phub.watch.calls?
local function calls()
  local all
  for _, stats in ipairs(metrics.of_hubs()) do
    all = all or { at = core.now(), bounds = stats.calls.bounds, buckets = {}, errors = 0 }
    for i, n in ipairs(stats.calls.buckets) do all.buckets[i] = (all.buckets[i] or 0) + n end
    for _, n in pairs(stats.call_errors) do all.errors = all.errors + n end
  end
  return all
end

---@return phub.watch.node
function watch.node()
  local moves, restarts = core.tallies()
  return { metrics = metrics.read(), moves = moves, restarts = restarts, calls = calls(),
    zone = zone.name, application = application.read() }
end

-- Does a line of the log name this child? "child ID of hub HUB", or "hub HUB: ... child ID: ..."
local function names(message, hub, id)
  local shown = "child " .. core.log_text(id:sub(1, SHOWN_ID))
  if not message:find("hub " .. core.log_text(hub), 1, true) then return false end
  local _, at = message:find(shown, 1, true)
  while at and #id <= SHOWN_ID and message:find("^[^ :,;)]", at + 1) do -- the beginning of another id
    _, at = message:find(shown, at, true)
  end
  return at ~= nil
end

---@class phub.watch.child
---@field lines phub.log_line[]  the last ones of this node's log that name the child
---@field process? phub.process_info  if it runs on this node

---@param hub string
---@param id string
---@return phub.watch.child
function watch.child(hub, id)
  local lines, read = {}, 0
  while true do
    local line = core.log_next(read)
    if not line then break end
    read = line.number
    if names(line.message, hub, id) then lines[#lines + 1] = line end
  end
  local pid = core.get_pid(hub, id)
  local is_here = pid and pid.node == core.node_self()
  return {
    lines = table.move(lines, math.max(1, #lines - LINES + 1), #lines, 1, {}),
    process = is_here and core.info(pid) or nil,
  }
end

return watch
