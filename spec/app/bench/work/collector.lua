-- The collector of spec/app/bench/tracing.lua, which drops all spans.
require "phub.gateway".route("POST /v1/traces", function() return { status = 200 } end)
