-- A group is this node's waits for one owner. Its process subscribes to the owner's notices, and reads in *rounds*: for
-- all waits after a notice, and otherwise for those that ask. A wait hears of a read only if it has to act.
--
-- Notices may be lost, but not unnoticed. So a round also follows once all nodes know the subscription, after a gap in the
-- topic, and after a node has come or gone. An owner that restarts publishes a notice by itself.
--
-- The readers of a group run one after the other. So a wait whose reader is slow moves to a second group.
local barrier = require "phub.app.actor.barrier"
local batches = require "phub.app.actor.waits.batches"
local core = require "phub.core"
local monitors = require "phub.peer.monitors"
local node_options = require "phub.internal.node_options"
local notices = require "phub.app.actor.state.notices"

local groups = {}

local QUICK_MS, SLOW_MS = 500, 5000 -- for a batch in the first group, and in the second
local MIN_BATCH, MAX_BATCH = 16, 1000
local CPU_SHARE = 1 / 4 -- of the node that runs the readers
local BURST_MS = 100 -- of idle time, which a group may make up for
local MAX_REST_MS = 15000
local GAP, ASKED, READ = "gap", "asked", "read"
local GAPS_PER_MS = 5 -- so that the reads after a change of the nodes leave room for calls

---@class phub.actor.wait_read
---@field began_at number
---@field outcome? phub.once.outcome  without this and `err`, the wait goes on
---@field is_fenced? true  the outcome is of a state that lists the task, or has the reply `cancelled`
---@field err? phub.error

---@class phub.actor.wait
---@field package pid phub.pid
---@field package body string
---@field package seat phub.actor.wait_seat
---@field package read? phub.actor.wait_read  that its process has yet to take
---@field package is_quiet boolean  its process knows that the last read has found nothing, and has asked for no other
---@field package is_stuck? true
local Wait = {}
Wait.__index = Wait

---@class phub.actor.wait_seat
---@field group phub.actor.wait_group
---@field wait? phub.actor.wait  nil once it has left

---@class phub.actor.wait_group
---@field key string
---@field def phub.actor.definition
---@field id string  of the owner
---@field limit number
---@field pid phub.pid
---@field seats phub.actor.wait_seat[]
---@field count integer  of the seats with a wait
---@field asking phub.actor.wait_seat[]  for the next round
---@field is_stale boolean  the owner may have changed since the last round for all waits began
---@field batch_size integer
---@field rests_until number
local Group = {}
Group.__index = Group

local by_key = {} ---@type table<string, phub.actor.wait_group>
local monitor ---@type phub.ref?
local last_turn = -math.huge ---@type number

-- ---- The process of a group

local function report_gaps()
  local pids = {}
  for _, group in next, by_key do table.insert(pids, group.pid) end
  for i, pid in ipairs(pids) do
    core.send(pid, GAP)
    if i % GAPS_PER_MS == 0 then core.sleep(1) end
  end
end

-- The loss of a node gives all groups `topic_missed` at once, so they take turns.
---@return number  when to read
local function take_turn()
  last_turn = math.max(last_turn + 1 / GAPS_PER_MS, core.now())
  return last_turn
end

--- Returns once a round is due. All messages that have come by then count as one.
function Group:await_work()
  local deadline = (self.is_stale or self.asking[1]) and 0 or math.huge
  local has_gap = false
  while true do
    local message = core.receive(math.max(deadline - core.now(), 0))
    if not message then break end
    local is_missed = message[1] == "topic_missed"
    local is_event = type(message[3]) == "table" and message[3].events
    if is_missed and not has_gap then deadline = math.min(deadline, take_turn()) end
    if not (is_missed or is_event) then deadline = 0 end
    if not is_event and message ~= ASKED then self.is_stale = true end
    has_gap = has_gap or is_missed or message == GAP
  end
  if has_gap then barrier.await(0) end
end

--- An outcome that the wait has yet to take is not replaced.
---@param wait? phub.actor.wait
---@param read phub.actor.wait_read
local function deliver(wait, read)
  if not wait or wait.read and wait.read.outcome then return end
  local is_empty = not (read.outcome or read.err)
  if is_empty and wait.is_quiet then return end
  if not wait.read then assert(core.send(wait.pid, READ)) end
  wait.read = read
  wait.is_quiet = is_empty
end

---@param seats phub.actor.wait_seat[]
---@return phub.actor.wait_seat[]
local function taken(seats)
  local rest = {}
  for _, seat in ipairs(seats) do
    if seat.wait then table.insert(rest, seat) end
  end
  return rest
end

--- The groups of all nodes share the owner's node.
---@param began_at number
---@param cpu_ms number
---@param is_at_owner? boolean
function Group:rest(began_at, cpu_ms, is_at_owner)
  local nodes = is_at_owner and core.node_started() and #core.node_list() + 1 or 1
  local earned_at = math.max(self.rests_until, began_at - BURST_MS) + cpu_ms * nodes / CPU_SHARE
  self.rests_until = math.min(earned_at, core.now() + MAX_REST_MS)
  if self.rests_until > core.now() then core.sleep(self.rests_until - core.now()) else core.yield() end
end

