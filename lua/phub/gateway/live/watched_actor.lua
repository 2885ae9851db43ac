-- What one watcher knows of one actor: the view that it has sent, the state that it has yet to render, and a bounded queue
-- of events. An overflow of the queue leaves a report of the gap in its place.
local feed = require "phub.gateway.live.feed"
local presence = require "phub.gateway.live.presence"
local users = require "phub.actor.presence.users"

---@class phub.gateway.watch : phub.gateway.feed_reader, phub.gateway.listener
---@field watcher phub.gateway.watcher
---@field source phub.gateway.feed
---@field fingerprint? integer  of the last view that was sent
---@field unsent? phub.gateway.snapshot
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
  self.source = feed.join(def, name, self)
  if has_events then
    self.relay, self.queue = feed.relay(self.source), { first = 1, last = 0 }
    self.relay:add(self, watcher.sub)
  end
  return self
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
  while self.queue.last > 0 do self.watcher:count_events(-self:pop().bytes) end
end

---@private
---@param incarnation? integer
function Watch:set_incarnation(incarnation)
  self.incarnation = incarnation
  if self.source.def.presence and self.watcher.sub then presence.set(self, incarnation) end
end

function Watch:leave()
  self.is_over, self.unsent = true, nil
  self:set_incarnation(nil)
  if self.relay then
    self.relay:remove(self, self.watcher.sub)
    self:drop_events()
  end
  feed.leave(self.source, self)
end

-- ---- for the feed and its relay ------------------------------------------------------------------

---@param _ phub.gateway.feed
---@param snapshot phub.gateway.snapshot
function Watch:update(_, snapshot)
  self.unsent = snapshot
  self.watcher:note_due(self)
end

function Watch:close() self.watcher:close() end

---@param parcel phub.gateway.parcel
function Watch:post(parcel)
  local watcher, queue = self.watcher, assert(self.queue)
  -- Events can be queued before the first view. Nothing after them may then be dropped without a report.
  local is_excluded = not (self.unsent or self.incarnation or parcel.commit or queue.last > 0)
  local repeats_gap = parcel.bytes == 0 and queue.last > 0 and queue[queue.last].bytes == 0
  if is_excluded or repeats_gap then return end
  if not watcher:has_room_for(parcel.bytes) then
    self:drop_events()
    parcel = self.relay:missed(parcel.serial)
  end
  queue[queue.last + 1], queue.last = parcel, queue.last + 1
  watcher:count_events(parcel.bytes)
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

--- Has the view rendered again. Events wait for that.
function Watch:renew()
  self.serial, self.visible_revision = nil, nil
  feed.refresh(self.source, self)
end

--- True if the oldest parcel needs no newer view than the last one.
---@return boolean
function Watch:has_events()
  local parcel = self.serial and self.queue and self.queue[self.queue.first]
  return parcel and parcel.serial <= self.serial or false
end

--- Removes that parcel. The caller has to release its bytes.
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
