-- Access to the jobs table for postgres_worker.lua. These functions run in worker threads, with one connection each.
local luasql = require "luasql.postgres" -- Debian: lua-sql-postgres

local jobs = {}
local connections = {}

local function execute(database, query, ...)
  connections[database] = connections[database] or assert(luasql.postgres():connect(database))
  local result, err = connections[database]:execute(query:format(...))
  if result then return result end
  connections[database] = nil -- reconnect on the next call
  error(err, 0)
end

--- Returns the worker's unfinished job, or else claims the next free one. Returns nil if there is none.
function jobs.take(database, worker)
  local cursor = execute(database, [[
    update jobs set worker = %d where id = (
      select id from jobs where result is null and (worker = %d or worker is null)
      order by worker, id limit 1 for update skip locked)
    returning id, task]], worker, worker)
  local job = cursor:fetch({}, "a")
  cursor:close()
  return job
end

function jobs.finish(database, id, result)
  execute(database, "update jobs set result = %d where id = %d", result, id)
  return true
end

return jobs
