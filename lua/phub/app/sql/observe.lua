-- The metrics and the span of each attempt. Neither has a statement or a parameter.
local attempts = require "phub.app.http.attempts"
local core = require "phub.core"
local exporter = require "phub.app.trace.exporter"
local histograms = require "phub.inspect.histograms"
local once = require "phub.app.once"
local otlp = require "phub.app.trace.otlp"
local prometheus = require "phub.inspect.prometheus"
local spans = require "phub.app.trace.spans"

local OPERATIONS = { "once", "read" }

local durations = { once = histograms.new(), read = histograms.new() }
local error_counts = { once = {}, read = {} } ---@type table<string, table<string, integer>>

prometheus.add_section(function(lines)
  local label = prometheus.label
  local add = prometheus.family(lines, "sql_duration_seconds", "histogram",
    "Attempts at reads and transactions of phub.sql, with the wait for a connection.")
  for _, operation in ipairs(OPERATIONS) do
    prometheus.add_histogram(add, label("operation", operation), durations[operation])
  end
  add = prometheus.family(lines, "sql_errors_total", "counter", "Those that have failed, by SQLSTATE or error code.")
  for _, operation in ipairs(OPERATIONS) do
    for _, code in ipairs(prometheus.sorted_keys(error_counts[operation])) do
      add(error_counts[operation][code], label("operation", operation) .. "," .. label("code", code))
    end
  end
end)

--- Returns attempt(...).
---@param operation "once"|"read"
---@param name string  of the step
---@param attempt fun(...): any, phub.error?
---@return any
---@return phub.error?
return function(operation, name, attempt, ...)
  local is_traced = attempts.observe ~= nil
  local parent = is_traced and once.trace()
  local began, span = core.now(), parent and spans.begin(parent)
  local result, err = attempt(...)
  local code = err and (err.sqlstate or err.code)
  histograms.add(durations[operation], core.now() - began)
  if code then error_counts[operation][code] = (error_counts[operation][code] or 0) + 1 end
  if span and span.is_sampled then
    exporter.add(spans.finish(span, otlp.escape(name), otlp.CLIENT, otlp.text("db.system.name", "postgresql"), code))
  end
  return result, err
end
