-- What the next attempt of a suspended callback makes again, and when a task counts as recovered.
local entries = require "phub.app.once.replay.entries"
local instances = require "phub.app.once.base.instance"
local reads = require "phub.app.once.replay.reads"
local sleep_log = require "phub.app.once.replay.sleep_log"

local retries = {}

-- ---- Recovery

---@param run phub.once.run
---@return integer
local function progress(run) return #run.entries + (run.sleeps or 0) end

-- With other rows, a retry may need fewer reads to get further.
---@param head phub.once.head
---@param run phub.once.run
---@return boolean
local function has_come_further(head, run)
  local saved_reads = math.max((head.failed_reads or 0) - (run.reads or 0), 0)
  return progress(run) + saved_reads > head.failed_after
end

--- Notes where a task has failed, for check_recovery.
---@param self phub.once.instance
---@param run phub.once.run
function retries.mark_failure(self, run)
  local head = self.journal.head
  head.failed_after = run.is_task and progress(run) or nil
  head.failed_reads = run.is_task and run.reads or nil
  head.has_diverged = run.divergence ~= nil or nil
  head.contrast = run.contrast
end

--- Ends the suspension of a task, atomically with the next save. False if it has none.
---@param self phub.once.instance
---@return boolean
function retries.recover(self)
  local head = self.journal and self.journal.head
  if not (head and head.failed_after) then return false end
  head.error = nil
  head.attempts = nil
  head.failed_after = nil
  head.failed_reads = nil
  head.has_diverged = nil
  head.contrast = nil
  self:or_crash(self.put, self, instances.JOURNAL, head)
  self:log("info", "has passed the error that had suspended it")
  return true
end

--- Ends the suspension of a task whose replay has passed the place of its error. A method stays suspended until its
--- commit, but a task may go on for days. Other code counts its places differently, so a divergence is passed only at
--- the journal's end.
---@param self phub.once.instance
---@param run phub.once.run
---@param is_at_end boolean  the run is about to act or to wait
function retries.check_recovery(self, run, is_at_end)
  local head = self.journal and self.journal.head
  if not (head and head.failed_after) then return end
  local has_passed = is_at_end
  if not head.has_diverged then has_passed = has_come_further(head, run) end
  if has_passed then retries.recover(self) end
end

-- ---- Repeating the last failure

-- The number of the last entry that is neither an unsent cast nor a marker, or 0.
---@param list phub.once.entry[]
---@return integer
local function last_waited(list)
  local number = #list
  while number > 0 and (entries.is_unsent_cast(list[number]) or list[number].marker) do number = number - 1 end
  return number
end

-- Removes the action with this number, and the entries and sleeps that have followed it.
---@param self phub.once.instance
---@param number integer
local function remove_from(self, number)
  entries.truncate(self, number - 1)
  local actions = 0
  for _, entry in ipairs(self.journal.entries) do
    if entries.is_action(entry) then actions = actions + 1 end
  end
  sleep_log.truncate(self, actions + 1)
end

-- The step keeps its key. The journal is then as if the failure had never been saved.
---@param self phub.once.instance
---@param number integer
local function reopen_step(self, number)
  local entry = self.journal.entries[number]
  remove_from(self, number)
  entry.outcome = nil
  entry.at = nil
  entry.notes = nil
  entry.is_provisional = nil
  entries.put(self, number, entry)
end

