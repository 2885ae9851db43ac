-- What one instance of a server knows of its keyed records, and how it saves them.
--
-- A change of a record is atomic with the next save. A `save` writes a new state. A `flush` or a `checkpoint` repeats
-- the last state, so both are safe in the middle of a callback, and from other processes. phub's own code is preempted
-- only where it waits, so changes that have no wait between them are saved together.
--
-- A rollback restarts the process, but leaves the records as they are. So the instance is *parked* for the next process,
-- with its couriers and tickets, and an error costs nothing for the size of the outbox.
--
-- The phases of an instance:
--
--   starting    a process has attached the instance, and has not looked at the journal yet
--   idle        between two messages
--   ended       the same without a state: the instance stays only for its outbox, receipts and keys
--   running     a callback runs
--   finishing   the callback is being committed, or its failure is being recorded
--   suspended   the callback has failed after an effect, or must not run here. The process pauses and exits
--   parked      between two processes
local core = require "phub.app.core"
local values = require "phub.app.once.base.values"

---@alias phub.once.instance_phase "starting"|"idle"|"ended"|"running"|"finishing"|"suspended"|"parked"

---@class phub.once.parking
---@field deadline number
---@field over phub.future.object
---@field changes { name: string, value: any }[]  of records, for the next process

---@class phub.once.instance
---@field phase phub.once.instance_phase  changed only by `enter`
---@field run? phub.once.run  exactly while the phase is "running"
---@field parking? phub.once.parking  exactly while the phase is "parked"
---@field pid phub.pid
---@field hub string
---@field id string
---@field address { hub: string, id: string }
---@field exactly_once boolean  false: a durable server that has been called with a key
---@field has_lost_field? true  its spec lacks exactly_once: see removal.lua
---@field sleep_after? integer  of its spec
---@field salt? phub.once.salt
---@field key_lifetime? integer  of its spec
---@field module table
---@field host phub.once.host
---@field failed_origin? phub.once.origin  of the run whose failure is being recorded
---@field state any  the server's state, during a dispatch
---@field journal? phub.once.journal  of the callback that has begun and is not committed
---@field receipts table<string, phub.once.receipt>  of messages from other children, by message id
---@field open_keys table<string, phub.once.receipt>  keys in use whose call had no reply when it was last saved
---@field answered_keys string[]  those of them that have got a reply since
---@field tickets table<string, { value: integer, tick: integer }>  by message id
---@field waiters table<phub.once.receipt, phub.ref[]>  callers of calls that have no reply yet
---@field batches? table<integer, phub.once.batch>  that this process has begun and not answered, by ticket
---@field running_batch? phub.once.batch  while the callback of one of its casts runs or is committed
---@field queues table<string, phub.once.queue>  by target
---@field unstarted? (phub.once.queue|false)[]  while couriers start in portions
---@field outbox { casts: table<string, phub.once.item>, count: integer, bytes: integer, last: integer }
---@field pauses? table<string, phub.once.pause>  by the name of their queue; never empty
---@field deferred? table<string, phub.once.message[]>  by target: casts that have left the outbox and wait for its stop
---@field releases { pid: phub.pid, id: string, batch?: string[] }[]  to be sent after the next save
---@field clock? phub.once.clock
---@field covered_expiry integer  a key that expires later has to save the clock
---@field seal_credit integer  the weight of the new keys after which to try sealing
---@field seal_cursor? integer  where to continue, while more keys wait than one write seals
---@field ended? phub.once.ended
---@field is_cancelled? true|"erased"  see cancels.lua
---@field saved_by "earlier process"|"init"|"callback"  what has made the saved state
---@field dirty_at? number|false  process.now() at the first change of a record since the last save
---@field ticks integer
---@field tick_at? number  process.now() at the next tick
---@field tick_timer? phub.ref
---@field reminders integer  questions to senders that are under way
---@field sweep? phub.once.sweep
---@field sweeps_at? integer  no sweep begins before this time of `clock`
local Instance = {}
Instance.__index = Instance

local instances = {}

--- The first byte of a record's name. lua/src/app/hubs/once.c and core/hub know some of them.
instances.JOURNAL, instances.ENTRY, instances.CAST, instances.RECEIPT = "J", "j", "o", "r"
instances.KEY, instances.CLOCK, instances.ENDED, instances.CANCELLED = "k", "C", "E", "X"
instances.SALT = "T"

local RETRY_MS, TICK_MS, PARK_MS = 500, 1000, 5000

---@type table<integer, phub.once.instance>  by core.once_opening, which shows that no other node has had the records
local parked = setmetatable({}, { __mode = "v" })

--- The instances on this node whose phase is "running", including some whose process has been killed.
---@type table<phub.once.instance, true>
instances.running = setmetatable({}, { __mode = "k" })

local EMPTY = {}
local OR_EMPTY = { __index = function() return EMPTY end }

-- ---- Phases

local TRANSITIONS = {
  starting = { idle = true, ended = true, running = true, suspended = true },
  idle = { running = true, ended = true },
  ended = { running = true },
  running = { finishing = true },
  finishing = { idle = true, ended = true, suspended = true, parked = true },
  suspended = {},
  parked = { starting = true },
}

