-- Writes the views and events of some actors to one client, whatever the transport.
--
-- A watcher keeps the latest unsent state of each actor, so a slow client skips states instead of building a queue. Of a
-- view that it has sent, it keeps only a fingerprint. An idle watcher has no process: a shared writer serves the watchers
-- that have work, and another writer takes over whenever that process waits for a client, a turn or a view function.
local core = require "phub.core"
local grants = require "phub.app.gateway.live.grants"
local metrics = require "phub.app.gateway.base.metrics"
local new_pool = require "phub.app.gateway.live.pool"
local ReaderWatch = require "phub.app.gateway.live.watched_reader"
local registry = require "phub.app.actor.base.registry"
local snapshots = require "phub.app.gateway.live.snapshots"
local turns = require "phub.app.gateway.limits.turns"
local view = require "phub.app.gateway.live.view"
local Watch = require "phub.app.gateway.live.watched_actor"

local JOIN_MS = 0.2      -- about what a new feed and its first read cost
local SMALL_BYTES = 4096 -- such an event needs no budget, since a watcher writes one at a time
local ROOM_POLL_MS = 100 -- while the user's unsent bytes are beyond their budget
local MAX_EVENT_BYTES = 8 << 20  -- in the queues of one watcher, which gets a burst all at once
local MAX_BLOCKED_BYTES = 1 << 20 -- the same, while a write waits for the client
local BURST = 64         -- writes of events before other processes run

---@class phub.gateway.sink  the transport of a watcher
---@field write fun(self: phub.gateway.sink, text: string): boolean  may wait; false if the client is gone or too slow
---@field close fun(self: phub.gateway.sink)  makes the owner of the watcher close it
---@field is_stream? boolean  one write may hold several messages

---@class phub.httpd.socket : phub.gateway.sink

---@class phub.gateway.watcher  is ended by <close>
---@field private sink phub.gateway.sink
---@field private format phub.gateway.event_format
---@field private user phub.gateway.user?
---@field claims? phub.gateway.claims
---@field sub? string  of the token; `allow` and `view` can change the claims
---@field lease phub.gateway.lease
---@field private account phub.gateway.account
---@field private expects_large boolean  the last view was large, so the next is not rendered while there is no room
---@field expires number  ms since 1970
---@field private state "idle"|"queued"|"writing"|"closed"
---@field private watches table<string, phub.gateway.watch>  by the actor's id or the reader's target
---@field private order phub.gateway.watch[]  those with something to write, oldest first, so that a busy actor starves no other
---@field private event_bytes integer  of the events that are queued or being written
---@field private in_progress? phub.gateway.parcel  that is being judged or written
---@field private is_blocked boolean  a write is in progress
---@field private signal? string  is written before the next view
local Watcher = {}
Watcher.__index = Watcher

-- ---- writing -------------------------------------------------------------------------------------

---@private
---@param text string
---@return boolean
function Watcher:write(text)
  self.is_blocked = true
  local is_written = self.sink:write(text)
  self.is_blocked = false
  return is_written
end

--- Returns nothing if the event is large, and the user has no room for it.
---@private
---@param watch phub.gateway.watch
---@param snapshot phub.gateway.snapshot
---@return phub.gateway.event?
function Watcher:render(watch, snapshot)
  local account, state = self.account, snapshot.state or false -- the snapshot may expire during the wait
  local member, source = snapshot.member, watch.source
  local began = turns.await(account)
  if self.expects_large and not account:is_within_budget "unsent_bytes" then return nil end
  local event
  if member then
    event = view.member_event((watch.query or source).quoted_path, snapshot, member, self.format)
  else
    event = view.event(source, snapshot, state, self.user, self.format)
  end
  turns.finish(account, began)
  self.expects_large = #event.text > SMALL_BYTES
  if not self.expects_large or account:is_within_budget "unsent_bytes" then return event end
end

