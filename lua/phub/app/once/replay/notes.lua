-- What layers above exactly_once may know of the running callback: its server, and a time and a seed that a replay gets
-- as well.
--
-- The time and the seed are notes on records that the journal has anyway: on the message, or on the latest call or step.
-- So they cost no commit and are no effect, and a replay may read them more or less often than the first attempt did.
-- With the rule recorded_times, each call, step and sleep has its time, also if the callback has not read it.
local core = require "phub.core"
local draws = require "phub.app.once.replay.draws"
local entries = require "phub.app.once.replay.entries"
local instances = require "phub.app.once.base.instance"
local journal = require "phub.app.once.replay.journal"
local passive = require "phub.app.once.base.passive"
local values = require "phub.app.once.base.values"

local notes = {}

local function current()
  local self = core.once_is_intercepted() and core.once_instance(core.self())
  if self and self.exactly_once then return self, self.run end
end

--- The state of the exactly_once server whose callback is running in this process, and whether a step is running.
---@return any state  nil outside such a callback
---@return boolean? is_in_step
function notes.server()
  local self, run = current()
  if run then return self.state, run.phase == "stepping" end
end

--- The run, if a replay would repeat the calling code: that of a callback outside its steps.
---@return phub.once.run?
function notes.replayed_run()
  if not core.once_is_intercepted() then return nil end
  local _, run = current()
  if run and run.phase ~= "stepping" then return run end
end

--- True if a call from here gets an entry in a journal. Raises in a read, which must not call.
---@return boolean
function notes.is_journalled()
  local _, run = current()
  if run and run.phase ~= "stepping" then return true end
  passive.check_may_act()
  return false
end

--- Whether the callback has had an effect or will send a cast, and whether it has set a timer.
---@return boolean has_effect
---@return boolean has_timer
function notes.effects()
  local self, run = current()
  local has_timer = false
  for _, result in ipairs(run.timers) do has_timer = has_timer or result == true end
  return journal.has_effect(self) or run.casts[1] ~= nil, has_timer
end

--- True until the callback's first effect. The answer depends only on the entries that this run has made, so a replay
--- gets the same answer at the same place.
---@return boolean
function notes.may_refuse()
  local _, run = current()
  local has_cast = {}
  for _, entry in ipairs(run.entries) do
    local target = entry.child and not entry.refusal and values.address(entry.hub, entry.child)
    if entry.kind ~= "cast" and entries.is_effect(entry) then return false end
    if entry.kind == "call" and has_cast[target] then return false end -- the call has sent the cast
    if entry.kind == "cast" and target then has_cast[target] = true end
  end
  return true
end

local last_wait = entries.last_wait

-- The note on entry `number`, or on the message. A record that is not in the journal yet takes its notes along.
local function write(self, run, number, key, value)
  local record = run.entries[number] or run.message
  record.notes = record.notes or {}
  record.notes[key] = value
  if self.journal and not number then
    self:or_crash(self.put, self, instances.JOURNAL, self.journal.head)
  elseif self.journal and self.journal.entries[number] == record then
    journal.update(self, run, number)
  end
  return value
end

local function read(run, number, key)
  local record = run.entries[number] or run.message
  return record.notes and record.notes[key]
end

local function recall(self, run, number, key, make)
  return read(run, number, key) or write(self, run, number, key, make())
end

--- A note on the run's message, which the first request for it makes.
---@param self phub.once.instance
---@param run phub.once.run
---@param key string
---@param make fun(self: phub.once.instance, run: phub.once.run): any
---@return any
function notes.of_message(self, run, key, make)
  return read(run, nil, key) or write(self, run, nil, key, make(self, run))
end

--- A note on the run's latest call or step, or on its message.
---@param run phub.once.run
---@param key string
---@return any
function notes.get(run, key) return read(run, last_wait(run), key) end

--- Sets such a note, atomically with the next save.
---@param self phub.once.instance
---@param run phub.once.run
---@param key string
---@param value any
function notes.set(self, run, key, value) write(self, run, last_wait(run), key, value) end

--- Sets such a note, which is saved before anything else leaves the callback. Frequent changes cost only one write.
---@param self phub.once.instance
---@param run phub.once.run
---@param key string
---@param value any
function notes.set_lazily(self, run, key, value)
  local number = last_wait(run)
  local record = run.entries[number] or run.message
  record.notes = record.notes or {}
  record.notes[key] = value
  if not self.journal then return end
  run.unwritten_notes = run.unwritten_notes or {}
  run.unwritten_notes[number or 0] = true
end

-- The time at which the run has passed its latest call, step or sleep, or else at which it began.
local function recorded_time(self, run)
  local wait, log = run.entries[last_wait(run)], run.sleep_log
  if log then log.is_time_read = true end
  local time = math.max(run.time or 0, wait and wait.at or 0, log and log.time or 0)
  return time > 0 and time or recall(self, run, nil, 0, core.wall)
end

--- The wall time in ms. It advances only with the callback's calls, steps and sleeps, and never goes back.
---@return integer
function notes.time()
  local self, run = current()
  if run:is_in_on_line() then return run.time end
  local sleeps = run.sleeps or 0
  if run.rules.recorded_times then
    run.time = recorded_time(self, run)
  elseif run.timed_at ~= run.waits + sleeps then
    run.time = math.max(run.time or 0, recall(self, run, last_wait(run), sleeps, core.wall))
    run.timed_at = run.waits + sleeps
  end
  return run.time
end

--- 64 random bits for the callback.
---@return integer
function notes.seed()
  local self, run = current()
  return recall(self, run, nil, "seed", core.once_random)
end

--- math.random with valid arguments. The hook of that function has to make this call as a tail call.
---@param files table<string, phub.source>  the source files that the digest of the code covers
---@param draw fun(source: { generator: integer }, m?: integer, n?: integer): number
---@param m? integer
---@param n? integer
---@return number
function notes.draw(files, draw, m, n)
  local self, run = current()
  run.generator = run.generator or notes.seed()
  return draws.make(self, run, files, draw, m, n)
end

return notes
