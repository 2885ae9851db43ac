-- Limits the finds that the gateways of this node run at once, so that lists cannot starve calls, nor one user the others.
local future = require "phub.future"

local slots = {}

local MOST_RUNNING, MOST_REQUESTS, MOST_PER_USER, WAIT_MS = 4, 256, 32, 1000

---@class phub.gateway.find_slot
---@field owner any  the user's `sub`. Each request of a backend is an owner of its own
---@field turn phub.future.object
---@field is_running? boolean
local Slot = {}

local requests = {} ---@type phub.gateway.find_slot[]  running and waiting, in order of arrival

local function admit()
  local running, is_busy = 0, {}
  for _, slot in ipairs(requests) do
    if slot.is_running then running, is_busy[slot.owner] = running + 1, true end
  end
  for _, slot in ipairs(requests) do
    if running == MOST_RUNNING then return end
    if not is_busy[slot.owner] then
      running, is_busy[slot.owner], slot.is_running = running + 1, true, true
      slot.turn:resolve(true)
    end
  end
end

function Slot:__close()
  for i, slot in ipairs(requests) do
    if slot == self then table.remove(requests, i) end
  end
  admit()
end

--- Calls `fn` when its turn has come. Returns nothing if that takes too long.
---@param sub? string
---@param fn fun(): phub.gateway.response
---@return phub.gateway.response?
function slots.run(sub, fn)
  local own = 0
  for _, other in ipairs(requests) do own = own + (other.owner == sub and 1 or 0) end
  if #requests >= MOST_REQUESTS or own >= MOST_PER_USER then return end
  local slot <close> = setmetatable({ owner = sub or {}, turn = future.new() }, Slot)
  requests[#requests + 1] = slot
  admit()
  if slot.turn:await(WAIT_MS) then return fn() end
end

return slots
