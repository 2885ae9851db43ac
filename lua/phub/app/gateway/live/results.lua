-- Gets the results of one actor's watched readers, and shares them (doc/dev/live_design.md).
--
-- A watch that asks gets either a result of its own revision, or one of a batch that began after its request.
--
-- Nodes may differ in their code and settings, so a revision alone does not decide a result. All results are outdated
-- when a node that has made one leaves, or no longer runs the actor.
local core = require "phub.core"
local failure = require "phub.app.gateway.base.failure"
local Lanes = require "phub.app.gateway.live.lanes"
local messages = require "phub.app.actor.base.messages"
local once = require "phub.app.once"
local plans = require "phub.app.gateway.base.plans"
local read_batches = require "phub.app.actor.read_batches"
local snapshots = require "phub.app.gateway.live.snapshots"
local view = require "phub.app.gateway.live.view"

local QUICK_MS, QUICK_BYTES = 5, 65536
local MISSING_MS, POLL_MS = 10000, 500
local SHARED = true -- stands for the caller of a run that serves all

---@param message string
---@return string
local function failed_member(message) return assert(snapshots.member_of(failure.new(500, "view_failed", message))) end

local FAILED = failed_member "the reader has failed; the server's log has the reason"
local MISSING = failed_member "the reader has had no result for 10 s, and is tried again"

---@class phub.gateway.query  a reader with its arguments
---@field path string  as the client has written it
---@field quoted_path string  as JSON
---@field message phub.actor.message

---@class phub.gateway.reader_target  what the watches of one path share
---@field query phub.gateway.query
---@field callers table<string|false, integer>  how many watches each has; false: backends
---@field jobs table<string|boolean, phub.gateway.reader_job>  by caller, or SHARED
---@field is_personal? boolean  its last run has asked for the caller

---@class phub.gateway.reader_job
---@field target phub.gateway.reader_target
---@field caller string|false  in whose turn it runs
---@field class phub.gateway.lane_class
---@field waiting table<phub.gateway.reader_watch, integer>  the value of `batches` when each has asked
---@field result? phub.gateway.snapshot  if it may serve later watches
---@field lane? phub.gateway.reader_lane
---@field number? integer  for the lane

---@class phub.gateway.results
---@field private def phub.actor.definition
---@field private name string
---@field private latest? phub.gateway.snapshot  of the feed
---@field private targets table<string, phub.gateway.reader_target>  by path
---@field private counts table<string|false, integer>  of the targets, by caller
---@field private watches table<phub.gateway.reader_watch, phub.gateway.reader_job|false>  for what each waits
---@field private asked_at table<phub.gateway.reader_watch, number>  until a watch has a result or is told of the delay
---@field private lanes phub.gateway.lanes
---@field private batches integer  that have begun
---@field private makers table<string, true>  the nodes that have run the actor and made the current results
---@field private departed_after integer  the value of `batches` when a node last left
---@field private problem? string  the latest reason for a missing result
---@field private reporter? phub.pid
local Results = {}
Results.__index = Results

---@param def phub.actor.definition
---@param name string
---@return phub.gateway.results
function Results.new(def, name)
  local self = setmetatable({
    def = def, name = name, targets = {}, counts = {}, watches = {}, asked_at = {}, batches = 0, makers = {},
    departed_after = 0,
  }, Results)
  self.lanes = Lanes.new(function(jobs, is_slow) return self:run(jobs, is_slow) end)
  return self
end

-- ---- waiting -------------------------------------------------------------------------------------

---@private
function Results:report_missing()
  while next(self.asked_at) do
    core.sleep(POLL_MS)
    local latest_overdue, reader = core.now() - MISSING_MS, nil
    for watch, asked_at in next, self.asked_at do
      if asked_at <= latest_overdue then
        self.asked_at[watch] = nil
        reader = watch.query.message[1]
        watch:send(snapshots.of_member(MISSING))
      end
    end
    if reader then
      core.log("warn", ("gateway: a watch of %s:%s has had no result for 10 s: %s"):format(self.def.name, reader,
        self.problem or "the readers are too slow"))
    end
  end
  self.reporter = nil
end

