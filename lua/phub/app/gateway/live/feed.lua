-- One process for each watched actor learns its committed states, and passes them to the watchers on this node.
--
-- Views never go backwards, even across connections and nodes: a feed's reads do not overlap, a watcher begins with the
-- result of a read that began after it had joined, and a notice replaces a read only if its state is provably no older than
-- the last one (phub/app/actor/state/notices.lua). A crash after a commit loses the notice, so reads remain the fallback.
local barrier = require "phub.app.actor.barrier"
local core = require "phub.core"
local gen_server = require "phub.gen_server"
local json = require "phub.json"
local metrics = require "phub.app.gateway.base.metrics"
local node = require "phub.node"
local notices = require "phub.app.actor.state.notices"
local registry = require "phub.app.actor.base.registry"
local Relay = require "phub.app.gateway.live.relay"
local Results = require "phub.app.gateway.live.results"
local snapshots = require "phub.app.gateway.live.snapshots"
local states = require "phub.app.actor.state.states"
local turns = require "phub.app.gateway.limits.turns"
local view = require "phub.app.gateway.live.view"

local feed = {}

local PAUSE_MS = 50      -- between the beginnings of two updates
local WATCHER_MS = 0.05  -- a change for very many watchers lengthens that pause, to leave time for calls
local REFRESH_MS = 30000 -- `phub stop` publishes nothing
-- A read from a database can overtake the subscription, or the last commit of a node that has crashed. One more read follows.
local SETTLE_MS = 1000
local READ_MS, RETRY_MS = 5000, 250
local BARRIER_MS = 500   -- for which a view waits until all nodes send events here
local HOLD_MS = 2000     -- for which events wait after that
local GIVE_UP_MS = 10000 -- of failed reads. The watchers are closed, so that their clients try another node

---@class phub.gateway.feed_reader  neither function may wait
---@field update fun(self: phub.gateway.feed_reader, source: phub.gateway.feed, snapshot: phub.gateway.snapshot)
---@field close fun(self: phub.gateway.feed_reader)

---@class phub.gateway.feed
---@field quoted_path string  TYPE/NAME as JSON
---@field def phub.actor.definition
---@field name string
---@field id string  of the actor
---@field package pid? phub.pid  nil until the server runs
---@field package subscription? phub.actor.subscription
---@field package reads integer  that have begun
---@field package delivered integer  the value of `reads` for the last successful one
---@field package revision? string  of the last state that was delivered
---@field package incarnation? integer  of that state
---@field package serial integer  of that state
---@field package announced? phub.actor.notice  with a state, which waits for the end of the pause
---@field package is_behind boolean  only a read makes sure that the state is as new as the events that have arrived
---@field package is_known? true  a barrier has followed the subscription and the last change of the nodes
---@field package barrier? phub.actor.barrier  that was not passed in time
---@field package heard? table<any, true>  once events no longer wait for that barrier: the nodes that have sent some
---@field package relay? phub.gateway.relay  once a watcher has wanted events
---@field package results? phub.gateway.results  once a reader has been watched
---@field package woken_after? integer  the value of `reads` when a watcher last asked for a read
---@field package paused_until number
---@field package due number  the time of the next read
---@field package failing_since? number
---@field package unsettled_until number
---@field package watchers table<phub.gateway.feed_reader, integer>  the value of `reads` when each joined
---@field package count integer  of the watchers

local feeds = {} ---@type table<string, phub.gateway.feed>  by the actor's id
local monitor ---@type phub.ref?
local large_states = { turn = 0, spent = 0 } ---@type phub.gateway.turn_taker

-- ---- delivering ----------------------------------------------------------------------------------

--- An unchanged state goes only to new watchers. Otherwise each client that joins would cost a view for all the others.
---@param self phub.gateway.feed
---@param packed string|false
---@param incarnation? integer
---@param began number
---@return phub.error?
local function deliver(self, packed, incarnation, began)
  local is_large = packed and #packed > snapshots.LARGE_BYTES
  local state, err
  if is_large then
    state, err = turns.run(large_states, view.decode, self.def, self.name, packed)
  else
    state, err = view.decode(self.def, self.name, packed)
  end
  if err then return err end
  local revision = state and core.state_revision(packed) or ""
  local is_same = revision == self.revision and incarnation == self.incarnation
  local oldest, updates = is_same and self.delivered or 0, 0
  self.serial = self.serial + (is_same and 0 or 1)
  local snapshot = {
    state = state, serial = self.serial, revision = revision, incarnation = incarnation, watchers = self.count,
    events = {},
  }
  if self.results then
    snapshot.packed = state and packed
    self.results:note_state(snapshot)
  end
  for watcher, joined in next, self.watchers do
    if joined >= oldest and joined < self.reads then
      watcher:update(self, snapshot)
      updates = updates + 1
    end
  end
  if is_large then snapshots.expire_later(snapshot) end
  self.revision, self.incarnation, self.delivered = revision, incarnation, self.reads
  self.paused_until = began + math.max(PAUSE_MS, updates * WATCHER_MS)
