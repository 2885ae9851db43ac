-- Keeps counting the calls that nobody waits for any more.
--
-- A timeout does not take a call out of the actor's mailbox. Such a call therefore counts until a ping that was sent after
-- it is answered.
local calls = require "phub.actor.calls"
local core = require "phub.core"
local registry = require "phub.actor.base.registry"
local waits = require "phub.gateway.limits.waits"

local backlog = {}

local MAX_HOLD_MS = 60000

--- True if the call that has failed with this error may still be in the actor's mailbox.
---@param err phub.error
---@return boolean
function backlog.may_be_queued(err) return err.code == "timeout" and not err.waiting or err.code == "circular_call" end

---@param lease phub.gateway.lease  of the call
---@param def phub.actor.definition
---@param name string
---@param bytes integer  the call's estimated memory
---@param waited number  ms
function backlog.hold(lease, def, name, bytes, waited)
  if waited >= MAX_HOLD_MS then return end
  local held = lease:fork()
  held:add(registry.id(def, name), 1)
  held:add("call_bytes", bytes)
  local pid = core.spawn(function()
    local _ <close> = held
    local _ <close> = waits.begin(held, waits.NO_CLIENT, core.self())
    calls.ping(def, name, MAX_HOLD_MS - waited)
  end)
  if not pid then held:close() end
end

return backlog
