-- Suspends a child whose journal this node must not replay. Nothing is saved, so the right code finds the records intact.
local core = require "phub.app.core"
local dry = require "phub.app.once.base.dry"
local failure = require "phub.app.once.failure"
local values = require "phub.app.once.base.values"

local holds = {}

local PAUSE_MS = 30000

--- Returns the result of gen_server.stopping. The next process examines the records again.
---@param self phub.once.instance  with a journal
---@param reason string
---@return table
function holds.suspend(self, reason)
  if dry.examiner then dry.stop(self, "hold", reason) end
  local address = values.address(self.hub, self.id)
  local previous = failure.restarting[address]
  local is_logged = previous and previous.journal.head.error == reason
  if not is_logged then self:log("error", "is suspended: " .. reason) end
  local head = self.journal.head
  head.error = reason
  head.place = nil
  head.attempts = 1
  failure.restarting[address] = nil
  failure.suspended[self] = true
  require "phub.app.once.suspensions".publish(failure.suspended)
  self:enter "suspended"
  core.sleep(PAUSE_MS)
  if head.abandoned then self:checkpoint() end
  failure.restarting[address] = self
  core.once_roll_back(self.pid, true)
  return core.stopping(reason)
end

return holds
