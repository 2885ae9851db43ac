-- Commits the casts of a run that has very many, without stalling the node.
--
-- Nothing may wait during a commit. So the records of the casts are packed before it, and the casts are queued after it,
-- both in portions. The server takes no message until all are queued, which keeps their order. If it ends meanwhile, the
-- next instance loads the casts from their records.
local core = require "phub.app.core"
local instances = require "phub.app.once.base.instance"
local outbox = require "phub.app.once.delivery.outbox"

local bursts = {}

local PORTION = 500 -- casts, after which other processes have a turn

---@class phub.once.burst
---@field after integer  the number of the outbox's last cast before it
---@field messages phub.once.message[]
---@field records string[]  packed, a portion in each

--- Changes nothing, and may wait. For a run whose callback has returned.
---@param self phub.once.instance
---@param run phub.once.run
---@return phub.once.burst?  nil if the run has few casts
function bursts.pack(self, run)
  if #run.casts <= PORTION then return nil end
  local after, messages, records = self.outbox.last, {}, {}
  for first = 1, #run.casts, PORTION do
    local packed = {}
    for i = first, math.min(first + PORTION - 1, #run.casts) do
      local cast = run.casts[i]
      if not cast.is_sent then
        table.insert(messages, cast.message)
        table.insert(packed, core.once_pack_record(instances.CAST .. after + #messages, cast.message))
      end
    end
    table.insert(records, table.concat(packed))
    core.yield()
  end
  return { after = after, messages = messages, records = records }
end

--- Puts the records, atomically with the next save. False: the outbox has given their numbers to other casts meanwhile.
---@param self phub.once.instance
---@param burst phub.once.burst
---@return boolean
function bursts.put(self, burst)
  if self.outbox.last ~= burst.after then return false end
  for _, packed in ipairs(burst.records) do core.once_put_records(self.pid, packed) end
  return true
end

--- For the server, after that save. No other cast may have been added since `put`.
---@param self phub.once.instance
---@param burst phub.once.burst
function bursts.release(self, burst)
  for i, message in ipairs(burst.messages) do
    assert(self.outbox.last == burst.after + i - 1, "a cast has entered the outbox in the middle of a burst")
    outbox.add_recorded_cast(self, message, burst.after + i)
    if i % PORTION == 0 then core.yield() end
  end
end

return bursts
