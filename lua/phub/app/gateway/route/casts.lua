-- The casts of routes and sockets. A process of its own repeats each cast under one key, until the actor has run it.
--
-- A handler's casts to one actor keep their order. Each leaves at once, and names the key of the one before it. An actor
-- that lacks that key refuses the cast, which then waits for its predecessor. The handler's calls always wait.
local admission = require "phub.app.gateway.limits.admission"
local backoff = require "phub.internal.backoff"
local core = require "phub.core"
local failure = require "phub.app.gateway.base.failure"
local future = require "phub.future"
local messages = require "phub.app.actor.base.messages"
local once = require "phub.app.once"
local one_way = require "phub.app.gateway.limits.one_way"
local registry = require "phub.app.actor.base.registry"
local release = require "phub.internal.release"

local casts = {}

---@class phub.gateway.cast : phub.once.keyed_cast
---@field name string  TYPE.METHOD
---@field config phub.gateway.config
---@field lease phub.gateway.lease
---@field latest table<string, phub.gateway.cast>  the handler's last pending cast to each actor
---@field previous? phub.gateway.cast  until this cast has waited for it
---@field done phub.future.object

local HUB = registry.HUB
local KEY_MS = 3600000
local PAUSES = backoff(10, 1000)

local Cast = {}
function Cast:__close()
  if self.latest[self.spec.id] == self then self.latest[self.spec.id] = nil end
  self.previous = nil
  self.lease:close()
  one_way.finish(self.config, "casts")
  self.done:resolve(true)
end

---@param cast phub.gateway.cast
local function await_previous(cast)
  if cast.previous then cast.previous.done:await() end
  cast.previous = nil
  cast.after = nil
end

-- 0.10.0 takes the cast for a call, whose refusal it does not log.
---@param cast phub.gateway.cast
---@param reply any
---@param err? phub.error
local function log_refusal(cast, reply, err)
  local refusal = err and err.code == "refused" and err or reply
  if type(refusal) ~= "table" or refusal.reason == nil then return end
  messages.log_refusal(cast.spec.id, core.once_unpack(cast.body), refusal.reason)
end

-- Invariant: no attempt begins after the key of an earlier one may have expired. So there is no deadline until an
-- attempt has an unknown outcome.
---@param cast phub.gateway.cast
local function deliver(cast)
  local has_old_members = release.expects_members_before(HUB, release.V0_11) -- which ignore `after`
  if has_old_members then await_previous(cast) end
  local deadline, pause = math.huge, PAUSES.first
  while true do
    local began = core.now()
    local reply, err = once.cast_with_key(HUB, cast, math.min(deadline - began, KEY_MS))
    local status = err and failure.of_call(err).status or 200
    if status < 503 then return has_old_members and log_refusal(cast, reply, err) end
    if status == 504 then deadline = math.min(deadline, began + KEY_MS) end
    if cast.previous then
      await_previous(cast)
    else
      core.sleep(pause)
      pause = PAUSES:after(pause)
    end
    if core.now() >= deadline or not core.is_alive(HUB) then
      return one_way.warn(("a cast of %s is given up, and may be lost: %s"):format(cast.name, assert(err).code))
    end
  end
end

--- Accepts a cast, and does not wait.
---@param attempt phub.gateway.attempt
---@param def phub.actor.definition
---@param spec phub.hub_child_spec
---@param message phub.actor.message
---@return true?
---@return phub.error?  `busy`, `not_serialisable`, `too_large`
function casts.send(attempt, def, spec, message)
  local body, err = core.once_pack(message, "message")
  if not body then return nil, err end
  local name, lease = def.name .. "." .. message[1], attempt.lease:fork()
  local denial = admission.begin_cast(lease, body)
  if denial then
    lease:close()
    one_way.warn(("a cast of %s is refused: %s"):format(name, denial))
    return nil, core.error("busy", denial .. ", and this cast was not sent")
  end

  local latest = attempt.lease.latest_casts or {}
  local previous = latest[spec.id]
  local cast = setmetatable({
    spec = spec, body = body, key = once.new_id(), key_lifetime = KEY_MS, origin = once.entered_origin(),
    previous = previous, after = previous and previous.key, latest = latest, done = future.new(),
    name = name, config = attempt.config, lease = lease,
  }, Cast)
  local pid, problem = core.spawn(function()
    local _ <close> = cast
    deliver(cast)
  end)
  if not pid then
    lease:close()
    return nil, problem
  end
  one_way.begin(attempt.config, "casts")
  attempt.lease.latest_casts = latest
  latest[spec.id] = cast
  return true
end

--- Waits until the handler's casts to this actor have run.
---@param attempt phub.gateway.attempt
---@param id string
---@param deadline number
---@return phub.error?  if they have not
function casts.await(attempt, id, deadline)
  local cast = attempt.lease.latest_casts and attempt.lease.latest_casts[id]
  if not cast or cast.done:await(math.max(deadline - core.now(), 0)) then return nil end
  return core.error("busy", "an earlier cast to this actor is pending, and this call did not run")
end

return casts
