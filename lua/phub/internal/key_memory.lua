-- The memory that idempotency keys take on this node, and the operator's limit on it.
local core = require "phub.core"

local key_memory = {}

local WARNING_BYTES = 256 * 1024 * 1024 -- without a limit
local WARNING_SHARE = 0.75 -- of a limit

--- The node's option max_key_memory.
---@type integer?
key_memory.limit = nil

---@return boolean
function key_memory.is_full() return key_memory.limit ~= nil and core.key_memory() >= key_memory.limit end

--- True if the operator should know.
---@return boolean
function key_memory.is_high()
  local limit = key_memory.limit
  return core.key_memory() >= (limit and limit * WARNING_SHARE or WARNING_BYTES)
end

return key_memory
