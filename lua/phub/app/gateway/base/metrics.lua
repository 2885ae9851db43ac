-- The counters of all gateways of this node. Labels come from the program, never from a request.
local histograms = require "phub.inspect.histograms"
local prometheus = require "phub.inspect.prometheus"

local metrics = {
  streams = 0,
  watched_actors = 0,
  overloaded = 0,
  ---@type phub.gateway.series[]
  series = {},
}

---@class phub.gateway.series
---@field type string
---@field method string
---@field statuses table<integer, integer>
---@field durations phub.histogram

local by_type = {} ---@type table<string, table<string, phub.gateway.series>>

---@param type_name string
---@param method string
---@return phub.gateway.series
local function add_series(type_name, method)
  local series = { type = type_name, method = method, statuses = {}, durations = histograms.new() }
  by_type[type_name] = by_type[type_name] or {}
  by_type[type_name][method] = series
  table.insert(metrics.series, series)
  return series
end

--- Counts a request that was answered after `ms`.
---@param type_name string
---@param method string
---@param status integer
---@param ms number
function metrics.count(type_name, method, status, ms)
  local series = by_type[type_name] and by_type[type_name][method] or add_series(type_name, method)
  series.statuses[status] = (series.statuses[status] or 0) + 1
  histograms.add(series.durations, ms)
end

local add_histogram, family = prometheus.add_histogram, prometheus.family
local label, sorted_keys = prometheus.label, prometheus.sorted_keys

prometheus.add_section(function(lines)
  local function labels(series) return label("type", series.type) .. "," .. label("method", series.method) end
  family(lines, "gateway_streams", "gauge", "Open streams of live views.")(metrics.streams)
  family(lines, "gateway_watched_actors", "gauge", "Actors that these streams watch.")(metrics.watched_actors)
  family(lines, "gateway_overloaded_total", "counter", "Requests refused because of overload.")(metrics.overloaded)
  local add = family(lines, "gateway_requests_total", "counter", "HTTP requests that the gateway has answered.")
  for _, series in ipairs(metrics.series) do
    for _, status in ipairs(sorted_keys(series.statuses)) do
      add(series.statuses[status], ('%s,status="%d"'):format(labels(series), status))
    end
  end
  add = family(lines, "gateway_request_duration_seconds", "histogram", "Time from a complete request to its response.")
  for _, series in ipairs(metrics.series) do add_histogram(add, labels(series), series.durations) end
end)

return metrics
