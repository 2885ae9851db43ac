-- The party for which a process sends its calls, such as the user of a route. A process inherits it from the one that
-- spawns it: lua/src/process/process.c looks the parent up in `of_process`, and calls `assign` for the child.
local core = require "phub.core"

local senders = {}

---@class phub.sender
---@field owner_of fun(self: phub.sender, key: string): string?  nil: anybody may repeat this idempotency key

local MIN_SWEEP = 64

local of_process = {} ---@type table<phub.pid, phub.sender>
local until_sweep = MIN_SWEEP

-- Forgets the processes that have ended. The next sweep is far enough away to make the cost constant per process.
local function sweep()
  local living = 0
  for pid in core.unordered_next, of_process do
    if core.alive(pid) then living = living + 1 else of_process[pid] = nil end
  end
  until_sweep = MIN_SWEEP + living
end

---@param pid phub.pid  of this node
---@param sender? phub.sender
function senders.assign(pid, sender)
  of_process[pid] = sender
  if not sender then return end
  core.set_inheritance(of_process, senders.assign)
  until_sweep = until_sweep - 1
  if until_sweep <= 0 then sweep() end
end

---@return phub.sender?
function senders.current() return of_process[core.self()] end

return senders
