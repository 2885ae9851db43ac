-- Lets one process end the wait of another with an error, as the cancellation of a task ends its request.
local core = require "phub.core"

local interruption = {}

---@class phub.interruption
---@field error? phub.error  from `trigger` until `take`
---@field wake? fun()  of the wait that is under way
local Interruption = { __close = function(self) self.wake = nil end }
Interruption.__index = Interruption

---@return phub.interruption
function interruption.new() return setmetatable({}, Interruption) end

--- Ends the current wait, or else the next one. Any process may call it.
---@param err phub.error
function Interruption:trigger(err)
  self.error = self.error or err
  if self.wake then self.wake() end
end

--- Returns the error, if there is one. Later waits are not interrupted by it.
---@return phub.error?
function Interruption:take()
  local err = self.error
  self.error = nil
  return err
end

--- Has `trigger` call `wake` until the result is closed. The waiting process tests `error` after this call.
---@param wake fun()
---@return table  for a <close> variable
function Interruption:watch(wake)
  self.wake = wake
  return self
end

--- Sleeps, but only until the interruption.
---@param ms number
function Interruption:sleep(ms)
  local future = core.future_new() -- phub.future is loaded wherever there are callbacks
  local _ <close> = self:watch(function() future:resolve(true) end)
  if not self.error then future:await(ms) end
end

return interruption
