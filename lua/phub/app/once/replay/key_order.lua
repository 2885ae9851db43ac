-- Decides how a run orders keys that are tables, for lua/src/app/process/pairs.c, which asks only when it meets one.
--
-- 0.7.0 orders them by their addresses. A run keeps that order if it may have passed a loop with it.
-- The decision is a note on the run's message, so a replay finds it.
local core = require "phub.core"
local journal = require "phub.app.once.replay.journal"
local notes = require "phub.app.once.replay.notes"

local key_order = {}

local function decide(self, run)
  return journal.is_retracing(self, run) and "address" or "fields"
end

--- nil for code that no replay repeats.
---@return "address"|"fields"|nil
function key_order.current()
  local self = core.once_instance(core.self())
  local run = self and self.run
  if not run or run.phase == "stepping" then return nil end
  return notes.of_message(self, run, "key_order", decide)
end

return key_order
