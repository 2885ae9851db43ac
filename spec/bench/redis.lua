-- The alternative to durable children: Redis with one replica, and WAIT after each write.
--
-- Each caller increments a counter in a hash of its own, which also has a field of 1 KB. HINCRBY and WAIT are sent in
-- one write, so an acknowledged increment costs one round trip. The client does little more than count reply lines.
local uv = require "luv"
local measure = require "spec.bench.measure"
local servers = require "spec.support.servers"

local redis = {}

local WAIT = "WAIT 1 60000\r\n"
local CREATE, INCREMENT = "HSET child%d name " .. ("x"):rep(1024) .. "\r\n", "HINCRBY child%d n 1\r\n"

---@class bench.redis
---@field primary spec.server
---@field replica spec.server
---@field connections table[]  to the primary, one for each caller
local Pair = {}
Pair.__index = Pair

local function connect(port)
  local tcp, result = uv.new_tcp(), nil
  tcp:connect("127.0.0.1", port, function(err) result = err or true end)
  while not result do uv.run "once" end
  assert(result == true, result)
  tcp:nodelay(true)
  return tcp
end

-- Sends the commands and a WAIT again and again, at least once, until `deadline`. Then calls done(writes, error).
local function repeat_commands(tcp, commands, deadline, done)
  local request, received, writes = table.concat(commands) .. WAIT, "", 0
  local function finish(err)
    tcp:read_stop()
    done(writes, err)
  end
  tcp:read_start(function(err, data)
    if not data then return finish(err or "Redis closed the connection") end
    received = received .. data
    if received:find("-", 1, true) then return finish("Redis replied " .. received) end
    if select(2, received:gsub("\n", "\n")) <= #commands then return end
    if received:sub(-5) ~= "\n:1\r\n" then return finish "the replica has not acknowledged a write" end
    received, writes = "", writes + #commands
    if measure.now() >= deadline then return finish() end
    tcp:write(request)
  end)
  tcp:write(request)
end

-- The callers are divided among so many connections. Returns the number of acknowledged writes.
local function write(pair, command, callers, connections, seconds)
  local deadline, open, total, failure = measure.now() + seconds, connections, 0, nil
  for i = 1, connections do
    local commands = {}
    for caller = i, callers, connections do commands[#commands + 1] = command:format(caller) end
    repeat_commands(pair.connections[i], commands, deadline, function(writes, err)
      open, total, failure = open - 1, total + writes, failure or err
    end)
  end
  while open > 0 do uv.run "once" end
  assert(not failure, failure)
  return total
end

--- Increments per second that the replica has acknowledged. Callers that share a connection form a pipeline with one WAIT.
---@param callers integer
---@param connections integer
---@param seconds number
---@return number
function Pair:rate(callers, connections, seconds)
  local elapsed, writes = measure.timed(write, self, INCREMENT, callers, connections, seconds)
  return writes / elapsed
end

function Pair:__close()
  for _, tcp in ipairs(self.connections) do tcp:close() end
  self.replica:stop()
  self.primary:stop()
end

--- Starts both servers, each in a temporary folder and without persistence, and creates the hashes.
---@param callers integer
---@return bench.redis
function redis.start(callers)
  local primary = servers.redis { "--repl-diskless-sync-delay", "0" }
  local replica = servers.redis { "--replicaof", "127.0.0.1", tostring(primary.port) }
  local pair = setmetatable({ primary = primary, replica = replica, connections = {} }, Pair)
  for i = 1, callers do pair.connections[i] = connect(primary.port) end
  write(pair, CREATE, callers, 1, 0)
  return pair
end

return redis
