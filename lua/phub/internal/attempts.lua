-- What phub.meter and phub.log have to know of code that may be rolled back or replayed. The application layer sets
-- these fields when it is loaded. Without it, all code runs once.

---@class phub.attempt
---@field measures? phub.meter.batch  is called after the save of a successful attempt

---@class phub.attempts
---@field current? fun(): phub.attempt?  nil unless a replay would run the calling code again
---@field owner? fun(): phub.meter.owner?  the child of the current attempt; nil in a task
---@field state_ended? fun(hub: string, id: string): nil, phub.error?  set by phub.meter; follows the save of that end
---@field is_repeating? fun(): boolean  true if the calling code only repeats what it has done before
---@field is_check? true  `phub check` runs the program on stored values, which must stay out of the logs of CI
---@field trace? fun(): { trace_id: string }?
---@field actor_of? fun(pid: phub.pid): string?, string?  the id of the actor for which a process works, and its task
return {}
