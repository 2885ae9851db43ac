-- Sends data to a client from a separate process, so that a slow client blocks nobody. A client that stops reading is
-- disconnected, because its unsent data would otherwise accumulate in memory.
local process = require "phub".process

local MOST = 1000 -- maximum number of queued pieces of data

local outbox = {}
outbox.__index = outbox

function outbox.new(client)
  local pid = process.spawn_link(function()
    while client:send(process.receive()) do end
  end)
  return setmetatable({ pid = pid }, outbox)
end

--- Terminates the calling process when the client disconnects or falls too far behind.
function outbox:send(data)
  local info = process.info(self.pid)
  if not info or info.mailbox >= MOST then process.exit "the client does not read" end
  process.send(self.pid, data)
end

return outbox
