-- The resources of this OS process that can run out: memory, and the threads of process.offload.
local core = require "phub.core"

local resources = {}

local KIB, MIB = 1 << 10, 1 << 20
local HIGH_SHARE = 0.85 -- of a limit on memory
local FULL_MS = 5000

-- ---- memory --------------------------------------------------------------------------------------

---@class phub.memory_limit
---@field owner "host"|"cgroup"
---@field bytes integer
---@field used integer  by all that share the limit, without the caches that the kernel can reclaim

---@param path string
---@return string  empty if the file cannot be read
local function read(path)
  local is_allowed, opened = pcall(io.open, path) -- a simulated node refuses the kernel's files
  local file <close> = is_allowed and opened
  return file and file:read "a" or ""
end

---@param path string
---@return number?
local function read_number(path) return tonumber(read(path)) end

---@param path string
---@return table<string, number>  a missing field is 0
local function read_fields(path)
  local fields = setmetatable({}, { __index = function() return 0 end })
  for name, value in read(path):gmatch "([^%s:]+):?%s+(%d+)" do fields[name] = tonumber(value) end
  return fields
end

---@param folder string
---@return number? bytes
---@return number? used
local function read_cgroup_v1(folder)
  local bytes = read_number(folder .. "/memory.limit_in_bytes")
  local usage = read_number(folder .. "/memory.usage_in_bytes")
  if not (bytes and usage) then return nil end
  local stat = read_fields(folder .. "/memory.stat")
  local inherited = stat.hierarchical_memory_limit -- a container cannot see the cgroups above its own
  if inherited > 0 then bytes = math.min(bytes, inherited) end
  local kernel = read_number(folder .. "/memory.kmem.usage_in_bytes") or 0 -- mostly cached inodes
  return bytes, usage - stat.total_active_file - stat.total_inactive_file - kernel
end

---@param folder string
---@return number? bytes
---@return number? used
local function read_cgroup_v2(folder)
  local usage = read_number(folder .. "/memory.current")
  if not usage then return nil end
  local killed_at = read_number(folder .. "/memory.max") or math.huge
  local throttled_at = read_number(folder .. "/memory.high") or math.huge
  local stat = read_fields(folder .. "/memory.stat")
  return math.min(killed_at, throttled_at), usage - stat.active_file - stat.inactive_file - stat.slab_reclaimable
end

--- Visits this OS process's cgroup and its ancestors. In a container, only the topmost folder may exist.
---@param root string
---@param visit fun(bytes: number?, used: number?)
local function visit_cgroups(root, visit)
  local memberships = read(root .. "/proc/self/cgroup")
  local v1_path = memberships:match "[:,]memory[%w_,]*:([^\n]*)"
  local path = v1_path or memberships:match "0::([^\n]*)"
  while path do
    if v1_path then
      visit(read_cgroup_v1(root .. "/sys/fs/cgroup/memory" .. path))
    else
      visit(read_cgroup_v2(root .. "/sys/fs/cgroup" .. path))
    end
    path = path:match "^(.*)/."
  end
end

--- The limit of which the largest share is used; nil if none is known.
---@param root? string  a folder that stands for "/"
---@return phub.memory_limit?
function resources.memory_limit(root)
  root = root or ""
  local host = read_fields(root .. "/proc/meminfo")
  if host.MemTotal == 0 then return nil end
  local total = host.MemTotal * KIB
  local nearest = { owner = "host", bytes = total, used = total - host.MemAvailable * KIB }
  visit_cgroups(root, function(bytes, used)
    if not bytes or bytes >= total then return end
    if used / bytes > nearest.used / nearest.bytes then nearest = { owner = "cgroup", bytes = bytes, used = used } end
  end)
  return nearest
end

--- The smallest of the limits; nil if none is known.
---@param root? string  a folder that stands for "/"
---@return number? bytes
function resources.memory_size(root)
  root = root or ""
  local size = read_fields(root .. "/proc/meminfo").MemTotal * KIB
  visit_cgroups(root, function(bytes) size = math.min(size, bytes or size) end)
  return size > 0 and size or nil
end

---@return integer  bytes
function resources.resident() return read_fields "/proc/self/status".VmRSS * KIB end

---@type phub.problem.kind
resources.low_memory = {
  name = "low_memory", severity = "warning", allows_stop = true,
  advice = "`phub ps --large` shows what takes the memory. Add memory or nodes, raise the cgroup's limit, or let " ..
    "actors sleep sooner (`sleep_after`).",
  find = function(facts, report)
    local limit = facts.is_first_hub and resources.memory_limit()
    if not limit or limit.used < HIGH_SHARE * limit.bytes then return end
    report { text = ("is running out of memory: its %s uses %d of %d MiB, and this node takes %d MiB"):format(
      limit.owner, limit.used // MIB, limit.bytes // MIB, resources.resident() // MIB) }
  end,
}

-- ---- threads -------------------------------------------------------------------------------------

---@param running string[]
---@return string
local function count_by_name(running)
  local counts, names = {}, {}
  for _, name in ipairs(running) do
    if not counts[name] then table.insert(names, name) end
    counts[name] = (counts[name] or 0) + 1
  end
  table.sort(names)
  for i, name in ipairs(names) do names[i] = ("%d in %s"):format(counts[name], name) end
  return table.concat(names, ", ")
end

---@type phub.problem.kind
resources.offload_full = {
  name = "offload_full", severity = "warning", allows_stop = true,
  advice = "Find what the function waits for, and give it a timeout. If it is only busy, raise --offload-threads.",
  find = function(facts, report)
    if not facts.is_first_hub then return end
    local ms, queued, running = core.offload_full()
    if not ms or ms < FULL_MS then return end
    report { text = ("all threads of process.offload have been busy for %d s (%s; %d queued)"):format(
      ms // 1000, count_by_name(running), queued) }
  end,
}

return resources
