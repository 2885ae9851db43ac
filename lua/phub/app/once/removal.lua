-- A changed `child_specs` has removed exactly_once from a child that has a journal, casts or an ended state.
--
-- The hub then gives the process exactly_once all the same (ph_child_is_exactly_once). The process finishes that work, and
-- exits. It runs no new callback, because the module may break the rules of a replay, and new casts would overtake the old.
local core = require "phub.app.core"
local outbox = require "phub.app.once.delivery.outbox"

local removal = {}

local POLL_MS, STALLED_MS = 50, 5000
local FINISHES = "has lost exactly_once, and finishes its journal and outbox before it reads other messages. " ..
  "If they are stuck, see phub why, and repair the target or use phub abandon"

-- The same deploy may have removed a target's module, so that no attempt ever fails. A cast that stalls therefore counts
-- as failing, which lets `phub abandon` discard it.
---@param self phub.once.instance
local function await_empty_outbox(self)
  local first_seen = setmetatable({}, { __mode = "k" }) ---@type table<phub.once.item, number>
  while next(self.queues) do
    for _, queue in next, self.queues do
      local item = queue[queue.first]
      if item and not item.failure then
        first_seen[item] = first_seen[item] or core.now()
        if core.now() - first_seen[item] >= STALLED_MS then outbox.note_failure(self, item, "it has no answer") end
      end
    end
    core.sleep(POLL_MS)
  end
end

--- Handles the first message of such a process. Returns the result of gen_server.stopping, unless the state has ended.
---@param self phub.once.instance
---@param resume fun(self: phub.once.instance, name: string): table?  replays the journal
---@param name string  of the message
---@return table?
function removal.finish(self, resume, name)
  local is_retry = self.journal and self.journal.head.error
  if not is_retry then self:log("warn", FINISHES) end
  local exit = resume(self, name)
  if exit then return exit end
  if self.ended then
    self.ended.stopped = true -- no message gives this process a new state
    return nil
  end
  self:rest()
  core.once_set_activity(self.pid, "suspended") -- a move need not wait, since the next process continues
  await_empty_outbox(self)
  self:checkpoint()
  core.once_roll_back(self.pid, true) -- the next process gets the unread messages
  return core.stopping "shutdown"
end

return removal
