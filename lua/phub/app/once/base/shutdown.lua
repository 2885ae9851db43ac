-- What a move or a leaving node waits for: for a step, but not for the calls of an instance that has ended.
local core = require "phub.app.core"

local shutdown = {}

local SAVE_MS, POLL_MS = 200, 1000

-- ---- Steps
--
-- The hub waits from the beginning of a step until its result is saved (ph_child_begin_step). The callback usually saves
-- that result at once, by its commit or before its next action. But the callback may also go on to sleep, or to wait for
-- a busy child, and is then stopped after the child's `shutdown`. So a result that stays unsaved gets a checkpoint.

---@type table<phub.once.run, phub.once.entry>  the step that each run has begun last
local last_steps = setmetatable({}, { __mode = "k" })

--- Returns once the step may begin. If the hub has waited for an earlier step and is about to stop the process, this
--- function does not return, and the next instance takes the step. The journal has to be committed.
---@param run phub.once.run
---@param entry phub.once.entry
function shutdown.begin_step(run, entry)
  last_steps[run] = entry
  while not core.once_begin_step(entry.name or "") do core.sleep(POLL_MS) end
end

--- The step has returned, and its outcome is recorded.
---@param self phub.once.instance
---@param run phub.once.run
---@param entry phub.once.entry
function shutdown.end_step(self, run, entry)
  local function is_latest() return self.run == run and last_steps[run] == entry end
  self:spawn(function()
    core.sleep(SAVE_MS)
    if is_latest() and self.dirty_at then self:checkpoint() end
    if is_latest() and not run.is_idle then core.once_set_activity(self.pid, "callback") end
  end)
end

-- ---- Couriers
--
-- A node exits only when its calls are over. A courier may wait a minute for a target that is busy or suspended, and has
-- no link to its server, because it survives a rollback.

---@type table<phub.pid, phub.once.instance>
local couriers = {}
local is_watching = false

local function watch_couriers()
  repeat
    core.sleep(POLL_MS)
    for pid, instance in next, couriers do
      if not instance:is_alive() then core.kill(pid, "kill") end
      if not core.alive(pid) then couriers[pid] = nil end
    end
  until not next(couriers)
  is_watching = false
end

--- Returns fn(self, ...), and kills the calling process if the instance ends meanwhile.
---@generic T
---@param self phub.once.instance
---@param fn fun(self: phub.once.instance, ...: any): T
---@param ... any
---@return T
function shutdown.unless_ended(self, fn, ...)
  local pid = core.self()
  couriers[pid] = self
  is_watching = is_watching or core.spawn_unheld(watch_couriers) ~= nil
  local result = fn(self, ...)
  couriers[pid] = nil
  return result
end

return shutdown
