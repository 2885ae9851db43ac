-- The counters of all nodes, for the console's overview. phub.actor adds its types, methods and limits.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local metrics = require "phub.inspect.metrics"

local overview = {}

local ASK_MS = 1000
overview.INCARNATION = tostring(core.once_random()) -- the counters begin at 0 again when the node restarts

--- Those of a node without actors.
---@return table[]
function overview.types() return {} end

---@return table
function overview.counters_here()
  return { at = core.now(), version = core.version, metrics = metrics.read(), methods = {}, limits = {},
    incarnation = overview.INCARNATION }
end

---@return table<string, table>  by node
function overview.counters()
  local answers, failed = ask.all({ "overview", "counters_here" }, ASK_MS)
  for name, err in pairs(failed) do answers[name] = { error = err.code } end
  return answers
end

return overview
