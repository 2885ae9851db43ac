-- Compares the main figures of `make bench ONLY=latency` with a baseline. They are in simulated time.
--
-- A figure that improves fails too, because an old baseline would leave room for a regression. If a change is intended,
-- correct the baseline and the table "What things cost" in doc/guide/actors.md.
local start = require "spec.app.bench.latency.system"

local BASELINE = {
  directories = { write = 5.1, call = 16.1, creation = 10.8, order = 32.4, order_at_once = 22.4, twenty_at_once = 20,
    sleeper = 6.3 },
  postgres = { write = 5.1, call = 16.1, creation = 10.8, order = 32.4, order_at_once = 22.3, twenty_at_once = 18,
    sleeper = 10.3 },
}
local ROUND_TRIPS = { -- of one caller, and of 60 at once
  write = { 2.6, 3.8 }, sleeper = { 5.2, 7.8 }, creation = { 5.3, 7.8 }, order = { 16.6, 24.7 },
}
local TOLERANCE = 0.05 -- below one more sync or round trip, except for an order

describe("with 1 ms between nodes and 2 ms for a sync", function()
  for storage, baseline in pairs(BASELINE) do
    it("actors take the times of the baseline, with " .. storage, function()
      local system <close> = start(storage, 3)
      local figures = {
        write = system:latency { "account", "add" },
        call = system:latency { "account", "call" },
        creation = system:latency { "order", "create" },
        order = system:latency { "order", "place" },
        order_at_once = system:latency { "order", "all" },
        twenty_at_once = (system:fan_out "all"),
      }
      system:await_sleep()
      figures.sleeper = system:latency { "account", "add" }
      local differences = {}
      for name, ms in pairs(figures) do
        local is_near = math.abs(ms / baseline[name] - 1) <= TOLERANCE
        if not is_near then differences[name] = ("%.1f ms instead of %s"):format(ms, baseline[name]) end
      end
      assert.same({}, differences)
      local answered, delivered = system:saturate("cast", 120)
      assert(answered > 10000 and delivered > 10000, ("%.0f casts/s, %.0f delivered"):format(answered, delivered))
    end)
  end
end)

describe("with 10 ms between all hosts and PostgreSQL", function()
  it("actors take the round trips of the baseline", function()
    local system <close> = start("postgres", 3, 60)
    local differences = {}
    for name, pair in pairs(system:main_round_trips(60)) do
      for i, trips in ipairs(pair) do
        local expected = ROUND_TRIPS[name][i]
        local is_near = math.abs(trips / expected - 1) <= TOLERANCE
        if not is_near then table.insert(differences, ("%s: %.1f instead of %s"):format(name, trips, expected)) end
      end
    end
    assert.same({}, differences)
  end)
end)