local function broken(phase) error("an instance has broken the invariant of the phase " .. phase) end

-- The beginning of each phase checks its invariant, and tells the hub whether a shutdown has to wait.
local BEGIN = {}

function BEGIN.starting(self)
  self.parking = nil
  if self.journal then broken "starting" end
end

function BEGIN.idle(self, from)
  if self.journal or self.ended then broken "idle" end
  if from == "finishing" and self.exactly_once then core.once_set_activity(self.pid, "idle") end
end

function BEGIN.ended(self, from)
  if self.journal or not self.ended then broken "ended" end
  if from == "finishing" and self.exactly_once then core.once_set_activity(self.pid, "idle") end
end

-- Only a replay finds a journal: another message would change the state that the replay needs.
function BEGIN.running(self, _, run)
  if self.journal and self.journal.head.message ~= run.message then broken "running" end
  self.run = run
  instances.running[self] = true
  if self.exactly_once then core.once_set_activity(self.pid, "callback") end
end

function BEGIN.finishing(self)
  local run = self.run
  self.run = nil
  instances.running[self] = nil
  if run.phase ~= "returned" and run.phase ~= "failed" then broken "finishing" end
  -- The result of a step is saved by the commit or the suspension that follows at once.
  if run.is_marked and run.step_at then core.once_set_activity(self.pid, "callback") end
end

function BEGIN.suspended(self)
  if not (self.journal and self.journal.head.error) then broken "suspended" end
  core.once_set_activity(self.pid, "suspended")
end

function BEGIN.parked(self)
  if self.journal or self.dirty_at or not self.exactly_once then broken "parked" end
  self.parking = { deadline = core.now() + PARK_MS, over = core.future_new(), changes = {} }
end

--- Performs a transition. Only for the server.
---@param phase phub.once.instance_phase
---@param run? phub.once.run  for "running"
function Instance:enter(phase, run)
  local from = self.phase
  if not TRANSITIONS[from][phase] then error(("an instance cannot go from %s to %s"):format(from, phase)) end
  self.phase = phase
  BEGIN[phase](self, from, run)
end

--- The message is handled, and the process stays.
function Instance:rest()
  local phase = self.ended and "ended" or "idle"
  if phase ~= self.phase then self:enter(phase) end
end

-- ---- From process to process

local function sort_records(records)
  local kinds = {}
  for name, value in next, records do
    local kind = name:sub(1, 1)
    kinds[kind] = kinds[kind] or {}
    kinds[kind][name:sub(2)] = value
  end
  return setmetatable(kinds, OR_EMPTY)
end

local function attach(self)
  local hub, id, kind, sleep_after, key_lifetime, has_lost_field = core.once_child()
  self.pid, self.hub, self.id, self.address = core.self(), hub, id, { hub = hub, id = id }
  self.exactly_once, self.sleep_after, self.key_lifetime = kind == "exactly_once", sleep_after, key_lifetime
  self.waiters, self.tick_timer = {}, nil
  self.has_lost_field = has_lost_field
  if self.saved_by == "callback" then self.saved_by = "earlier process" end
  return core.once_attach(self)
end

--- Reads the records of the calling server, which must be a durable child.
---@return phub.once.instance?  nil: the child has lost its register, and its process is killed
---@return table<string, table>?  the records by kind and name, for the modules that own them
function instances.load()
  local self = setmetatable({
    tickets = {}, queues = {}, releases = {}, outbox = { casts = {}, count = 0, bytes = 0, last = 0 },
    phase = "starting", saved_by = "earlier process", ticks = 0, reminders = 0, open_keys = {}, answered_keys = {},
    seal_credit = 0,
    -- Room for the fields that follow, so that the table is not rehashed.
    pid = nil, hub = nil, id = nil, address = nil, exactly_once = nil, waiters = nil, receipts = nil,
  }, Instance)
  local records = attach(self)
  if not records then return nil end
  records = sort_records(core.once_add_messages(self.pid, records))
  self.receipts = rawget(records, instances.RECEIPT) or {}
  self.clock, self.ended = records[instances.CLOCK][""], records[instances.ENDED][""]
  self.is_cancelled = records[instances.CANCELLED][""]
  self.salt = records[instances.SALT][""]
  return self, records
end

--- Saves the records, and keeps the instance for the child's next process. Only for the server.
function Instance:park()
  if self.dirty_at then self:flush() end
  local opening = self:is_alive() and core.once_opening()
  if not opening then return end
  self:enter "parked"
  parked[opening] = self
end

--- Continues with the instance that the child's last process has parked, if there is one.
---@return phub.once.instance?
function instances.unpark()
  local opening = next(parked) and core.once_opening()
  local self = opening and parked[opening]
  if not opening or not self then return nil end
  parked[opening] = nil
  local parking = self:is_alive() and self.parking
  if not parking then return nil end
  self:enter "starting"
  self.batches = nil -- their senders have seen the exit
  attach(self)
  for _, change in ipairs(parking.changes) do self:put(change.name, change.value) end
  parking.over:resolve(true)
  return self
end

