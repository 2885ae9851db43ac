-- One of the compared systems with its callers: phub with either storage, or plain PostgreSQL.
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"
local new_callers = require "spec.app.bench.callers"
local plain = require "spec.app.bench.steady.plain_postgres"

local APP, CALLERS = "spec/app/bench/work/served.lua", 100
local MOST_ATTEMPTS = 60
local TICKS_PER_SECOND = 100 -- in /proc

---@class bench.system
---@field nodes table[]  of spec.app.support.gateway
---@field servers spec.postgres[]  the primary first
---@field folders string[]  with the data of each node or server
---@field callers bench.callers
---@field work "write"|"order"|"sparse"  "sparse": writes to random accounts, most of which sleep
---@field accounts integer
---@field lifetime integer
---@field request fun(wallet: string, stock: string): ...
---@field balances table<string, integer>  what the requests so far have added
---@field late integer  requests that have outlasted their keys, and so may have run twice
---@field check_balances fun()
---@field expirer? table
---@field has_expired_keys fun(): boolean
local System = {}
System.__index = System

local open_systems = 0

function System:__close()
  for _, part in ipairs { self.callers, self.expirer } do local _ <close> = part end
  for _, node in ipairs(self.nodes) do node.process:kill() end
  for _, server in ipairs(self.servers) do server:stop() end
  open_systems = open_systems - 1
  if open_systems == 0 then gateway.finish() end
end

-- ---- Load

local function credit(self, name) self.balances[name] = (self.balances[name] or 0) + 1 end

local function request_for(self, number)
  local wallet, stock = "wallet" .. number, "stock" .. number
  credit(self, wallet)
  if self.work == "order" then credit(self, stock) end
  return self.request(wallet, stock)
end

local function count_late(self, latencies)
  for _, seconds in ipairs(latencies) do
    if seconds > self.lifetime then self.late = self.late + 1 end
  end
  return latencies
end

--- Returns the seconds of each call.
function System:run_for(seconds)
  return count_late(self, self.callers:run_for(seconds, function(caller)
    return request_for(self, self.work == "sparse" and math.random(self.accounts) or caller)
  end))
end

-- ---- Usage

-- Empty if the process has just ended.
local function read_proc(pid, name)
  local file <close> = io.open(("/proc/%d/%s"):format(pid, name))
  return file and file:read "a" or ""
end

-- Seconds, with those of the process's ended children, such as autovacuum workers.
local function cpu_with_children(pid)
  local ticks = 0
  local times = read_proc(pid, "stat"):match(".*%)" .. (" %S+"):rep(11) .. " (%d+ %d+ %d+ %d+)") or ""
  for number in times:gmatch "%d+" do ticks = ticks + tonumber(number) end
  return ticks / TICKS_PER_SECOND
end

local function processes_of(self)
  local pids = {}
  for _, node in ipairs(self.nodes) do table.insert(pids, node.process.pid) end
  for _, server in ipairs(self.servers) do
    for _, pid in ipairs(server:pids()) do table.insert(pids, pid) end
  end
  return pids
end

local function memory_of(pid) return 1024 * tonumber(read_proc(pid, "smaps_rollup"):match "\nPss: *(%d+)" or 0) end

--- The CPU seconds so far, the bytes of memory and the bytes on disk, of all nodes and servers. Also the memory of the
--- nodes alone.
function System:usage()
  local usage = { cpu = 0, memory = 0, node_memory = 0 }
  local pids = processes_of(self)
  for _, pid in ipairs(pids) do usage.cpu = usage.cpu + cpu_with_children(pid) end
  for _, pid in ipairs(pids) do usage.memory = usage.memory + memory_of(pid) end
  for _, node in ipairs(self.nodes) do usage.node_memory = usage.node_memory + memory_of(node.process.pid) end
  local _, sizes = os_process.sh(("du -sbc '%s'"):format(table.concat(self.folders, "' '")))
  usage.disk = tonumber(sizes:match "(%d+)%s+%S+%s*$")
  return usage
end

-- ---- Starting

