-- Drops a call that has outlived its time to live (`ttl`) before its turn has come. Only the gateway's calls have one.
--
-- Nodes share no clock, so the time counts from the call's arrival in the mailbox. It passes only while this node runs
-- processes: dropping relieves a busy node, and gains nothing for calls that wait behind a blocked child on an idle one.
local core = require "phub.app.core"

local expiry = {}

--- Refuses the call that the server is handling, if it has expired. Nothing is stored, so its key stays unused.
---@param caller phub.ref
---@param ttl number  ms
---@return boolean  true if the call was dropped
function expiry.drop(caller, ttl)
  if core.once_queued_for() <= ttl then return false end
  local err = core.error("timeout", "the node is overloaded, and the call has expired before it began")
  err.waiting = "overload"
  core.once_refuse(caller, err)
  return true
end

return expiry
