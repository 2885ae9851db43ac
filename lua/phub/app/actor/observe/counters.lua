-- Counts the outcomes and durations of methods, for the metrics and the console.
local histograms = require "phub.inspect.histograms"
local metrics = require "phub.app.operator.metrics"

local counters = {}

--- Makes the counters of a method at its first end. Callers choose the names of methods that do not exist, so these share
--- theirs.
---@param call phub.actor.call
---@param name string  as shown
---@return phub.inspect.method
function counters.of(call, name)
  local def, method = call.def, call.method
  if call.kind ~= "task" and not def.methods[method] then method, name = "?", "?" end
  def.counters = def.counters or {}
  def.counters[method] = def.counters[method] or metrics.add_method(call.type, name)
  return def.counters[method]
end

---@param method phub.inspect.method
---@param outcome phub.actor.call_outcome
---@param ms number
function counters.add(method, outcome, ms)
  local outcomes = method.outcomes
  outcomes[outcome] = outcomes[outcome] + 1
  histograms.add(method.durations, ms)
end

return counters
