-- Markers: the entries of actor.changed, which show that a run has taken the new branch of a change.
--
-- A marker has the form of a reading, so it is no effect. The answer false is not recorded: it follows from what the
-- journal has beyond that place.
local entries = require "phub.app.once.replay.entries"
local journal = require "phub.app.once.replay.journal"

local markers = {}

---@param self phub.once.instance
---@param run phub.once.run
---@param name string
---@return boolean
local function is_next(self, run, name)
  local list = self.journal and self.journal.entries or {}
  for number = run.consumed + 1, #list do
    if list[number].marker == name then return true end
    if not entries.is_optional(list[number]) then break end
  end
  return false
end

--- False if an earlier attempt has passed this place without the marker. The first answer holds for the whole run, or
--- a step that moves between two places would be lost.
---@param self phub.once.instance
---@param run phub.once.run
---@param name string
---@param is_settled boolean  code without the call may skip the marker
---@param is_declined boolean  the run works for a task that has got false
---@return boolean
function markers.pass(self, run, name, is_settled, is_declined)
  if run.rehearses then return (run.rehearses.markers or {})[name] == true end
  run.markers = run.markers or {}
  if run.markers[name] ~= nil then return run.markers[name] end
  run:check_outside_on_line "the first call of actor.changed"
  local is_changed = is_next(self, run, name) or not (is_declined or journal.is_retracing(self, run))
  if is_changed then
    journal.next_entry(self, run,
      { kind = "step", name = "changed " .. name, is_reading = true, marker = name, is_settled = is_settled or nil })
  end
  run.markers[name] = is_changed
  return is_changed
end

return markers
