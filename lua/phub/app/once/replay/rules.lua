-- Decides by the rules of which release a run behaves, wherever a replay would notice the difference.
--
-- A run follows the rules of 0.10.0 if no member ran 0.9.0 when it began, and keeps its rules to its end. The decision
-- is the note `rules` on its message, which is saved with the journal. The journals of earlier releases have no note.
local core = require "phub.core"
local release = require "phub.internal.release"

local rules = {}

local V0_9 = release.V0_10 - 1

--- The release whose rules the run follows. A run without a journal decides at the first call.
---@param self phub.once.instance
---@param run phub.once.run
---@return phub.release
function rules.of(self, run)
  local notes = run.message.notes
  if notes and notes.rules then return notes.rules end
  if self.journal then return V0_9 end
  notes = notes or {}
  notes.rules = release.expects_members_before(self.hub, release.V0_10) and V0_9 or release.V0_10
  run.message.notes = notes
  return notes.rules
end

--- For C, which cannot ask in the middle of a run. Usually it makes no note.
---@param self phub.once.instance
---@param run phub.once.run
---@return boolean
function rules.are_of_0_9(self, run)
  local is_decided = self.journal or run.message.notes
  if not is_decided and not release.expects_members_before(self.hub, release.V0_10) then return false end
  return rules.of(self, run) == V0_9
end

--- True if the calling code follows the rules that this release has introduced. Code that no replay repeats always does,
--- such as that of a step or a read.
---@param since phub.release
---@return boolean
function rules.apply(since)
  local self = core.once_instance(core.self())
  local run = self and self.exactly_once and self.run
  if not run or run.phase == "stepping" then return true end
  return rules.of(self, run) >= since
end

return rules
