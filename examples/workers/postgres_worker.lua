-- Workers, spread over the cluster, that take jobs from a PostgreSQL table.
--
--   psql work -c "create table jobs (id serial, task int, worker int, result int)"           create the table
--   lua5.4 examples/workers/postgres_worker.lua one "host=127.0.0.1 dbname=work"                     the first node
--   lua5.4 examples/workers/postgres_worker.lua two "host=127.0.0.1 dbname=work" one@127.0.0.1       a second node
--   psql work -c "insert into jobs (task) values (3), (4), (5)"                              the workers square numbers
--   psql work -c "select task, result from jobs"
--
-- The table records which worker has claimed each job. Each worker has one instance in the cluster, so after a failure
-- its new instance can safely redo the claimed job, and no other worker takes it.
package.path = arg[0]:match "^(.-)[^/]*$" .. "?.lua;" .. package.path

local phub = require "phub"
local process = phub.process
local name, database, other = arg[1], arg[2], arg[3]

local WORKERS = 6

local worker = {}
package.loaded["worker"] = worker

-- The functions of jobs.lua run in worker threads, so only this process waits for the database.
local function ask(what, ...)
  local answer, err = process.offload("jobs", what, database, ...)
  if err then error(err) end -- the hub restarts this worker
  return answer
end

local function work(id)
  while true do
    local job = ask("take", id)
    if job then
      process.sleep(10) -- stands for the real work
      ask("finish", job.id, job.task * job.task)
    else
      process.sleep(200)
    end
  end
end

function worker.start(id) return process.spawn_link(function() work(id) end) end

phub.run(function()
  assert(phub.node.start { name = name .. "@127.0.0.1", join = { other } })
  local specs = {}
  for i = 1, WORKERS do specs[i] = { id = "worker " .. i, start = { "worker", "start", { i } } } end
  assert(phub.start_link { hub_id = "workers", child_specs = specs })
  print "ready"
  io.stdout:flush()
  process.receive()
end)
