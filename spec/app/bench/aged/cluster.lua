-- Three nodes of `phub serve` with either storage: what an operator does to them, and what they use of the machine.
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"
local http = require "spec.app.bench.aged.http"
local measure = require "spec.bench.measure"

local APP = "spec/app/bench/work/aged.lua"
local LIMIT_MS = 1200000
local SAMPLE_MS = 50
local EXIT_AFTER_SIGTERM = 143
-- Nodes that use less than this in a second have no background work left.
local QUIET_CPU_SECONDS, QUIET_BYTES = 0.25, 2e6

---@class bench.aged_cluster
---@field nodes table[]  of spec.app.support.gateway
---@field entry table  the node that clients call
---@field server? spec.postgres
---@field peak integer  the most resident bytes that a node has had since `reset_usage`
---@field cpu number  the seconds that the nodes' main threads have computed since then
local Cluster = {}
Cluster.__index = Cluster

-- A number from one of the process's files in /proc, or 0 if the process has ended.
local function read_proc(process, name, pattern)
  local file <close> = io.open(("/proc/%d/%s"):format(process.pid, name))
  local text = file and file:read "a" or ""
  return tonumber(text:match(pattern)) or 0
end

local function peak_of(process) return read_proc(process, "status", "VmHWM:%s*(%d+)") * 1024 end

-- The position of a flag's value among the node's arguments.
local function position_of(node, flag)
  for i, word in ipairs(node.args) do
    if word == flag then return i + 1 end
  end
end

local function value_of(node, flag) return node.args[position_of(node, flag)] end

--- The seconds that each node's main thread has computed, by pid.
---@return table<integer, number>
function Cluster:cpu_times()
  local times = {}
  for _, node in ipairs(self.nodes) do times[node.process.pid] = read_proc(node.process, "schedstat", "%d+") / 1e9 end
  return times
end

--- The resident bytes of all nodes together.
function Cluster:memory()
  local sum = 0
  for _, node in ipairs(self.nodes) do sum = sum + read_proc(node.process, "status", "VmRSS:%s*(%d+)") * 1024 end
  return sum
end

--- The size of the database, or of the largest directory.
function Cluster:disk()
  if self.server then return tonumber(self.server:sql "select pg_database_size('postgres')") end
  local largest = 0
  for _, node in ipairs(self.nodes) do
    local folder, sum = value_of(node, "--storage"), 0
    for _, name in ipairs(folders.names(folder)) do sum = sum + assert(uv.fs_stat(folder .. "/" .. name)).size end
    largest = math.max(largest, sum)
  end
  return largest
end

function Cluster:reset_usage()
  for _, node in ipairs(self.nodes) do
    if node.process:is_running() then folders.write(("/proc/%d/clear_refs"):format(node.process.pid), "5") end
  end
  self.peak = 0
  self.cpu = 0
end

--- Runs the `phub` command until it ends, or kills it once its standard error matches the pattern.
---@param pattern? string
---@return integer peak  of its memory
---@return string output
function Cluster:command_until(pattern, ...)
  local env = { PHUB_NODE = value_of(self.entry, "--listen") }
  local process = gateway.phub({ ... }, { within = self.meter.within, env = env })
  local peak = 0
  eventually(function()
    peak = math.max(peak, peak_of(process))
    return process.result or pattern and process.errors:find(pattern)
  end, LIMIT_MS)
  if process.result then assert(process:wait().code == 0, process.out .. process.errors) else process:kill() end
  return peak, process.out
end

--- Runs the `phub` command, and returns its peak memory.
function Cluster:command(...) return (self:command_until(nil, ...)) end

