-- Dry replays, with which `phub check` learns what new code would do with a stored journal.
--
-- While there is an examiner, every instance in this OS process is dry. A dry instance delivers none of its casts, and
-- handles no message. It replays its journal, and stops at the first place where it would act, wait or commit.
local core = require "phub.app.core"

---@alias phub.once.dry_stop
---| "idle"        there is nothing to replay
---| "action"      the callback would make a call or a step whose result is not recorded
---| "spawn"       it would spawn or signal a process, start or stop a child, or act outside this OS process
---| "sleep"       it would sleep. The detail is the time in ms
---| "commit"      it has returned
---| "divergence"  it differs from the journal. The detail is a phub.once.dry_divergence
---| "hold"        this code must not replay the journal. The detail says why
---| "failure"     it has raised an error. The detail is a phub.once.dry_failure

---@class phub.once.dry_divergence  has no field if sleeps differ
---@field recorded? phub.once.entry
---@field current? phub.once.entry
---@field has_other_draws? true  before the recorded entry

---@class phub.once.dry_failure
---@field reason any
---@field refusal? phub.error
---@field suspends? boolean

---@class phub.once.examiner
---@field loaded fun(instance: phub.once.instance)  before the replay
---@field stopped fun(instance: phub.once.instance, stop: phub.once.dry_stop, detail: any)

---@class phub.once.dry
---@field examiner phub.once.examiner|false
local dry = { examiner = false }

--- Makes all instances dry, for the rest of this OS process.
---@param examiner phub.once.examiner
function dry.begin(examiner) dry.examiner = examiner end

--- Reports to the examiner, and waits until the hub stops. An error would not end a loop around `pcall`.
---@param instance phub.once.instance
---@param stop phub.once.dry_stop
---@param detail? any
function dry.stop(instance, stop, detail)
  local examiner = dry.examiner --[[@as phub.once.examiner]]
  examiner.stopped(instance, stop, detail)
  core.once_set_activity(instance.pid, "suspended")
  core.sleep(math.huge)
end

return dry
