-- Tells systemd when a service of Type=notify is ready, and when it stops. Without NOTIFY_SOCKET nothing happens.
local core = require "phub.core"
local readiness = require "phub.hub.readiness"

local systemd = {}

local POLL_MS = 50

---@return string?
local function address()
  local value = os.getenv "NOTIFY_SOCKET"
  return value ~= "" and value or nil
end

-- Sends a message, and waits while the receiver has no room.
---@param text string
---@return boolean sent
local function send(text)
  while true do
    local ok, err = core.notify_send(address(), text)
    if ok then return true end
    if err.code == "io" then core.log("warn", ("NOTIFY_SOCKET: %s: %s"):format(address(), err.message)) end
    if err.code ~= "again" then return false end
    core.sleep(POLL_MS)
  end
end

local function report_startup()
  local reported
  while not readiness.is_leaving() do
    local obstacle = require "phub.inspect.trial".obstacle()
    if not obstacle then return send("READY=1\nSTATUS=ready\nX_PHUB_NODE=" .. core.node_self()) end
    if obstacle ~= reported and not send("STATUS=" .. core.log_text(obstacle)) then return end
    reported = obstacle
    core.sleep(POLL_MS)
  end
end

--- The node has started: reports why it is not ready, until it is.
function systemd.node_started()
  if address() then core.spawn(report_startup) end
end

--- The program is about to end.
function systemd.stopping()
  if address() then core.notify_send(address(), "STOPPING=1\nSTATUS=stopping") end
end

--- For a program that runs several nodes as OS processes: the service is ready when all of them are.
---@param names string[]
---@return string?  the NOTIFY_SOCKET for these nodes; nil: there is no need for one
function systemd.collect(names)
  if not address() then return end
  local fd, own_address = core.notify_listen()
  if not fd then return core.log("warn", "systemd cannot be told when the nodes are ready: " .. own_address.message) end
  local pending, ready = {}, 0
  for _, name in ipairs(names) do pending[name] = true end
  core.spawn(function()
    while true do -- nodes that restart report again
      local text = core.notify_receive(fd)
      local name = text and text:match "^READY=1\n.*\nX_PHUB_NODE=(.*)$"
      if pending[name] then
        pending[name], ready = nil, ready + 1
        send(("%sSTATUS=%d of %d nodes are ready"):format(ready == #names and "READY=1\n" or "", ready, #names))
      elseif not text then
        require "phub.process".wait_fd(fd, "r")
      end
    end
  end)
  return own_address
end

return systemd
