-- Counts the items of one tenant, each of them once. It is durable, so its state outlives its node.
local aggregator = {}

function aggregator.start() return require "phub".gen_server.start_link(aggregator) end

function aggregator.init() return { cursors = {}, items = 0, repeated_polls = 0 } end

function aggregator.handle_call(state, report)
  if report == "totals" then return state end
  local known = state.cursors[report.feed] or 0
  if report.cursor <= known then state.repeated_polls = state.repeated_polls + 1 end
  state.items = state.items + math.max(report.cursor - known, 0)
  state.cursors[report.feed] = math.max(report.cursor, known)
  return state.cursors[report.feed]
end

return aggregator
