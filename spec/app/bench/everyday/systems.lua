-- The two compared systems, each with its callers: three nodes of `phub serve` with either storage, and PostgreSQL with
-- prepared statements. Each database has a synchronous standby.
local gateway = require "spec.app.support.gateway"
local json = require "phub.json"
local judge_http = require "spec.app.bench.judge_http"
local measure = require "spec.bench.measure"
local new_callers = require "spec.app.bench.callers"
local plain = require "spec.app.bench.steady.plain_postgres"
local servers = require "spec.support.servers"
local workloads = require "spec.app.bench.everyday.workloads"

local systems = {}

local APP, CALLERS = "spec/app/bench/work/everyday.lua", 48

---@class bench.everyday.system
---@field callers bench.callers
---@field pending bench.operation[]  by caller
---@field memory table  see bench.workload
---@field pids fun(): integer[]
---@field stop fun()
---@field analyze? fun()  after data has been loaded
local System = {}
System.__index = System

function System:__close()
  local _ <close> = self.callers
  self.stop()
end

local function cpu_of(self)
  local seconds = 0
  for _, pid in ipairs(self.pids()) do
    local exists, cpu = pcall(measure.cpu_of, pid) -- the backend of a psql may just be ending
    if exists then seconds = seconds + cpu end
  end
  return seconds
end

--- Performs the operations make(1) to make(count), and checks their replies.
---@param make fun(number: integer): bench.operation
---@return number  the CPU seconds of all servers for one operation
function System:perform(count, make)
  local before = cpu_of(self)
  self.callers:run_each(count, function(number, caller)
    self.pending[caller] = make(number)
    return self.pending[caller], caller
  end)
  return (cpu_of(self) - before) / count
end

-- Makes a protocol check each reply, whose JSON `text_of` finds in the response.
local function connect(self, nodes, protocol, text_of)
  local judge = protocol.judge
  function protocol.judge(response, caller)
    local verdict, operation = judge(response), self.pending[caller]
    if verdict == "again" then return "failed" end -- these writes have no keys
    if verdict ~= "done" or not (operation and operation.check) then return verdict end
    local ok, err = pcall(operation.check, (json.decode(text_of(response))))
    if ok then return "done" end
    return "failed", ("%s: %s"):format(operation.path, err)
  end
  self.callers = new_callers(nodes, CALLERS, protocol)
  return self
end

local REQUEST = "%s %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: %s\r\nContent-Length: %d\r\n\r\n%s"

local function body_of(response) return response:sub(select(2, response:find("\r\n\r\n", 1, true)) + 1) end

-- Returns the primary and its standby.
local function start_database()
  local primary = servers.postgres { logins = "host replication all samenet trust",
    settings = { fsync = "on", autovacuum = "off" } }
  local standby = primary:standby()
  primary:sql "alter system set synchronous_standby_names = '*'; select pg_reload_conf();"
  return { primary, standby }
end

-- A system that consists of these nodes and database servers.
local function new_system(nodes, database)
  local self = setmetatable({ pending = {}, memory = {} }, System)
  function self.pids()
    local pids = {}
    for i, node in ipairs(nodes) do pids[i] = node.process.pid end
    for _, server in ipairs(database) do
      for _, pid in ipairs(server:pids()) do table.insert(pids, pid) end
    end
    return pids
  end
  function self.stop()
    for _, node in ipairs(nodes) do node.process:kill() end
    for _, server in ipairs(database) do server:stop() end
    if #nodes > 0 then gateway.finish() end
  end
  return self
end

---@param storage "directories"|"postgres"
---@return bench.everyday.system
function systems.phub(storage)
  local database = storage == "postgres" and start_database() or {}
  local url = database[1] and database[1].url
  local nodes = gateway.cluster(APP, { "--timeout", "60000", "--heartbeat-timeout", "20000" }, url)
  local users = {}
  for caller = 1, CALLERS do users[caller] = gateway.as("user" .. caller).Authorization end
  local function encode(_, operation, caller)
    local authorization = operation.is_user and users[caller] or "Bearer " .. gateway.SECRET
    local body = operation.body or ""
    return REQUEST:format(operation.body and "POST" or "GET", operation.path, authorization, #body, body)
  end
  local protocol = { greetings = {}, encode = encode, judge = judge_http }
  return connect(new_system(nodes, database), nodes, protocol, body_of)
end

---@return bench.everyday.system
function systems.postgres()
  local database = start_database()
  local primary = database[1]
  primary:sql(workloads.SCHEMA)
  local self = new_system({}, database)
  function self.analyze() primary:sql "vacuum analyze records, posts, messages" end
  local function encode(_, operation) return plain.execute(operation.statement, table.unpack(operation.parameters)) end
  return connect(self, { primary }, plain.protocol_of(workloads.STATEMENTS, encode), plain.value_of)
end

return systems
