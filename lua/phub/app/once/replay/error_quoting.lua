-- Decides whether the errors of a run quote wrong values, for lua/src/values/describe.c, which asks at each error.
--
-- A run may pass such a text to a call or a request, so it keeps the form that it has seen first.
-- The decision is a note on the run's message, so a replay finds it.
local core = require "phub.core"
local notes = require "phub.app.once.replay.notes"

local error_quoting = {}

---@param shows_values boolean  the node runs with --dev
---@return boolean
function error_quoting.current(shows_values)
  local self = core.once_instance(core.self())
  local run = self and self.run
  if not run or run.phase == "stepping" then return shows_values end
  local function decide() return (shows_values or not run.rules.plain_errors) and "quoted" or "plain" end
  return notes.of_message(self, run, "errors", decide) == "quoted"
end

return error_quoting