end

---@param self phub.gateway.feed
local function release_events(self)
  if self.barrier and self.barrier.is_passed then
    if self.heard then self.relay:note_gap() end -- the late node may have lost events since the last report
    self.barrier = nil
    self.heard = nil
  end
  local awaits_barrier = self.barrier and not self.heard
  local must_wait = self.is_behind or self.announced or awaits_barrier
  if self.relay and not must_wait then self.relay:release(self.serial, self.incarnation) end
end

-- ---- the server of one feed, which has no coroutine while it is idle -----------------------------

local server = {}

--- Brings the next read forward.
---@param self phub.gateway.feed
---@param ms number
local function read_within(self, ms)
  local now = core.now()
  local due = math.max(now + ms, self.paused_until)
  if due >= self.due then return end
  self.due = due
  gen_server.timer("read", due - now)
end

--- Events wait until that read has succeeded.
---@param self phub.gateway.feed
local function catch_up(self)
  self.is_behind = true
  read_within(self, 0)
end

--- A watcher gets the events that follow its view or a report of a gap, so neither may come before all nodes send them.
---@param self phub.gateway.feed
local function become_known(self)
  local was_late = self.barrier and not self.barrier.is_passed
  self.is_known, self.barrier = true, barrier.await(BARRIER_MS)
  local is_hold_over = was_late and self.barrier and self.heard
  self.heard = is_hold_over and {} or nil
  if not self.barrier then return end
  self.relay:note_gap()
  if not was_late then gen_server.timer("hold", HOLD_MS) end -- a node that flaps must not prolong it
end

--- A stalled node can stay a member for any time, and must not block the events of the others.
---@param self phub.gateway.feed
local function end_hold(self)
  if self.barrier and not self.barrier.is_passed then self.heard = {} end
  release_events(self)
end

--- Before the barrier is passed, only a node's first batch proves that the node knows the subscription.
---@param self phub.gateway.feed
---@param sender any  the pid of a batch
local function note_heard(self, sender)
  local heard = self.heard
  if not heard then return end
  local origin = sender.node or sender
  if heard[origin] then return end
  heard[origin] = true
  self.relay:note_gap()
end

--- The state in a notice lacks the revision of the rows.
---@param self phub.gateway.feed
---@return boolean
local function follows_rows(self)
  return self.def.rows ~= nil and self.results ~= nil and not self.results:is_empty()
end

---@param self phub.gateway.feed
---@return boolean  false if the feed gives up
local function read(self)
  if self.relay and not self.is_known then become_known(self) end
  local began = core.now()
  self.reads, self.due, self.announced, self.paused_until = self.reads + 1, math.huge, nil, began + PAUSE_MS
  local packed, err = states.fetch(self.def, self.name, READ_MS)
  err = err or deliver(self, packed or false, packed and core.state_incarnation(packed) or nil, began)
  self.is_behind = err ~= nil
  release_events(self)
  self.subscription:note_read(not err and not follows_rows(self) and packed or nil)
  self.failing_since = err and (self.failing_since or began)
  read_within(self, err and RETRY_MS or began < self.unsettled_until and SETTLE_MS or REFRESH_MS)
  return not err or err.code ~= "newer_state" and core.now() - self.failing_since < GIVE_UP_MS
end

---@param self phub.gateway.feed
local function deliver_announced(self)
  local notice = self.announced
  self.announced = nil
  if notice and deliver(self, notice.packed, notice.incarnation, core.now()) then catch_up(self) end
  release_events(self)
end

---@param self phub.gateway.feed
---@param notice any
local function handle_notice(self, notice)
  local packed, is_waiting = self.subscription:state_in(notice), self.announced ~= nil
  if not packed or follows_rows(self) then return catch_up(self) end
  self.announced = notice
  if is_waiting then return end
  local pause = self.paused_until - core.now()
  if pause > 0 then gen_server.timer("announced", pause) else deliver_announced(self) end
end

