-- The program's metrics in the text format of Prometheus.
local core = require "phub.core"
local prometheus = require "phub.inspect.prometheus"

local text = {}

local LINES_PER_TURN = 500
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
---@param give_way fun()
local function write_metric(lines, metric, give_way)
  local function add(suffix, key, value)
    local labels = key ~= "" and "{" .. key .. "}" or ""
    lines[#lines + 1] = ("%s%s%s %s\n"):format(metric.name, suffix, labels, number(value))
  end
  local help = metric.help:gsub("[\\\n]", HELP_ESCAPES)
  lines[#lines + 1] = ("# HELP %s %s\n# TYPE %s %s\n"):format(metric.name, help, metric.name, metric.kind)
  for _, series in ipairs(table.move(metric, 1, #metric, 1, {})) do -- a copy, since series may be removed meanwhile
    give_way()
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

--- Appends the metrics. Other processes run between two series, since a metric may have thousands.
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
  local turn_began = #lines
  local function give_way()
    if #lines - turn_began < LINES_PER_TURN then return end
    core.yield()
    turn_began = #lines
  end
  for _, metric in ipairs(metrics) do write_metric(lines, metric, give_way) end
end

return text