-- ---- Records

--- Puts a record, or removes it if the value is nil.
---@param name string
---@param value any
function Instance:put(name, value)
  if not self.dirty_at then self.dirty_at = core.now() end
  if self.phase == "parked" then return table.insert(self.parking.changes, { name = name, value = value }) end
  core.once_record(self.pid, name, value)
end

---@return boolean
function Instance:is_alive()
  if self.phase == "parked" then return core.now() < self.parking.deadline end
  return core.once_instance(self.pid) == self
end

--- Asks the target of a message to drop its receipt, once the changes so far are committed.
---@param result phub.once.result
---@param id string
---@param batch? string[]  all ids, if this is the first of several
function Instance:release(result, id, batch)
  if result.holder then self.releases[#self.releases + 1] = { pid = result.holder, id = id, batch = batch } end
end

-- Takes the releases that this save covers. The result is never the live list: while a checkpoint waits, another courier
-- may add a release whose outcome only a later save commits. If that release left with this checkpoint and the node
-- crashed, the next instance would send the message again, and the target would have no receipt to stop it.
local function begin_save(self)
  local releases = EMPTY
  if self.releases[1] then releases, self.releases = self.releases, {} end
  while self.answered_keys[1] do self.open_keys[table.remove(self.answered_keys)] = nil end
  self.dirty_at = false
  return releases
end

-- A release that is lost is made up for by the target's reminder.
local function send_releases(releases)
  for i = 1, #releases do
    local release = releases[i]
    core.server_cast(release.pid, values.envelope { op = "release", id = release.id, batch = release.batch }, 0)
  end
end

--- Saves a state with the timers and the changed records. Only for the server, whose messages wait for the commit.
---@param packed? string  the result of pack_state; nil: the saved state stays
function Instance:save(packed)
  local releases = begin_save(self)
  core.once_save(packed)
  if releases ~= EMPTY then send_releases(releases) end
end

--- Saves the changed records. Only for the server.
function Instance:flush()
  local releases = begin_save(self)
  core.once_flush()
  send_releases(releases)
end

local function time_until(deadline) return math.max(deadline - core.now(), 0) end

--- Saves the changed records, and waits until they are committed and the fence has held.
---@param timeout? number  ms, which it may exceed by RETRY_MS
---@return boolean  false: the instance has ended, or the time is over
function Instance:checkpoint(timeout)
  local releases, deadline = begin_save(self), timeout and core.now() + timeout
  while self.phase == "parked" or not core.once_checkpoint(self.pid, deadline and time_until(deadline)) do
    if not self:is_alive() or deadline and core.now() >= deadline then return false end
    if self.parking then self.parking.over:await(RETRY_MS) else core.sleep(RETRY_MS) end
  end
  send_releases(releases)
  return true
end

--- Packs the state as a durable server saves it. Raises if that is impossible.
---@return string
---@return boolean  whether the state or a timer differs from what was saved last
function Instance:pack_state()
  local prepare, state = self.module.prepare_handover_state, self.state
  if prepare then state = prepare(state) end
  local packed, changed = core.once_pack_state(state)
  if not packed then error("a durable child cannot save its state: " .. changed.message, 0) end
  return packed, changed
end

-- ---- Background work

--- Has the server do its housekeeping within a second, or by that time.
---@param at? number
function Instance:schedule_tick(at)
  local now = core.now()
  if self.tick_timer and self.tick_at <= (at or now + TICK_MS) then return end
  at = math.min(at or now + TICK_MS, self.tick_at or math.huge)
  if self.tick_timer and not core.cancel_timer(self.tick_timer) then return end
  self.tick_at = at
  self.tick_timer = assert(core.send_after(math.max(at - now, 0), self.pid, values.envelope { op = "tick" }))
end

--- Calls fn(...). An error, such as a lack of memory, may leave records half changed, so it kills the instance.
---@param fn function
---@return any
function Instance:or_crash(fn, ...)
  local ok, result = pcall(fn, ...)
  if ok then return result end
  if self.parking then self.parking.deadline = 0 end
  core.once_crash(self.pid)
  error(result, 0)
end

local function spawn(fn, is_unheld) return assert((is_unheld and core.spawn_unheld or core.spawn)(fn)) end

--- The same in a process of its own.
---@param fn function
---@param is_unheld? boolean  the process begins before the saves so far are committed
---@return phub.pid
function Instance:spawn(fn, is_unheld)
  local function body() self:or_crash(fn) end
  local is_intercepted = core.once_is_intercepted()
  core.once_intercept(false) -- which the new process would inherit
  local pid = self:or_crash(spawn, body, is_unheld)
  core.once_intercept(is_intercepted)
  return pid
end

---@param level "error"|"warn"|"info"
---@param text string
function Instance:log(level, text) core.log(level, ("hub %s: child %s %s"):format(self.hub, self.id, text)) end

--- Makes a send that has waited for a save. Its failure is only logged.
---@param send function
function Instance:send_held(send)
  local ok, raised, err = pcall(send)
  if not ok or err then self:log("warn", "could not send a message after its commit: " .. tostring(err or raised)) end
end

return instances
