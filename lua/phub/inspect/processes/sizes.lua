-- The memory of a process, for tools that may take several turns. Unlike `process.info`, it counts all pairs of a map.
local core = require "phub.core"
local paths = require "phub.inspect.values.paths"

local sizes = {}

local MAX_ROUNDS = 8 -- each may find large tables inside those that the last one has counted

--- Stops early if the table changes too much meanwhile.
---@param value table
---@return integer  its pairs outside its list
---@return boolean is_whole
local function count_pairs(value)
  local count, length = 0, rawlen(value)
  local is_whole = paths.traverse(value, function(key)
    local is_item = math.type(key) == "integer" and key >= 1 and key <= length
    if not is_item then count = count + 1 end
    return false
  end)
  return count, is_whole
end

---@param pid phub.pid
---@param shared table<table, true>  is not counted
---@return integer? bytes  nil if the process has ended
---@return boolean? is_lower_bound
function sizes.of(pid, shared)
  local bytes, is_cut = core.memory(pid, shared)
  if not is_cut then return bytes, false end
  local counts, has_changed = {}, false ---@type table<table, integer|false>, boolean
  for _ = 1, MAX_ROUNDS do
    bytes, is_cut = core.memory(pid, shared, counts)
    local has_counted = false
    for value, known in core.unordered_next, counts do
      if not known then
        local count, is_whole = count_pairs(value)
        counts[value] = count
        has_changed = has_changed or not is_whole
        has_counted = true
      end
    end
    if not has_counted then break end
  end
  return bytes, is_cut or has_changed
end

return sizes
