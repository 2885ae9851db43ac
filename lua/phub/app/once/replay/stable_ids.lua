-- Derives the keys of steps from the cause of their run, so that a run which a restore repeats sends the same keys.
--
-- A *cause* names one run in the history of a cluster, and a backup from before that run determines it:
--
--   a message from a child   its id. If the sender's run has a cause, only the part that is derived from that
--   a timer                  the child's salt, and the timer's name and due time
--   a task                   its id, which is derived from the cause of the run that has started it
--
-- A call from outside has none: its idempotency key may be used again after it has expired. Ids are then random.
-- Only new entries get such ids, and a replay takes those of the journal, so no journal depends on the derivation.
local core = require "phub.app.core"
local instances = require "phub.app.once.base.instance"
local notes = require "phub.app.once.replay.notes"
local values = require "phub.app.once.base.values"

local stable_ids = {}

---@class phub.once.salt  keeps the timers of different clusters and lives apart
---@field value integer  random
---@field due? integer  of the last timer that has used it
---@field name? integer  a hash of that timer's name

local NO_CAUSE = ""
local STEM_BYTES = 16 -- the part of a key that a message's id has too

local function digest(text) return core.hex_encode(core.digest("sha256", text):sub(1, 16)) end

-- The whole id if it has no such part.
local function derived_part(id) return id:match "/(.*)" or id end

---@param self phub.once.instance
---@param salt? phub.once.salt
local function put_salt(self, salt)
  self.salt = salt
  self:or_crash(self.put, self, instances.SALT, salt)
end

--- Precedes the save of a child's first timer with a delay, since a backup with that timer needs the salt too.
---@param self phub.once.instance
function stable_ids.add_salt(self) put_salt(self, { value = core.once_random() }) end

-- Invariant: no two runs have the same salt, name and due time. A timer without a delay may be set again within its
-- millisecond, and so has no cause. Any other one can repeat a due time only if the clock has gone back.
---@param self phub.once.instance
---@param run phub.once.run
---@return string
local function cause_of_timer(self, run)
  local timer = run.message.timer --[[@as string]]
  local due = run.message.due or core.once_saved_due(self.pid, timer)
  if not (due and core.server_timer_was_delayed(timer)) then return NO_CAUSE end
  local salt, name = self.salt, core.once_hash(values.pack(timer, "timer"))
  local may_repeat = salt and salt.due and (due < salt.due or due == salt.due and name == salt.name)
  local value = salt and not may_repeat and salt.value or core.once_random()
  put_salt(self, { value = value, due = due, name = name })
  return digest(string.pack("<i8", value) .. due .. " " .. timer)
end

--- The cause of a run; nil if it has none.
---@param self phub.once.instance
---@param run phub.once.run
---@return string?
function stable_ids.cause_of(self, run)
  local message = run.message
  if not (message.sender or message.timer) or not run.rules.stable_ids then return nil end
  if message.sender then return derived_part(message.from.call) end
  if run.is_task then return self.id end
  local cause = notes.of_message(self, run, "cause", cause_of_timer)
  return cause ~= NO_CAUSE and cause or nil
end

local function recorded_stems(self)
  local stems = {}
  for _, entry in ipairs(self.journal and self.journal.entries or {}) do
    if entry.id then stems[derived_part(entry.id):sub(1, STEM_BYTES)] = true end
  end
  return stems
end

-- Equal subjects are numbered in their order. A replay skips the numbers that its journal has used.
local function derive(self, run, cause, subject)
  run.numbering = run.numbering or { counts = {}, recorded = recorded_stems(self) }
  local counts = run.numbering.counts
  while true do
    counts[subject] = (counts[subject] or 0) + 1
    local id = digest(string.pack("<s4s4s4i8", cause, self.id, subject, counts[subject]))
    if not run.numbering.recorded[id:sub(1, STEM_BYTES)] then return id end
  end
end

--- Gives a new step its key. That of a request depends on its content, unless the program has named the request.
---@param self phub.once.instance
---@param run phub.once.run
---@param entry phub.once.entry
function stable_ids.name_step(self, run, entry)
  local cause = stable_ids.cause_of(self, run)
  if not cause then return end
  local request = entry.request
  local subject = "s" .. entry.name
  if request and not request.name then subject = "r" .. request.url .. request.body end
  entry.id = derive(self, run, cause, subject)
end

--- Appends the cause of the target's run to the id of a new call or cast. The id stays unique, as receipts need it, and
--- keeps its order, by which deadlock.lua chooses a call.
---@param self phub.once.instance
---@param run phub.once.run
---@param entry phub.once.entry
function stable_ids.name_message(self, run, entry)
  local cause = stable_ids.cause_of(self, run)
  if not cause then return end
  local subject = string.pack("<c1i8s2", "m", values.digest(entry.body), entry.hub) .. entry.child
  entry.id = entry.id .. "/" .. derive(self, run, cause, subject):sub(1, STEM_BYTES)
end

--- Bytes from which the running callback derives ids of its own. A replay gets the same, and so does a repetition after
--- a restore if the run has a cause.
---@return string
function stable_ids.seed()
  local self = core.once_instance(core.self())
  return stable_ids.cause_of(self, self.run) or string.pack("<i8", notes.seed())
end

return stable_ids
