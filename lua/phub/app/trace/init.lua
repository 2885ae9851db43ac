-- Tracing by OpenTelemetry (doc/api/tracing.md). The spans of methods are made in actor/observe/tracing.lua, and those of the
-- gateway in gateway/http/tracing.lua. once/base/origins.lua carries a span's context to its children.
local attempts = require "phub.app.http.attempts"
local core = require "phub.core"
local exporter = require "phub.app.trace.exporter"
local leaving = require "phub.internal.leaving"
local once = require "phub.app.once"
local requests = require "phub.app.trace.requests"
local spans = require "phub.app.trace.spans"

local trace = {}

-- The id comes first, because a long line is cut.
local function tag_log_line(text)
  local context = once.trace()
  return context and "trace_id=" .. context.trace_id .. " " .. text or text
end

--- Turns tracing on for the rest of the program.
---@param settings phub.trace.settings
function trace.start(settings)
  exporter.start(settings)
  spans.sampler, attempts.observe = settings.sampler, requests.begin
  leaving.register("spans", exporter.flush)
  core.log_tag_with(tag_log_line)
end

return trace