--- Marks calls that are about to leave at once. Code that makes them in turn may replay them.
---@param self phub.once.instance
---@param group phub.once.entry[]
---@param numbers integer[]  of those entries in the run
function retries.mark_group(self, group, numbers)
  local name = group[#group].group or group[1].group or group[1].id
  for i, entry in ipairs(group) do
    local is_changed = entry.group ~= name
    entry.group = name
    local is_recorded = self.journal and self.journal.entries[numbers[i]] == entry
    if is_changed and is_recorded then self:or_crash(entries.put, self, numbers[i], entry) end
  end
end

-- The calls that have left at once with this entry, which is the last of them.
---@param list phub.once.entry[]
---@param last integer
---@return phub.once.entry[]
local function marked_group(list, last)
  local group = {}
  for number = 1, last do
    if list[number].group == list[last].group then table.insert(group, list[number]) end
  end
  return group
end

---@param list phub.once.entry[]
---@param last integer  the number of the group's last entry
---@param group phub.once.entry[]
---@return { first: integer, last_id: string }?
local function first_failure(list, last, group)
  local first
  for number = last, 1, -1 do
    if entries.has_failed(list[number]) then first = number end
    if list[number] == group[1] then return first and { first = first, last_id = list[last].id } end
  end
end

-- Code that makes the calls of the journal's last group in turn stops at a failed one, or leaves the later ones out.
-- Those have not depended on the failure, so it still counts as the last action.
---@param list phub.once.entry[]
---@param last integer
---@param run phub.once.run
---@return { first: integer, last_id: string }?
local function failure_within_group(list, last, run)
  local mark = last > 0 and list[last].group and first_failure(list, last, marked_group(list, last))
  if mark and run.consumed >= mark.first then return mark end
end

--- Has the next attempt make the journal's last action again, if that has failed, and its trailing reads. The callback
--- has raised an error after them, and would get the same results for ever.
---@param self phub.once.instance
---@param run phub.once.run
function retries.mark_retry(self, run)
  local head, list = self.journal.head, self.journal.entries
  local number = last_waited(list)
  head.retries_call = nil
  head.retries_group = nil
  head.rereads_at = nil
  local has_raised_after = number > 0 and not run.divergence and run.consumed >= number
  if not has_raised_after then
    if run.consumed < number then head.retries_group = failure_within_group(list, number, run) end
    return
  end
  if reads.first_trailing(self.journal) then head.rereads_at = #list end
  local group = run:group_ending_with(list[number]) or list[number].group and marked_group(list, number)
  if list[number].is_provisional then
    reopen_step(self, number)
  elseif group then
    head.retries_group = first_failure(list, number, group)
  elseif entries.has_failed(list[number]) then
    head.retries_call = true
  end
end

-- The stored journal may have been continued by a node of 0.6.0, which ignored the mark.
---@param self phub.once.instance
local function forget_reads(self)
  local head = self.journal.head
  local first = head.rereads_at == #self.journal.entries and reads.first_trailing(self.journal)
  if first then
    entries.truncate(self, first - 1)
    head.retries_call = nil
  end
  head.rereads_at = nil
  self:put(instances.JOURNAL, head)
end

-- The calls that have succeeded keep their entries. A failed one before them becomes void.
---@param self phub.once.instance
local function forget_failures_of_group(self)
  local head, list = self.journal.head, self.journal.entries
  local mark, last = assert(head.retries_group), last_waited(list)
  head.retries_group = nil
  self:put(instances.JOURNAL, head)
  local is_current = head.error and last > 0 and list[last].id == mark.last_id
  if not is_current then return end
  while last >= mark.first and entries.has_failed(list[last]) do last = last - 1 end
  if last < mark.first then return remove_from(self, mark.first) end
  local kept = list[last]
  remove_from(self, last) -- for the sleeps that have followed it
  kept.notes = nil
  entries.put(self, last, kept)
  local name = list[mark.first].group or mark.last_id -- 0.7.0 has marked no groups
  for number = mark.first, last do
    local entry = list[number]
    if entry.kind == "call" then
      entry.group = name
      entry.is_void = entries.has_failed(entry) or nil
      entries.put(self, number, entry)
    end
  end
end

--- Removes such reads, or the failure of such a call, start or stop. A stop stays bound to its start.
---@param self phub.once.instance
function retries.forget_failure(self)
  local head, list = self.journal.head, self.journal.entries
  if head.rereads_at then forget_reads(self) end
  if head.retries_group then forget_failures_of_group(self) end
  if not head.retries_call then return end
  local number = last_waited(list)
  local entry = list[number]
  remove_from(self, number)
  if entries.is_request(entry) then
    if not entry.result or entry.result.failed then entry.outcome, entry.result = nil, nil end
    entry.timeouts = nil
    entries.put(self, number, entry)
  end
  head.retries_call = nil
  self:put(instances.JOURNAL, head)
end

return retries
