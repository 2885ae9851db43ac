-- Pauses between attempts, which grow up to a limit. They depend only on their arguments, so a replay gets the same.

---@class phub.backoff
---@field first integer  the pause after the first failure
---@field longest integer
---@field factor integer
local Backoff = {}
Backoff.__index = Backoff

--- The pause that follows another one.
---@param previous integer
---@return integer
function Backoff:after(previous) return math.min(self.factor * previous, self.longest) end

--- The pause after so many failures in a row.
---@param failures integer  at least 1
---@return integer
function Backoff:nth(failures)
  return math.floor(math.min(self.first * self.factor ^ (failures - 1), self.longest)) -- a float cannot wrap around
end

--- The pauses are in ms, unless the caller counts in another unit.
---@param first integer
---@param longest integer
---@param factor? integer  default: 2
---@return phub.backoff
return function(first, longest, factor)
  return setmetatable({ first = first, longest = longest, factor = factor or 2 }, Backoff)
end
