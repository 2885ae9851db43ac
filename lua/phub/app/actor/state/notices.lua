-- Tells the subscribers of an actor that its state has changed. A notice is published with the commit, at most once.
--
-- The notice `true` makes a subscriber read the state. A notice may instead carry a small state, which saves that read. The
-- subscriber must then know that the state is no older than the last one that it has seen:
--
--   1. After a read, the subscriber puts a new number into the `info` of its subscription.
--   2. The actor copies the numbers that it sees into the notice, together with its newest state.
--   3. A notice with the current number was therefore made after the read had ended, and its state is at least as new.
--   4. Notices of one process arrive in order. After one from another instance of the actor, the subscriber reads again.
local core = require "phub.app.core"
local idle_states = require "phub.app.actor.base.idle_states"
local once = require "phub.app.once"

local notices = {}

local TOPIC_BYTES = 255
local MAX_STATE_BYTES = 4096
local RETRY_MS = 1000
-- A subscriber skips most states of an actor that changes often. A read now and then is cheaper than a state in each notice.
local MIN_GAP_MS, MAX_SKIPPED = 10, 2
-- A subscriber takes no message during a read. Meanwhile a burst of events may arrive, each with a copy of the state.
local MAX_UNREAD, MAX_UNREAD_BYTES = 65536, 64 << 20

---@class phub.actor.notice
---@field id string  actors with very long names may share a topic
---@field sender phub.pid
---@field packed string
---@field incarnation? integer
---@field numbers table<phub.pid, integer|true>  by subscriber

---@param id string  of an actor
---@return string
function notices.topic(id) return ("phub.actor " .. id):sub(1, TOPIC_BYTES) end

-- ---- the actor -----------------------------------------------------------------------------------

---@class phub.actor.announcer  the state of an actor's gen_server
---@field data? table|string
---@field topic? string
---@field announced_at? number
---@field owes_notice boolean  the last notice has failed for lack of memory

---@param instance phub.actor.announcer
---@return phub.actor.notice?
local function notice_with_state(instance)
  local numbers = core.subscribers(instance.topic)
  for _, number in next, numbers do
    if number ~= true then
      local packed = idle_states.pack(instance.data)
      local incarnation = core.once_saved_record(core.self(), once.INCARNATION)
      if not packed or #packed > MAX_STATE_BYTES or incarnation == false then return nil end
      return { id = select(2, core.once_child()), sender = core.self(), packed = packed, incarnation = incarnation,
        numbers = numbers }
    end
  end
end

-- A waiting task reads only after a notice, so one that has failed for lack of memory is repeated.
---@param topic string
local function repeat_notice(topic)
  repeat core.sleep(RETRY_MS) until select(2, pcall(core.publish, topic, true)) == true
end

-- Who watches is known only at the commit, since a subscriber may come before it and read the previous state.
---@param instance phub.actor.announcer
local function publish(instance)
  local now, previous = core.now(), instance.announced_at
  local topic = instance.topic or notices.topic(select(2, core.once_child()))
  instance.topic, instance.announced_at = topic, now
  local may_carry_state = previous and now - previous >= MIN_GAP_MS and instance.data and core.has_subscribers(topic)
  instance.owes_notice = not core.publish(topic, may_carry_state and notice_with_state(instance) or true)
  if instance.owes_notice then core.spawn(repeat_notice, topic) end
end

--- Publishes a notice for the calling actor, after it has saved `instance.data`. The first notice of an instance carries no
--- state, because a new instance also announces the state that it has loaded.
---@param instance phub.actor.announcer
function notices.announce(instance)
  instance.owes_notice = true
  local ok, err = pcall(publish, instance)
  if not ok then core.log("error", "an actor has failed to announce its state: " .. core.text(err)) end
end

-- ---- a subscriber --------------------------------------------------------------------------------

---@class phub.actor.subscription
---@field private id string
---@field private reads integer
---@field private number integer|true  `true`: no notice is trusted
---@field private sender? phub.pid  of the notices that were trusted since the last read
---@field private skipped? integer  the other notices since that read; nil until the first notice
local Subscription = {}
Subscription.__index = Subscription

---@param id string
---@param number integer|true
local function subscribe(id, number)
  assert(core.subscribe_buffered(notices.topic(id), { info = number, limit = MAX_UNREAD }, MAX_UNREAD_BYTES))
end

--- Subscribes the calling process.
---@param id string  of an actor
---@return phub.actor.subscription
function notices.subscribe(id)
  subscribe(id, true)
  return setmetatable({ id = id, reads = 0, number = true }, Subscription)
end

--- Must follow each read, before the next notice is handled. All nodes learn of a new number, so an actor that has never
--- changed gets none.
---@param packed? string  the state; nil if there is none, or if the read has failed
function Subscription:note_read(packed)
  local wants_states = packed and #packed <= MAX_STATE_BYTES and self.skipped and self.skipped <= MAX_SKIPPED
  self.reads, self.sender, self.skipped = self.reads + 1, nil, self.skipped and 0
  local number = wants_states and self.reads or true
  if number ~= self.number then subscribe(self.id, number) end
  self.number = number
end

--- The packed state in a notice, if it is no older than any state before it. Otherwise the subscriber has to read.
---@param notice phub.actor.notice|true
---@return string?
function Subscription:state_in(notice)
  local is_current = type(notice) == "table" and notice.id == self.id and self.number ~= true
    and notice.numbers[core.self()] == self.number
  if is_current and notice.sender == (self.sender or notice.sender) then
    self.sender = notice.sender
    return notice.packed
  end
  self.skipped = (self.skipped or 0) + 1
end

return notices
