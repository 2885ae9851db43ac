-- Functions that run in a process of their own for a future: future.async, and the base of node.async.
--
-- A job is one such function, and its worker is the process that runs it. The job belongs to the process that has
-- started it, its owner. It ends once, in `remove`: the function returns, the worker or the owner ends, or the job is
-- cancelled. lua/src/process/async.c reports the ends of processes, so the owner gets no message and no exit signal.
local core = require "phub.core"
local errors = require "phub.internal.error"
local program = require "phub.internal.program"
local unread = require "phub.internal.unread"

local async = {}

---@class phub.async.job
---@field future phub.future.object  whose field `job` is set while the job runs
---@field fn fun(...): any, any
---@field name string  of the public function
---@field source? string  with `line`: where the program has started it
---@field line? integer
---@field heritage? table  see `set_inheritance`
---@field worker phub.pid
---@field owner phub.async.owner
---@field position integer  in its owner's list
---@field waiters integer  that wait for it now
---@field is_observed boolean  somebody has waited for its outcome
---@field is_awaited_by_owner boolean
local Job = {}

-- A process that waits for a job holds it in a <close> variable.
function Job:__close() self.waiters = self.waiters - 1 end

---@class phub.async.owner
---@field [integer] phub.async.job
---@field pid phub.pid
---@field scope? phub.async.scope
---@field is_keeper? true

---@class phub.async.scope  such as a request. Its jobs outlive an owner that has never awaited them
---@field add fun(self: phub.async.scope, job: phub.async.job)
---@field remove fun(self: phub.async.scope, job: phub.async.job)
---@field find_keeper fun(self: phub.async.scope): phub.pid?  the process that owns such jobs from then on
---@field ending string  why a keeper ends, for the log

--- The jobs of these processes belong to a scope, and so do the jobs of those jobs.
---@type table<phub.pid, phub.async.scope>
async.scopes = {}

local EXITED = "the function's process has ended"
local UNAWAITED = "%s was killed because %s, and nobody had awaited it: await it, or use process.spawn or actor.task"

local scopes = async.scopes
local of_worker = {} ---@type table<phub.pid, phub.async.job>
local owners = {} ---@type table<phub.pid, phub.async.owner>
local find_heritage = function(_) return nil end ---@type fun(caller: phub.pid): table?
local enter_heritage ---@type fun(heritage: table): any

--- Lets a higher layer pass its context on to each function.
---@param find fun(caller: phub.pid): table?  runs in the caller
---@param enter fun(heritage: table): any  runs in the worker. Its result is closed at the end
function async.set_inheritance(find, enter)
  find_heritage = find
  enter_heritage = enter
end

---@param job phub.async.job
---@return string?
local function place_of(job) return job.source and ("%s:%d"):format(job.source, job.line) end

-- ---- Owners

---@param job phub.async.job
---@param pid phub.pid
---@param scope? phub.async.scope
local function attach(job, pid, scope)
  local owner = owners[pid]
  if not owner then
    owner = { pid = pid, scope = scope }
    owners[pid] = owner
  end
  local position = #owner + 1
  owner[position] = job
  job.owner = owner
  job.position = position
end

---@param job phub.async.job
local function detach(job)
  local owner = job.owner
  local count, position = #owner, job.position
  local last = owner[count]
  owner[position] = last
  last.position = position
  owner[count] = nil
end

-- ---- Ends

---@param job phub.async.job
local function remove(job)
  detach(job)
  of_worker[job.worker] = nil
  job.future.job = nil
  local scope = job.owner.scope
  if not scope then return end
  scopes[job.worker] = nil
  scope:remove(job)
end

---@param job phub.async.job
---@param err any
---@param owner phub.pid
local function fail(job, err, owner)
  if job.future.state then return end -- the program has completed it
  local place = place_of(job)
  unread.reject(job.future, err, place and place .. ": " .. job.name or job.name, owner)
end

