-- The functions that are called when a node comes or goes. phub.node passes the events in, and offers `add` and `remove`.
local absences = require "phub.peer.absences"
local core = require "phub.core"

local monitors = {}

---@class phub.peer.monitor
---@field fn fun(event: "nodeup"|"nodedown", name: string)
---@field queue table[]  the events that `fn` has yet to get
---@field pid? phub.pid  the process that works through the queue
---@field ended? true

local by_ref = {} ---@type table<phub.ref, phub.peer.monitor>
local leaver_sets = setmetatable({}, { __mode = "k" }) ---@type table<table<string, true>, true>

--- Calls the monitor's function for the queued events. In a process of its own, the function may wait.
---@param monitor phub.peer.monitor
local function drain(monitor)
  while monitor.queue[1] and not monitor.ended do
    local event = table.remove(monitor.queue, 1)
    local ok, err = xpcall(monitor.fn, debug.traceback, event[1], event[2])
    if not ok then core.log("error", "node.monitor: " .. tostring(err)) end
  end
end

--- An exit signal may end the function's process. The remaining events must not wait for a further one.
---@param monitor phub.peer.monitor
local function keep_draining(monitor)
  while monitor.queue[1] and not monitor.ended do
    if not core.spawn_monitor(function() drain(monitor) end) then return drain(monitor) end
    local reason = core.receive()[4]
    if reason ~= "normal" then core.log("error", "node.monitor: " .. core.text(reason)) end
  end
end

---@param event "nodeup"|"nodedown"
---@param name string
---@param has_left? boolean  true if the node has stopped gracefully
function monitors.notify(event, name, has_left)
  if event == "nodedown" then absences.add(name, has_left == true) else absences.remove(name) end
  for leavers in pairs(leaver_sets) do leavers[name] = has_left or nil end
  for _, monitor in pairs(by_ref) do
    table.insert(monitor.queue, { event, name })
    if not monitor.pid or not core.alive(monitor.pid) then
      monitor.pid = core.spawn(function() keep_draining(monitor) end)
    end
  end
end

---@param fn fun(event: "nodeup"|"nodedown", name: string)
---@return phub.ref
function monitors.add(fn)
  local ref = core.new_ref()
  by_ref[ref] = { fn = fn, queue = {} }
  return ref
end

---@param ref phub.ref
function monitors.remove(ref)
  if by_ref[ref] then by_ref[ref].ended = true end
  by_ref[ref] = nil
end

--- Returns a set that gains the name of each node that stops gracefully from now on.
--- A node that reconnects is removed from it.
---@return table<string, true>
function monitors.leavers()
  local leavers = {}
  leaver_sets[leavers] = true
  return leavers
end

return monitors