---@param watch phub.gateway.reader_watch  gets no result for its requests so far
function Results:cancel(watch)
  local job = self.watches[watch]
  if not job then return end
  self.watches[watch] = false
  self.asked_at[watch] = nil
  job.waiting[watch] = nil
  if not next(job.waiting) then Lanes.remove(job) end
end

--- Returns a known result of the watch's revision, or else makes the watch wait for a job.
---@private
---@param watch phub.gateway.reader_watch
---@return phub.gateway.snapshot?
function Results:assign(watch)
  local target = self.targets[watch.query.path]
  local key = SHARED ---@type string|boolean
  if target.is_personal then key = watch.caller end
  local job = target.jobs[key]
  if not job then
    job = { target = target, caller = watch.caller, class = "trial", waiting = {} }
    rawset(target.jobs, key, job) -- the type checker takes the key `false` for nil
  end
  local known = job.result
  if known and known.member and known.revision == watch.revision then return known end
  job.waiting[watch] = self.batches
  self.watches[watch] = job
  self.lanes:add(job)
end

---@param watch phub.gateway.reader_watch  that `allow` admits to its `revision`
function Results:request(watch)
  if self.watches[watch] then return end
  local known = self:assign(watch)
  if known then return watch:send(known) end
  self.asked_at[watch] = core.now()
  self.reporter = self.reporter or core.spawn(function() self:report_missing() end)
end

-- ---- running -------------------------------------------------------------------------------------

---@private
---@param reader string
---@param outcome phub.once.outcome
---@return string
function Results:member_of(reader, outcome)
  local reply, err = once.result(outcome)
  if reply and reply.reason ~= nil then err = messages.refusal(self.def, reader, reply) end
  if err and err.code ~= "refused" then return FAILED end
  local value = err and failure.of_call(err).error or assert(reply)[1]
  local mark_objects = not err and assert(plans.get(self.def, reader)).mark_objects
  if mark_objects then value = mark_objects(value) end
  local text, problem = core.json_encode_public(value)
  if text then return (err and '"error":' or '"view":') .. text end
  core.log("error", ("gateway: the result of %s:%s is not JSON: %s"):format(self.def.name, reader, core.text(problem)))
  return FAILED
end

---@param run phub.actor.batch_run
---@return phub.gateway.lane_class
local function class_after(run)
  if not run.outcome or run.ms > read_batches.MS then return "slow" end
  local is_cheap = run.ms <= QUICK_MS and #(run.outcome.reply or "") <= QUICK_BYTES
  return is_cheap and "quick" or "trial"
end

--- Passes a run's result to the watches that it serves. The job's other watches wait for another run.
---@private
---@param job phub.gateway.reader_job
---@param caller string|false  of the run
---@param run phub.actor.batch_run
---@param basis phub.gateway.snapshot  the state that it has seen
---@param batch integer
function Results:settle(job, caller, run, basis, batch)
  local target, waiting, result = job.target, job.waiting, nil
  Lanes.remove(job)
  job.waiting = {}
  job.class = class_after(run)
  if run.outcome or run.is_personal then target.is_personal = run.is_personal end
  if run.outcome then
    local reader = target.query.message[1]
    if run.find then view.warn_of_find(("the reader %s:%s"):format(self.def.name, reader), run.find.place) end
    result = snapshots.of_member(self:member_of(reader, run.outcome))
    result.revision = basis.revision
    local keeper = target.jobs[not run.is_personal and SHARED or caller]
    local follows_revision = not run.has_read_clock and not run.find
    local is_reusable = follows_revision and result.member ~= FAILED
    if keeper then keeper.result = is_reusable and result or nil end
  end
  for watch, asked in next, waiting do
    local is_served = result and asked < batch and (not run.is_personal or watch.caller == caller)
    local got = is_served and result or self:assign(watch)
    if got then
      self.watches[watch] = false
      self.asked_at[watch] = nil
      watch:receive(got, basis)
    end
  end
end

--- The state of a batch, for `allow`.
---@private
---@param answer phub.actor.batch_answer
---@return phub.gateway.snapshot?, phub.error?
function Results:basis_of(answer)
  local basis = { state = false, serial = 0, revision = answer.revision, events = {} }
  if not self.def.allow_takes_state then return basis end
  local latest, err = assert(self.latest), nil
  if latest.revision == answer.revision and latest.state ~= nil then
    basis.state = latest.state
  else
    basis.state, err = view.decode(self.def, self.name, answer.packed or false)
  end
  return not err and basis or nil, err
