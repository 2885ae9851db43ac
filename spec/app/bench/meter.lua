-- What some work costs a group of OS processes, in figures that depend little on the machine's load.
local uv = require "luv"
local compile = require "spec.support.compile"
local measure = require "spec.bench.measure"

local DELAY_US = 50000 -- long enough to dwarf everything but syncs
local LAYOUT = "I8I8I8I8" -- see spec/app/support/disk_meter.c

---@class bench.meter
---@field within string[]  for os_process: the program is metered
local Meter = {}
Meter.__index = Meter

function Meter:__close()
  uv.fs_close(self.fd)
  for _, library in ipairs(self.libraries) do os.remove(library) end
  os.remove(self.path)
end

local function sample(self, pids)
  local _, syncs, bytes, statements = LAYOUT:unpack(assert(uv.fs_read(self.fd, LAYOUT:packsize(), 0)))
  local cpu = 0
  for _, pid in ipairs(pids) do cpu = cpu + measure.cpu_of(pid) end
  return { syncs = syncs, bytes = bytes, statements = statements, cpu = cpu, seconds = measure.now() }
end

--- The cost of one operation.
---@param pids integer[]  whose CPU time counts
---@param work fun(): integer  returns the number of its operations
---@return { syncs: number, bytes: number, statements: number, cpu: number, seconds: number }
function Meter:cost(pids, work)
  local before, count = sample(self, pids), work()
  local cost = sample(self, pids)
  for name, value in pairs(cost) do cost[name] = (value - before[name]) / count end
  return cost
end

--- For how many syncs an operation waits, one after the other.
---@param latency fun(): number  measures the seconds that an operation takes
function Meter:syncs_in_sequence(latency)
  assert(uv.fs_write(self.fd, ("I8"):pack(DELAY_US), 0))
  local seconds = latency()
  assert(uv.fs_write(self.fd, ("I8"):pack(0), 0))
  return seconds * 1e6 / DELAY_US
end

---@return bench.meter
return function()
  local self = setmetatable({ libraries = { compile "disk_meter", compile "one_session" }, path = os.tmpname() }, Meter)
  self.fd = assert(uv.fs_open(self.path, "w+", 0))
  assert(uv.fs_write(self.fd, LAYOUT:pack(0, 0, 0, 0)))
  -- PostgreSQL runs as another user.
  assert(uv.fs_chmod(self.path, tonumber("666", 8)))
  for _, library in ipairs(self.libraries) do assert(uv.fs_chmod(library, tonumber("755", 8))) end
  self.within = { "env", "LD_PRELOAD=" .. table.concat(self.libraries, ":"), "DISK_METER=" .. self.path }
  return self
end
