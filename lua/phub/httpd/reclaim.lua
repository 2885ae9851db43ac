-- Returns memory to the system after a burst of large requests. A quiet node allocates too little to start Lua's collector,
-- and the allocators keep what has been freed.
local core = require "phub.core"

local MIN_ITEM, MIN_BURST = 64 << 10, 8 << 20 -- bytes
local QUIET_MS, QUIET_BYTES = 2000, 4 << 20
local SECOND_PASS_MS = 10000 -- actors remove expired keys some time after the gateway has stopped counting them
local SMALL_HEAP = 64 << 20

local reclaim = { MIN_ITEM = MIN_ITEM }

local released = 0    -- bytes, in this burst
local heap_before = 0 -- at the beginning of the burst
local is_scheduled = false

local function heap() return collectgarbage "count" * 1024 end

-- A full collection stalls the node, so a large heap must have grown enough to be worth it.
local function collect()
  local is_worth_it = heap() < SMALL_HEAP or heap() > 1.5 * heap_before
  if is_worth_it and collectgarbage "isrunning" then collectgarbage() end
  core.trim_memory()
end

local function after_burst()
  repeat
    local before = released
    core.sleep(QUIET_MS)
  until released - before < QUIET_BYTES
  collect()
  local before = released
  core.sleep(SECOND_PASS_MS)
  if released - before < QUIET_BYTES then collect() end
  released = released - before
  is_scheduled = released >= QUIET_BYTES and core.spawn(after_burst) ~= nil
  if not is_scheduled then released = 0 end
end

--- Notes that the gateway no longer needs about so many bytes.
---@param bytes integer
function reclaim.note(bytes)
  if bytes < MIN_ITEM then return end
  if released == 0 then heap_before = heap() end
  released = released + bytes
  is_scheduled = is_scheduled or released >= MIN_BURST and core.spawn(after_burst) ~= nil
end

return reclaim
