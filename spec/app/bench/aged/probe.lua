-- A client that keeps adding to one counter. It repeats a failed call with the same key, checks that each call has
-- counted once, and records its longest wait.
local json = require "dkjson"
local uv = require "luv"
local http = require "spec.app.bench.aged.http"
local measure = require "spec.bench.measure"

local RETRY_MS = 50

---@class bench.probe
---@field count integer  of acknowledged calls
---@field node? string  where the counter has last run
---@field longest { clock: number, cpu: number }  in seconds; `cpu` is what the busiest node has used during one call
---@field state "idle"|"running"|"stopping"
---@field failure? string
local Probe = {}
Probe.__index = Probe

local function record_wait(self)
  local longest = self.longest
  longest.clock = math.max(longest.clock, measure.now() - self.began)
  for pid, seconds in pairs(self.cluster:cpu_times()) do
    longest.cpu = math.max(longest.cpu, seconds - (self.cpu_before[pid] or 0))
  end
end

local begin_call, send

local function on_response(self, status, body)
  if self.timer:is_closing() then return end
  record_wait(self)
  if not status or status > 500 then return self.timer:start(RETRY_MS, 0, function() send(self) end) end
  local reply = status == 200 and json.decode(body) or {}
  self.count = self.count + 1
  self.node = reply.node
  if reply.n ~= self.count then
    self.failure = ("call %d of %s: %d %s"):format(self.count, self.name, status, body)
  end
  if self.failure or self.state == "stopping" then
    self.state = "idle"
  else
    self.timer:start(self.pause_ms, 0, function() begin_call(self) end)
  end
end

function send(self)
  local request = ("POST /counter/%s/add"):format(self.name)
  http.send(self.cluster.entry.port, request, "call" .. self.count, function(...) on_response(self, ...) end)
end

function begin_call(self)
  self.began = measure.now()
  self.cpu_before = self.cluster:cpu_times()
  send(self)
end

---@param delay_ms integer  before the first call
function Probe:start(delay_ms)
  self.state = "running"
  self.longest = { clock = 0, cpu = 0 }
  self.timer:start(delay_ms, 0, function() begin_call(self) end)
end

--- The probe becomes idle after its next reply.
function Probe:stop()
  if self.state == "running" then self.state = "stopping" end
end

function Probe:close() self.timer:close() end

Probe.__close = Probe.close

---@param cluster bench.aged_cluster
---@param name string
---@param pause_ms integer  between two calls
---@return bench.probe
return function(cluster, name, pause_ms)
  local self = { cluster = cluster, name = name, pause_ms = pause_ms, count = 0, state = "idle" }
  self.timer = uv.new_timer()
  return setmetatable(self, Probe)
end
