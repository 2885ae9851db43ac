-- The calls of sockets that have no id. Their senders get no answer, so a stop waits for them, and the log reports a loss.
-- A stop waits in the same way for the casts of routes, and for the functions that they have left running.
local core = require "phub.core"

local one_way = {}

local LOG_INTERVAL_MS = 10000
local POLL_MS = 10
local FATES = { [503] = "is lost", [504] = "may be lost" }

local CALLS = "calls without an id"

---@type table<string, table<phub.gateway.config, integer?>>  by kind and gateway; nil instead of 0
local unfinished = { [CALLS] = {}, casts = {} }
local logged_at = {} ---@type table<string, number>  by line. No part of a line comes from a client

---@param config phub.gateway.config
---@param kind? "casts"
function one_way.begin(config, kind)
  local counts = unfinished[kind or CALLS]
  counts[config] = (counts[config] or 0) + 1
end

---@param config phub.gateway.config
---@param kind? "casts"
function one_way.finish(config, kind)
  local counts = unfinished[kind or CALLS]
  local left = assert(counts[config]) - 1
  counts[config] = left > 0 and left or nil
end

--- Logs a line, unless it has just been logged.
---@param line string
function one_way.warn(line)
  if core.now() < (logged_at[line] or -math.huge) + LOG_INTERVAL_MS then return end
  logged_at[line] = core.now()
  core.log("warn", "gateway: " .. line)
end

--- Logs a failure that is neither the sender's fault nor the method's.
---@param plan phub.gateway.plan
---@param failed phub.gateway.failure
function one_way.report(plan, failed)
  local fate = FATES[failed.status]
  if not fate then return end
  local cause = failed.error.code == "busy" and failed.error.message or failed.error.code
  local line = ("a call of %s.%s without an id %s: %s"):format(plan.def.name, plan.method, fate, cause)
  one_way.warn(line .. "; phub_gateway_requests_total counts further ones")
end

--- Waits for the calls of a gateway that stops. Their sockets may have closed.
---@param config phub.gateway.config
---@param deadline number
function one_way.await(config, deadline)
  for _, kind in ipairs { CALLS, "casts" } do -- a function that is left running may cast
    local counts = unfinished[kind]
    while counts[config] and core.now() < deadline do core.sleep(POLL_MS) end
    local left = counts[config]
    if left then core.log("warn", ("gateway: %d %s are unfinished at the stop, and may be lost"):format(left, kind)) end
  end
end

return one_way
