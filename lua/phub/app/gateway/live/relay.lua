-- Passes the events of one actor from its feed to the watchers that want them, and notices gaps.
--
-- Events wait here until the feed has a state that is at least as new as their commit. Each watcher then renders that
-- state before it writes them (doc/dev/events_design.md).
local Commit = require "phub.app.gateway.live.commit"
local events = require "phub.app.actor.events"
local kept_states = require "phub.app.gateway.live.kept_states"

local MAX_WAITING_BYTES = 8 << 20 -- of events. Their states count in kept_states.lua
local MAX_SENDERS = 1000 -- in each of two generations
local METHODS = ""       -- stands for the actor itself among its tasks

--- Consecutive events for the same users, or a report of a gap. All their watchers share it.
---@class phub.gateway.parcel
---@field objects string[]  JSON
---@field bytes integer  0 for a report of a gap
---@field serial integer  of the snapshot that a watcher has to render first
---@field incarnation? integer  nil: any
---@field commit? phub.gateway.commit  of a method's events
---@field texts table<phub.gateway.event_format, string[]>  the objects as they are written

---@class phub.gateway.listener
---@field post fun(self: phub.gateway.listener, parcel: phub.gateway.parcel)  must not wait

---@class phub.gateway.waiting_batch : phub.actor.batch
---@field commit? phub.gateway.commit  instead of `packed`

---@class phub.gateway.relay
---@field private prefix string  of each object
---@field private listeners table<phub.gateway.listener, true>
---@field private by_user table<string, table<phub.gateway.listener, true>>
---@field private waiting phub.gateway.waiting_batch[]
---@field private bytes integer  of those batches
---@field private shelf phub.gateway.shelf
---@field private last? phub.gateway.commit  batches with equal states share it
---@field private senders table<string, phub.pid>  by task: the process whose events have been checked by a read
---@field private older_senders table<string, phub.pid>
---@field private sender_count integer
local Relay = {}
Relay.__index = Relay

local GAP = { events = {}, bytes = 0, has_gap = true }

---@param quoted_path string  TYPE/NAME as JSON
---@return phub.gateway.relay
function Relay.new(quoted_path)
  return setmetatable({
    prefix = '{"actor":' .. quoted_path .. ",", listeners = {}, by_user = {}, waiting = {}, bytes = 0,
    senders = {}, older_senders = {}, sender_count = 0, shelf = kept_states.new_shelf(),
  }, Relay)
end

---@param listener phub.gateway.listener
---@param sub? string  nil for a backend
function Relay:add(listener, sub)
  self.listeners[listener] = true
  if not sub then return end
  self.by_user[sub] = self.by_user[sub] or {}
  self.by_user[sub][listener] = true
end

---@param listener phub.gateway.listener
---@param sub? string
function Relay:remove(listener, sub)
  self.listeners[listener] = nil
  if not sub then return end
  self.by_user[sub][listener] = nil
  if not next(self.by_user[sub]) then self.by_user[sub] = nil end
end

-- ---- receiving -----------------------------------------------------------------------------------

--- Events may have been lost at this point.
function Relay:note_gap()
  if self.waiting[#self.waiting] ~= GAP then self.waiting[#self.waiting + 1] = GAP end
end

--- Returns the previous process of the batch's task or actor.
---@private
---@param batch phub.actor.batch
---@return phub.pid?
function Relay:note_sender(batch)
  local key = batch.task or METHODS
  local previous = self.senders[key]
  if not previous then
    previous = self.older_senders[key]
    if self.sender_count == MAX_SENDERS then
      self.older_senders, self.senders, self.sender_count = self.senders, {}, 0
    end
    self.sender_count = self.sender_count + 1
  end
  self.senders[key] = batch.sender
  return previous
end

--- A copy of the batch that keeps the state only as long as its commit does. The copy holds that commit.
---@private
---@param batch phub.actor.batch
---@return phub.gateway.waiting_batch
function Relay:with_commit(batch)
  local commit = self.last
  if commit and commit.packed == batch.packed then
    commit:hold()
  else
    commit = Commit.new(self.shelf, batch.packed)
    self.last = commit
  end
  return { id = batch.id, events = batch.events, bytes = batch.bytes, has_gap = batch.has_gap,
    incarnation = batch.incarnation, commit = commit }
end

--- Drops the events that wait, and leaves a report of the gap.
function Relay:drop_waiting()
  for _, batch in ipairs(self.waiting) do
    if batch.commit then batch.commit:release() end
  end
  self.waiting = { GAP }
  self.bytes = 0
end

--- Returns true if the batch has to wait for a read, because the notices of its commit may not have come this way.
---@param batch phub.actor.batch
---@return boolean
function Relay:receive(batch)
  local sender = batch.sender ---@type any
  if not sender then
    self:note_gap()
    return true
  end
  local previous = self:note_sender(batch) ---@type any
  -- The next process may be heard before this node learns that the previous one's node is lost.
  if previous and previous ~= sender and (batch.task or previous.node ~= sender.node) then self:note_gap() end
  local kept = batch.packed and self:with_commit(batch) or batch --[[@as phub.gateway.waiting_batch]]
  if self.bytes + kept.bytes > MAX_WAITING_BYTES then self:drop_waiting() end
  self.waiting[#self.waiting + 1], self.bytes = kept, self.bytes + kept.bytes
  return previous ~= sender or batch.lacks_notice == true
end

-- ---- releasing -----------------------------------------------------------------------------------

--- The parcel that says `missed`.
---@param serial integer
---@return phub.gateway.parcel
function Relay:missed(serial)
  return { objects = { self.prefix .. '"missed":true}' }, bytes = 0, serial = serial, texts = {} }
end

---@param listeners? table<phub.gateway.listener, true>
---@param parcel phub.gateway.parcel
local function post(listeners, parcel)
  for listener in next, listeners or {} do listener:post(parcel) end
end

---@private
---@param batch phub.gateway.waiting_batch
---@param serial integer
function Relay:post_events(batch, serial)
  local list, objects, bytes = batch.events, {}, 0
  for i, event in ipairs(list) do
    objects[#objects + 1], bytes = self.prefix .. event.members .. "}", bytes + #self.prefix + events.size(event)
    if not list[i + 1] or list[i + 1].to ~= event.to then
      local parcel = { objects = objects, bytes = bytes, serial = serial, incarnation = batch.incarnation,
        commit = batch.commit, texts = {} }
      post(not event.to and self.listeners or self.by_user[event.to], parcel)
      objects, bytes = {}, 0
    end
  end
end

--- Posts all waiting events. The listeners have got the snapshot, which is at least as new as each of the events.
---@param serial integer  of that snapshot
---@param incarnation? integer  of that snapshot. An actor without one has never emitted an event
function Relay:release(serial, incarnation)
  local waiting = self.waiting
  if not waiting[1] then return end
  self.waiting, self.bytes = {}, 0
  for _, batch in ipairs(waiting) do
    local is_current = incarnation and (batch.incarnation or incarnation) == incarnation
    if is_current or batch.commit then self:post_events(batch, serial) end -- a watcher reports what it cannot write
    if is_current and batch.has_gap then post(self.listeners, self:missed(serial)) end
    if batch.commit then batch.commit:release() end
  end
end

return Relay
