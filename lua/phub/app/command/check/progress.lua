-- Runs the work of a check in a process of its own, shows how far it is, and ends it if the program's code hangs.
local core = require "phub.core"

local progress = {}

local TICK_MS = 1000
local MAX_STALLED_TICKS = 15

local stderr = io.stderr -- which the sandbox replaces

---@class phub.check.progress
---@field activity string
---@field done integer
---@field total integer
---@field steps integer  grows for as long as the work does not hang
---@field id? string  of the child that is being examined
local Progress = {}
Progress.__index = Progress

---@param activity string
---@param total integer
function Progress:begin(activity, total)
  self.activity = activity
  self.total = math.max(total, 1)
  self.done = 0
  self:step()
  stderr:write(activity, "\n")
end

---@param id? string
function Progress:step(id)
  self.steps = self.steps + 1
  self.id = id
end

---@param amount integer
function Progress:advance(amount)
  self.done = self.done + amount
  self:step()
end

---@param self phub.check.progress
---@param worker phub.pid
---@param ended phub.future.object
---@return string? problem
local function watch(self, worker, ended)
  local stalled_ticks = 0
  while stalled_ticks < MAX_STALLED_TICKS do
    local steps = self.steps
    local outcome = ended:await(TICK_MS)
    if outcome then return outcome.problem end
    if not core.alive(worker) then return "the program has ended the process of the check" end
    stalled_ticks = self.steps == steps and stalled_ticks + 1 or 0
    stderr:write(("%s: %d%%\n"):format(self.activity, 100 * self.done // self.total))
  end
  if self.id then return ("a migration or the view does not return for %s"):format(self.id) end
  return "no progress in " .. self.activity
end

--- Calls work(progress), and returns why it has not completed.
---@param work fun(progress: phub.check.progress)
---@return string? problem
function progress.supervise(work)
  local self = setmetatable({ activity = "starting", done = 0, total = 1, steps = 0 }, Progress)
  local ended = core.future_new()
  local worker = assert(core.spawn(function()
    local ok, err = pcall(work, self)
    ended:resolve { problem = not ok and core.text(err) or nil }
  end))
  local _ <close> = setmetatable({}, { __close = function() core.kill(worker, "kill") end })
  return (watch(self, worker, ended))
end

return progress