function Cluster:await_ready(node)
  self:command("ready", "--at", value_of(node, "--listen"), "--wait", tostring(LIMIT_MS // 1000))
end

local function is_quiet(self)
  local pids = {}
  for _, node in ipairs(self.nodes) do
    if node.process:is_running() then table.insert(pids, node.process.pid) end
  end
  local cost = self.meter:cost(pids, function()
    local deadline = measure.now() + self.quiet_seconds
    eventually(function() return measure.now() >= deadline end)
    return self.quiet_seconds
  end)
  return cost.cpu < QUIET_CPU_SECONDS and cost.bytes < QUIET_BYTES
end

local function metric(node, name)
  local text = http.fetch(node.status_port, "GET /metrics")
  return tonumber((assert(text:match("\nphub_hub_" .. name .. "%S* (%d+)"), name)))
end

local function has_single_copies(self) return not self.server and metric(self.entry, "single_copy_states") > 0 end

--- The number of actors that are awake.
function Cluster:awake()
  local sum = 0
  for _, node in ipairs(self.nodes) do sum = sum + metric(node, "local_children") end
  return sum
end

--- Waits until the background work has ended, and each state has two copies.
function Cluster:settle()
  local deadline = measure.now() + LIMIT_MS / 1000
  while not is_quiet(self) or has_single_copies(self) do
    assert(measure.now() < deadline, "the nodes do not become quiet")
  end
end

--- The first node with another name.
function Cluster:other_than(name)
  return self.nodes[self.nodes[1].name == name and 2 or 1]
end

function Cluster:named(name)
  for _, node in ipairs(self.nodes) do
    if node.name == name then return node end
  end
end

---@param signal "kill"|"term"
function Cluster:stop(node, signal)
  self.entry = self:other_than(node.name)
  node.process:signal(signal)
  local result = node.process:wait(LIMIT_MS)
  assert(signal == "kill" or result.code == EXIT_AFTER_SIGTERM, node.process.errors)
end

function Cluster:start(node)
  node:start()
  self:await_ready(node)
end

function Cluster:kill_all()
  for _, node in ipairs(self.nodes) do node.process:signal "kill" end
  for _, node in ipairs(self.nodes) do node.process:wait() end
end

--- The nodes start together, or the first two would copy the data of the third.
function Cluster:start_all()
  for _, node in ipairs(self.nodes) do
    node.process = gateway.phub(node.args, { env = { PHUB_GATEWAY_SECRET = node.secret }, within = node.within })
  end
  for _, node in ipairs(self.nodes) do node.process:expect("^Serving", LIMIT_MS) end
  self:await_ready(self.entry)
end

--- Gives a stopped node an empty directory, if it has one.
function Cluster:replace_disk(node)
  if not self.server then node.args[position_of(node, "--storage")] = folders.new() end
end

--- Returns the command's peak memory.
function Cluster:backup(file)
  return self:command("backup", file, "--at", value_of(self.entry, "--listen"))
end

--- Restores a backup into new storages for the stopped nodes. Returns the command's peak memory.
function Cluster:restore(file)
  local url = self.server and self.server:create "restored"
  local peak = url and self:command("restore", file, "--storage", url) or 0
  for _, node in ipairs(self.nodes) do
    local storage = url or folders.new()
    node.args[position_of(node, "--storage")] = storage
    if not url then peak = math.max(peak, self:command("restore", file, "--storage", storage)) end
  end
  return peak
end

--- Runs a job of spec.app.bench.work.aged for the numbers from 1 to `count`, `batch` at a time.
function Cluster:run_job(job, count, batch)
  for first = 1, count, batch do
    http.fetch(self.entry.port, ("POST /jobs/%s/%d/%d"):format(job, first, math.min(first + batch - 1, count)))
  end
end

function Cluster:__close(err)
  for _, node in ipairs(err and self.nodes or {}) do io.stderr:write(node.name, ":\n", node.process.errors) end
  self.sampler:close()
  self:kill_all()
  if self.server then self.server:stop() end
  gateway.finish()
end

---@param storage "directories"|"postgres"
---@param meter bench.meter
---@param quiet_seconds number  for how long settled nodes have been quiet
---@return bench.aged_cluster
return function(storage, meter, quiet_seconds)
  local self = setmetatable({ meter = meter, quiet_seconds = quiet_seconds, peak = 0, cpu = 0 }, Cluster)
  if storage == "postgres" then
    self.server = servers.postgres { within = meter.within, settings = { fsync = "on" } }
  end
  self.nodes = gateway.cluster(APP, { "--timeout", "60000" }, self.server and self.server.url, meter.within)
  self.entry = self.nodes[1]
  local last_cpu = {}
  self.sampler = uv.new_timer()
  self.sampler:start(0, SAMPLE_MS, function()
    for pid, seconds in pairs(self:cpu_times()) do
      self.cpu = self.cpu + math.max(seconds - (last_cpu[pid] or 0), 0)
      last_cpu[pid] = seconds
    end
    for _, node in ipairs(self.nodes) do self.peak = math.max(self.peak, peak_of(node.process)) end
  end)
  return self
end
