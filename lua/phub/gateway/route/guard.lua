-- Applies `max_calls` to the calls of a route's handler, and keeps its keys apart from those of users and backends.
local backlog = require "phub.gateway.limits.backlog"
local call = require "phub.gateway.call"
local core = require "phub.core"
local waits = require "phub.gateway.limits.waits"

local TIMEOUT_MS = 5000 -- of a call without that option
local MAX_PAUSE_MS = 100

-- Keeps counting a call that has no answer, also if the handler is killed while it waits.
local Pending = {}
function Pending:__close()
  if self.is_queued then backlog.hold(self.lease, self.def, self.name, self.bytes, core.now() - self.began) end
end

--- A handler has begun, so it waits for room rather than failing halfway.
---@param lease phub.gateway.lease
---@param id string
---@param deadline number
---@return phub.gateway.failure?
local function await_room(lease, id, deadline)
  local pause, denial = 1, lease:take(id, 1)
  while denial and core.now() + pause < deadline do
    core.sleep(pause)
    pause, denial = math.min(2 * pause, MAX_PAUSE_MS), lease:take(id, 1)
  end
  return denial
end

--- A handler may take its key from the request. That key must not equal one that call.lua makes for a user or a backend.
---@param key? string
---@return string?
local function escape(key)
  local is_reserved = key and (key:find "^user:%d+:" or key:find "^backend:" or key:find "^route:")
  return is_reserved and "route:" .. key or key
end

--- Runs in the request's process, and the result in the handler's.
---@param request_lease phub.gateway.lease
---@param bytes integer  the estimated memory of a call
---@return phub.actor.guard
return function(request_lease, bytes)
  local request_pid = core.self()
  return function(send, def, spec, message, options)
    local lease <close> = request_lease:fork()
    local _ <close> = waits.begin(lease, spec.id, request_pid)
    local began, timeout = core.now(), options.timeout or TIMEOUT_MS
    local denial = await_room(lease, spec.id, began + timeout)
    if denial then return nil, core.error("busy", denial.error.message) end
    local pending <close> = setmetatable({
      lease = lease, def = def, name = spec.id:sub(#def.name + 2), bytes = bytes, began = began,
      is_queued = not call.is_reader(def, message[1]), -- a reader does not wait in the mailbox
    }, Pending)
    local adjusted = {}
    for name, value in next, options do adjusted[name] = value end
    adjusted.key, adjusted.timeout = escape(options.key), math.max(began + timeout - core.now(), 0)
    local result, err = send(def, spec, message, adjusted)
    pending.is_queued = pending.is_queued and err ~= nil and backlog.may_be_queued(err)
    return result, err
  end
end
