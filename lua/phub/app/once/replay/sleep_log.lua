-- The sleeps of a journal of version 4, and a run's position in them.
--
-- Sleeps are recorded beside the entries. Each belongs to a *gap* between two actions, which are the calls, steps,
-- starts and stops. A replay cannot add or drop an action, so the number of a gap holds across deploys. Within a gap,
-- sleeps have no identity that outlasts an edit, so a replay is matched by the sum of their lengths.
local core = require "phub.core"
local divergence = require "phub.app.once.replay.divergence"
local instances = require "phub.app.once.base.instance"

local sleep_log = {}

---@class phub.once.sleep
---@field gap integer  how many actions the run had made before
---@field ms integer
---@field due integer  wall time
---@field site? integer  see call_sites.lua. Absent if the record is only the rest of a sleep
---@field code? integer  of a long sleep, since 0.6.0: the digest of the code that has made it
---@field at? integer  the wall time at which the sleep has ended
---@field is_interrupted? true  by a cancel
---@field repeats? integer  further sleeps of this length that have followed at once, and have ended

---@class phub.once.sleep_log
---@field instance phub.once.instance
---@field list phub.once.sleep[]  the journal's own list, once the run has written to a journal
---@field number integer  of the record that the run has taken last
---@field repeats integer  how many repeats of that record it has taken
---@field gap integer
---@field excess integer  in this gap: the ms of the run's sleeps, minus those of the records that it has taken
---@field longest integer  of the run's sleeps in this gap
---@field time? integer  the wall time after the run's latest sleep
---@field is_time_read? boolean  by the callback
local Log = {}
Log.__index = Log

--- In the name of a record, between the letter of entries and the number.
sleep_log.PREFIX = "s"

local BRIEF_MS = divergence.BRIEF_MS
local MAX_DRIFT_MS = 1000 -- between the end of a repeat, and the time that its record implies

---@param instance phub.once.instance
---@param number integer
---@param record? phub.once.sleep
local function put(instance, number, record) instance:put(instances.ENTRY .. sleep_log.PREFIX .. number, record) end

