-- Writes and orders in plain PostgreSQL with two standbys, of which one has to confirm each commit.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"
local eventually = require "spec.support.eventually"
local measure = require "spec.bench.measure"

local SCHEMA = [[
  create table accounts (id int primary key, count int not null);
  create sequence calls;
  create table keys (key uuid primary key, number bigint default nextval('calls'), reply int);
  create table orders (id bigint primary key default nextval('calls'), stock int, wallet int);
  insert into accounts select generate_series(1, 200), 0;
  alter system set synchronous_standby_names = 'any 1 (*)';
  select pg_reload_conf();]]
-- Scripts for pgbench. Each run takes one number of the sequence.
local WORK = {
  -- A key that was used before fails the statement, and with it the update.
  write = [[
\set wallet :client_id + 101
with added as (update accounts set count = count + 1 where id = :wallet returning count)
  insert into keys (key, reply) select gen_random_uuid(), count from added returning reply;
]],
  order = [[
\set stock :client_id + 1
\set wallet :client_id + 101
begin;
insert into orders (stock, wallet) values (:stock, :wallet);
update accounts set count = count + 1 where id = :stock;
update accounts set count = count + 1 where id = :wallet;
commit;
]],
}
local LIMIT_MS = 120000

---@class bench.postgres
---@field servers table[]  the primary first
---@field meter bench.meter
---@field callers integer
local Postgres = {}
Postgres.__index = Postgres

function Postgres:__close()
  for _, server in ipairs(self.servers) do server:stop() end
end

local function pgbench(server, work, options)
  local script = folders.new() .. "/work.sql"
  folders.write(script, WORK[work])
  local args = { server.database, "-n", "-M", "prepared", "-f", script, table.unpack(options) }
  return os_process.start(server.bin .. "pgbench", { args = args, env = { LC_ALL = "C" } })
end

--- The seconds that a transaction of a single caller takes.
---@param work "write"|"order"
---@param transactions integer
function Postgres:latency(work, transactions)
  local client = pgbench(self.servers[1], work, { "-t", tostring(transactions) })
  assert(client:wait(LIMIT_MS).code == 0, client.errors)
  return tonumber(client.out:match "latency average = (%S+) ms") / 1000
end

local function processes_of(all)
  local pids = {}
  for _, server in ipairs(all) do
    local pid = server.process.pid
    for child in folders.read(("/proc/%d/task/%d/children"):format(pid, pid)):gmatch "%d+" do
      pids[#pids + 1] = math.tointeger(child)
    end
  end
  return pids
end

--- What `Meter:cost` returns for the servers, and the callers' CPU time as `client_cpu`. Measured in the middle of a
--- run, so that the start of the connections does not count.
---@param work "write"|"order"
---@param transactions integer  at least so many are measured
function Postgres:cost(work, transactions)
  local primary = self.servers[1]
  local connection = assert(require "luasql.postgres".postgres():connect(primary.database))
  local function await(query, is_reached)
    return eventually(function()
      local cursor = assert(connection:execute(query))
      local number = tonumber((cursor:fetch()))
      cursor:close()
      return is_reached(number) and number
    end, LIMIT_MS)
  end
  local function await_calls(least) return await("select last_value from calls", function(n) return n >= least end) end
  local client = pgbench(primary, work, { "-c", tostring(self.callers), "-T", "600" })
  await_calls(await_calls(0) + 10 * self.callers)
  local client_cpu
  local cost = self.meter:cost(processes_of(self.servers), function()
    local first, cpu = await_calls(0), measure.cpu_of(client.pid)
    local count = await_calls(first + transactions) - first
    client_cpu = (measure.cpu_of(client.pid) - cpu) / count
    return count
  end)
  client:kill()
  await("select count(*) from pg_stat_activity where application_name = 'pgbench'", function(n) return n == 0 end)
  connection:close()
  cost.client_cpu = client_cpu
  return cost
end

---@param meter bench.meter
---@param callers integer
---@return bench.postgres
return function(meter, callers)
  local primary = servers.postgres { within = meter.within, logins = "host replication all samenet trust",
    settings = { fsync = "on", autovacuum = "off", max_connections = tostring(callers + 10) } }
  local all = { primary, primary:standby(), primary:standby() }
  primary:sql(SCHEMA)
  return setmetatable({ servers = all, meter = meter, callers = callers }, Postgres)
end