--- Removes a batch from the end of the round.
---@param round phub.actor.wait_seat[]
---@return phub.actor.wait_seat[] seats
---@return string[] bodies
function Group:take_batch(round)
  local seats, bodies, room = {}, {}, node_options.in_force.max_message // 2
  while round[1] and #seats < self.batch_size do
    local seat = round[#round]
    if seat.wait then
      room = room - #seat.wait.body
      if seats[1] and room < 0 then break end
      table.insert(seats, seat)
      table.insert(bodies, seat.wait.body)
    end
    round[#round] = nil
  end
  return seats, bodies
end

local function timeout() return core.error("timeout", "the reader has not answered in time") end

---@param wait? phub.actor.wait
---@param began_at number
function Group:note_stuck(wait, began_at)
  if not wait then return end
  wait.is_stuck = self.limit == QUICK_MS or nil
  deliver(wait, { began_at = began_at, err = timeout() })
end

--- Reads for some waits of the round, and removes those.
---@param round phub.actor.wait_seat[]
function Group:read_batch(round)
  local began_at, busy = core.now(), core.busy(self.pid)
  local seats, bodies = self:take_batch(round)
  if not seats[1] then return end
  local answer, err = batches.run(self.def, self.id, { bodies = bodies, limit = self.limit })
  if not answer then
    local failure = { began_at = began_at, err = err }
    for _, seat in ipairs(seats) do deliver(seat.wait, failure) end
    while round[1] do deliver(table.remove(round).wait, failure) end
    return
  end
  local nothing = { began_at = began_at }
  for number, outcome in ipairs(answer.outcomes) do
    local read = outcome and { began_at = began_at, outcome = outcome, is_fenced = answer.is_fenced } or nothing
    deliver(seats[number].wait, read)
  end
  for number = #seats, #answer.outcomes + 1, -1 do
    local seat = seats[number]
    if number == answer.stuck then self:note_stuck(seat.wait, began_at) else table.insert(round, seat) end
  end
  local served = #answer.outcomes == #seats and self.batch_size or #answer.outcomes -- the others are sent again
  self.batch_size = math.min(math.max(2 * served, MIN_BATCH), MAX_BATCH)
  local cpu_ms = answer.cpu_ms + core.busy(self.pid) - busy
  if answer.stuck and self.limit == SLOW_MS then cpu_ms = cpu_ms + SLOW_MS end -- in the first group it happens once
  self:rest(began_at, cpu_ms, answer.is_fenced)
end

function Group:serve()
  notices.subscribe(self.id)
  barrier.await(0)
  while true do
    self:await_work()
    local due, round = self.is_stale and self.seats or self.asking, {}
    for i = #due, 1, -1 do table.insert(round, due[i]) end
    self.is_stale = false
    self.asking = {}
    while round[1] do self:read_batch(round) end
  end
end

-- ---- The process of a wait

---@param def phub.actor.definition
---@param id string
---@param limit number
---@return phub.actor.wait_group
local function group_of(def, id, limit)
  local key = limit .. " " .. id
  if by_key[key] and core.alive(by_key[key].pid) then return by_key[key] end
  monitor = monitor or monitors.add(report_gaps)
  local group = setmetatable({ key = key, def = def, id = id, limit = limit, seats = {}, count = 0, asking = {},
    is_stale = false, batch_size = MAX_BATCH, rests_until = -math.huge }, Group)
  group.pid = assert(core.spawn(function() group:serve() end))
  by_key[key] = group
  return group
end

---@param group phub.actor.wait_group
function Wait:enter(group)
  if #group.seats > 2 * group.count then group.seats = taken(group.seats) end
  self.seat = { group = group, wait = self }
  group.count = group.count + 1
  table.insert(group.seats, self.seat)
  assert(core.monitor(group.pid))
end

function Wait:leave()
  local group = self.seat and self.seat.wait and self.seat.group
  if not group then return end
  self.seat.wait = nil
  group.count = group.count - 1
  if group.count > 0 then return end
  if by_key[group.key] == group then by_key[group.key] = nil end
  if core.alive(group.pid) then core.kill(group.pid, "kill") end
end
Wait.__close = Wait.leave

function Wait:ask()
  local group = self.seat.group
  self.is_quiet = false
  if not group.asking[1] then assert(core.send(group.pid, ASKED)) end
  table.insert(group.asking, self.seat)
end

--- Returns the next read that has an outcome or has failed, or that is the first to find nothing after such a read. At the
--- time `due` it asks for a read, and then returns any. That one may have begun before. Raises if the group has failed.
---@param due number
---@return phub.actor.wait_read
function Wait:next_read(due)
  while not self.read do
    local group = self.seat.group
    if not core.alive(group.pid) then error("the process for the waits of " .. group.id .. " has ended", 0) end
    if core.now() >= due then
      due = math.huge
      self:ask()
    end
    core.receive(math.max(due - core.now(), 0))
  end
  local read, group = assert(self.read), self.seat.group
  self.read = nil
  if not self.is_stuck or read.outcome then return read end
  self.is_stuck = nil
  self:leave()
  self:enter(group_of(group.def, group.id, SLOW_MS))
  return self:next_read(0)
end

--- Begins a wait of the calling process, which closes it, and receives no other messages meanwhile.
---@param def phub.actor.definition
---@param id string  of the owner
---@param body string  the packed message for the reader
---@return phub.actor.wait
function groups.join(def, id, body)
  local wait = setmetatable({ pid = core.self(), body = body, is_quiet = false }, Wait)
  wait:enter(group_of(def, id, QUICK_MS))
  return wait
end

return groups