--- Removes the journal's sleeps from this gap on, atomically with the next save.
---@param instance phub.once.instance
---@param gap integer
function sleep_log.truncate(instance, gap)
  local list = instance.journal.sleeps
  while list and list[1] and list[#list].gap >= gap do
    put(instance, #list, nil)
    list[#list] = nil
  end
end

--- The run's position, which has passed the sleeps of earlier gaps.
---@param instance phub.once.instance
---@param run phub.once.run
---@return phub.once.sleep_log
function sleep_log.of(instance, run)
  local log = run.sleep_log
  if not log then
    local list = instance.journal and instance.journal.sleeps or {}
    log = { instance = instance, list = list, number = 0, repeats = 0, gap = 0, excess = 0, longest = 0 }
    run.sleep_log = setmetatable(log, Log)
  end
  local gap = run.actions or 0
  if log.gap ~= gap then log:enter_gap(gap) end
  return log
end

---@param gap integer
function Log:enter_gap(gap)
  local list = self.list
  while list[self.number + 1] and list[self.number + 1].gap < gap do self.number = self.number + 1 end
  self.repeats = list[self.number] and list[self.number].repeats or 0
  self.gap = gap
  self.excess = 0
  self.longest = 0
end

-- ---- Reading

--- The next recorded sleep of this gap.
---@return phub.once.sleep?
function Log:peek()
  local record = self.list[self.number]
  if record and self.repeats < (record.repeats or 0) then return record end
  record = self.list[self.number + 1]
  return record and record.gap == self.gap and record or nil
end

--- That sleep and its number, if the same code has made it at the same place.
---@param site? integer
---@return phub.once.sleep?
---@return integer
function Log:peek_at(site)
  local record = self:peek()
  local number = record == self.list[self.number] and self.number or self.number + 1
  local is_same = site and record and record.site == site and self.excess == 0
  return is_same and record or nil, number
end

--- Takes the next recorded sleep.
---@return phub.once.sleep
function Log:advance()
  local record = assert(self:peek())
  if record == self.list[self.number] then
    self.repeats = self.repeats + 1
  else
    self.number = self.number + 1
    self.repeats = 0
  end
  self.excess = self.excess - record.ms
  return record
end

--- Takes the recorded sleeps that a sleep of the run covers, wholly or in part, and returns the last of them.
---@param ms integer
---@return phub.once.sleep?
function Log:take(ms)
  if ms == 0 then
    local ahead = not self:is_midway() and self:peek()
    if not ahead or ahead.ms > 0 then return nil end
    self.excess = math.max(self.excess, 0) -- as after `append`
    return self:advance()
  end
  local record = self.excess < 0 and self.list[self.number] or nil
  self.excess = self.excess + ms
  self.longest = math.max(self.longest, ms)
  while self.excess > 0 and self:peek() do
    if record and record.is_interrupted then break end
    record = self:advance()
  end
  return record
end

--- True if the run's sleeps end well before the record that it has taken last. Its next sleep may cover the rest.
---@return boolean
function Log:is_midway() return self.excess <= -BRIEF_MS end

--- True if an earlier attempt has slept beyond this place of the gap.
---@return boolean
function Log:has_more() return self:is_midway() or self:peek() ~= nil end

--- The run passes the end of a sleep.
---@param time integer
function Log:set_time(time)
  self.time = time
  self.is_time_read = false
end

-- ---- Writing

--- Records a change of a sleep, atomically with the next save.
---@param number integer
function Log:update(number)
  local instance = self.instance
  local is_attached = instance.journal and instance.journal.sleeps == self.list
  if is_attached then instance:or_crash(put, instance, number, self.list[number]) end
end

--- Makes a sleep that is not over end later.
---@param number integer
---@param ms integer
function Log:extend(number, ms)
  local record = self.list[number]
  record.ms = record.ms + ms
  record.due = record.due + ms
  self:update(number)
end

--- Adds the sleeps that the run has made before it had a journal.
function Log:attach()
  local journal = assert(self.instance.journal)
  if journal.sleeps == self.list then return end
  journal.sleeps = self.list
  for number = 1, #self.list do self:update(number) end
end

---@param record phub.once.sleep?
---@return boolean
local function is_brief_and_over(record)
  return record ~= nil and record.ms < BRIEF_MS and record.at ~= nil and not record.is_interrupted
end

--- Unchanged code may leave a loop that polls after fewer rounds. Passes the rest of them, if a long sleep of this
--- site has followed.
---@param site? integer
function Log:pass_rounds_before(site)
  local ahead, number = self:peek(), self.number + 1
  if not (site and ahead) or ahead.site == site or self.excess ~= 0 then return end
  while is_brief_and_over(self.list[number]) and self.list[number].gap == self.gap do number = number + 1 end
  local record = self.list[number]
  if not record or record.site ~= site or record.gap ~= self.gap then return end
  self.number = number - 1
  self.repeats = self.list[self.number].repeats or 0
end

--- Or after more rounds. True if a brief sleep of this site is no part of the long sleep that is recorded next.
---@param site? integer
---@return boolean
function Log:is_extra_round(site)
  local ahead = self.excess == 0 and self:peek()
  if not (ahead and ahead.site) or ahead.site == site then return false end
  return ahead.code == self.instance.host.code_digest()
end

-- A loop of brief sleeps needs few records, unless it reads the time.
function Log:merge_last()
  local number = #self.list
  local first, last = self.list[number - 1], self.list[number]
  if self.is_time_read or not (is_brief_and_over(first) and is_brief_and_over(last)) then return end
  if first.gap ~= self.gap or first.ms ~= last.ms then return end
  local repeats = (first.repeats or 0) + 1
  local drift = last.at - (first.at + repeats * first.ms)
  if drift < 0 or drift >= MAX_DRIFT_MS then return end
  first.repeats = repeats
  self:update(number - 1)
  self.list[number] = nil -- the next sleep overwrites the record
end

--- Records the run's excess as a new sleep, and takes it.
---@param wait integer  ms until it is due
---@param site? integer
---@return phub.once.sleep
function Log:append(wait, site)
  assert(self.number == #self.list, "a run adds a sleep in front of a recorded one")
  self:merge_last()
  local record = { gap = self.gap, ms = math.max(self.excess, 0), due = core.wall() + wait, site = site }
  if record.ms >= BRIEF_MS then record.code = self.instance.host.code_digest() end
  self.number = #self.list + 1
  self.repeats = 0
  self.excess = 0
  self.list[self.number] = record
  self:update(self.number)
  return record
end

--- The ms until a sleep is due. A clock that was set back does not make it longer than it is.
---@param record phub.once.sleep
---@return integer
function sleep_log.time_left(record) return math.max(math.min(record.ms, record.due - core.wall()), 0) end

return sleep_log