---@private
---@param text string
---@return boolean
function Watcher:write_large(text)
  self.lease:add("unsent_bytes", #text)
  local is_written = self:write(text)
  if self.state ~= "closed" then self.lease:add("unsent_bytes", -#text) end
  return is_written
end

---@private
---@param parcel phub.gateway.parcel
---@return string[]
function Watcher:texts_of(parcel)
  local format, texts = self.format, {}
  for i, object in ipairs(parcel.objects) do texts[i] = format(object, false) end
  parcel.texts[format] = self.sink.is_stream and { table.concat(texts) } or texts
  return parcel.texts[format]
end

---@private
---@param watch phub.gateway.watch
---@param commit? phub.gateway.commit
---@return boolean?
function Watcher:could_see(watch, commit)
  if not commit then return nil end
  local began = turns.await(self.account)
  local is_visible = commit:is_visible(watch, self.user, self.format)
  turns.finish(self.account, began)
  return is_visible
end

---@private
function Watcher:finish_parcel()
  local parcel = self.in_progress
  self.in_progress = nil
  if parcel then self:release(parcel) end
end

---@private
---@param watch phub.gateway.watch
---@return boolean
function Watcher:write_events(watch)
  local writes, has_missed = 0, false
  while writes < BURST and watch:has_events() do
    local parcel = watch:take_events()
    self.in_progress = parcel
    local sent = watch:judge(parcel, self:could_see(watch, parcel.commit))
    local is_gap = sent ~= nil and sent.bytes == 0
    if is_gap and has_missed then sent = nil elseif sent then has_missed = is_gap end
    for _, text in ipairs(sent and (sent.texts[self.format] or self:texts_of(sent)) or {}) do
      if watch.is_over then break end
      if core.wall() >= self.expires or not self:write(text) then return false end
      writes = writes + 1
      if writes % BURST == 0 then core.sleep(0) end
    end
    self:finish_parcel()
  end
  return true
end

---@private
---@param watch phub.gateway.watch
---@param event phub.gateway.event
---@return boolean
function Watcher:write_view(watch, event)
  if event.fingerprint == watch.fingerprint then return true end
  watch.fingerprint = event.fingerprint
  if core.wall() >= self.expires then return false end
  if self.expects_large then return self:write_large(event.text) end
  return self:write(event.text)
end

--- Keeps a result beyond its expiry, if the user has room. Otherwise a slow client might miss every rerun too.
---@private
---@param watch phub.gateway.watch
---@param member? string  nil releases it
function Watcher:hold(watch, member)
  if member == watch.held or self.state == "closed" then return end
  self.lease:add("unsent_bytes", #(member or "") - #(watch.held or ""))
  watch.held = member
  if not self.account:is_within_budget "unsent_bytes" then self:hold(watch, nil) end
end

--- Held results must not fill the room for which their writer waits.
---@private
function Watcher:await_room()
  for _, watch in ipairs(self.order) do self:hold(watch, nil) end
  core.sleep(ROOM_POLL_MS)
end

--- The other watches go on while the reader runs again.
---@private
---@param watch phub.gateway.watch  the first in the order, whose result has expired
function Watcher:skip_first(watch)
  table.remove(self.order, 1)
  watch.is_due = nil
  watch.unsent = nil
  watch.has_expired = true
  watch:refresh()
end

--- Writes the view and some events of the first watch in the order.
---@private
---@param watch phub.gateway.watch
---@return boolean
function Watcher:write_first(watch)
  local snapshot, verdict, claims = watch.unsent, watch.verdict, self.claims
  local event = snapshot and self:render(watch, snapshot)
  local is_outdated = watch.verdict ~= verdict or self.claims ~= claims
  if watch.is_over or is_outdated then return true end
  if snapshot and not event then
    self:await_room()
    return true
  end
  table.remove(self.order, 1)
  watch.is_due = nil
  if watch.has_expired then
    watch.has_expired = nil
    self:hold(watch, nil)
  end
  if snapshot and event then watch:note_rendered(snapshot, event.is_visible) end
  if event and not self:write_view(watch, event) or not self:write_events(watch) then return false end
  if watch.unsent or watch:has_events() then self:note_due(watch) end
  return true
end

---@private
---@return boolean  false if the watcher has to end
function Watcher:write_all()
  while self.state == "writing" do
    local signal, watch = self.signal, self.order[1]
    if signal then
      self.signal = nil
      if not self:write(signal) then return false end
    elseif not watch then
      return true
    elseif not watch.unsent or watch.unsent.state ~= nil then
      if not self:write_first(watch) then return false end
    elseif watch.held then
      snapshots.revive(watch.unsent, false, watch.held)
    elseif not self.account:is_within_budget "unsent_bytes" then
      self:await_room()
    elseif watch.query then
      self:skip_first(watch)
    else
      watch:refresh()
      return true
    end
  end
  return false
end

---@package
function Watcher:serve()
  if self.state == "closed" then return end
  self.state = "writing"
  if self:write_all() then self.state = "idle" else self:close() end
end

local writers = new_pool(Watcher.serve, function(watcher) watcher:close() end)

---@private
function Watcher:schedule()
  if self.state == "idle" then
    writers.add(self)
    self.state = "queued"
  elseif self.state == "queued" then
    writers.wake()
  end
end

-- ---- for watches ---------------------------------------------------------------------------------

---@param watch phub.gateway.watch  that has something to write
function Watcher:note_due(watch)
  if watch.has_expired then self:hold(watch, watch.unsent and watch.unsent.member) end
  if not watch.is_due then watch.is_due, self.order[#self.order + 1] = true, watch end
  self:schedule()
end

---@param bytes integer  of further events
---@return boolean
function Watcher:has_room_for(bytes)
  local total = self.event_bytes + bytes
  if total <= SMALL_BYTES then return true end
  local limit = self.is_blocked and MAX_BLOCKED_BYTES or MAX_EVENT_BYTES
  return total <= limit and self.account:is_within_budget "unsent_bytes"
end

--- Counts queued events. A negative amount releases them.
---@private
---@param bytes integer
function Watcher:count_events(bytes)
  local before, after = self.event_bytes, self.event_bytes + bytes
  self.event_bytes = after
  if before <= SMALL_BYTES and after <= SMALL_BYTES or self.state == "closed" then return end
  self.lease:add("unsent_bytes", math.max(after, SMALL_BYTES) - math.max(before, SMALL_BYTES))
end

---@param parcel phub.gateway.parcel  that has been queued
function Watcher:retain(parcel)
  if parcel.commit then parcel.commit:hold() end
  self:count_events(parcel.bytes)
end

---@param parcel phub.gateway.parcel  that has been written or dropped
function Watcher:release(parcel)
  if parcel.commit then parcel.commit:release() end
  self:count_events(-parcel.bytes)
end

function Watcher:close() self.sink:close() end

-- ---- for transports ------------------------------------------------------------------------------

--- Refuses a stream with so many actors, or returns nil. Call `Watcher.new` and `watch` without a wait after it.
---@param lease phub.gateway.lease  of the request, which becomes the stream
---@param count integer
---@return phub.gateway.failure?
function Watcher.admit(lease, count)
  turns.spend(lease.account, count * JOIN_MS)
  lease:add("calls", -1)
  return lease.account:check("streams", 1) or lease.account:check("watches", count)
end

---@param caller phub.gateway.caller
---@param sink phub.gateway.sink
---@param format phub.gateway.event_format
---@param claims? phub.gateway.claims  if `allow` may have changed those of the caller
---@return phub.gateway.watcher
function Watcher.new(caller, sink, format, claims)
  local user, lease = caller.user, caller.lease:fork()
  local self = setmetatable({
    sink = sink, format = format, user = user, expires = (user and user.exp or math.huge) * 1000.0, state = "idle",
    sub = lease.account:sub(), watches = {}, order = {}, event_bytes = 0, lease = lease, account = lease.account,
    expects_large = false, is_blocked = false, claims = claims or grants.claims_of(user),
  }, Watcher)
  self.lease:add("streams", 1)
  metrics.streams = metrics.streams + 1
  return self
end

---@param def phub.actor.definition
---@param name string
---@param query? phub.gateway.query
---@return string
local function key_of(def, name, query) return query and query.path or registry.id(def, name) end

--- Does nothing if the target is watched already.
---@param def phub.actor.definition
---@param name string  of an actor that the user may view
---@param has_events? boolean
---@param query? phub.gateway.query  to watch a reader, which has no events
function Watcher:watch(def, name, has_events, query)
  local id = key_of(def, name, query)
  if self.watches[id] then return end
  self.watches[id] = query and ReaderWatch.new(self, def, name, query) or Watch.new(self, def, name, has_events)
  self.lease:add("watches", 1)
end

--- No further message of the actor is begun.
---@param def phub.actor.definition
---@param name string
---@param query? phub.gateway.query
function Watcher:unwatch(def, name, query)
  local id, order = key_of(def, name, query), self.order
  local watch = self.watches[id]
  if not watch then return end
  self.watches[id] = nil
  self.lease:add("watches", -1)
  watch:leave()
  self:hold(watch, nil)
  for i = #order, 1, -1 do
    if order[i] == watch then table.remove(order, i) end
  end
  if order[1] then self:schedule() end -- the others may have waited behind that watch
end

--- Takes the claims of a renewed token, and renders all views again. Each costs a read, so this waits for turns.
--- A watch whose `allow` takes no state sends nothing until `decide`.
---@param user phub.gateway.user  with the same `sub`
function Watcher:set_user(user)
  self.user, self.expires = user, (user.exp or math.huge) * 1000.0
  self.claims = grants.claims_of(user)
  for _, watch in pairs(self.watches) do
    watch:take_claims()
    watch:withhold()
    if not watch.source.def.allow_takes_state then watch:apply "pending" end
  end
  for _, watch in pairs(self.watches) do
    turns.spend(self.account, JOIN_MS)
    if watch.source.def.allow_takes_state then watch:reread() end
  end
end

--- Gives a watch the verdict for the claims of `set_user`.
---@param target phub.gateway.target
---@param verdict "allowed"|"undecided"
function Watcher:decide(target, verdict)
  local watch = self.watches[key_of(target.def, target.name, target.query)]
  watch:apply(verdict)
  if verdict == "undecided" then watch.grant:retry() end
end

--- Writes a text between two views.
---@param text string
function Watcher:send_signal(text)
  self.signal = (self.signal or "") .. text
  self:schedule()
end

---@param text string  is left out while another signal is waiting
function Watcher:send_heartbeat(text) self:send_signal(self.signal and "" or text) end

function Watcher:__close()
  self.state, metrics.streams = "closed", metrics.streams - 1
  self.lease:close()
  self:finish_parcel()
  for _, watch in pairs(self.watches) do watch:leave() end
end

return Watcher
