-- Names for what `phub abandon` can discard, so that it discards only what an operator has seen.
--
-- They are digests of what the child keeps anyway, so a callback that nobody looks at pays nothing.
local core = require "phub.core"

local run_ids = {}

---@param ... string
---@return string
local function digest(...)
  return ("%012x"):format(((">I6"):unpack(core.hmac_sha256("run", table.concat({ ... }, "\0")))))
end

-- The same in every replay, on every node. Since version 4 the message has the time at which the callback began.
---@param self phub.once.instance
---@return string?
local function of_journal(self)
  if not self.journal then return nil end
  local message = self.journal.head.message
  local from = type(message.from) == "table" and message.from or {}
  local began = type(message.notes) == "table" and message.notes[0]
  return digest(self.id, tostring(began), tostring(from.call or from.key), message.body or "")
end

---@param self phub.once.instance
---@return string?
local function of_attempt(self)
  return self.run and digest(core.text(self.pid), ("%a"):format(self.run.began_at))
end

--- The id of the running or suspended callback.
---@param self phub.once.instance
---@return string?
function run_ids.of_callback(self) return of_journal(self) or of_attempt(self) end

--- A callback keeps the id that it had before its journal began, until that attempt ends.
---@param self phub.once.instance
---@param id string
---@return boolean
function run_ids.is_of_callback(self, id)
  if self.journal and self.journal.head.abandoned then return false end
  return id == of_journal(self) or id == of_attempt(self)
end

---@param item phub.once.item
---@return string
function run_ids.of_cast(item) return digest(item.message.id) end

return run_ids
