-- Finds in PostgreSQL. One process for each hub runs them in turn on a second connection, so that they delay no commit.
local connection = require "phub.find.connection"
local core = require "phub.core"
local future = require "phub.future"
local json = require "phub.json"
local query = require "phub.find.query"
local sql = require "phub.find.sql"
local task = require "phub.find.task"

local postgres = {}

local IDLE_MS = 60000 -- until the connection is closed
local LATE = "the database has not answered the query in time; does it lack an index?"

---@class phub.find.worker
---@field pid phub.pid
---@field jobs table<any, { plan: phub.find.plan, deadline: number, result: phub.future.object }>  by ref

local workers = {} ---@type table<string, phub.find.worker>

---@param database phub.find.connection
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

--- Any message but a job's ref is the news that the hub has ended.
---@param hub_id string
---@param jobs table
local function serve(hub_id, jobs)
  local _ <close> = setmetatable({}, { __close = function()
    if workers[hub_id] and workers[hub_id].jobs == jobs then workers[hub_id] = nil end
    for _, job in pairs(jobs) do job.result:reject(core.error("busy", "the connection was closed")) end
  end })
  local database <close> = connection.new(hub_id)
  for _, hub in ipairs(core.hubs()) do
    if hub.hub_id == hub_id then core.monitor(hub.pid) end
  end
  while true do
    local ref = core.receive(IDLE_MS)
    local job = jobs[ref]
    if not job then return end
    local ms = task.left(job.deadline)
    if ms > 0 then task.complete(job.result, execute, database, job.plan, ms) end
    jobs[ref] = nil
  end
end

---@param hub_id string
---@param plan phub.find.plan
---@param deadline number
---@return phub.find.result?, phub.error?
function postgres.find(hub_id, plan, deadline)
  local worker, ref, result = workers[hub_id], core.new_ref(), future.new()
  if not worker or not core.alive(worker.pid) then
    local jobs = {}
    worker = { jobs = jobs, pid = core.spawn(function() serve(hub_id, jobs) end) }
    workers[hub_id] = worker
  end
  worker.jobs[ref] = { plan = plan, deadline = deadline, result = result }
  core.send(worker.pid, ref)
  local rows, err = result:await(task.left(deadline))
  if err and task.left(deadline) == 0 then return nil, core.error("timeout", LATE) end
  return rows, err
end

return postgres
