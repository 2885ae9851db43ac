-- The two compared systems, each with its callers: three nodes of `phub serve` with directories, and PostgreSQL with a
-- synchronous standby and prepared statements.
local gateway = require "spec.support.gateway"
local json = require "phub.json"
local judge_http = require "spec.bench.judge_http"
local measure = require "spec.bench.measure"
local new_callers = require "spec.bench.callers"
local plain = require "spec.bench.steady.plain_postgres"
local servers = require "spec.support.servers"
local workloads = require "spec.bench.everyday.workloads"

local systems = {}

local APP, CALLERS = "spec/bench/work/everyday.lua", 48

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

local function new_system(pids, stop)
  return setmetatable({ pending = {}, memory = {}, pids = pids, stop = stop }, System)
end

local REQUEST = "%s %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: %s\r\nContent-Length: %d\r\n\r\n%s"

local function body_of(response) return response:sub(select(2, response:find("\r\n\r\n", 1, true)) + 1) end

---@return bench.everyday.system
function systems.phub()
  local nodes = gateway.cluster(APP, { "--timeout", "60000", "--heartbeat-timeout", "20000" })
  local pids, users = {}, {}
  for i, node in ipairs(nodes) do pids[i] = node.process.pid end
  for caller = 1, CALLERS do users[caller] = gateway.as("user" .. caller).Authorization end
  local function encode(_, operation, caller)
    local authorization = operation.is_user and users[caller] or "Bearer " .. gateway.SECRET
    local body = operation.body or ""
    return REQUEST:format(operation.body and "POST" or "GET", operation.path, authorization, #body, body)
  end
  local protocol = { greetings = {}, encode = encode, judge = judge_http }
  return connect(new_system(function() return pids end, gateway.finish), nodes, protocol, body_of)
end

---@return bench.everyday.system
function systems.postgres()
  local primary = servers.postgres { logins = "host replication all samenet trust",
    settings = { fsync = "on", autovacuum = "off" } }
  local standby = primary:standby()
  primary:sql(workloads.SCHEMA .. "alter system set synchronous_standby_names = '*'; select pg_reload_conf();")
  local function pids()
    local all, others = primary:pids(), standby:pids()
    return table.move(others, 1, #others, #all + 1, all)
  end
  local self = new_system(pids, function()
    primary:stop()
    standby:stop()
  end)
  function self.analyze() primary:sql "vacuum analyze records, posts, messages" end
  local function encode(_, operation) return plain.execute(operation.statement, table.unpack(operation.parameters)) end
  return connect(self, { primary }, plain.protocol_of(workloads.STATEMENTS, encode), plain.value_of)
end

return systems
