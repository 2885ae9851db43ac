-- What one watcher knows of one actor: the view that it has sent, the state that it has yet to render, and a bounded queue
-- of events. An overflow of the queue leaves a report of the gap in its place.
--
-- A state goes from `update` through the verdict of `allow` (`apply`) to `show`, and from `send` to the watcher.
local failure = require "phub.app.gateway.base.failure"
local feed = require "phub.app.gateway.live.feed"
local grants = require "phub.app.gateway.live.grants"
local presence = require "phub.app.gateway.live.presence"
local snapshots = require "phub.app.gateway.live.snapshots"
local users = require "phub.app.actor.presence.users"

local FORBIDDEN = assert(snapshots.member_of(failure.forbidden()))

---@class phub.gateway.watch : phub.gateway.feed_reader, phub.gateway.listener
---@field watcher phub.gateway.watcher
---@field source phub.gateway.feed
---@field query? phub.gateway.query  of a reader
---@field grant? phub.gateway.grant  nil for a backend
---@field verdict phub.gateway.verdict
---@field latest? phub.gateway.snapshot  that was passed to an `allow` that takes the state
---@field private judged_serial? integer  of the last such snapshot that has a verdict
---@field fingerprint? integer  of the last view that was sent
---@field unsent? phub.gateway.snapshot
---@field has_expired? true  a reader's result has expired unsent, and none has been written since
---@field held? string  in that case, the member of `unsent`, which counts as unsent bytes
---@field is_due? true  the watch is in its watcher's order
---@field is_over? true
---@field private serial? integer  of the last snapshot that was rendered; nil until there is one
---@field private incarnation? integer  of that snapshot, if the view was not null, false or a failure
---@field visible_revision? string  of that snapshot, likewise
---@field private visible_from integer  this field and the next: the last run of serials that were all rendered and visible
---@field private visible_to integer
---@field private relay? phub.gateway.relay  this field and the next only if the watcher wants events
---@field private queue? { [integer]: phub.gateway.parcel, first: integer, last: integer }
local Watch = {}
Watch.__index = Watch

---@param watcher phub.gateway.watcher
---@param def phub.actor.definition
---@param name string
---@param has_events? boolean
---@return phub.gateway.watch
function Watch.new(watcher, def, name, has_events)
  local self = setmetatable({ watcher = watcher, visible_from = 0, visible_to = -1 }, Watch)
  self:open(def, name)
  if has_events then
    self.relay, self.queue = feed.relay(self.source), { first = 1, last = 0 }
    self.relay:add(self, watcher.sub)
  end
  return self
end

---@protected
---@param def phub.actor.definition
---@param name string
function Watch:open(def, name)
  self.verdict = "allowed"
  self.source = feed.join(def, name, self)
  self:take_claims()
end

--- Makes the watcher's current claims those that `allow` gets.
function Watch:take_claims()
  local claims = self.watcher.claims
  if self.grant then self.grant:leave(self) end
  self.grant = claims and grants.join(self, claims, self.query and self.query.message[1] or "view")
end

--- Removes the oldest parcel.
---@private
---@return phub.gateway.parcel
function Watch:pop()
  local queue = assert(self.queue)
  local parcel = queue[queue.first]
  queue[queue.first], queue.first = nil, queue.first + 1
  if queue.first > queue.last then queue.first, queue.last = 1, 0 end
  return parcel
end

---@private
function Watch:drop_events()
  while self.queue.last > 0 do self.watcher:release(self:pop()) end
end

---@private
---@param incarnation? integer
function Watch:set_incarnation(incarnation)
  self.incarnation = incarnation
  if self.source.def.presence and self.watcher.sub then presence.set(self, incarnation) end
end

function Watch:leave()
  self.is_over, self.unsent = true, nil
  if self.grant then self.grant:leave(self) end
  self:set_incarnation(nil)
  if self.relay then
    self.relay:remove(self, self.watcher.sub)
    self:drop_events()
  end
  feed.leave(self.source, self)
end

-- ---- access --------------------------------------------------------------------------------------

---@param snapshot phub.gateway.snapshot
function Watch:send(snapshot)
  self.unsent = snapshot
  self.watcher:note_due(self)
end

--- A repeated check of the same state needs no new view.
---@param snapshot phub.gateway.snapshot  that `allow` admits
function Watch:show(snapshot)
  if self.unsent or snapshot.serial ~= self.serial then self:send(snapshot) end
end