---@return phub.error
local function owner_ended()
  return errors.new("exit", "the process that has asked for this future has ended", { reason = "killed" })
end

local release

--- Kills a job that has not finished. Its own jobs end at once too, so that none of them runs again.
---@param job phub.async.job
---@param err phub.error  for its future
---@param cause string  for the log
function async.abort(job, err, cause)
  remove(job)
  core.async_kill(job.worker)
  release(job.worker)
  if not job.is_observed then program.advise(place_of(job), UNAWAITED, job.name, cause) end
  job.future:reject(err)
end

---@param job phub.async.job
---@return boolean  false if the job cannot outlive its owner
local function hand_over(job)
  local scope = job.owner.scope
  local keeper = scope and not job.is_awaited_by_owner and scope:find_keeper()
  if not (keeper and core.async_tie(job.worker, keeper)) then return false end
  detach(job)
  attach(job, keeper, scope)
  job.owner.is_keeper = true
  return true
end

--- Ends the jobs of a process that has ended or was killed, or hands them over.
---@param pid phub.pid
function release(pid)
  local owner = owners[pid]
  if not owner then return end
  owners[pid] = nil
  local cause = owner.is_keeper and owner.scope.ending or "its caller has ended"
  while owner[1] do
    local job = owner[#owner]
    if not hand_over(job) then async.abort(job, owner_ended(), cause) end
  end
end

--- Takes a process out of its scope. Its jobs end or are handed over, as if the process had ended.
---@param pid phub.pid
function async.end_scope(pid)
  scopes[pid] = nil
  release(pid)
end

--- Kills the function, and the functions that it has started.
---@param job phub.async.job
---@return boolean  false if the future was completed already
function async.cancel(job)
  remove(job)
  core.async_kill(job.worker)
  local inner = owners[job.worker]
  while inner and inner[1] do async.cancel(inner[#inner]) end
  return job.future:reject(errors.new("cancelled", "the future was cancelled"))
end

core.async_on_exit(function(pid, reason)
  local job = of_worker[pid]
  if job then
    remove(job)
    fail(job, errors.new("exit", EXITED, { reason = reason }), job.owner.pid)
  end
  release(pid)
end)

--- True for the error of a function that has exited or was killed, as opposed to that of a call.
---@param err phub.error
---@return boolean
function async.is_exit(err) return err.code == "exit" and err.message == EXITED and not err.forwarded end

--- The error of a future or of an offloaded function counts as if its caller had raised what it carries.
---@param raised any
---@param traceback string
---@return any
---@return string
function async.unwrap(raised, traceback)
  if not errors.is(raised) or raised.forwarded then return raised, traceback end
  local reason = raised.reason
  if raised.code == "rejected" then return reason, traceback end
  if raised.code ~= "raised" or type(reason) ~= "table" then return raised, traceback end
  return async.unwrap(reason[2], type(reason[3]) == "string" and "\n" .. reason[3] or traceback)
end

-- ---- Starts

---@param err any
---@return phub.error
local function raised(err)
  local is_portable = err ~= nil and core.once_pack(err, "error")
  local reason = { "error", is_portable and err or core.text(err), core.traceback(2) }
  return errors.new("raised", "the function has raised an error", { reason = reason })
end

-- A worker's first turn comes after `async.start` has returned, since phub's own code is not preempted.
-- Its end is reported only if it has not returned, or has started jobs itself.
local function work(...)
  local job = of_worker[core.self()]
  if not job then return end
  local _ <close> = job.heritage and enter_heritage(job.heritage)
  local ok, value, err = xpcall(job.fn, raised, ...)
  if of_worker[job.worker] ~= job then return end -- it has cancelled itself
  remove(job)
  if not ok then return fail(job, value, job.owner.pid) end
  if value == nil and err ~= nil then return fail(job, err, job.owner.pid) end
  job.future:resolve(value)
end

--- Returns the future of fn(...), which runs in a new process with copies of the arguments.
---@param name string  of the public function, for the log
---@param fn fun(...): any, any
---@param ... any
---@return phub.future.object
function async.start(name, fn, ...)
  local future, caller = core.future_new(), core.self()
  local source, line = core.async_caller()
  local job = setmetatable({
    future = future, fn = fn, name = name, source = source, line = line, heritage = find_heritage(caller),
    worker = false, owner = false, position = 0, waiters = 0, is_observed = false, is_awaited_by_owner = false,
  }, Job)
  local worker, err = core.spawn(work, ...)
  if not worker then
    fail(job, err, caller)
  elseif core.async_tie(worker, caller) then
    job.worker = worker
    attach(job, caller, scopes[caller])
    of_worker[worker] = job
    future.job = job
    local scope = owners[caller].scope
    if scope then
      scopes[worker] = scope
      scope:add(job)
    end
  else -- in a <close> variable of a process that has ended
    program.advise(place_of(job), UNAWAITED, name, "its caller has ended")
    future:reject(owner_ended())
  end
  return future
end

-- ---- Waits

---@param job phub.async.job
local function note_awaited(job)
  job.is_observed = true
  if job.owner.pid == core.self() then job.is_awaited_by_owner = true end
end

-- A list of jobs for which the calling process waits, until it is closed.
local Wait = {}
function Wait:__close()
  for i = 1, #self do self[i].waiters = self[i].waiters - 1 end
end

--- As core.park, for the future of a job.
---@param waiters table
---@param timeout? number
---@param job phub.async.job
---@return boolean
---@return phub.ref
function async.park(waiters, timeout, job)
  note_awaited(job)
  job.waiters = job.waiters + 1
  local _ <close> = job
  return core.park_for(waiters, timeout, job.worker)
end

--- The calling process has awaited these futures, of any kind, and has not had to wait.
---@param futures phub.future.object[]
function async.note_awaited(futures)
  for i = 1, #futures do
    local job = futures[i].job
    if job then note_awaited(job) end
  end
end

--- As core.park, for futures of any kind.
---@param waiters table
---@param timeout? number
---@param futures phub.future.object[]
---@param is_any boolean  one result ends the wait
function async.park_for_list(waiters, timeout, futures, is_any)
  local wait <close> = setmetatable({}, Wait)
  local workers, has_others = {}, false
  for i = 1, #futures do
    local job = futures[i].job
    if job then
      note_awaited(job)
      wait[#wait + 1] = job
      job.waiters = job.waiters + 1
      workers[#workers + 1] = job.worker
    elseif not rawget(futures[i], "state") then
      has_others = true
    end
  end
  local depends_on_workers = workers[1] and not (is_any and has_others)
  if depends_on_workers then core.park_for(waiters, timeout, workers, is_any) else core.park(waiters, timeout) end
end

--- A callback waits for the job's outcome.
---@param job phub.async.job
function async.observe(job)
  job.is_observed = true
  job.waiters = job.waiters + 1
end

-- ---- Lookups

---@param worker phub.pid
---@return phub.async.job?
function async.job_of(worker) return of_worker[worker] end

--- All running jobs, by worker. The table must not be changed.
---@return table<phub.pid, phub.async.job>
function async.jobs() return of_worker end

--- True if every wait for the job has ended, or if only a job of which that is true waits for it.
---@param job phub.async.job
---@return boolean
function async.is_given_up(job)
  local outer = job.waiters == 1 and job.is_awaited_by_owner and of_worker[job.owner.pid]
  if outer then return async.is_given_up(outer) end
  return job.waiters == 0 and job.is_observed
end

--- The running jobs of a process. The list must not be changed.
---@param pid phub.pid
---@return phub.async.job[]
function async.jobs_of(pid) return owners[pid] or {} end

--- Such as "future.async at app.lua:12".
---@param job phub.async.job
---@return string
function async.describe(job) return job.source and ("%s at %s"):format(job.name, place_of(job)) or job.name end

return async
