-- Reads OpenTelemetry's environment variables. As in its SDKs, a wrong value is logged and ignored. No message quotes a
-- value, which may be a secret.
local core = require "phub.app.core"

local settings = {}

---@class phub.trace.sampler
---@field follows_parent boolean
---@field ratio number  of the other traces

---@class phub.trace.settings
---@field url string
---@field headers table<string, string>
---@field ca? string
---@field timeout integer  ms for one export
---@field delay integer  ms for which spans wait for others
---@field max_queue integer  spans
---@field max_batch integer  spans
---@field sampler phub.trace.sampler
---@field resource table<string, string>

--- Simulated nodes replace this function, since the environment is that of the test.
---@type fun(name: string): string?
settings.getenv = os.getenv

local RATIOS = { always_on = 1, always_off = 0 }

local function trim(text) return text:match "^%s*(.*%S)" end

local function get(name) return trim(settings.getenv(name) or "") end

local function warn(name, problem) core.log("warn", ("tracing: %s: %s"):format(name, problem)) end

-- The variable for traces takes precedence over the one for all signals.
local function exporter_variable(suffix)
  local name = "OTEL_EXPORTER_OTLP_TRACES_" .. suffix
  return get(name) and name or "OTEL_EXPORTER_OTLP_" .. suffix
end

local function read_integer(name, default)
  local value = math.tointeger(tonumber(get(name) or default))
  if value and value > 0 then return value end
  warn(name, "a positive integer expected, so it is " .. default)
  return default
end

local function unescape(text) return (core.percent_decode(text)) end

local function read_pairs(name)
  local found = {}
  for pair in (get(name) or ""):gmatch "[^,]+" do
    local key, value = pair:match "^%s*([^=%s]+)%s*=(.*)$"
    if not key then
      warn(name, "NAME=VALUE,NAME=VALUE expected")
      return {}
    end
    found[unescape(key)] = unescape(trim(value) or "")
  end
  return found
end

local function read_ratio()
  local ratio = tonumber(get "OTEL_TRACES_SAMPLER_ARG" or 1)
  if ratio and ratio >= 0 and ratio <= 1 then return ratio end
  warn("OTEL_TRACES_SAMPLER_ARG", "a number from 0 to 1 expected, so it is 1")
  return 1
end

---@return phub.trace.sampler
local function read_sampler()
  local root, count = (get "OTEL_TRACES_SAMPLER" or "parentbased_always_on"):lower():gsub("^parentbased_", "")
  local ratio = RATIOS[root] or root == "traceidratio" and read_ratio()
  if ratio then return { follows_parent = count == 1, ratio = ratio } end
  warn("OTEL_TRACES_SAMPLER", "always_on, always_off or traceidratio expected, with or without parentbased_, so it " ..
    "is parentbased_always_on")
  return { follows_parent = true, ratio = 1 }
end

local function read_url()
  local base = get "OTEL_EXPORTER_OTLP_ENDPOINT"
  return get "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT" or base and base:gsub("/$", "") .. "/v1/traces"
end

local function is_disabled()
  local exporters = (get "OTEL_TRACES_EXPORTER" or "otlp"):lower()
  if (get "OTEL_SDK_DISABLED" or ""):lower() == "true" or exporters == "none" then return true end
  if exporters:find "%f[%w]otlp%f[%W]" then return false end
  warn("OTEL_TRACES_EXPORTER", "otlp or none expected, so tracing is off")
  return true
end

--- nil if tracing is off.
---@return phub.trace.settings?
function settings.read()
  local url = read_url()
  if not url or is_disabled() then return nil end
  local protocol, headers_variable = exporter_variable "PROTOCOL", exporter_variable "HEADERS"
  if get(protocol) == "grpc" then return warn(protocol, "phub exports only over HTTP, so tracing is off") end
  local request, err = require "phub.app.http.options".prepare { url = url, headers = read_pairs(headers_variable) }
  if not request then
    local is_url = assert(err).message:find "url:"
    return warn(is_url and exporter_variable "ENDPOINT" or headers_variable,
      (is_url and "an http:// or https:// URL" or "valid HTTP headers") .. " expected, so tracing is off")
  end
  request.headers["content-type"] = "application/json"
  local resource, max_queue = read_pairs "OTEL_RESOURCE_ATTRIBUTES", read_integer("OTEL_BSP_MAX_QUEUE_SIZE", 8192)
  resource["service.name"] = get "OTEL_SERVICE_NAME" or resource["service.name"] or "phub"
  return {
    url = url, headers = request.headers, ca = get(exporter_variable "CERTIFICATE"), resource = resource,
    timeout = read_integer(exporter_variable "TIMEOUT", 10000), delay = read_integer("OTEL_BSP_SCHEDULE_DELAY", 5000),
    max_queue = max_queue, max_batch = math.min(read_integer("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", 512), max_queue),
    sampler = read_sampler(),
  }
end

return settings
