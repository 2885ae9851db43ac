-- The node's option max_memory: its default, and the report when no child is to blame. lua/src/node/max_memory.c
-- enforces it.
local core = require "phub.core"
local node_options = require "phub.internal.node_options"
local resources = require "phub.inspect.resources"

local max_memory = {}

local MIB = 1 << 20
local DEFAULT_SHARE = 0.8
local LOGGED_PROCESSES = 3

---@type integer?  the limit in force
max_memory.bytes = nil

--- The default for each of so many nodes; nil if there is none.
---@param nodes integer
---@return integer? bytes
function max_memory.default(nodes)
  local size = core.has_own_allocator() and resources.memory_size()
  if not size then return nil end
  return math.max(math.floor(DEFAULT_SHARE * size / nodes), node_options.MIN_MEMORY)
end

---@param row phub.processes.row
---@return string
local function describe(row)
  local name = row.id and ("child %s of hub %s"):format(row.id, row.hub) or row.name or row.module
  local who = name and ("%s (%s)"):format(row.pid, name) or row.pid
  return ("%s with %d MiB and %d unread messages"):format(who, (row.memory or 0) // MIB, row.mailbox)
end

---@param lua_bytes integer
local function log_largest(lua_bytes)
  local rows = require "phub.inspect.processes.list".rank(core.processes(), "memory", LOGGED_PROCESSES)
  local texts = {}
  for i, row in ipairs(rows) do
    if i == 1 or (row.memory or 0) >= MIB then table.insert(texts, describe(row)) end
  end
  local text = "the node has exceeded its max_memory of %d MiB, and no child is to blame. Lua's data take %d MiB. " ..
    "The largest processes are %s"
  core.log("error", text:format(max_memory.bytes // MIB, lua_bytes // MIB, table.concat(texts, "; ")))
end

---@param option? integer|false
function max_memory.start(option)
  if option == nil then option = max_memory.default(1) end
  max_memory.bytes = option and math.tointeger(option) or nil
  core.limit_memory(max_memory.bytes, log_largest)
end

---@type phub.problem.kind
max_memory.memory_exceeded = {
  name = "memory_exceeded", severity = "critical", allows_stop = true,
  advice = "`phub ps --large` shows what takes the memory, except for globals, modules and C libraries. " ..
    "Add nodes, or add memory and raise --max-memory.",
  find = function(facts, report)
    local bytes = facts.is_first_hub and core.memory_excess()
    if not bytes then return end
    local text = "takes %d MiB, which exceeds its max_memory of %d MiB, and no child is to blame"
    report { text = text:format(bytes // MIB, max_memory.bytes // MIB) }
  end,
}

return max_memory
