-- Limits how many states one user reads at once, for views and for readers. The size of a state is unknown until it has
-- arrived, and all that arrive together are decoded before anybody else's request runs.
local future = require "phub.future"

local read_slots = {}

local SLOTS = 8

---@class phub.gateway.read_slots  a semaphore, which <close> releases
---@field count integer
---@field [integer] phub.future.object  of the requests that wait
local Slots = {}

function Slots:__close()
  if self[1] then table.remove(self, 1):resolve(true) else self.count = self.count - 1 end
end

--- The wait is bounded, since each of the earlier reads has a deadline.
---@param account phub.gateway.account
---@return phub.gateway.read_slots?
function read_slots.await(account)
  if account.is_backend then return nil end
  local slots = account.read_slots or setmetatable({ count = 0 }, Slots)
  account.read_slots = slots
  if slots.count < SLOTS then
    slots.count = slots.count + 1
  else
    slots[#slots + 1] = future.new()
    slots[#slots]:await(math.huge)
  end
  return slots
end

return read_slots
