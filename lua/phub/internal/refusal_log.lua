-- Logs the refusals of casts and timers, which nobody receives. Their lines differ in the child and the arguments, so the
-- log cannot count them as repetitions. Beyond a few lines a minute for each method, they are summed up here.
local core = require "phub.core"

local refusal_log = {}

local MAX_LINES, PERIOD_MS = 20, 60000
local MAX_KINDS = 1000 -- a plain child's id may have no type in it
local REFUSED = "child %s has refused %s: %s"
local SUMMARY = "hub %s: %d further refusals of %s were not logged. The last: %s"

---@class phub.refusal_log.period
---@field ends_at number
---@field count integer
---@field last? string  the latest line that was left out

local periods = {} ---@type table<string, phub.refusal_log.period>  by hub, type and method
local kinds = 0

---@param key string
---@return phub.refusal_log.period
local function current_period(key)
  local period = periods[key]
  if period and core.now() < period.ends_at then return period end
  if not period then kinds = kinds + 1 end
  if kinds > MAX_KINDS then periods, kinds = {}, 1 end
  periods[key] = { ends_at = core.now() + PERIOD_MS, count = 0 }
  return periods[key]
end

---@param hub string
---@param name string
---@param period phub.refusal_log.period
local function sum_up_later(hub, name, period)
  local is_intercepted = core.once_is_intercepted()
  core.once_intercept(false) -- the process is no effect of the callback
  pcall(core.spawn_unheld, function()
    core.sleep(math.max(period.ends_at - core.now(), 0))
    core.log("warn", SUMMARY:format(hub, period.count - MAX_LINES, name, period.last))
  end)
  core.once_intercept(is_intercepted)
end

---@param hub string
---@param id string  of the child
---@param method string
---@param message string  in words
---@param reason string
function refusal_log.add(hub, id, method, message, reason)
  local name, line = id:match "^[^:]*" .. "." .. method, REFUSED:format(id, message, reason)
  local period = current_period(hub .. "\0" .. name)
  period.count = period.count + 1
  if period.count <= MAX_LINES then return core.log("warn", ("hub %s: %s"):format(hub, line)) end
  period.last = line
  if period.count == MAX_LINES + 1 then sum_up_later(hub, name, period) end
end

return refusal_log
