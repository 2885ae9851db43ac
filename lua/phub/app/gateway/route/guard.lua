-- Admits the calls and casts of a route's handler, and keeps its keys apart from those of users and backends.
local admission = require "phub.app.gateway.limits.admission"
local casts = require "phub.app.gateway.route.casts"
local core = require "phub.core"
local failure = require "phub.app.gateway.base.failure"
local registry = require "phub.app.actor.base.registry"

local TIMEOUT_MS = 5000 -- of a call without that option

-- Keeps counting a call that has no answer, also if the handler is killed while it waits.
local Pending = {}
function Pending:__close()
  if self.is_queued then admission.hold_abandoned(self.lease, self.def, self.bytes, core.now() - self.began) end
end

--- A handler may take its key from the request. That key must not equal one that call.lua makes for a user or a backend.
---@param key? string
---@return string?
local function escape(key)
  local is_reserved = key and (key:find "^user:%d+:" or key:find "^backend:" or key:find "^route:")
  return is_reserved and "route:" .. key or key
end

---@param attempt phub.gateway.attempt
---@return phub.actor.guard
return function(attempt)
  return function(send, def, spec, message, options)
    if options.cast then
      local must_fail = core.once_is_intercepted() or not core.is_alive(registry.HUB) -- as in a transaction
      if must_fail then return send(def, spec, message, options) end
      local is_accepted, err = casts.send(attempt, def, spec, message)
      if is_accepted then attempt.writes = attempt.writes + 1 end
      return is_accepted, err
    end
    local began = core.now()
    local deadline = began + (options.timeout or TIMEOUT_MS)
    local is_read = def.readers and def.readers[message[1]]
    local obstacle = not is_read and casts.await(attempt, spec.id, deadline)
    if obstacle then return nil, obstacle end
    local lease <close> = attempt.lease:fork()
    local denial = admission.await_call(lease, spec.id, attempt.pid, deadline)
    if denial then return nil, core.error("busy", (denial.error.message:gsub("this attempt", "this call"))) end

    local adjusted = {}
    for name, value in next, options do adjusted[name] = value end
    adjusted.key = escape(options.key)
    adjusted.timeout = math.max(deadline - core.now(), 0)
    if is_read then return send(def, spec, message, adjusted) end

    local pending <close> = setmetatable({
      lease = lease, def = def, bytes = attempt.lease.call_bytes, began = began, is_queued = true,
    }, Pending)
    attempt.writes = attempt.writes + 1
    local result, err = send(def, spec, message, adjusted)
    if err and failure.of_call(err).status == 503 then attempt.writes = attempt.writes - 1 end
    pending.is_queued = err ~= nil and admission.may_be_queued(err)
    return result, err
  end
end
