-- How the gateway and a client notice that the other is gone, on both transports (doc/api/connections.md).
--
-- Slow is not dead: each deadline counts from the last progress, never from the beginning of a message. The gateway sends
-- heartbeats, and the client sends acknowledgements. Only a client that has announced support gets the intervals of this
-- module, since older clients have fixed ones.
local liveness = {}

---@class phub.gateway.liveness  in ms
---@field heartbeat integer  the gateway sends something this often
---@field ack integer  the client does
---@field timeout integer  the client is gone when an acknowledgement is this late

local ACKS_PER_TIMEOUT = 3
local NEVER = 1 << 50

---@param heartbeat integer
---@param timeout integer
---@return phub.gateway.liveness
function liveness.new(heartbeat, timeout)
  local beats_per_ack = math.max(timeout // ACKS_PER_TIMEOUT // heartbeat, 1) -- a ping then shares a heartbeat's write
  return { heartbeat = heartbeat, ack = beats_per_ack * heartbeat, timeout = timeout }
end

--- For a protocol of the program, in which a heartbeat would be a foreign message.
---@param timeout integer
---@return phub.gateway.liveness
function liveness.pings_only(timeout)
  return { heartbeat = NEVER, ack = timeout // ACKS_PER_TIMEOUT, timeout = timeout }
end

return liveness
