-- The counters of all gateways of this node. Labels come from the program, never from a request.
local prometheus = require "phub.inspect.prometheus"

local metrics = {
  streams = 0,
  watched_actors = 0,
  ---@type phub.gateway.series[]
  series = {},
}

---@class phub.gateway.series
---@field type string
---@field method string
---@field statuses table<integer, integer>
---@field durations phub.histogram

local BOUNDS = { 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10 }

local by_type = {} ---@type table<string, table<string, phub.gateway.series>>

---@param type_name string
---@param method string
---@return phub.gateway.series
local function add_series(type_name, method)
  local durations = { bounds = BOUNDS, buckets = {}, count = 0, sum = 0 }
  for i = 1, #BOUNDS + 1 do durations.buckets[i] = 0 end
  local series = { type = type_name, method = method, statuses = {}, durations = durations }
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
  local durations, seconds, bucket = series.durations, ms / 1000, 1
  while bucket <= #BOUNDS and seconds > BOUNDS[bucket] do bucket = bucket + 1 end
  durations.buckets[bucket] = durations.buckets[bucket] + 1
  durations.count, durations.sum = durations.count + 1, durations.sum + seconds
end

local add_histogram, family = prometheus.add_histogram, prometheus.family
local label, sorted_keys = prometheus.label, prometheus.sorted_keys

prometheus.add_section(function(lines)
  local function labels(series) return label("type", series.type) .. "," .. label("method", series.method) end
  family(lines, "gateway_streams", "gauge", "Open streams of live views.")(metrics.streams)
  family(lines, "gateway_watched_actors", "gauge", "Actors that these streams watch.")(metrics.watched_actors)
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
