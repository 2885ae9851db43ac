-- Logs the failure of a future whose error nobody reads: when its owner ends, when it is collected, or after a while.
local causes = require "phub.internal.causes"
local core = require "phub.core"
local errors = require "phub.internal.error"

local unread = {}

local UNREAD_MS = 5000 -- after which a failure is logged even though its future may still be awaited

---@class phub.unread.failure
---@field err any
---@field origin string  the call, for the log
---@field is_known? true  somebody has read it, or the log has it
---@field reporter? phub.pid

---@param failure phub.unread.failure
local function report(failure)
  if failure.is_known then return end
  failure.is_known = true
  local err, trace = failure.err, ""
  local has_crashed = errors.is(err) and err.code == "raised" and type(err.reason) == "table"
  if has_crashed and type(err.reason[3]) == "string" then trace = "; " .. causes.trim(err.reason[3]) end
  local text = errors.is(err) and tostring(err) or core.text(err)
  core.log(has_crashed and "error" or "warn",
    ("%s has failed, and nobody has read the error: %s%s"):format(failure.origin, text, trace))
end

-- The field `unread` of a future that has failed. It is collected with the future.
local Mark = { __gc = function(mark) report(mark.failure) end }

---@param failure phub.unread.failure
---@param owner phub.pid
local function report_later(failure, owner)
  core.sleep(0) -- for those who wait
  if core.monitor(owner) then core.receive(nil, UNREAD_MS) end
  report(failure)
end

--- Logs the error of a future that is about to be done, unless somebody reads it.
---@param future phub.future.object
---@param err any
---@param origin string
---@param owner phub.pid
function unread.watch(future, err, origin, owner)
  local failure = { err = err, origin = origin }
  rawset(future, "unread", setmetatable({ failure = failure }, Mark))
  failure.reporter = core.spawn_unheld(function() report_later(failure, owner) end)
end

--- Rejects the future, and logs the error unless somebody reads it.
---@param future phub.future.object
---@param err any
---@param origin string
---@param owner phub.pid
function unread.reject(future, err, origin, owner)
  unread.watch(future, err, origin, owner)
  future:reject(err)
end

--- Somebody gets the error of this future, so it needs no log line.
---@param future phub.future.object
function unread.note_read(future)
  local mark = rawget(future, "unread")
  local failure = mark and mark.failure
  if not failure or failure.is_known then return end
  failure.is_known = true
  if failure.reporter then core.async_kill(failure.reporter) end
end

return unread
