-- Two stalls and a ledger, with the bugs that doc/hubs/debugging.md finds. In this directory:
--
--   phub run market.lua -n 2 --shell
local phub = require "phub"

local ledger = {}
package.loaded.ledger = ledger

function ledger.start() return phub.gen_server.start_link(ledger) end

function ledger.init() return { entries = 0 } end

function ledger.handle_cast(state)
  phub.process.sleep(100) -- stands for a write to a slow service
  state.entries = state.entries + 1
end

assert(phub.start_link { hub_id = "market", child_specs = {
  { id = "ann", start = { "stall", "start", { "ann" } } },
  { id = "bob", start = { "stall", "start", { "bob" } } },
  { id = "ledger", start = { "ledger", "start" } },
} })

phub.process.register("turnstile", phub.process.spawn(function()
  for visitor = 1, math.maxinteger do
    phub.cast("market", "ledger", { "visitor", visitor })
    phub.process.sleep(50)
  end
end))
