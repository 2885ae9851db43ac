-- The id of a transaction is the key of its row in phub_sql.once: "OWNER RUN UNIQUE", and in a task "OWNER RUN UNIQUE TASK".
--
-- OWNER is a digest of the actor's id, by which an erasure finds the rows. RUN is the time at which the callback
-- began, or "-". TASK is the child id of the task.
--
-- The journal holds the whole id, and 0.9.0 takes it from there, so both releases claim the same row. The ids that 0.9.0
-- makes have only UNIQUE.
local core = require "phub.core"
local journal = require "phub.app.once.replay.journal"
local values = require "phub.app.once.base.values"

local transaction_ids = {}

local DIGEST_BYTES = 16

--- The first word of the ids of this child's transactions, and of those of its tasks.
---@param hub string
---@param id string
---@return string
function transaction_ids.digest(hub, id)
  return core.hex_encode(core.digest("sha256", hub .. "\0" .. id):sub(1, DIGEST_BYTES))
end

---@param self phub.once.instance
---@return string
function transaction_ids.new(self)
  local owner = self.host.owner_of(self.state)
  local digest = transaction_ids.digest(self.hub, owner or self.id)
  local words = { digest, journal.beginning(self.run) or "-", values.new_id() }
  if owner then table.insert(words, self.id) end
  return table.concat(words, " ")
end

--- The child id of the task that has made the transaction; nil if the owner itself has.
---@param id string
---@return string?
function transaction_ids.task_of(id) return id:match "^%S+ %S+ %S+ (.*)$" end

--- False if the callback that has made the transaction has certainly ended.
---@param id string
---@param head? phub.once.head  of its child's journal, read after the transaction has committed
---@return boolean
function transaction_ids.may_be_replayed(id, head)
  if not head then return false end
  local notes, made_in = head.message.notes, tonumber(id:match "^%S+ (%S+)")
  local beginning = notes and notes[0]
  return not beginning or not made_in or beginning == made_in
end

return transaction_ids
