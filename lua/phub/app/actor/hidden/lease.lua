-- The hidden actor that passes one gateway's users on to the watched actors, and withdraws them when its lease ends.
--
-- All reports of a gateway go through this outbox, so none can arrive after the withdrawal. A target has at most one
-- report under way. A newer one waits here and can be replaced, so an actor that is stuck costs no more than one report.
local backoff = require "phub.internal.backoff"
local context = require "phub.app.actor.base.context"
local core = require "phub.core"
local hidden = require "phub.app.actor.hidden"
local hidden_specs = require "phub.app.actor.base.hidden_specs"
local messages = require "phub.app.actor.base.messages"
local once = require "phub.app.once"
local records = require "phub.app.actor.state.records"
local registry = require "phub.app.actor.base.registry"
local users = require "phub.app.actor.presence.users"

local lease = { MS = 10000, MAX_REPORTS = 500 }

---@class phub.actor.presence_report  who watches one actor through one gateway
---@field incarnation integer
---@field users table<string, true>

local TYPE = "_presence"
local ACTORS = "actors" -- the group of records, by id: a report that waits, or true if the actor has been sent users
local PAUSES = backoff(20, 2000)
local CALL_MS = 3000
local NOBODY = { incarnation = users.NO_INCARNATION, users = {} }

-- ---- The hidden actor. Its methods make no calls and are never replayed, so they may look at the outbox.

---@class phub.actor.lease  the state
---@field gateway string
---@field number integer  of the last batch
---@field waiting table<string, true>  the ids of the actors whose report waits
---@field pause? integer  before the next attempt to send those
---@field is_over? true
local Lease = {}

local function is_free(id) return not once.is_outbox_full() and not once.is_sending_to(registry.HUB, id) end

---@param self phub.actor.lease
---@param id string
---@param report phub.actor.presence_report
local function send(self, id, report)
  hidden_specs.cast(id, users.REPORT, self.gateway, report.incarnation, report.users)
  records.put(context.expect "presence", ACTORS, id, next(report.users) and true or nil)
  self.waiting[id] = nil
end

local function flush_after(self, pause)
  self.pause = pause
  hidden.after(pause, "flush")
end

---@param gateway string
function Lease:open(gateway)
  if self.gateway then return end
  self.gateway, self.number, self.waiting = gateway, 0, {}
  hidden.after(lease.MS, "expire")
end

--- Returns false if the lease has ended. A batch with an old number was given up, and its actors are in later ones.
---@param number integer
---@param reports table<string, phub.actor.presence_report>
function Lease:renew(number, reports)
  if not self.gateway then context.expect "delete".is_deleted = true end
  if not self.gateway or self.is_over then return false end
  if number <= self.number then return true end
  self.number = number
  hidden.after(lease.MS, "expire")
  for id, report in pairs(reports) do
    if is_free(id) then
      send(self, id, report)
    else
      records.put(context.expect "presence", ACTORS, id, report)
      self.waiting[id] = true
    end
  end
  if next(reports) and next(self.waiting) then flush_after(self, PAUSES.first) end
  return true
end

function Lease:flush()
  if self.is_over then return end
  local casts = 0
  for id in pairs(self.waiting) do
    if casts < lease.MAX_REPORTS and is_free(id) then
      send(self, id, records.get(context.expect "presence", ACTORS, id))
      casts = casts + 1
    end
  end
  local pause = casts > 0 and PAUSES.first or PAUSES:after(self.pause)
  if next(self.waiting) then flush_after(self, pause) end
end

function Lease:expire()
  self.is_over, self.waiting = true, {}
  if once.is_outbox_full() then return hidden.after(PAUSES.longest, "expire") end
  local ids = records.saved_keys(ACTORS) --[[@as string[] ]]
  for i = 1, math.min(#ids, lease.MAX_REPORTS) do send(self, ids[i], NOBODY) end
  if #ids > lease.MAX_REPORTS then return hidden.after(PAUSES.first, "expire") end
  context.expect "delete".is_deleted = true
end

hidden.declare(TYPE, Lease, { outlives_targets = true })

-- ---- For the gateway

--- Begins a lease.
---@return string? gateway  a new id; nil after a failure
function lease.open()
  local gateway = ("%016x"):format(core.once_random())
  local reply = core.hub_call(registry.HUB, hidden_specs.new(TYPE, gateway), messages.new("open", gateway), CALL_MS)
  return reply and gateway or nil
end

--- Renews a lease, and has the reports sent. At most `lease.MAX_REPORTS` fit into one batch.
---@param gateway string
---@param number integer  greater with each attempt
---@param reports table<string, phub.actor.presence_report>  by the actor's id
---@return boolean?  false: the lease has ended, and all its reports are withdrawn; nil: the outcome is unknown
function lease.renew(gateway, number, reports)
  local message = messages.new("renew", number, reports)
  local reply, err = core.hub_call(registry.HUB, hidden_specs.id(TYPE, gateway), message, CALL_MS)
  if reply then return reply[1] end
  if err.code == "no_child" then return false end
end

return lease
