-- The SQL reads and finds at the end of a journal, on whose results nothing has acted yet.
--
-- A retry makes these reads again. Their results may have decided the entries after them, so those are forgotten too.
local entries = require "phub.app.once.replay.entries"

local reads = {}

local IS_FIND = { find = true, count = true } -- the first word of the step's name

---@param entry phub.once.entry
---@return boolean
function reads.is_read(entry)
  if not entry.is_query then return false end
  return entry.sql ~= nil or IS_FIND[entry.name:match "^(%a+) "] == true
end

-- True if neither this entry nor an earlier one may be forgotten. An action of unknown outcome counts as an effect.
---@param entry phub.once.entry
---@return boolean
local function is_barrier(entry)
  if entry.is_kept or entry.is_read_only or entries.is_request(entry) then return true end
  if entry.notes and entry.notes.sleep then return true end -- before version 4
  return entries.is_effect(entry) and not entries.has_failed(entry)
end

--- Keeps the run's reads so far, atomically with the next save. For an act that has no record of its own.
---@param self phub.once.instance
---@param run phub.once.run
function reads.keep(self, run)
  local number = run.last_read
  local entry = run.entries[number]
  if not entry or entry.is_kept then return end
  entry.is_kept = true
  if self.journal.entries[number] == entry then self:or_crash(entries.put, self, number, entry) end
end

--- The number of the first read that may be forgotten.
---@param journal phub.once.journal
---@return integer?
function reads.first_trailing(journal)
  local last_sleep = journal.sleeps and journal.sleeps[#journal.sleeps]
  local actions_before_sleep = last_sleep and last_sleep.gap or 0
  local actions = 0
  local first
  for number, entry in ipairs(journal.entries) do
    if entries.is_action(entry) then actions = actions + 1 end
    if is_barrier(entry) then
      first = nil
    elseif reads.is_read(entry) and actions > actions_before_sleep then
      first = first or number
    end
  end
  return first
end

--- True if a new read may take the place of this entry, because that is a last read without an outcome.
---@param list phub.once.entry[]
---@param old phub.once.entry
---@param new phub.once.entry
---@return boolean
function reads.may_replace(list, old, new)
  local is_open = old == list[#list] and not old.outcome
  return is_open and reads.is_read(old) and reads.is_read(new)
end

return reads
