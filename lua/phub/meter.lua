-- The program's own metrics: doc/api/meter.md. A wrong declaration raises.
require "phub.internal.lua_version"
local core = require "phub.core"
local prometheus = require "phub.inspect.prometheus"
local schema = require "phub.internal.schema"
local series = require "phub.meter.series"
local text = require "phub.meter.text"

---@class phub.meter
local meter = {}

---@alias phub.meter.labels table<string, string|number|boolean>

---@class phub.meter.options
---@field help? string  default: the name
---@field labels? string[]  at most 8 names
---@field max_series? integer  default 200

---@class phub.meter.histogram_options : phub.meter.options
---@field buckets? number[]  at most 30 rising upper bounds; default: from 0.005 to 10

---@class phub.meter.counter
---@field add fun(self: phub.meter.counter, value: number, labels?: phub.meter.labels)  a value of at least 0

---@class phub.meter.gauge
---@field add fun(self: phub.meter.gauge, value: number, labels?: phub.meter.labels)  not in a method
---@field set fun(self: phub.meter.gauge, value: number, labels?: phub.meter.labels)
---@field remove fun(self: phub.meter.gauge, labels?: phub.meter.labels)

---@class phub.meter.histogram
---@field observe fun(self: phub.meter.histogram, value: number, labels?: phub.meter.labels)

local MAX_METRICS, MAX_LABELS, MAX_BUCKETS, MAX_SERIES = 200, 8, 30, 200
local BUCKETS = { 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10 }
local NAME = "^[A-Za-z][0-9A-Za-z_]*$"
local SUFFIXES = { "_bucket", "_sum", "_count" }

local metrics = {} ---@type phub.meter.metric[]
local by_name = {} ---@type table<string, phub.meter.metric>

-- ---- Declarations

local function is_list(value, most)
  if type(value) ~= "table" then return false end
  local count = 0
  for _ in core.unordered_next, value do count = count + 1 end
  return count == #value and count <= most
end

---@type phub.schema.rule
local function check_help(help)
  if type(help) ~= "string" or not utf8.len(help) or not help:find "%S" then return "a text in UTF-8" end
end

---@type phub.schema.rule
local function check_labels(names)
  local wanted = ("a list of at most %d different names other than le and overflow"):format(MAX_LABELS)
  if not is_list(names, MAX_LABELS) then return wanted end
  local is_taken = { le = true, overflow = true }
  for i = 1, #names do
    local name = names[i]
    if type(name) ~= "string" or not name:find(NAME) or is_taken[name] then return wanted end
    is_taken[name] = true
  end
end

---@type phub.schema.rule
local function check_buckets(bounds)
  local wanted = ("a list of at most %d rising, finite numbers"):format(MAX_BUCKETS)
  if not is_list(bounds, MAX_BUCKETS) then return wanted end
  local previous = -math.huge
  for i = 1, #bounds do
    local bound = bounds[i]
    local is_rising = math.type(bound) and bound > previous and bound < math.huge
    if not is_rising or prometheus.number(bound) == prometheus.number(previous) then return wanted end
    previous = bound
  end
end

local RULES = { help = check_help, labels = check_labels, max_series = schema.integer(1, 10000) }
local HISTOGRAM_RULES = setmetatable({ buckets = check_buckets }, { __index = RULES })

-- The name of a histogram's series must not be that of another metric.
local function find_clash(kind, name)
  for _, suffix in ipairs(SUFFIXES) do
    local histogram = name:sub(-#suffix) == suffix and by_name[name:sub(1, -#suffix - 1)]
    if histogram and histogram.buckets then return histogram end
    if kind == "histogram" and by_name[name .. suffix] then return by_name[name .. suffix] end
  end
end

---@return string? problem
local function check(kind, name, options)
  if not name:find(NAME) then return "a name has letters, digits and _, and begins with a letter" end
  if name:find "^phub_" then return "names that begin with phub_ are reserved" end
  local key, problem = schema.check(options, kind == "histogram" and HISTOGRAM_RULES or RULES)
  if key ~= nil then return ("option %s: %s"):format(tostring(key), problem) end
  local clash = find_clash(kind, name)
  if clash then return ("its series would clash with those of the %s %s"):format(clash.kind, clash.name) end
  if #metrics == MAX_METRICS and not by_name[name] then
    return ("a program can have %d metrics: use labels instead of further names"):format(MAX_METRICS)
  end
end

local function shape_of(metric)
  local bounds = {}
  for i, bound in ipairs(metric.buckets or {}) do bounds[i] = prometheus.number(bound) end
  return ("%s %s %s"):format(metric.kind, table.concat(metric.labels, ","), table.concat(bounds, ","))
end

local function copy_of(list) return table.move(list, 1, #list, 1, {}) end

-- A module that is loaded again gets the metrics that it has declared before.
---@return phub.meter.metric
local function declare(kind, name, options)
  if type(name) ~= "string" then schema.argerror(1, kind, "string", name, 4) end
  if options == nil then options = {} end
  if type(options) ~= "table" then schema.argerror(2, kind, "table", options, 4) end
  local problem = check(kind, name, options)
  if problem then error(("meter.%s %s: %s"):format(kind, schema.show(name), problem), 3) end
  local metric = {
    kind = kind, name = name, help = options.help or name, labels = copy_of(options.labels or {}),
    buckets = kind == "histogram" and copy_of(options.buckets or BUCKETS) or nil,
    max_series = options.max_series or MAX_SERIES, least = kind == "counter" and 0 or -series.LARGEST,
    by_key = {}, index = {}, paths = {}, invalid = 0, overflowed = 0,
  }
  local known = by_name[name]
  if known and shape_of(known) ~= shape_of(metric) then
    error(("meter.%s %q: it is declared already, with another kind, labels or buckets"):format(kind, name), 3)
  end
  if known then return known end
  if not metric.labels[1] then series.get(metric, "") end
  metrics[#metrics + 1] = metric
  by_name[name] = metric
  return metric
end

--- Declares a total that only grows. By convention, its name ends in `_total`.
---@param name string
---@param options? phub.meter.options
---@return phub.meter.counter
function meter.counter(name, options)
  return { add = series.measurer(declare("counter", name, options), false) }
end

--- Declares a value that rises and falls.
---@param name string
---@param options? phub.meter.options
---@return phub.meter.gauge
function meter.gauge(name, options)
  local metric = declare("gauge", name, options)
  return { add = series.measurer(metric, false), set = series.measurer(metric, true), remove = series.remover(metric) }
end

--- Declares a distribution of values.
---@param name string
---@param options? phub.meter.histogram_options
---@return phub.meter.histogram
function meter.histogram(name, options)
  return { observe = series.measurer(declare("histogram", name, options), false) }
end

-- ---- Reading

--- For tests: the value of a series on this node, or 0. Of a histogram, it returns the sum and the count.
---@param name string
---@param labels? phub.meter.labels
---@return number value
---@return integer? count
function meter.value(name, labels)
  local metric = by_name[name] or error(("meter.value: %s is not declared"):format(schema.show(name)), 2)
  local key, problem = series.key_of(metric, labels)
  if not key then error(("meter.value %q: %s"):format(name, problem), 2) end
  series.settle()
  local found = metric.by_key[key] or { sum = 0, count = 0 }
  local sum = math.tointeger(found.sum) or found.sum
  if metric.buckets then return sum, found.count end
  return sum
end

prometheus.add_section(function(lines)
  series.settle()
  text.write(lines, metrics)
end)

return meter
