-- Calls and casts to one server, on the caller's node and on another; processes of one node besides.
local measure = require "spec.bench.measure"
local round_trips = require "spec.bench.round_trips"

local HALF, TURNS = 0.5, 3

local function casts(b, c, where, nodes)
  b:row { key = "cast_" .. where, what = "casts, " .. where, nodes = nodes, unit = "/s",
    value = b:on(c[1], "messages.casts", c[nodes].name, b.seconds),
    limit = { what = "pcall callback", value = b.machine.callback } }
end

local function remote_calls(b, c)
  local raw = { what = "raw round trip", value = b.machine.raw }
  b:row { key = "call_remote", what = "calls, remote", nodes = 2, unit = "/s", limit = raw,
    value = b:on(c[1], "messages.calls", c[2].name, b.seconds) }
  b:row { key = "call_table_remote", what = "calls with a small table, remote", nodes = 2, unit = "/s", limit = raw,
    value = b:on(c[1], "messages.table_calls", c[2].name, b.seconds) }
end

-- The scheduler's choice of cores makes these differ fourfold: so they are pinned. Raw ones and
-- calls take turns, as what else the machine does falls on both.
local function pinned(b, c)
  local seconds = b.seconds / TURNS
  local raws, rates = { different = {}, one = {} }, { different = {}, one = {} }
  for i = 1, TURNS do
    local trips = round_trips(seconds)
    for where, cores in pairs { different = { 0, 1 }, one = { 0, 0 } } do
      if trips[where] then
        b:pin(c, cores)
        raws[where][i] = trips[where].raw
        rates[where][i] = b:on(c[1], "messages.calls", c[2].name, seconds)
      end
    end
  end
  for where, runs in pairs(rates) do
    if #runs > 0 then
      local rate, raw = measure.median(runs), measure.median(raws[where])
      local row = b:row { key = "call_" .. where, nodes = 2, unit = "/s", value = rate, runs = runs,
        what = where == "one" and "calls, remote, on one core" or "calls, remote, on two cores",
        limit = { what = "raw round trip", value = raw, runs = raws[where] } }
      b.report:check_ratio(row, where == "one" and HALF or 1)
    end
  end
end

local function alone(b, node)
  local rates = b:on(node, "messages.processes", b.seconds)
  local limit = { what = "pcall callback", value = b.machine.callback }
  for _, m in ipairs { { "send", "send and receive, there and back" }, { "spawn", "spawn to end" },
      { "server", "gen_server start and stop" } } do
    b:row { key = m[1], what = m[2], nodes = 1, unit = "/s", value = rates[m[1]], limit = limit }
  end
end

-- In turns, for they are compared.
local function to_child(b, c)
  local rates, what = {}, { id = "calls by child id, ", spec = "calls with a child spec, " }
  for i, where in ipairs { "local", "remote" } do
    for _, by in ipairs { "id", "spec" } do rates[by] = {} end
    for turn = 1, TURNS do
      for _, by in ipairs { "id", "spec" } do
        rates[by][turn] = b:on(c[1], "messages.calls_to_child", c[i].name, by, b.seconds / TURNS)
      end
    end
    for _, by in ipairs { "id", "spec" } do
      b:row { key = ("call_%s_%s"):format(by, where), what = what[by] .. where, nodes = #c, unit = "/s",
        value = measure.median(rates[by]), runs = rates[by],
        limit = i == 1 and { what = "pcall callback", value = b.machine.callback }
          or { what = "raw round trip", value = b.machine.raw } }
    end
    local cost = measure.median(rates.id) / measure.median(rates.spec)
    b:check(("a call with a child spec, %s: at most 1.2 times the cost of one by id"):format(where), cost <= 1.2,
      ("%.2f times"):format(cost))
  end
end

return function(b)
  local c = b:cluster(2)
  for _, node in ipairs(c) do b:on(node, "messages.serve") end
  casts(b, c, "local", 1)
  alone(b, c[1])
  remote_calls(b, c)
  casts(b, c, "remote", 2)
  b:on(c[1], "bulk.fill", 100)
  to_child(b, c)
  pinned(b, c)
  b:close(c, 100)
end
