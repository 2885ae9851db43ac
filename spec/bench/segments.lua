-- The CPU time that the default `max_segment` adds to large messages between two hosts, which are network namespaces.
local measure = require "spec.bench.measure"
local network = require "spec.support.network"

local MOST, TURNS, SECONDS, MESSAGE_BYTES = 1.05, 15, 0.15, 1000000
local LIMITED, UNLIMITED = "tls = false,", "tls = false, max_segment = 32767,"

-- With offload, the kernel passes many segments on as one packet, as it does with most network cards.
local LINKS = {
  { mtu = 1500, offloads = true },
  { mtu = 9000, offloads = true },
  { mtu = 1500, offloads = false },
  { mtu = 9000, offloads = false },
}

-- Returns the bytes that were sent in both directions.
local ECHOES = [[
  local node, bytes, seconds = ...
  local now = require "spec.bench.measure".now
  local text, sent, ends = ("x"):rep(bytes), 0, now() + seconds
  repeat
    assert(#assert(phub.gen_server.call({ "echo", node }, text, 60000)) == bytes)
    sent = sent + 2 * bytes
  until now() > ends
  return sent]]

-- Two nodes on this host and the next. They share a core, so that the scheduler's choices do not count.
local function start_pair(b, net, host, options)
  local c = b:cluster(0, { hub = false })
  c:add(net:host(host, nil, options))
  c:add(net:host(host + 1, { host }, options))
  c:settle()
  b:pin(c, { 0, 0 })
  b:on(c[2], "messages.serve")
  return c
end

local function cpu_of(c)
  return measure.cpu_of(c[1].process.pid) + measure.cpu_of(c[2].process.pid)
end

local function seconds_per_gb(c)
  local before = cpu_of(c)
  local bytes = c[1]:eval_within(120000, ECHOES, c[2].name, MESSAGE_BYTES, SECONDS)
  return (cpu_of(c) - before) / bytes * 1e9
end

local function compare(b, link)
  local net = network.open(4)
  net:set_mtu(link.mtu)
  if not link.offloads then net:disable_offload() end
  local limited, unlimited = start_pair(b, net, 1, LIMITED), start_pair(b, net, 3, UNLIMITED)
  local with, without, ratios = {}, {}, {}
  for turn = 1, b.full and 3 * TURNS or TURNS do
    with[turn] = seconds_per_gb(limited)
    without[turn] = seconds_per_gb(unlimited)
    ratios[turn] = with[turn] / without[turn]
  end
  limited:leave()
  unlimited:leave()
  net:close()

  local what = ("MTU %d, %s offload"):format(link.mtu, link.offloads and "with" or "no")
  b:row { key = "segments_" .. what:gsub("%W+", "_"), what = "CPU time of a GB, " .. what, nodes = 2, unit = "s",
    value = measure.median(with), runs = with,
    limit = { what = "with the largest segments", value = measure.median(without), runs = without } }
  local ratio = measure.median(ratios)
  local low, high = measure.percentile(ratios, 0.25), measure.percentile(ratios, 0.75)
  b:check(("small segments, %s: at most %.2f times the CPU time"):format(what, MOST), ratio <= MOST,
    ("%.2f, quartiles %.2f and %.2f"):format(ratio, low, high))
end

return function(b)
  local missing = network.missing()
  if missing then return b.report:print("skipped: " .. missing) end
  for _, link in ipairs(LINKS) do compare(b, link) end
end
