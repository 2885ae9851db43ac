-- phub.meter in a program without actors.
local core = require "phub.core"
local meter = require "phub.meter"
local os_process = require "spec.support.os_process"
local phub = require "phub"
local prometheus = require "phub.inspect.prometheus"
local seed = require "spec.support.seed"

-- The lines of /metrics that have this text.
local function scraped(text)
  local lines = {}
  for line in prometheus.text():gmatch "[^\n]+" do
    if line:find(text, 1, true) then lines[#lines + 1] = line end
  end
  return lines
end

local function problems(name, reason)
  return tonumber(scraped(('{metric="%s",reason="%s"}'):format(name, reason))[1]:match "%d+$")
end

describe("phub.meter", function()
  setup(function() phub.log_to(function() end) end)
  after_each(os_process.finish)

  it("serves counters, gauges and histograms", function()
    local hits = phub.meter.counter("hits_total", { help = "a\\b\nc", labels = { "path", "ok" } })
    local level, idle = meter.gauge "level", meter.counter "idle_total"
    local sizes = meter.histogram("sizes", { buckets = { 0.5, 10 }, labels = { "kind" } })
    for _ = 1, 3 do hits:add(2, { path = "/", ok = true }) end
    hits:add(0.5, { ok = "true", path = "/" })
    hits:add(1 << 60, { path = 7.0 })
    level:add(3)
    level:set(-4)
    level:add(1.5)
    for _, size in ipairs { 0.5, 10, 11, -1 } do sizes:observe(size, { kind = "a" }) end
    assert.same({ [[# HELP hits_total a\\b\nc]], "# TYPE hits_total counter", 'hits_total{path="/",ok="true"} 6.5',
      'hits_total{path="7",ok=""} 1152921504606846976' }, { table.unpack(scraped "hits_total", 3) })
    assert.same({ "level -2.5", "idle_total 0" }, { scraped "level -"[1], scraped "idle_total 0"[1] })
    assert.same({ 'sizes_bucket{kind="a",le="0.5"} 2', 'sizes_bucket{kind="a",le="10"} 3',
      'sizes_bucket{kind="a",le="+Inf"} 4', 'sizes_sum{kind="a"} 20.5', 'sizes_count{kind="a"} 4' }, scraped "sizes_")
    assert.same({ 20.5, 4 }, { meter.value("sizes", { kind = "a" }) })
    assert.same({ 0, 0 }, { meter.value("sizes", { kind = "b" }) })
    idle:add(math.maxinteger)
    idle:add(math.maxinteger)
    assert.equal(2.0 ^ 64, meter.value "idle_total")
  end)

  it("counts a wrong measurement instead of raising, and logs its line once", function()
    local counter, before = meter.counter("wrong_total", { labels = { "a" } }), core.log_last()
    for _ = 1, 2 do counter:add(1, { a = "x" }) end
    local cases = { { -1 }, { 0 / 0 }, { math.huge }, { "1" }, {}, { 1, "x" }, { 1, false }, { 1, { "x" } },
      { 1, { a = "x", b = 1 } }, { 1, { a = {} } }, { 1, { a = 0 / 0 } }, { -1, { a = "x" } }, { "1", { a = "x" } } }
    for _, case in ipairs(cases) do counter:add(case[1], case[2]) end
    assert.equal(before + 1, core.log_last())
    assert.matches("meter_spec.lua:%d+: wrong_total is not measured: a finite number", core.log_next(before).message)
    counter.add(1)
    assert.same({ #cases + 1, 0 }, { problems("wrong_total", "invalid"), problems("wrong_total", "max_series") })
    assert.same({ 'wrong_total{a="x"} 2' }, scraped "wrong_total{")
  end)

  it("keeps totals right and memory bounded, whatever the labels are", function()
    math.randomseed(seed)
    local counter = meter.counter("tags_total", { labels = { "a", "b" }, max_series = 20 })
    local long, expected, known, overflows = ("é"):rep(50), {}, 0, 0
    local function measure()
      local number = math.random(40)
      local a = ({ number, number + 0.0, tostring(number) })[math.random(3)]
      counter:add(1, { a = a, b = long .. (math.random(2) == 1 and math.random(1 << 40) or "") })
      if not expected[number] and known < 20 then expected[number], known = 0, known + 1 end
      if expected[number] then expected[number] = expected[number] + 1 else overflows = overflows + 1 end
    end
    local function memory_after(count)
      for _ = 1, count do measure() end
      collectgarbage()
      return collectgarbage "count"
    end
    local before = memory_after(1000)
    assert.is_true(memory_after(5000) - before < 100)
    for number, count in pairs(expected) do assert.equal(count, meter.value("tags_total", { a = number, b = long })) end
    assert.equal(21, #scraped "tags_total{")
    assert.same({ 'tags_total{overflow="true"} ' .. overflows }, scraped "tags_total{overflow")
    assert.equal(overflows, problems("tags_total", "max_series"))
  end)

  it("removes a gauge's series, and keeps the others right and memory bounded", function()
    math.randomseed(seed)
    local gauge, expected = meter.gauge("rooms", { labels = { "room" }, max_series = 10 }), {}
    local function memory_after(first, last)
      for step = first, last do
        local room = step // 10 + math.random(5)
        if math.random(4) == 1 then
          gauge:remove { room = room }
          expected[room] = nil
        else
          gauge:add(1, { room = room })
          expected[room] = (expected[room] or 0) + 1
        end
        gauge:remove { room = step // 10 }
        expected[step // 10] = nil
        assert(meter.value("rooms", { room = room }) == (expected[room] or 0))
      end
      collectgarbage()
      return collectgarbage "count"
    end
    local before = memory_after(1, 1000)
    assert.is_true(memory_after(1001, 6000) - before < 30)
    local shown = {}
    for _, line in ipairs(scraped "rooms{") do shown[tonumber(line:match "%d+")] = tonumber(line:match "%d+$") end
    assert.same(expected, shown)
    gauge:remove { hall = 1 }
    assert.same({ 1, 0 }, { problems("rooms", "invalid"), problems("rooms", "max_series") })
  end)

  it("lets others run within the scrape of one metric, which shows each series once", function()
    local gauge = meter.gauge("seats", { labels = { "seat" }, max_series = 3000 })
    for i = 1, 3000 do gauge:set(0, { seat = i }) end
    local turn = 0
    local changer = phub.process.spawn(function()
      while true do
        turn = turn + 1
        for _, seat in ipairs { 1, 3000 } do
          gauge:remove { seat = seat }
          gauge:set(turn, { seat = seat })
        end
        for seat = 500, 2500, 500 do gauge:set(turn, { seat = seat }) end
        phub.process.yield()
      end
    end)
    local values, lines = {}, phub.future.async(scraped, "seats{"):await()
    phub.process.kill(changer, "kill")
    for _, line in ipairs(lines) do values[tonumber(line:match "%d+")] = tonumber(line:match "%d+$") end
    for i = 1, 3000 do gauge:remove { seat = i } end
    assert.same({ 3000, 3000 }, { #lines, #values })
    assert.is_true(values[500] < values[2500])
  end)

  it("escapes values, and cuts them between two characters", function()
    local counter = meter.counter("texts_total", { labels = { "a" } })
    counter:add(1, { a = 'x"} 1\nforged\\\255' })
    counter:add(1, { a = "x" .. ("€"):rep(40) })
    counter:add(1, { a = "xx" .. ("€"):rep(40) })
    assert.same({ [[texts_total{a="x\"} 1\nforged\\\\xff"} 1]], ('texts_total{a="x%s"} 1'):format(("€"):rep(33)),
      ('texts_total{a="xx%s"} 1'):format(("€"):rep(32)) }, scraped "texts_total{")
  end)

  it("gives an equal declaration the same values", function()
    for _ = 1, 2 do meter.histogram("twice", { labels = { "a" }, buckets = { 1 } }):observe(3) end
    assert.same({ 6, 2 }, { meter.value "twice" })
  end)

  it("refuses a wrong declaration at its line", function()
    meter.histogram "taken"
    meter.gauge "open_count"
    local many = {}
    for i = 1, 31 do many[i] = i end
    for _, case in ipairs {
      { "#1 to 'counter' %(string expected", "counter", 1 }, { "#2 to 'gauge' %(table expected", "gauge", "a", "help" },
      { "letters, digits", "gauge", "a-b" }, { "reserved", "gauge", "phub_a" },
      { "option label: unknown", "gauge", "a", { label = {} } }, { "buckets: unknown", "gauge", "a", { buckets = {} } },
      { "option help", "gauge", "a", { help = "\255" } }, { "option max_series", "gauge", "a", { max_series = 0 } },
      { "option labels", "gauge", "a", { labels = { site = true } } },
      { "option labels", "gauge", "a", { labels = { "x", "x" } } },
      { "option labels", "gauge", "a", { labels = { "le" } } },
      { "option labels", "gauge", "a", { labels = { "a", "b", "c", "d", "e", "f", "g", "h", "i" } } },
      { "option buckets", "histogram", "a", { buckets = { 2, 1 } } },
      { "option buckets", "histogram", "a", { buckets = { 1, 1 + 1e-15 } } },
      { "option buckets", "histogram", "a", { buckets = { math.huge } } },
      { "option buckets", "histogram", "a", { buckets = many } },
      { "declared already", "counter", "taken" }, { "declared already", "histogram", "taken", { buckets = { 1 } } },
      { "clash", "gauge", "taken_count" }, { "clash", "histogram", "open" },
      { "is not declared", "value", "a" }, { 'label "b" is not declared', "value", "taken", { b = 1 } },
    } do
      local _, err = pcall(function() local _ = meter[case[2]](case[3], case[4]) end)
      assert.matches("^[^\n]*meter_spec.lua:%d+: .*" .. case[1], err)
    end
  end)

  it("refuses the 201st metric, and is loaded only by a program that uses it", function()
    local p = os_process.lua [[
      local phub = require "phub"
      assert(not package.loaded["phub.meter"] and not package.loaded["phub.log"])
      for i = 1, 200 do phub.meter.gauge("m" .. i) end
      phub.meter.gauge "m1":set(1)
      phub.log.debug "hidden"
      assert(not package.loaded["phub.app.once"])
      print(select(2, pcall(phub.meter.gauge, "m201")))]]
    assert.matches("can have 200 metrics", p:line())
    p:wait()
  end)

  it("says that an offloaded function cannot measure, while it can log", function()
    local p = os_process.lua([[
      local phub = require "phub"
      phub.run(function() print(phub.process.offload("spec.support.measuring", "count")) end)]],
    { env = { PHUB_LOG = false } })
    assert.equal("counted", p:line())
    p:wait()
    assert.matches("measuring.lua:%d+: work_total is not measured: a function of process.offload", p.errors)
    assert.matches("app info: counting\n", p.errors)
  end)
end)
