-- Finds in PostgreSQL. Each hub has a pool of workers with connections of their own, so finds delay no commit.
-- A *report* is a find that may read all actors of its type. Reports leave one worker to the other finds.
local connection = require "phub.hub.connection"
local core = require "phub.core"
local future = require "phub.future"
local in_use = require "phub.app.in_use"
local json = require "phub.json"
local query = require "phub.app.find.query"
local restored = require "phub.hub.restored"
local sql = require "phub.app.find.sql"
local task = require "phub.app.find.task"

local postgres = {}

local WORKERS = 4
local IDLE_MS = 60000 -- until the connection is closed
local LATE = "the database has not answered the query in time; does it lack an index?"

---@class phub.find.job
---@field run fun(database: phub.hub.connection, request: any, ms: number): any, phub.error?
---@field request phub.find.plan|string[]
---@field deadline number
---@field is_report boolean
---@field result phub.future.object

---@class phub.find.worker
---@field pid phub.pid
---@field job? phub.find.job

---@class phub.find.pool
---@field hub_id string
---@field workers table<integer, phub.find.worker>
---@field waiting phub.find.job[]  the oldest first

local pools = {} ---@type table<string, phub.find.pool>

--- True if the matches are adjacent in the index, and in the plan's order.
---@param plan phub.find.plan
---@param index string[]
local function is_served_by(plan, index)
  local is_fixed, fixed = {}, 0
  for _, condition in ipairs(plan.conditions) do
    if condition.equal ~= nil or condition.is_absent then
      is_fixed[condition.field] = true
      fixed = fixed + 1
    elseif condition.field ~= plan.order then
      return false
    end
  end
  for i = 1, fixed do
    if not is_fixed[index[i]] then return false end
  end
  return is_fixed[plan.order] or index[fixed + 1] == plan.order
end

---@param plan phub.find.plan
local function is_report(plan)
  if plan.is_count or plan.below_version then return true end
  for _, def in ipairs(in_use.list_actor_types()) do
    for _, index in ipairs(def.name == plan.type and def.index or {}) do
      if is_served_by(plan, index) then return false end
    end
  end
  return not is_served_by(plan, {}) -- the primary key
end

---@param database phub.hub.connection
---@param plan phub.find.plan
---@param ms number
---@return phub.find.result?, phub.error?
local function execute(database, plan, ms)
  local hub, place = core.find_database(database.hub_id)
  if not hub then return nil, core.error("not_alive", "the hub has ended") end
  local found, err = database:run(sql.find(hub, place, plan, ms), ms)
  if not found then return nil, err end
  for _, columns in ipairs(found) do
    if columns[1] == "" then return query.refuse_older(plan) end
  end
  if plan.is_count then return tonumber(found[1][2]) end
  local rows, pace = {}, task.pacer()
  for i, columns in ipairs(found) do
    local fields = assert(json.decode(columns[2], { max_size = #columns[2] }))
    rows[i] = { name = columns[1]:sub(#plan.type + 2), fields = setmetatable(fields, nil) }
    pace()
  end
  return rows
end

---@param database phub.hub.connection
---@param ids string[]
---@param ms number
---@return table<string, string>?, phub.error?
local function read_states(database, ids, ms)
  local hub, place = core.find_database(database.hub_id)
  if not hub then return nil, core.error("not_alive", "the hub has ended") end
  local found, err = database:run(sql.states(hub, place, ids, ms), ms)
  if err and err.code ~= "too_large" then return nil, err end
  local states = {}
  for _, columns in ipairs(found or {}) do states[columns[1]] = columns[2] end
  return states
end

--- Takes the oldest job that may run now.
---@param pool phub.find.pool
---@return phub.find.job?
local function take_job(pool)
  local reports = 0
  for _, worker in pairs(pool.workers) do
    if worker.job and worker.job.is_report then reports = reports + 1 end
  end
  for i, job in ipairs(pool.waiting) do
    local may_run = not job.is_report or reports < WORKERS - 1 or task.left(job.deadline) == 0
    if may_run then return table.remove(pool.waiting, i) end
  end
end

---@param job phub.find.job
local function abort(job) job.result:reject(core.error("busy", "the connection was closed")) end

--- Any message but `true` is the news that the hub has ended. The callers of aborted jobs try again.
---@param pool phub.find.pool
---@param number integer
local function serve(pool, number)
  local worker = pool.workers[number]
  local _ <close> = setmetatable({}, { __close = function()
    if pool.workers[number] == worker then pool.workers[number] = nil end
    if worker.job then abort(worker.job) end
    while pool.waiting[1] do abort(table.remove(pool.waiting)) end
  end })
  local database <close> = connection.new(pool.hub_id)
  for _, hub in ipairs(core.hubs()) do
    if hub.hub_id == pool.hub_id then core.monitor(hub.pid) end
  end
  while core.receive(IDLE_MS) == true do
    while worker.job do
      local ms = task.left(worker.job.deadline)
      if ms > 0 then task.complete(worker.job.result, worker.job.run, database, worker.job.request, ms) end
      worker.job = nil -- it no longer counts as a running report
      worker.job = take_job(pool)
    end
  end
end

--- Prefers the first workers, so that the others close their connections.
---@param pool phub.find.pool
local function dispatch(pool)
  for number = 1, WORKERS do
    local worker = pool.workers[number]
    local is_alive = worker and core.alive(worker.pid)
    if not (is_alive and worker.job) then
      local job = take_job(pool)
      if not job then return end
      if not is_alive then worker = { pid = core.spawn(function() serve(pool, number) end) } end
      pool.workers[number] = worker
      worker.job = job
      core.send(worker.pid, true)
    end
  end
end

---@param hub_id string
---@param job phub.find.job
---@return any, phub.error?
local function submit(hub_id, job)
  local pool = pools[hub_id] or { hub_id = hub_id, workers = {}, waiting = {} }
  pools[hub_id] = pool
  table.insert(pool.waiting, job)
  dispatch(pool)
  local result, err = job.result:await(task.left(job.deadline))
  if err and task.left(job.deadline) == 0 then return nil, core.error("timeout", LATE) end
  return result, err
end

---@param hub_id string
---@param plan phub.find.plan
---@param deadline number
---@return phub.find.result?, phub.error?
function postgres.find(hub_id, plan, deadline)
  return submit(hub_id,
    { run = execute, request = plan, deadline = deadline, is_report = is_report(plan), result = future.new() })
end

--- The packed states of most of these actors, by id, in one query. The others need an ordinary read.
---@param hub_id string
---@param ids string[]
---@param deadline number
---@return table<string, string>?, phub.error?
function postgres.states(hub_id, ids, deadline)
  return submit(hub_id,
    { run = read_states, request = ids, deadline = deadline, is_report = false, result = future.new() })
end

--- True if the hub has been restored from a backup.
---@param hub_id string
---@param deadline number
---@return boolean?, phub.error?
function postgres.is_restored(hub_id, deadline)
  local function run(database, _, ms) return restored.read(database, ms) end
  return submit(hub_id, { run = run, request = {}, deadline = deadline, is_report = false, result = future.new() })
end

return postgres