--- Drops the view that is not written yet. Events wait for the next one.
function Watch:withhold()
  self.serial = nil
  self.visible_revision = nil
  if not self.unsent then return end
  self.unsent = nil
  self.watcher:note_due(self) -- its other watches may wait behind this one
end

---@param verdict phub.gateway.verdict
---@param snapshot? phub.gateway.snapshot  nil: the verdict of an `allow` without the state, for the next states
function Watch:apply(verdict, snapshot)
  local has_changed = verdict ~= self.verdict
  self.verdict = verdict
  if self.latest and snapshot then self.judged_serial = snapshot.serial end
  if verdict == "allowed" then
    if has_changed then self.serial = nil end
    if snapshot then return self:show(snapshot) end
    if has_changed then self:reread() end
    return
  end
  self:withhold()
  if verdict == "denied" then
    self:set_incarnation(nil)
    if self.relay and not snapshot then self:drop_events() end
    self:send(snapshots.of_member(FORBIDDEN, snapshot and snapshot.serial))
  end
end

-- ---- for the feed and its relay ------------------------------------------------------------------

---@param _ phub.gateway.feed
---@param snapshot phub.gateway.snapshot
function Watch:update(_, snapshot)
  if self.grant and self.source.def.allow_takes_state then
    self.latest = snapshot
    self.grant:request(self, snapshot)
  elseif self.verdict == "allowed" then
    self:show(snapshot)
  end
end

function Watch:close() self.watcher:close() end

---@param parcel phub.gateway.parcel
function Watch:post(parcel)
  local watcher, queue = self.watcher, assert(self.queue)
  local awaits_verdict = self.latest and self.latest.serial ~= self.judged_serial
  local may_be_admitted = awaits_verdict or self.latest and parcel.commit
  if self.verdict == "denied" and not may_be_admitted then return end
  if self.verdict == "undecided" then parcel = self.relay:missed(parcel.serial) end
  -- Events can be queued before the first view. Nothing after them may then be dropped without a report.
  local is_excluded = not (awaits_verdict or self.unsent or self.incarnation or parcel.commit or queue.last > 0)
  local repeats_gap = parcel.bytes == 0 and queue.last > 0 and queue[queue.last].bytes == 0
  if is_excluded or repeats_gap then return end
  if not watcher:has_room_for(parcel.bytes) then
    self:drop_events()
    parcel = self.relay:missed(parcel.serial)
  end
  queue[queue.last + 1], queue.last = parcel, queue.last + 1
  watcher:retain(parcel)
  watcher:note_due(self)
end

-- ---- for the watcher -----------------------------------------------------------------------------

---@param snapshot phub.gateway.snapshot
---@param is_visible boolean  its view is not null, false or a failure
function Watch:note_rendered(snapshot, is_visible)
  if self.unsent == snapshot then self.unsent = nil end
  self.serial, self.visible_revision = snapshot.serial, is_visible and snapshot.revision or nil
  if is_visible then
    if not self.incarnation or snapshot.serial > self.visible_to + 1 then self.visible_from = snapshot.serial end
    self.visible_to = snapshot.serial
  end
  self:set_incarnation(is_visible and (snapshot.incarnation or users.NO_INCARNATION) or nil)
end

--- Has the feed pass the current state again.
function Watch:reread() feed.refresh(self.source, self) end

--- Replaces an unsent snapshot that has expired.
function Watch:refresh() self:reread() end

--- True if the oldest parcel needs no newer view than the last one.
---@return boolean
function Watch:has_events()
  local parcel = self.serial and self.queue and self.queue[self.queue.first]
  return parcel and parcel.serial <= self.serial or false
end

--- Removes that parcel. The caller has to release it.
---@return phub.gateway.parcel
function Watch:take_events() return self:pop() end

--- What the client gets for a parcel: the parcel itself, a report of the gap, or nothing.
---@param parcel phub.gateway.parcel
---@param was_visible? boolean  at the commit of a method's events; nil if that is unknown
---@return phub.gateway.parcel?
function Watch:judge(parcel, was_visible)
  local incarnation = self.incarnation
  local is_current = incarnation ~= nil and (parcel.incarnation or incarnation) == incarnation
  if parcel.bytes == 0 then return is_current and parcel or nil end
  if not parcel.commit and parcel.serial >= self.visible_from then was_visible = parcel.serial <= self.visible_to end
  if was_visible and is_current then return parcel end
  if was_visible or was_visible == nil and is_current then return self.relay:missed(parcel.serial) end
end

return Watch
