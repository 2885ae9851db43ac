-- Polls one feed. Its cursor moves with it, and after a crash its aggregator has the cursor.
local phub = require "phub"
local poller = {}

local function fetch(_, cursor) return cursor + 1 end -- stands for a request to the feed, which has one new item

function poller.start(settings) return phub.gen_server.start_link(poller, settings) end

function poller.init(settings)
  phub.gen_server.timer("poll", math.random(settings.interval))
  return { settings = settings, cursor = 0 }
end

function poller.handle_info(state)
  local settings = state.settings
  local report = { feed = settings.feed, cursor = fetch(settings.feed, state.cursor) }
  state.cursor = phub.call("pollers", settings.aggregator, report, 2000) or state.cursor
  phub.gen_server.timer("poll", settings.interval)
end

-- Only the cursor is handed over, so the settings are those of the latest spec.
function poller.prepare_handover_state(state) return state.cursor end

function poller.alter_handover_state(state, cursor)
  state.cursor = math.max(state.cursor, cursor)
  return state
end

return poller
