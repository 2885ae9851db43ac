-- Decides when the watched readers of one actor run, so that no reader and no user holds up the others.
--
-- Turns belong to the users who wait for a result, and so have been admitted. A user's turn runs that user's oldest job,
-- and a shared job runs in the first turn of any of its users. A job's last run decides its lane:
--
--   quick   one lane for all jobs that are known to be cheap
--   trial   a lane for each reader, for new and costlier jobs. Here too, a run is killed after 50 ms
--   slow    a lane for each reader, for the jobs that need longer. The turns of different users overlap
local core = require "phub.core"

local PAUSE_MS = 50          -- between the beginnings of two batches
local RETRY_MS, LAST_RETRY_MS = 250, 2000
local CPU_FACTOR = 4         -- all lanes together take at most that part of the time
local SLOW_AT_ONCE = 4       -- of one reader. More runs would share a CPU until all of them have timed out
local STEP_MS = 250          -- of a pause, after which the share is computed again
local QUESTION_BYTES = 49152 -- of a batch
local JOB_BYTES = 48         -- beyond its target and its caller

---@alias phub.gateway.lane_class "quick"|"trial"|"slow"

---@alias phub.gateway.lane_places table<string|false, number>  by user; the lowest has the next turn

---@class phub.gateway.reader_lane
---@field class phub.gateway.lane_class
---@field group string  the quick lane, all trial lanes, or one slow lane
---@field jobs table<phub.gateway.reader_job, integer>  the number of each
---@field places table<string, phub.gateway.lane_places>  by reader
---@field round integer  grows with each choice of a batch
---@field busy table<phub.gateway.reader_job|string|false, true>  the jobs and users of slow batches, until the pause ends
---@field free integer  how many more batches may begin
---@field is_woken? boolean  a process is about to choose a batch
---@field retry_ms number

--- Must remove the jobs that have run. Returns their CPU time, or nil if the lane should back off.
---@alias phub.gateway.run_batch fun(jobs: phub.gateway.reader_job[], is_slow: boolean): number?

---@class phub.gateway.lanes
---@field private by_name table<string, phub.gateway.reader_lane>
---@field private groups table<string, integer>  how many batches of each run or pause
---@field private run phub.gateway.run_batch
local Lanes = {}
Lanes.__index = Lanes

---@param run phub.gateway.run_batch
---@return phub.gateway.lanes
function Lanes.new(run) return setmetatable({ by_name = {}, groups = {}, run = run }, Lanes) end

--- The groups in use have equal shares, and so have the batches of a group.
---@private
---@param lane phub.gateway.reader_lane
---@return number
function Lanes:share_of(lane)
  local in_use = 0
  for _, count in next, self.groups do in_use = in_use + math.min(count, 1) end
  return 1 / (CPU_FACTOR * in_use * self.groups[lane.group])
end

---@private
---@param lane phub.gateway.reader_lane
---@param began number
---@param cpu_ms number
function Lanes:pause(lane, began, cpu_ms)
  core.sleep(math.max(began + PAUSE_MS - core.now(), 0))
  local debt = cpu_ms - (core.now() - began) * self:share_of(lane)
  while debt > 0 do
    local share = self:share_of(lane)
    local ms = math.min(math.ceil(debt / share), STEP_MS)
    core.sleep(ms)
    debt = debt - ms * share
  end
end

---@param jobs phub.gateway.reader_job[]
---@param ranks table<phub.gateway.reader_job, number>
local function sort_by(jobs, ranks)
  table.sort(jobs, function(a, b)
    if ranks[a] ~= ranks[b] then return ranks[a] < ranks[b] end
    return a.number < b.number
  end)
end

--- Gives each job, the oldest first, the earliest turn of its users, and makes that user its caller.
---@param lane phub.gateway.reader_lane
---@return phub.gateway.reader_job[]  that may run now, in the order of those turns
local function assign_turns(lane)
  local jobs, ready, turns, taken, former = {}, {}, {}, {}, lane.places
  for job in next, lane.jobs do
    if not lane.busy[job] then table.insert(jobs, job) end
  end
  sort_by(jobs, lane.jobs)
  lane.round = lane.round + 1
  lane.places = {}
  for _, job in ipairs(jobs) do
    local reader, earliest = job.target.query.message[1], math.huge
    local known, places, counts = former[reader] or {}, lane.places[reader] or {}, taken[reader] or {}
    lane.places[reader] = places
    taken[reader] = counts
    for watch in next, job.waiting do
      local user = watch.caller
      places[user] = known[user] or lane.round
      local turn = places[user] + (counts[user] or 0) * (lane.round + 1)
      if turn < earliest and not lane.busy[user] then
        earliest = turn
        job.caller = user
      end
    end
    if earliest < math.huge then
      counts[job.caller] = (counts[job.caller] or 0) + 1
      turns[job] = earliest
      table.insert(ready, job)
    end
  end
  sort_by(ready, turns)
  return ready
end

