-- Pauses between attempts, which double up to a limit. They depend only on their arguments, so a replay gets the same.

---@class phub.backoff
---@field first integer  the pause after the first failure
---@field longest integer
local Backoff = {}
Backoff.__index = Backoff

--- The pause that follows another one.
---@param previous integer
---@return integer
function Backoff:after(previous) return math.min(2 * previous, self.longest) end

--- The pause after so many failures in a row.
---@param failures integer  at least 1
---@return integer
function Backoff:nth(failures) return math.min(self.first << math.min(failures - 1, 31), self.longest) end

--- Both are in ms, unless the caller counts in another unit.
---@param first integer
---@param longest integer
---@return phub.backoff
return function(first, longest) return setmetatable({ first = first, longest = longest }, Backoff) end