end

---@package
---@type fun(self: phub.gateway.results, jobs: phub.gateway.reader_job[], is_slow: boolean): number?
function Results:run(jobs, is_slow)
  self.batches = self.batches + 1
  local batch, reads, is_quick = self.batches, {}, jobs[1].lane.class == "quick"
  for i, job in ipairs(jobs) do reads[i] = { message = job.target.query.message, caller = job.caller } end
  local basis
  local answer, err = read_batches.run(self.def, self.name, self.latest.packed, reads, is_slow)
  if answer then basis, err = self:basis_of(answer) end
  self.problem = err and err.message
  if not (answer and basis) then return nil end
  local may_be_outdated = answer.node and self.departed_after >= batch
  if may_be_outdated then return answer.cpu_ms end -- the jobs stay in their lane
  if answer.node then self.makers[answer.node] = true end
  local began, is_lacking = core.now(), false
  for i, run in ipairs(answer.runs) do
    self:settle(jobs[i], reads[i].caller, run, basis, batch)
    is_lacking = is_lacking or run.is_unknown == true
  end
  local last = #answer.runs
  if is_quick and jobs[last].class ~= "quick" then self.lanes:demote(reads[last].message[1]) end
  if is_lacking then self.problem = "the code of the actor's node has no such reader" end
  if is_lacking and is_slow then return nil end
  return answer.cpu_ms + core.now() - began
end

-- ---- for the feed --------------------------------------------------------------------------------

---@private
---@param revision? string  whose results stay
function Results:discard(revision)
  for _, target in next, self.targets do
    for _, job in next, target.jobs do
      if job.result and job.result.revision ~= revision then job.result = nil end
    end
  end
end

---@private
function Results:rerun_all()
  self.makers = {}
  self:discard()
  for watch in next, self.watches do watch:outdate() end
end

--- True if the actor runs on another node than one that has made results.
---@private
---@return boolean
function Results:has_moved()
  local node = next(self.makers) and read_batches.node_of(self.def, self.name)
  if not node then return false end
  for maker in next, self.makers do
    if maker ~= node then return true end
  end
  return false
end

--- An actor announces its state when it starts, so this also follows each move.
---@param snapshot phub.gateway.snapshot  before any watch gets it
function Results:note_state(snapshot)
  if self:has_moved() then self:rerun_all() end
  if self.latest and self.latest.revision ~= snapshot.revision then self:discard(snapshot.revision) end
  self.latest = snapshot
end

---@param node string  that has gone
function Results:note_node_down(node)
  self.departed_after = self.batches
  if self.makers[node] then self:rerun_all() end
end

-- ---- watches -------------------------------------------------------------------------------------

---@param counts table<any, integer>
---@param key any
---@param change integer
---@return integer
local function add(counts, key, change)
  local count = (counts[key] or 0) + change
  counts[key] = count > 0 and count or nil
  return count
end

---@param sub string
---@return integer
function Results:count_targets(sub) return self.counts[sub] or 0 end

---@param sub string
---@param path string
---@return boolean
function Results:has_target(sub, path) return self.targets[path] ~= nil and self.targets[path].callers[sub] ~= nil end

---@return boolean
function Results:is_empty() return next(self.targets) == nil end

---@param watch phub.gateway.reader_watch
function Results:add(watch)
  local path = watch.query.path
  local target = self.targets[path] or { query = watch.query, callers = {}, jobs = {} }
  self.targets[path] = target
  self.watches[watch] = false
  if add(target.callers, watch.caller, 1) == 1 then add(self.counts, watch.caller, 1) end
end

---@param watch phub.gateway.reader_watch
function Results:remove(watch)
  local target = self.targets[watch.query.path]
  self:cancel(watch)
  self.watches[watch] = nil
  if add(target.callers, watch.caller, -1) > 0 then return end
  add(self.counts, watch.caller, -1)
  target.jobs[watch.caller] = nil
  if next(target.callers) == nil then self.targets[watch.query.path] = nil end
end

return Results