--- The user goes behind all others, also those who are new in the next round.
---@param lane phub.gateway.reader_lane
---@param job phub.gateway.reader_job
local function use_turn(lane, job) lane.places[job.target.query.message[1]][job.caller] = lane.round + 1.5 end

--- Takes the readers in turn.
---@param lane phub.gateway.reader_lane
---@return phub.gateway.reader_job[]
local function next_batch(lane)
  local jobs, counts, ranks = assign_turns(lane), {}, {}
  if lane.class == "slow" or not jobs[1] then return { jobs[1] } end
  for _, job in ipairs(jobs) do
    local reader = job.target.query.message[1]
    counts[reader] = (counts[reader] or 0) + 1
    ranks[job] = counts[reader]
  end
  if ranks[jobs[#jobs]] < #jobs then sort_by(jobs, ranks) end
  local bytes = 0
  for i, job in ipairs(jobs) do
    bytes = bytes + #job.target.query.path + #(job.caller or "") + JOB_BYTES
    if bytes > QUESTION_BYTES then return table.move(jobs, 1, i - 1, 1, {}) end
  end
  return jobs
end

--- Runs a batch, calls `on_end`, and pauses.
---@private
---@param lane phub.gateway.reader_lane
---@param jobs phub.gateway.reader_job[]
---@param on_end fun()
function Lanes:run_batch(lane, jobs, on_end)
  local began = core.now()
  self.groups[lane.group] = (self.groups[lane.group] or 0) + 1
  local ok, cpu_ms = xpcall(self.run, debug.traceback, jobs, lane.class == "slow")
  if not ok then core.log("error", "gateway: a batch of readers has failed: " .. core.text(cpu_ms)) end
  on_end()
  if ok and cpu_ms then
    lane.retry_ms = RETRY_MS
    self:pause(lane, began, cpu_ms)
  else
    core.sleep(lane.retry_ms)
    lane.retry_ms = math.min(2 * lane.retry_ms, LAST_RETRY_MS)
  end
  self.groups[lane.group] = self.groups[lane.group] - 1
end

local added = 0

--- The whole lane pauses after the batch.
---@private
---@param lane phub.gateway.reader_lane
---@param jobs phub.gateway.reader_job[]
function Lanes:run_short(lane, jobs)
  local newest = added
  self:run_batch(lane, jobs, function()
    for _, job in ipairs(jobs) do
      local still_waits = job.lane == lane and job.number <= newest
      if not still_waits then use_turn(lane, job) end
    end
  end)
  lane.free = lane.free + 1
end

--- Only the job and its user pause after the run.
---@private
---@param lane phub.gateway.reader_lane
---@param job phub.gateway.reader_job
function Lanes:run_slow(lane, job)
  local user = job.caller
  use_turn(lane, job)
  lane.busy[job] = true
  rawset(lane.busy, user, true) -- the type checker takes the key `false` for nil
  self:wake(lane)
  self:run_batch(lane, { job }, function()
    lane.free = lane.free + 1
    self:wake(lane)
  end)
  lane.busy[job] = nil
  rawset(lane.busy, user, nil)
end

--- Begins a batch soon, if one may begin.
---@private
---@param lane phub.gateway.reader_lane
function Lanes:wake(lane)
  if lane.is_woken or lane.free == 0 then return end
  assert(core.spawn(function()
    lane.is_woken = false
    local jobs = next_batch(lane)
    if not jobs[1] then return end
    lane.free = lane.free - 1
    if lane.class == "slow" then self:run_slow(lane, jobs[1]) else self:run_short(lane, jobs) end
    self:wake(lane)
  end))
  lane.is_woken = true
end

---@private
---@param job phub.gateway.reader_job
---@return phub.gateway.reader_lane
function Lanes:lane_of(job)
  local class = job.class
  local name = class == "quick" and class or class .. " " .. job.target.query.message[1]
  self.by_name[name] = self.by_name[name] or {
    class = class, group = class == "slow" and name or class, free = class == "slow" and SLOW_AT_ONCE or 1,
    jobs = {}, places = {}, busy = {}, round = 0, retry_ms = RETRY_MS,
  }
  return self.by_name[name]
end

---@param job phub.gateway.reader_job  for which a further watch waits
function Lanes:add(job)
  local lane = job.lane
  if not lane then
    lane = self:lane_of(job)
    added = added + 1
    lane.jobs[job] = added
    job.number = added
    job.lane = lane
  end
  self:wake(lane)
end

---@param job phub.gateway.reader_job
function Lanes.remove(job)
  if job.lane then job.lane.jobs[job] = nil end
  job.lane = nil
end

--- One run of this reader is no longer quick, so its other jobs are in doubt too.
---@param reader string
function Lanes:demote(reader)
  for job in next, self.by_name.quick.jobs do
    if job.target.query.message[1] == reader then
      Lanes.remove(job)
      job.class = "trial"
      self:add(job)
    end
  end
end

return Lanes
