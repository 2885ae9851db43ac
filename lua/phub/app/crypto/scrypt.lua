-- Runs scrypt in threads, in the order of the calls, and leaves cores for other work.
--
-- Workers wait for the threads, not the callers. A thread cannot be interrupted, so callers that are killed at a timeout
-- would otherwise free their places early, and fill the pool.
local background = require "phub.internal.background"
local core = require "phub.core"
require "phub.future"

local scrypt = {}

local MAX_WORKERS = 2

---@class phub.crypto.job
---@field args? any[]  nil once the caller has gone
---@field caller phub.pid
---@field done phub.future.object

local jobs, first, last = {}, 1, 0 ---@type table<integer, phub.crypto.job>, integer, integer
local workers = 0
local awaited = {} ---@type table<phub.crypto.job, true>

local Job = {}
function Job:__close()
  self.args = nil
  awaited[self] = nil
end

-- A simulated node has no threads. A hash depends only on its arguments, so a seed still repeats.
local function hash(...)
  if core.is_simulated then return core.scrypt(...) end
  return core.offload("phub.core", "scrypt", ...)
end

local function work()
  while first <= last do
    local job = jobs[first]
    jobs[first], first = nil, first + 1
    if job.args then job.done:resolve { pcall(hash, table.unpack(job.args)) } end
  end
end

local function run_worker()
  repeat until pcall(work) -- only a lack of memory fails
  workers = workers - 1
end

--- Raises if the node lacks memory or threads.
---@param password string
---@param salt string
---@param cost phub.crypto.cost
---@param size integer  bytes of the result
---@return string
function scrypt.derive(password, salt, cost, size)
  core.check_wait()
  local job <close> = setmetatable({
    args = { password, salt, 1 << cost.ln, cost.r, cost.p, size }, done = core.future_new(), caller = core.self(),
  }, Job)
  awaited[job] = true
  jobs[last + 1], last = job, last + 1
  if workers < MAX_WORKERS then
    background(run_worker)
    workers = workers + 1
  end
  local ok, key, err = table.unpack((job.done:await(math.huge)))
  if not (ok and key) then error(err or key, 0) end
  return key
end

--- The processes that wait for a hash. A gateway refuses their routes while they wait for too long.
---@return phub.pid[]
function scrypt.callers()
  local pids = {}
  for job in next, awaited do pids[#pids + 1] = job.caller end
  return pids
end

return scrypt
