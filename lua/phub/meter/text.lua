-- The program's metrics in the text format of Prometheus.
local core = require "phub.core"
local prometheus = require "phub.inspect.prometheus"

local text = {}

local HELP_ESCAPES = { ["\\"] = "\\\\", ["\n"] = "\\n" }

-- A sum of finite measurements may still be infinite.
---@param value number
---@return string
local function number(value)
  if value ~= value then return "NaN" end
  if math.abs(value) == math.huge then return value > 0 and "+Inf" or "-Inf" end
  return prometheus.number(math.tointeger(value) or value)
end

---@param lines string[]
---@param metric phub.meter.metric
local function write_metric(lines, metric)
  local function add(suffix, key, value)
    local labels = key ~= "" and "{" .. key .. "}" or ""
    lines[#lines + 1] = ("%s%s%s %s\n"):format(metric.name, suffix, labels, number(value))
  end
  local help = metric.help:gsub("[\\\n]", HELP_ESCAPES)
  lines[#lines + 1] = ("# HELP %s %s\n# TYPE %s %s\n"):format(metric.name, help, metric.name, metric.kind)
  for _, series in ipairs(metric) do
    if metric.buckets then
      local others, count = series.key ~= "" and series.key .. "," or "", 0
      for bucket, bound in ipairs(metric.buckets) do
        count = count + (series[bucket] or 0)
        add("_bucket", ('%sle="%s"'):format(others, number(bound)), count)
      end
      add("_bucket", others .. 'le="+Inf"', series.count)
      add("_sum", series.key, series.sum)
      add("_count", series.key, series.count)
    else
      add("", series.key, series.sum)
    end
  end
end

--- Appends the metrics. Other processes run between two of them, since each may have thousands of lines.
---@param lines string[]
---@param metrics phub.meter.metric[]
function text.write(lines, metrics)
  if not metrics[1] then return end
  local add = prometheus.family(lines, "meter_problems_total", "counter",
    "Measurements of the program that were invalid, or beyond max_series.")
  for _, metric in ipairs(metrics) do
    add(metric.invalid, ('metric="%s",reason="invalid"'):format(metric.name))
    add(metric.overflowed, ('metric="%s",reason="max_series"'):format(metric.name))
  end
  for _, metric in ipairs(metrics) do
    write_metric(lines, metric)
    core.yield()
  end
end

return text
