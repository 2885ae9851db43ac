-- Authorises the watches of one connection side by side, so that a slow `allow` delays only its own watch.
--
-- A path has at most one check under way, and each check counts against the user's budget `watches`.
local core = require "phub.core"
local failure = require "phub.app.gateway.base.failure"
local targets = require "phub.app.gateway.http.targets"

local INTERRUPTED = failure.did_not_run "the check of access was interrupted"

---@alias phub.gateway.on_verdict fun(path: string, target?: phub.gateway.target, denial?: phub.gateway.failure)

---@class phub.gateway.watch_checks  are ended by <close>
---@field private lease phub.gateway.lease
---@field private timeout number
---@field private on_verdict phub.gateway.on_verdict  must not wait
---@field private pids table<string, phub.pid>  by path
---@field private idle? phub.future.object  completes when the last check ends
local Checks = {}
Checks.__index = Checks

---@param lease phub.gateway.lease  of the connection
---@param timeout number  of each check
---@param on_verdict phub.gateway.on_verdict
---@return phub.gateway.watch_checks
function Checks.new(lease, timeout, on_verdict)
  return setmetatable({ lease = lease:fork(), timeout = timeout, on_verdict = on_verdict, pids = {} }, Checks)
end

---@param path string
---@return boolean
function Checks:has(path) return self.pids[path] ~= nil end

---@return boolean
function Checks:is_idle() return next(self.pids) == nil end

---@private
---@param path string
function Checks:remove(path)
  self.pids[path] = nil
  self.lease:add("watches", -1)
  if self.idle and self:is_idle() then self.idle:resolve(true) end
end

--- The check of this path, if there is one, gives no verdict.
---@param path string
function Checks:cancel(path)
  local pid = self.pids[path]
  if not pid then return end
  self:remove(path)
  core.kill(pid, "kill")
end

---@return string[]  their paths
function Checks:cancel_all()
  local paths = {}
  for path in next, self.pids do table.insert(paths, path) end
  for _, path in ipairs(paths) do self:cancel(path) end
  return paths
end

---@class phub.gateway.watch_check : phub.gateway.asker
---@field checks phub.gateway.watch_checks
---@field path string
---@field pid? phub.pid
---@field target? phub.gateway.target
---@field denial? phub.gateway.failure
local Check = {}

function Check:__close() self.checks:finish(self) end

--- However its process has ended.
---@package
---@param check phub.gateway.watch_check
function Checks:finish(check)
  if self.pids[check.path] ~= check.pid then return end
  self:remove(check.path)
  if check.target then return self.on_verdict(check.path, check.target) end
  self.on_verdict(check.path, nil, check.denial or check.overdue or INTERRUPTED)
end

---@param path string  with a slash, and without a check
---@param user? phub.gateway.user
function Checks:start(path, user)
  assert(not self.pids[path])
  local check = setmetatable({ checks = self, path = path, user = user }, Check)
  check.pid = core.spawn(function()
    local _ <close> = check
    check.target, check.denial = targets.authorize(check, self.timeout, path)
  end)
  if not check.pid then return self.on_verdict(path, nil, INTERRUPTED) end
  self.pids[path] = check.pid
  self.lease:add("watches", 1)
end

--- Waits until all checks have ended. Only one process may wait.
---@param ms number  at most
function Checks:await(ms)
  if self:is_idle() then return end
  self.idle = core.future_new()
  self.idle:await(ms)
  self.idle = nil
end

function Checks:__close()
  self:cancel_all()
  self.lease:close()
end

return Checks
