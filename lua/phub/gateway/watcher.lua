-- Writes the views of some actors to one client, whatever the transport.
--
-- A watcher keeps the latest unsent state of each actor, so a slow client skips states instead of building a queue. Of a
-- view that it has sent, it keeps only a fingerprint. An idle watcher has no process: a shared writer serves the watchers
-- that have work, and another writer takes over whenever that process waits for a client, a turn or a view function.
local core = require "phub.core"
local feed = require "phub.gateway.feed"
local metrics = require "phub.gateway.metrics"
local reclaim = require "phub.gateway.reclaim"
local turns = require "phub.gateway.turns"
local view = require "phub.gateway.view"

local JOIN_MS = 0.2      -- about what a new feed and its first read cost
local BATCH = 64         -- watchers that a writer serves before other processes run
local SMALL_BYTES = 4096 -- such an event needs no budget, since a watcher writes one at a time
local ROOM_POLL_MS = 100 -- while the user's unsent bytes are beyond their budget

---@class phub.gateway.sink  the transport of a watcher
---@field write fun(self: phub.gateway.sink, text: string): boolean  may wait; false if the client is gone or too slow
---@field close fun(self: phub.gateway.sink)  makes the owner of the watcher close it

---@class phub.gateway.watcher : phub.gateway.feed_reader  is ended by <close>
---@field private sink phub.gateway.sink
---@field private format phub.gateway.event_format
---@field private user phub.gateway.user?
---@field private lease phub.gateway.lease
---@field private account phub.gateway.account
---@field private expects_large boolean  the last view was large, so the next is not rendered while there is no room
---@field expires number  ms since 1970
---@field private state "idle"|"queued"|"writing"|"closed"
---@field private sent table<phub.gateway.feed, integer|false>  the fingerprint of the last event of each watched actor
---@field private unsent table<phub.gateway.feed, phub.gateway.snapshot|false>
---@field private order phub.gateway.feed[]  the actors with an unsent state, oldest first, so that a busy actor starves no other
---@field private signal? string  is written before the next view
local Watcher = {}
Watcher.__index = Watcher

-- ---- writing -------------------------------------------------------------------------------------

--- Returns nothing if the event is large, and the user has no room for it.
---@private
---@param source phub.gateway.feed
---@param snapshot phub.gateway.snapshot
---@return phub.gateway.event?
function Watcher:render(source, snapshot)
  local account, state = self.account, snapshot.state or false -- the snapshot may expire during the wait
  local began = turns.await(account)
  if self.expects_large and not account:is_within_budget "unsent_bytes" then return nil end
  local event = view.event(source, snapshot, state, self.user, self.format)
  turns.finish(account, began)
  self.expects_large = #event.text > SMALL_BYTES
  if not self.expects_large or account:is_within_budget "unsent_bytes" then return event end
end

---@private
---@param text string
---@return boolean
function Watcher:write_large(text)
  self.lease:add("unsent_bytes", #text)
  local is_written = self.sink:write(text)
  if self.state ~= "closed" then self.lease:add("unsent_bytes", -#text) end
  reclaim.note(#text)
  return is_written
end

---@private
---@param source phub.gateway.feed
---@param snapshot phub.gateway.snapshot
---@return boolean
function Watcher:write_view(source, snapshot)
  local event = self:render(source, snapshot)
  if self.state == "closed" then return false end
  if not event then
    core.sleep(ROOM_POLL_MS)
    return true
  end
  local order, unsent, sent = self.order, self.unsent, self.sent
  table.remove(order, 1)
  if unsent[source] == snapshot then unsent[source] = false else order[#order + 1] = source end
  if event.fingerprint == sent[source] then return true end
  sent[source] = event.fingerprint
  if core.wall() >= self.expires then return false end
  if self.expects_large then return self:write_large(event.text) end
  return self.sink:write(event.text)
end

---@private
---@return boolean  false if the watcher has to end
function Watcher:write_all()
  while self.state == "writing" do
    local signal, source = self.signal, self.order[1]
    local snapshot = self.unsent[source]
    if signal then
      self.signal = nil
      if not self.sink:write(signal) then return false end
    elseif not source then
      return true
    elseif snapshot and snapshot.state ~= nil then
      if not self:write_view(source, snapshot) then return false end
    elseif self.account:is_within_budget "unsent_bytes" then
      feed.refresh(source, self)
      return true
    else
      core.sleep(ROOM_POLL_MS)
    end
  end
  return false
end

-- Ends the watcher unless its writer has finished, whatever has stopped that process.
local Guard = {}
function Guard:__close()
  if self.watcher then self.watcher:close() end
end

---@package
---@param guard { watcher: phub.gateway.watcher? }
function Watcher:serve(guard)
  if self.state == "closed" then return end
  self.state, guard.watcher = "writing", self
  if self:write_all() then self.state = "idle" else self:close() end
  guard.watcher = nil
end

local queue, first, last = {}, 1, 0 ---@type phub.gateway.watcher[], integer, integer
local has_spare_writer = false      -- a writer has been spawned, and has not run yet

local function spawn_writer()
  has_spare_writer = core.spawn(function()
    has_spare_writer = false
    local guard <close> = setmetatable({}, Guard)
    for _ = 1, BATCH do
      local watcher = queue[first]
      if not watcher then return end
      queue[first], first = nil, first + 1
      if first > last then
        first, last = 1, 0
      elseif not has_spare_writer then
        spawn_writer()
      end
      watcher:serve(guard)
    end
  end) ~= nil
end

---@private
function Watcher:schedule()
  if self.state == "idle" then
    queue[last + 1] = self
    last, self.state = last + 1, "queued"
  end
  if self.state == "queued" and not has_spare_writer then spawn_writer() end
end

-- ---- for feeds -----------------------------------------------------------------------------------

---@param source phub.gateway.feed
---@param snapshot phub.gateway.snapshot
function Watcher:update(source, snapshot)
  if not self.unsent[source] then self.order[#self.order + 1] = source end
  self.unsent[source] = snapshot
  self:schedule()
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
---@return phub.gateway.watcher
function Watcher.new(caller, sink, format)
  local user, lease = caller.user, caller.lease:fork()
  local self = setmetatable({
    sink = sink, format = format, user = user, expires = (user and user.exp or math.huge) * 1000.0, state = "idle",
    sent = {}, unsent = {}, order = {}, lease = lease, account = lease.account, expects_large = false,
  }, Watcher)
  self.lease:add("streams", 1)
  metrics.streams = metrics.streams + 1
  return self
end

---@param def phub.actor.definition
---@param name string  of an actor that the user may view, and that this watcher does not watch yet
function Watcher:watch(def, name)
  self.sent[feed.join(def, name, self)] = false
  self.lease:add("watches", 1)
end

--- Writes a text between two views, instead of an earlier one that is still waiting.
---@param text string
function Watcher:send_signal(text)
  self.signal = text
  self:schedule()
end

function Watcher:__close()
  self.state, metrics.streams = "closed", metrics.streams - 1
  self.lease:close()
  for source in pairs(self.sent) do feed.leave(source, self) end
end

return Watcher
