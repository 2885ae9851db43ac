-- Dry replays, with which `phub check` learns what new code would do with a stored journal.
--
-- While there is an examiner, every instance in this OS process is dry. A dry instance delivers none of its casts, and
-- handles no message. It replays its journal, and stops at the first place where it would act, wait or commit.
local core = require "phub.core"

---@alias phub.once.dry_stop
---| "idle"     there is nothing to replay
---| "action"   the callback would make a call, a step, a start or a stop whose result is not recorded
---| "spawn"    it would spawn or signal a process
---| "sleep"    it would sleep. The detail is the time in ms
---| "commit"   it has returned
---| "failure"  it has raised an error, or has diverged. The detail is the reason

---@class phub.once.examiner
---@field loaded fun(instance: phub.once.instance)  before the replay
---@field stopped fun(instance: phub.once.instance, stop: phub.once.dry_stop, detail: any)

---@class phub.once.dry
---@field examiner phub.once.examiner|false
local dry = { examiner = false }

--- Reports to the examiner, and waits until the hub stops. An error would not end a loop around `pcall`.
---@param instance phub.once.instance
---@param stop phub.once.dry_stop
---@param detail? any
function dry.stop(instance, stop, detail)
  local examiner = assert(dry.examiner)
  examiner.stopped(instance, stop, detail)
  core.once_set_activity(instance.pid, "suspended")
  core.sleep(math.huge)
end

return dry
