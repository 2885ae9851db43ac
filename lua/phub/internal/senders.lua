-- The party for which a process sends its calls, such as the user of a route. A process inherits it from the one that
-- spawns it: lua/src/process/process.c looks the parent up in `of_process`, and calls `inherit`.
local core = require "phub.core"
local program = require "phub.internal.program"

local senders = {}

---@class phub.sender
---@field owner_of fun(self: phub.sender, key: string): string?  nil: anybody may repeat this idempotency key
---@field note_spawn fun(self: phub.sender)  the program has started work whose effects nobody follows
---@field note_cookies fun(self: phub.sender, text: string)  phub.http has joined these cookies of a response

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

---@param pid? phub.pid  nil for a server
---@param sender phub.sender
local function inherit(pid, sender)
  if not program.is_phub_frame(3) then sender:note_spawn() end -- level 2 is the function that spawns
  if pid then senders.assign(pid, sender) end
end

---@param pid phub.pid  of this node
---@param sender? phub.sender
function senders.assign(pid, sender)
  of_process[pid] = sender
  if not sender then return end
  core.set_inheritance(of_process, inherit)
  until_sweep = until_sweep - 1
  if until_sweep <= 0 then sweep() end
end

---@return phub.sender?
function senders.current() return of_process[core.self()] end

--- The program has started work whose effects nobody follows.
function senders.note_spawn()
  local sender = senders.current()
  if sender then sender:note_spawn() end
end

return senders