---@param self phub.gateway.feed
---@param batch phub.actor.batch
local function handle_batch(self, batch)
  if batch.id ~= self.id or not self.relay then return end
  if batch.sender then note_heard(self, batch.sender) end
  if self.relay:receive(batch) then catch_up(self) else release_events(self) end
end

--- Notices and events may have been lost.
---@param self phub.gateway.feed
local function handle_gap(self)
  if self.relay then self.relay:note_gap() end
  self.is_known = nil
  catch_up(self)
end

---@param id string
---@return phub.gateway.feed
function server.init(id)
  local self = feeds[id]
  self.pid, self.subscription = core.self(), notices.subscribe(id)
  read_within(self, 0)
  return self
end

---@param self phub.gateway.feed
---@param message any
function server.handle_info(self, message)
  if message[1] == "topic" then
    local is_batch = type(message[3]) == "table" and message[3].events
    return (is_batch and handle_batch or handle_notice)(self, message[3])
  end
  if message == "gap" or message[1] == "topic_missed" then return handle_gap(self) end
  if message[1] ~= "timer" then return read_within(self, 0) end
  if message[2] == "announced" then return deliver_announced(self) end
  if message[2] == "hold" then return end_hold(self) end
  if self.count > 0 and read(self) then return end
  server.terminate(self) -- before another watcher can join
  return gen_server.stopping "normal"
end

---@param self phub.gateway.feed
function server.terminate(self)
  if feeds[self.id] ~= self then return end
  feeds[self.id], metrics.watched_actors = nil, metrics.watched_actors - 1
  if self.relay then self.relay:drop_waiting() end
  for watcher in next, self.watchers do watcher:close() end
end

-- ---- watchers ------------------------------------------------------------------------------------

---@param self phub.gateway.feed
local function wake(self)
  if self.pid then core.send(self.pid, "wake") end
end

local function on_node_change(event, name)
  for _, each in next, feeds do
    if each.results and event == "nodedown" then each.results:note_node_down(name) end
    each.unsettled_until = core.now() + SETTLE_MS
    if each.pid then core.send(each.pid, "gap") end
  end
end

--- The watcher gets nothing until a read that begins after this call. Does not wait.
---@param self phub.gateway.feed
---@param watcher phub.gateway.feed_reader
function feed.rejoin(self, watcher)
  self.watchers[watcher] = self.reads
  if self.woken_after ~= self.reads then wake(self) end
  self.woken_after = self.reads
end

--- Has the current state sent to a watcher, even if it has not changed. Does not wait.
---@param self phub.gateway.feed
---@param watcher phub.gateway.feed_reader
function feed.refresh(self, watcher)
  if (self.watchers[watcher] or -1) < self.delivered then feed.rejoin(self, watcher) end
end

--- Does not wait.
---@param def phub.actor.definition
---@param name string
---@param watcher phub.gateway.feed_reader  joins each actor at most once
---@return phub.gateway.feed
function feed.join(def, name, watcher)
  monitor = monitor or node.monitor(on_node_change)
  local id = registry.id(def, name)
  local self = feeds[id]
  if not self then
    self = {
      id = id, quoted_path = assert(json.encode(def.name .. "/" .. name)), def = def, name = name,
      reads = 0, delivered = 0, serial = 0, is_behind = true, watchers = {}, count = 0,
      paused_until = -math.huge, due = math.huge, unsettled_until = core.now() + SETTLE_MS,
    }
    assert(core.spawn(function()
      if not gen_server.start(server, id) then server.terminate(self) end
    end))
    feeds[id], metrics.watched_actors = self, metrics.watched_actors + 1
  end
  feed.refresh(self, watcher)
  self.count = self.count + 1
  return self
end

--- That of the last state that was delivered.
---@param self phub.gateway.feed
---@return integer?
function feed.incarnation(self) return self.incarnation end

--- Where the watchers that have joined get the results of readers.
---@param self phub.gateway.feed
---@return phub.gateway.results
function feed.results(self)
  self.results = self.results or Results.new(self.def, self.name)
  return self.results
end

---@param id string  of an actor
---@return phub.gateway.results?
function feed.find_results(id) return feeds[id] and feeds[id].results end

--- Where the watchers that have joined get the actor's events.
---@param self phub.gateway.feed
---@return phub.gateway.relay
function feed.relay(self)
  self.relay = self.relay or Relay.new(self.quoted_path)
  return self.relay
end

---@param self phub.gateway.feed
---@param watcher phub.gateway.feed_reader
function feed.leave(self, watcher)
  self.watchers[watcher], self.count = nil, self.count - 1
  if self.count == 0 then wake(self) end
end

return feed