-- One of two standbys confirms each commit. Autovacuum keeps pace with the shortened lifetime.
local function start_servers(self, meter, lifetime)
  local naptime = math.min(lifetime, 60)
  local primary = servers.postgres { within = meter.within, logins = "host replication all samenet trust",
    settings = { fsync = "on", autovacuum_naptime = tostring(naptime), max_connections = tostring(CALLERS + 10) } }
  self.servers = { primary, primary:standby(), primary:standby() }
  for i, server in ipairs(self.servers) do self.folders[i] = server.folder end
  primary:sql "alter system set synchronous_standby_names = 'any 1 (*)'; select pg_reload_conf();"
  return primary
end

local function order_of(wallet, stock) return ("%016x"):format(math.random(0)), stock, wallet end

local function start_plain(self, primary, work, lifetime)
  primary:sql(plain.SCHEMA:format(CALLERS, self.accounts))
  self.expirer = primary:repeat_until_closed(plain.EXPIRE:format(lifetime), "postgres")
  self.callers = new_callers({ primary }, CALLERS, plain.protocol(work == "order" and "order" or "write"))
  self.request = work == "order" and order_of or function(wallet) return wallet end
  function self.check_balances()
    local stored = {}
    for name, count in primary:sql "select id, count from accounts":gmatch "(%w+)|(%d+)" do stored[name] = count end
    for name, count in pairs(self.balances) do assert(tonumber(stored[name]) == count, "wrong balance: " .. name) end
  end
  primary:sql "insert into keys (key) values ('first')"
  function self.has_expired_keys() return primary:sql "select count(*) from keys where key = 'first'" == "0" end
end

-- Stores a key at an actor like those of the load. Another request with that key is refused until the key has expired.
local function store_first_key(self, lifetime)
  local path, body = self.request("probe1", "shelf1")
  local headers = { ["Idempotency-Key"] = "first", ["Phub-Key-Lifetime"] = lifetime }
  local function post(text)
    local status
    for _ = 1, MOST_ATTEMPTS do
      status = self.nodes[1]:post(path, text, headers)
      if status ~= 503 and status ~= 504 then break end
    end
    return status
  end
  assert(post(body) == 200, "the first key was not stored")
  function self.has_expired_keys() return post((body:gsub("1", "2"))) == 200 end
end

local function directory_of(node) return read_proc(node.process.pid, "cmdline"):match "%-%-storage\0([^\0]+)" end

-- A key lasts at least as long as its call's timeout.
local function start_phub(self, meter, url, work, lifetime)
  local ms = tostring(math.min(lifetime, 60) * 1000)
  local headers = ("Phub-Key-Lifetime: %d\r\n"):format(lifetime)
  self.nodes = gateway.cluster(APP, { "--timeout", ms, "--heartbeat-timeout", "20000" }, url, meter.within)
  for i, node in ipairs(url and {} or self.nodes) do self.folders[i] = directory_of(node) end
  self.callers = new_callers(self.nodes, CALLERS)
  local prefix = work == "sparse" and "/sleeper/" or "/account/"
  function self.request(wallet, stock)
    if work ~= "order" then return prefix .. wallet .. "/add", '{"amount": 1}', headers end
    return ("/order/%s/place"):format((order_of())), ('{"stock": "%s", "wallet": "%s"}'):format(stock, wallet), headers
  end
  function self.check_balances()
    local names = {}
    for name in pairs(self.balances) do table.insert(names, name) end
    self.callers:run_each(#names, function(number)
      local least = self.balances[names[number]]
      return prefix .. names[number] .. "/audit", ('{"least": %d, "most": %d}'):format(least, least + self.late)
    end)
  end
  if work == "sparse" then
    count_late(self, self.callers:run_each(self.accounts, function(number) return request_for(self, number) end))
  end
  store_first_key(self, lifetime)
end

---@param name "directories"|"postgres"|"plain"
---@param work "write"|"order"|"sparse"
---@param meter bench.meter
---@param lifetime integer  of a key, in seconds
---@param accounts? integer  for "sparse"
---@return bench.system
return function(name, work, meter, lifetime, accounts)
  local self = setmetatable({ nodes = {}, servers = {}, folders = {}, work = work, lifetime = lifetime,
    accounts = work == "sparse" and accounts or CALLERS, balances = {}, late = 0 }, System)
  open_systems = open_systems + 1
  local primary = name ~= "directories" and start_servers(self, meter, lifetime) or nil
  if name == "plain" then
    start_plain(self, primary, work, lifetime)
  else
    start_phub(self, meter, primary and primary.url, work, lifetime)
  end
  return self
end
