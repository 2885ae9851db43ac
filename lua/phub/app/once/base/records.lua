-- Records that belong to a module's state, such as the rows of an actor. They are committed with the callback that has
-- changed them, and end with the state.
local core = require "phub.app.core"

local records = { INCARNATION = "I" } -- exists if lua/phub/app/actor/state/records.lua has any record

---@class phub.once.records  the result of a host's `changed_records`
---@field values table<string, any>  by the name of the record; false removes the record
---@field on_save fun()  called when the records are put, which is just before the save

local ROWS_PER_COMMIT = 1000 -- of an ended state. All children of the node wait for the write that is under way
local SUMMARY = "W" -- lua/phub/app/rows/format.lua

local next = core.unordered_next

--- Puts the changes, atomically with the next save.
---@param self phub.once.instance
---@param changes phub.once.records
function records.put(self, changes)
  for name, value in next, changes.values do self:put(name, value or nil) end
  changes.on_save()
end

local function remove_page(self, names, first)
  for i = first, math.min(first + ROWS_PER_COMMIT - 1, #names) do self:put(names[i], nil) end
end

--- Removes such records, atomically with the next save. Of many rows, most are left to `remove_leftovers`.
---@param self phub.once.instance
function records.begin_removal(self)
  local has_rows = core.once_saved_record(self.pid, SUMMARY)
  local has_incarnation = core.once_saved_record(self.pid, records.INCARNATION)
  if not has_rows and not has_incarnation then return end
  if has_rows then self:put(SUMMARY, nil) end
  if has_incarnation then self:put(records.INCARNATION, nil) end
  remove_page(self, core.once_row_names(self.pid), 1)
end

--- Removes all such records, atomically with the next save.
---@param self phub.once.instance
function records.remove_all(self)
  self:put(SUMMARY, nil)
  self:put(records.INCARNATION, nil)
  for _, name in ipairs(core.once_row_names(self.pid)) do self:put(name, nil) end
end

--- Removes the rows that an ended state has left, over several commits. The register may outlive the state and hold
--- another one, so a server that stays has to call this before its next message, also after a restart.
---@param self phub.once.instance
function records.remove_leftovers(self)
  local names = core.once_row_names(self.pid)
  for first = 1, #names, ROWS_PER_COMMIT do
    remove_page(self, names, first)
    if not self:checkpoint() then return end
  end
end

return records
