-- JSON, metrics, log lines, and the functions of Lua that phub replaces.
local phub = require "phub"
local timing = require "spec.bench.breadth.timing"

local once, often, baseline, list_of = timing.once, timing.often, timing.baseline, timing.list_of

local function nothing() end

local function record(i) return { id = i, name = "user" .. i, is_active = true, tags = { "a", "b" } } end

local function json_texts(n)
  local json, cjson, map = require "phub.json", require "cjson", {}
  for i = 1, n do map["key" .. i] = i end
  for _, shape in ipairs {
    { "records", list_of(n, record) },
    { "integers", list_of(n, function(i) return i * 7919 end) },
    { "prices", list_of(n, function(i) return i / 100 end) },
    { "floats of 17 digits", list_of(n, math.sin) },
    { "a map", map },
    { "paragraphs", list_of(n, function(i) return ("Grüner Tee, von Hand gepflückt. "):rep(6) .. i end) },
    { "HTML", list_of(n, function(i) return ('<a href="/tea">Tea</a>\n'):rep(8) .. i end) },
  } do
    local name, value = shape[1], shape[2]
    local text = assert(json.encode(value))
    often("encode " .. name, n, function() json.encode(value) end)
    baseline("encode " .. name, "cjson", n, function() cjson.encode(value) end)
    often("decode " .. name, n, function() assert(json.decode(text)) end)
    baseline("decode " .. name, "cjson", n, function() cjson.decode(text) end)
  end
end

local function meters(n)
  local meter = require "phub.meter"
  local options = { labels = { "site", "kind" }, max_series = 10000 }
  local all_labels = list_of(n, function(i) return { site = "site" .. i, kind = "fast" } end)
  for _, kind in ipairs { { "counter", "add" }, { "gauge", "set" }, { "histogram", "observe" } } do
    local metric = meter[kind[1]]("bench_" .. kind[1], options)
    local function measure_all()
      for i = 1, n do metric[kind[2]](metric, 0.3, all_labels[i]) end
    end
    once(("%s:%s, a new series"):format(kind[1], kind[2]), n, measure_all)
    often(("%s:%s"):format(kind[1], kind[2]), n, measure_all)
  end
  local plain = meter.counter "bench_plain"
  often("counter:add without labels, a call", 1, function() plain:add(1) end)
  often("value, a call", 1, function() assert(meter.value("bench_counter", all_labels[1])) end)
  often("phub.metrics, a series of each kind", n, phub.metrics)
end

local function log_lines(n)
  local log, fields = require "phub.log", {}
  for i = 1, n do fields["field" .. i] = i % 2 == 0 and i or "some text" end
  often("debug that is hidden, a call", 1, function() log.debug("recorded", fields) end)
  phub.log_to(nothing)
  local function write_lines(level, given)
    for _ = 1, 50 do log[level]("recorded", given) end
    phub.process.sleep(1)
  end
  often("error without fields, a call", 50, function() write_lines "error" end)
  often("error, a field", 50 * n, function() write_lines("error", fields) end)
end

local function replaced(n)
  local items, small = list_of(n, function(i) return i * 7919 % 10007 end), { a = 1, b = 2 }
  local function yield_all()
    for _ = 1, n do coroutine.yield(1) end
  end
  local function time_all(lua, time)
    time("pcall", function() for _ = 1, n do lua.pcall(nothing) end end)
    time("pcall of an error", function() for _ = 1, n do lua.pcall(error, small) end end)
    time("pairs of a small table", function() for _ = 1, n do for _ in lua.pairs(small) do nothing() end end end)
    time("next", function() for _ in lua.next, items do nothing() end end)
    time("math.random", function() for _ = 1, n do lua.random(10) end end)
    time("table.sort", function() lua.sort(table.move(items, 1, n, 1, {}), function(a, b) return a < b end) end)
    time("a yield to coroutine.wrap", function() for _ in lua.wrap(yield_all) do nothing() end end)
    time("a yield to coroutine.resume", function()
      local co = coroutine.create(yield_all)
      for _ = 1, n do lua.resume(co) end
    end)
  end
  time_all({ pcall = pcall, pairs = pairs, next = next, sort = table.sort, random = math.random, wrap = coroutine.wrap,
    resume = coroutine.resume }, function(what, fn) often(what, n, fn) end)
  time_all(timing.original, function(what, fn) baseline(what, "Lua's own", n, fn) end)
end

return {
  { name = "json", counts = "items in a text", size = 1000, run = json_texts },
  { name = "meter", counts = "series", size = 100, run = meters },
  { name = "log", counts = "fields", size = 3, run = log_lines },
  { name = "replaced", counts = "calls or items", size = 1000, run = replaced },
}
