-- Counters that are durable, or that save their count themselves. A call adds to the count, and returns it.
local gen_server = require "phub.gen_server"
local process = require "phub.process"

local meters = {}

function meters.start(saves) return gen_server.start_link(meters, saves) end

function meters.init(saves) return { saves = saves, n = saves and process.saved() or 0 } end

function meters.handle_call(state, by)
  if state.saves then
    local ok, err = process.save(state.n + by)
    if not ok then return gen_server.refusing(err) end
  end
  state.n = state.n + by
  return state.n
end

function meters.handle_cast(state, by) state.n = state.n + by end

function meters.plain(id) return { id = id, start = { "spec.support.meters", "start" } } end

function meters.durable(id) return { id = id, start = { "spec.support.meters", "start" }, durable = true } end

function meters.saving(id) return { id = id, start = { "spec.support.meters", "start", { true } } } end

return meters
