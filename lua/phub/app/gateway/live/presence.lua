-- Knows which users on this node have a view of which actors with `presence`, and reports that under a lease.
--
-- One process sends the reports in batches and renews the lease, for as long as there are such users. Giving a lease up is
-- always safe, because its end withdraws all that it has reported (phub/app/actor/hidden/lease.lua).
local core = require "phub.core"
local feed = require "phub.app.gateway.live.feed"
local lease = require "phub.app.actor.hidden.lease"
local users = require "phub.app.actor.presence.users"

local presence = {}

local RENEW_MS, PAUSE_MS, RETRY_MS = 3000, 50, 250
local USER_MS = 0.05    -- a large batch lengthens the pause, since each report lists all users of its actor
local MAX_USERS = 10000 -- at which a batch takes no further report
local FLUSH_MS, POLL_MS = 1000, 10

---@class phub.gateway.audience  of one actor
---@field source phub.gateway.feed
---@field watches table<phub.gateway.watch, integer>  the incarnation of which each has a view

local audiences = {} ---@type table<string, phub.gateway.audience>  by the actor's id
local changed = {}   ---@type table<string, true>  the ids of the actors that need a report
local order = {}     ---@type string[]  those ids, oldest first, so that busy actors starve no other
local sending        ---@type table<string, phub.actor.presence_report>?  the batch that is under way
local reporter       ---@type phub.pid?
local idle           ---@type phub.future.object?  for which the reporter waits

---@param id string
local function note_change(id)
  if not changed[id] then changed[id], order[#order + 1] = true, id end
end

---@param id string
---@return phub.actor.presence_report
---@return integer  its watchers
local function report_of(id)
  local audience, count = audiences[id], 0
  local report = { incarnation = audience and feed.incarnation(audience.source) or users.NO_INCARNATION, users = {} }
  for watch, incarnation in next, audience and audience.watches or {} do
    if incarnation == report.incarnation then report.users[watch.watcher.sub], count = true, count + 1 end
  end
  return report, count
end

---@return table<string, phub.actor.presence_report>
---@return integer  their watchers
local function take_batch()
  local batch, reports, total = {}, 0, 0
  for _, id in ipairs(order) do
    local report, count = report_of(id)
    batch[id], changed[id], reports, total = report, nil, reports + 1, total + count
    if reports == lease.MAX_REPORTS or total >= MAX_USERS then break end
  end
  order = table.move(order, reports + 1, #order, 1, {})
  return batch, total
end

--- Returns when the lease has ended or is of no more use.
---@param gateway string
local function serve(gateway)
  local number, renewed_at = 0, core.now()
  while true do
    if not next(changed) then
      idle = core.future_new()
      idle:await(math.max(renewed_at + RENEW_MS - core.now(), 0))
      idle = nil
    end
    local began = core.now()
    if not next(audiences) and (not next(changed) or began - renewed_at > lease.MS) then return end
    local batch, watchers = take_batch()
    number, sending = number + 1, batch
    local holds = lease.renew(gateway, number, batch)
    sending = nil
    if holds == false then return end
    for id in next, holds and {} or batch do note_change(id) end
    if holds then renewed_at = began end
    core.sleep(holds and math.min(math.max(PAUSE_MS, watchers * USER_MS), RENEW_MS) or RETRY_MS)
  end
end

local function serve_new_lease()
  local gateway = lease.open()
  if not gateway then return core.sleep(RETRY_MS) end
  changed, order = {}, {}
  for id in next, audiences do note_change(id) end
  serve(gateway)
end

local function report()
  while next(audiences) do
    local ok, err = pcall(serve_new_lease)
    sending, idle = nil, nil
    if not ok then
      pcall(core.log, "error", "gateway: the report of presence has failed: " .. core.text(err))
      core.sleep(RETRY_MS)
    end
  end
  reporter, changed, order = nil, {}, {}
end

--- Notes of which incarnation a user's watch has a view. Does not wait.
---@param watch phub.gateway.watch
---@param incarnation? integer  nil: it has no view, or has ended
function presence.set(watch, incarnation)
  local id = watch.source.id
  local audience = audiences[id] or { source = watch.source, watches = {} }
  if audience.watches[watch] == incarnation then return end
  note_change(id)
  audience.watches[watch], audience.source = incarnation, incarnation and watch.source or audience.source
  audiences[id] = next(audience.watches) and audience or nil
  if idle then idle:resolve(true) end
  if not (reporter and core.alive(reporter)) then reporter = assert(core.spawn(report)) end
end

--- Waits briefly until the changes so far are reported. Otherwise a leaving node's users would stay until its lease ends.
function presence.flush()
  local deadline = core.now() + FLUSH_MS
  while reporter and (next(changed) or sending and next(sending)) and core.now() < deadline do core.sleep(POLL_MS) end
end

return presence
