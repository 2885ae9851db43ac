-- Workers, spread over the cluster, that take jobs from Redis.
--
--   lua5.4 examples/workers/redis_worker.lua one 6379                     the first node; 6379 is the port of Redis
--   lua5.4 examples/workers/redis_worker.lua two 6379 one@127.0.0.1       a second node
--   redis-cli lpush jobs 3 4 5                                    three jobs: the workers square numbers
--   redis-cli hgetall results
--
-- Redis keeps each claimed job in a list that belongs to its worker. Each worker has one instance in the cluster, so
-- after a failure its new instance can safely redo the jobs in that list, and no other worker takes them.
package.path = package.path .. ";/usr/share/lua/5.3/?.lua" -- where Debian installs redis.lua (lua-redis)

local phub = require "phub"
local redis = require "redis"
local process, socket = phub.process, phub.socket
local name, port, other = arg[1], arg[2], arg[3]

local WORKERS = 6

local worker = {}
package.loaded["worker"] = worker

local function work(begun)
  local client = redis.connect { socket = assert(socket.connect("127.0.0.1", port)) } -- only this process waits
  while true do
    local job = client:lindex(begun, 0) or client:brpoplpush("jobs", begun, 0)
    process.sleep(10) -- stands for the real work
    client:hset("results", job, job * job)
    client:lrem(begun, 1, job)
  end
end

function worker.start(id) return process.spawn_link(function() work("begun by " .. id) end) end

phub.run(function()
  assert(phub.node.start { name = name .. "@127.0.0.1", join = { other } })
  local specs = {}
  for i = 1, WORKERS do
    local id = "worker " .. i
    specs[i] = { id = id, start = { "worker", "start", { id } } }
  end
  assert(phub.start_link { hub_id = "workers", child_specs = specs })
  print "ready"
  io.stdout:flush()
  process.receive()
end)
