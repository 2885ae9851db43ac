-- The calls of sockets that have no id. Their senders get no answer, so a stop waits for them, and the log reports a loss.
-- A stop waits in the same way for the functions that routes have left running.
local core = require "phub.core"

local one_way = {}

local LOG_INTERVAL_MS = 10000
local POLL_MS = 10
local FATES = { [503] = "is lost", [504] = "may be lost" }

local unfinished = {} ---@type table<phub.gateway.config, integer?>  by gateway; nil instead of 0
local logged_at = {} ---@type table<string, number>  by line. No part of a line comes from a client

---@param config phub.gateway.config
function one_way.begin(config) unfinished[config] = (unfinished[config] or 0) + 1 end

---@param config phub.gateway.config
function one_way.finish(config)
  local left = assert(unfinished[config]) - 1
  unfinished[config] = left > 0 and left or nil
end

--- Logs a failure that is neither the sender's fault nor the method's.
---@param plan phub.gateway.plan
---@param failed phub.gateway.failure
function one_way.report(plan, failed)
  local fate = FATES[failed.status]
  if not fate then return end
  local cause = failed.error.code == "busy" and failed.error.message or failed.error.code
  local line = ("gateway: a call of %s.%s without an id %s: %s"):format(plan.def.name, plan.method, fate, cause)
  if core.now() < (logged_at[line] or -math.huge) + LOG_INTERVAL_MS then return end
  logged_at[line] = core.now()
  core.log("warn", line .. "; phub_gateway_requests_total counts further ones")
end

--- Waits for the calls of a gateway that stops. Their sockets may have closed.
---@param config phub.gateway.config
---@param deadline number
function one_way.await(config, deadline)
  while unfinished[config] and core.now() < deadline do core.sleep(POLL_MS) end
  local left = unfinished[config]
  if not left then return end
  core.log("warn", ("gateway: %d calls without an id are unfinished at the stop, and may be lost"):format(left))
end

return one_way
