-- The CPU time that encryption adds to a small call between two hosts, which are network namespaces.
local measure = require "spec.bench.measure"
local network = require "spec.support.network"

local MOST, TURNS, CALLS = 1.3, 15, 2000

local ECHOES = [[
  local node, calls = ...
  for i = 1, calls do assert(phub.gen_server.call({ "echo", node }, i, 60000) == i) end]]

-- Two nodes on this host and the next. They are pinned, so that the scheduler's choices do not count.
local function start_pair(b, net, host, cores, options)
  local c = b:cluster(0, { hub = false })
  c:add(net:host(host, nil, options))
  c:add(net:host(host + 1, { host }, options))
  c:settle()
  b:pin(c, cores)
  b:on(c[2], "messages.serve")
  return c
end

local function cpu_of(c)
  return measure.cpu_of(c[1].process.pid) + measure.cpu_of(c[2].process.pid)
end

local function microseconds_per_call(c)
  local before = cpu_of(c)
  c[1]:eval_within(120000, ECHOES, c[2].name, CALLS)
  return (cpu_of(c) - before) / CALLS * 1e6
end

local function compare(b, where, cores)
  local net = network.open(4)
  local encrypted, clear = start_pair(b, net, 1, cores), start_pair(b, net, 3, cores, "tls = false,")
  local with, without, ratios = {}, {}, {}
  for turn = 1, TURNS do
    with[turn] = microseconds_per_call(encrypted)
    without[turn] = microseconds_per_call(clear)
    ratios[turn] = with[turn] / without[turn]
  end
  encrypted:leave()
  clear:leave()
  net:close()

  b:row { key = "call_encrypted_" .. where:gsub(" ", "_"), what = "CPU time of a call, " .. where, nodes = 2,
    unit = "µs", value = measure.median(with), runs = with,
    limit = { what = "with tls = false", value = measure.median(without), runs = without } }
  local ratio = measure.median(ratios)
  local low, high = measure.percentile(ratios, 0.25), measure.percentile(ratios, 0.75)
  b:check(("an encrypted call, %s: at most %.2f times the CPU time"):format(where, MOST), ratio <= MOST,
    ("%.2f, quartiles %.2f and %.2f"):format(ratio, low, high))
end

return function(b)
  local missing = network.missing()
  if missing then return b.report:print("skipped: " .. missing) end
  compare(b, "a core each", { 0, 1 })
  compare(b, "one core", { 0, 0 })
end
