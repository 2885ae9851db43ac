-- Tracing by OpenTelemetry (doc/guide/tracing.md). The spans of methods are made in actor/observe/tracing.lua, and those of the
-- gateway in gateway/http/tracing.lua. once/base/origins.lua carries a span's context to its children.
local attempts = require "phub.http.attempts"
local core = require "phub.core"
local exporter = require "phub.trace.exporter"
local origins = require "phub.once.base.origins"
local requests = require "phub.trace.requests"
local spans = require "phub.trace.spans"

local trace = {}

--- The spans of methods that have failed, by process. The failure is logged after the run has ended.
---@type table<phub.pid, phub.trace.context>
trace.failed = setmetatable({}, { __mode = "k" })

-- The id comes first, because a long line is cut.
local function tag_log_lines()
  local log = core.log
  function core.log(level, text)
    local context = origins.trace() or trace.failed[core.self()]
    return log(level, context and "trace_id=" .. context.trace_id .. " " .. text or text)
  end
end

--- Turns tracing on for the rest of the program.
---@param settings phub.trace.settings
function trace.start(settings)
  exporter.start(settings)
  spans.sampler, attempts.observe = settings.sampler, requests.begin
  core.flush_spans = exporter.flush -- for a node that leaves
  tag_log_lines()
end

return trace
