-- Traces on simulated nodes. spec/app/gateway/tracing_spec.lua has a real node and a real collector.
-- quick: tracing
local actor = require "phub.actor"
local headers = require "phub.app.trace.headers"
local new_collector = require "spec.app.support.collector"
local prometheus = require "phub.inspect.prometheus"
local settings = require "phub.app.trace.settings"
local testing = require "phub.testing"

local TRACE, PARENT = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
local OTHER = ("ab"):rep(16)
local PLACE = "POST /order/{name}/place"

local function traceparent(trace, flags) return ("00-%s-%s-%s"):format(trace or TRACE, PARENT, flags or "01") end

local Scene = {}
Scene.__index = Scene

function Scene:__close(err) getmetatable(self.cluster).__close(self.cluster, err) end

-- `scene.answer` and `scene.collector_answer` replace the answers of other hosts and of the collector.
local function start(nodes, variables)
  local env = { OTEL_EXPORTER_OTLP_ENDPOINT = "http://collector.test:4318/", OTEL_BSP_SCHEDULE_DELAY = "100" }
  for name, value in pairs(variables or {}) do env[name] = value or nil end
  local scene = setmetatable({ collector = new_collector(), requests = {}, exports = {} }, Scene)
  local function http(request)
    if request.url ~= "http://collector.test:4318/v1/traces" then
      table.insert(scene.requests, request)
      return scene.answer and scene.answer(#scene.requests) or {}
    end
    table.insert(scene.exports, request)
    if scene.is_closing then return nil end
    if scene.collector_answer then return scene.collector_answer end
    scene.collector:receive(request.json)
    return {}
  end
  scene.cluster = testing.cluster { nodes = nodes, actors = "spec/app/support/traced.lua", rehearse = true, http = http,
    setup = function() settings.getenv = function(name) return env[name] end end }
  return scene
end

function Scene:post(path, request_headers, body)
  local response = self.cluster[1]:request { path = path, body = body or "{}", user = "ann", headers = request_headers }
  self.cluster:sleep(1000)
  return response
end

function Scene:span(name)
  local found = self.collector:named(name)
  assert.equal(1, #found, name)
  return found[1]
end

-- Creates order:1 on one of three nodes. Returns the number of that node, and those of the others.
function Scene:find_owner()
  self:post "/order/1/count"
  local others, owner = {}, nil
  for i = 1, 3 do
    local is_owner = self.cluster[i].name == self:span "order.count".resource["service.instance.id"]
    if is_owner then owner = i else table.insert(others, i) end
  end
  return owner, others
end

function Scene:count(what) return tonumber(self.cluster[1]:run(function()
  return prometheus.text():match("\nphub_" .. what .. "_spans_total (%d+)")
end)) end

describe("a trace", function()
  it("connects the gateway, calls, a cast, a task, its request and its items, and is linked from a timer", function()
    local scene <close> = start(3)
    function scene.answer(number) return { status = number == 1 and 503 or 200 } end
    local url = '{"url": "https://me:confidential@mail.test/confidential?confidential"}'
    local response = scene:post("/order/1/place?confidential", { traceparent = traceparent(), tracestate = "a=b",
      ["Idempotency-Key"] = "k" }, url)
    assert.equal(200, response.status)
    scene.cluster:sleep(2000)
    local order = PLACE .. " > order.place"
    local task = order .. " > mail.send > mail.tasks.deliver"
    local item, take = task .. " > mail.tasks.item", order .. " > stock.take"
    assert.same({ PLACE, order, order .. " > mail.send", task, task .. " > POST", task .. " > POST",
      task .. " > mail.sent", item, item, item, order .. " > stock.peek", take, take, take, take },
      scene.collector:paths(TRACE, PARENT))

    local timer = scene:span "order.remind"
    assert.not_equal(TRACE, timer.traceId)
    assert.is_nil(timer.parentSpanId)
    assert.same({ { traceId = TRACE, spanId = scene:span "order.place".spanId, flags = 769 } }, timer.links)
    assert.is_true(scene.cluster[1]:run(function() return actor "order"(1):state().is_object end))

    assert.same({ ["http.request.method"] = "POST", ["http.route"] = "/order/{name}/place", ["url.scheme"] = "http",
      ["url.path"] = "/order/1/place", ["http.response.status_code"] = 200, ["client.address"] = "127.0.0.1",
      ["network.protocol.version"] = "1.1" }, scene:span(PLACE).attributes)
    assert.same({ ["phub.actor.type"] = "order", ["phub.actor.id"] = "order:1", ["phub.kind"] = "call",
      ["phub.sender"] = "user", ["phub.outcome"] = "ok" }, scene:span "order.place".attributes)
    local first, second = table.unpack(scene.collector:named "POST")
    assert.same({ 3, 2, "503" }, { first.kind, first.status.code, first.attributes["error.type"] })
    assert.equal(0, second.status.code)
    assert.same({ ["http.request.method"] = "POST", ["server.address"] = "mail.test", ["server.port"] = 443,
      ["url.full"] = "https://mail.test/REDACTED", ["http.response.status_code"] = 200,
      ["http.request.resend_count"] = 1 }, second.attributes)
    assert.equal(("00-%s-%s-01"):format(TRACE, second.spanId), scene.requests[2].headers.traceparent)
    assert.equal("a=b", scene.requests[2].headers.tracestate)
    for _, export in ipairs(scene.exports) do assert.is_nil(export.body:find "confidential") end
  end)

  it("follows a route's calls and requests, and leaves a program's own traceparent", function()
    local scene <close> = start(1)
    assert.equal(TRACE, scene:post("/hooks/a", { traceparent = traceparent() }, "http://[::1]:81").body)
    local route = "POST /hooks/{name}"
    assert.same({ route, route .. " > GET", route .. " > order.count" }, scene.collector:paths(TRACE, PARENT))
    local attributes = scene:span "GET".attributes
    assert.same({ "::1", 81 }, { attributes["server.address"], attributes["server.port"] })
    scene:post("/hooks/a?own=mine", nil, "http://a.test")
    assert.equal("mine", scene.requests[2].headers.traceparent)
  end)

  it("is no part of a key", function()
    local scene <close> = start(1)
    for _, trace in ipairs { TRACE, OTHER } do
      local response = scene:post("/order/1/count", { traceparent = traceparent(trace), ["Idempotency-Key"] = "k" })
      assert.same({ n = 1, trace = TRACE }, response.json)
    end
    assert.equal(TRACE, scene:span "order.count".traceId)
    assert.equal(2, #scene.collector:named "POST /order/{name}/count")
  end)

  it("continues in a replay, which repeats no finished span", function()
    local scene <close> = start(1)
    scene:post("/order/1/slow", { traceparent = traceparent(), ["Idempotency-Key"] = "k" })
    scene.cluster[1]:kill()
    scene.cluster[1]:start()
    scene.cluster:sleep(30000)
    local root = "POST /order/{name}/slow"
    local slow = root .. " > order.slow"
    assert.same({ root, slow, slow .. " > GET", slow .. " > stock.take", slow .. " > stock.take" },
      scene.collector:paths(TRACE, PARENT))
    local span = scene:span "order.slow"
    assert.is_true(span.endTimeUnixNano - span.startTimeUnixNano >= 19e9)
  end)

  it("lacks a method whose save is not committed", function()
    local scene <close> = start(3)
    local owner, others = scene:find_owner()
    scene.cluster:cut({ owner }, others)
    assert.is_nil((scene.cluster[owner]:run(function() return actor "order"(1, { timeout = 1000 }):count() end)))
    assert.equal(1, #scene.collector:named "order.count")
  end)

  for outcome, has_effect in pairs { failed = false, suspended = true } do
    it("has one span for the outcome " .. outcome .. " on a node that is cut off, and in the replay", function()
      local scene <close> = start(3)
      local owner, others = scene:find_owner()
      scene.cluster[others[1]]:run(function(...) actor "order"(1, { key = "k", timeout = 500 }):fail_late(...) end,
        has_effect)
      scene.cluster:cut({ owner }, others)
      scene.cluster:sleep(60000)
      local span = scene:span "order.fail_late"
      assert.equal(outcome, span.attributes["phub.outcome"])
      assert.not_equal(scene.cluster[owner].name, span.resource["service.instance.id"])
    end)
  end

  it("has at most one span for each commit while nodes crash and are cut off", function()
    testing.seeds(2, function()
      local scene <close> = start(3, { OTEL_BSP_SCHEDULE_DELAY = "1" })
      scene.cluster[1]:run(function()
        for i = 1, 6 do
          require "phub.process".spawn(function()
            for n = 1, 10 do
              repeat until actor "order"(i, { key = "k" .. n }):count() or require "phub.process".sleep(100) and false
              require "phub.process".sleep(2000)
            end
            repeat until actor "order"(i, { key = "slow" }):slow() or require "phub.process".sleep(100) and false
          end)
        end
      end)
      scene.cluster:faults { n = 4, kinds = { "kill", "cut" }, nodes = { 2, 3 } }
      scene.cluster:sleep(90000)
      local counts = {}
      for _, span in ipairs(scene.collector.spans) do
        local name = span.name .. " " .. (span.attributes["phub.actor.id"] or "")
        counts[name] = (counts[name] or 0) + 1
      end
      for i = 1, 6 do
        assert.is_true((counts["order.count order:" .. i] or 0) <= 10)
        assert.is_true((counts["order.slow order:" .. i] or 0) <= 1)
      end
      assert.is_true(#scene.collector:named "order.count" > 0)
    end)
  end)

  it("marks errors but not refusals, and is named in the log", function()
    local scene <close> = start(1)
    assert.equal(422, scene:post "/order/1/refuse".status)
    local refused = scene:span "order.refuse"
    assert.same({ 0, "refused" }, { refused.status.code, refused.attributes["phub.outcome"] })
    assert.equal(0, scene:span "POST /order/{name}/refuse".status.code)
    assert.equal(500, scene:post("/order/1/fail", { traceparent = traceparent() }).status)
    local failed = scene:span "order.fail"
    assert.same({ 2, "failed" }, { failed.status.code, failed.attributes["error.type"] })
    assert.equal("500", scene:span "POST /order/{name}/fail".attributes["error.type"])
    assert.truthy(scene.cluster:log():find("trace_id=" .. TRACE .. " hub actors: child order:1 has failed in fail"))
    scene.cluster[1]:run(function() actor "stock"(1):fail_to_peek() end)
    scene.cluster:sleep(1000)
    local reader = scene:span "stock.fail_to_peek"
    assert.truthy(scene.cluster:log():find("trace_id=" .. reader.traceId .. " hub actors: child stock:1 has failed"))
  end)

  it("has the request whose reader is killed at the timeout", function()
    local scene <close> = start(1)
    assert.equal(503, scene:post "/stock/1/hang".status)
    assert.equal(503, scene:span "POST /stock/{name}/hang".attributes["http.response.status_code"])
  end)

  it("shows a suspension at once, and then only the attempt that completes the method", function()
    local scene <close> = start(1)
    scene.cluster[1]:run(function() _G.is_broken = true end)
    scene:post("/order/1/suspend", { traceparent = traceparent() })
    scene.cluster:sleep(20000)
    assert.equal("suspended", scene:span "order.suspend".attributes["error.type"])
    scene.cluster[1]:run(function() _G.is_broken = false end)
    scene.cluster:sleep(40000)
    local root = "POST /order/{name}/suspend"
    local first = root .. " > order.suspend"
    assert.same({ root, first, first .. " > order.suspend", first .. " > stock.take" },
      scene.collector:paths(TRACE, PARENT))
  end)

  it("keeps a request's text as text, and its names out of the spans' names", function()
    local scene <close> = start(1)
    scene.cluster[1]:request { method = 'BREW"\\\1\255é', path = "/pot", headers = { ["User-Agent"] = "kettle" } }
    scene.cluster[1]:request { path = "/order/" .. ("x"):rep(2000), backend = true }
    scene.cluster[1]:request { path = "/stock/1/peek", backend = true }
    scene.cluster:sleep(1000)
    local attributes = scene:span "HTTP".attributes
    assert.same({ "_OTHER", 'BREW"\\\1\u{FFFD}é' }, { attributes["http.request.method"],
      attributes["http.request.method_original"], attributes["user_agent.original"] })
    assert.equal(1024, #scene:span "GET /order/{name}".attributes["url.path"])
    assert.equal(scene:span "GET /stock/{name}/peek".spanId, scene:span "stock.peek".parentSpanId)
  end)

  it("reads traceparent as W3C defines it", function()
    assert.same({ trace_id = TRACE, span_id = PARENT, is_sampled = true }, headers.parse(traceparent(nil, "03"), "\n"))
    assert.is_false(headers.parse("01" .. traceparent(nil, "00"):sub(3) .. "-more").is_sampled)
    for _, bad in ipairs { false, "", traceparent():upper(), traceparent(("0"):rep(32)), traceparent "abc",
      traceparent() .. "-more", "ff" .. traceparent():sub(3), "01" .. traceparent():sub(3) .. "0",
      (traceparent():gsub(PARENT, ("0"):rep(16))) } do
      assert.is_nil(headers.parse(bad))
    end
  end)
end)

describe("the export of spans", function()
  it("honours the variables for the service, the resource and the headers", function()
    local scene <close> = start(1, { OTEL_SERVICE_NAME = "shop", OTEL_RESOURCE_ATTRIBUTES = "service.name=x, a=b%20c",
      OTEL_EXPORTER_OTLP_HEADERS = "a=1", OTEL_EXPORTER_OTLP_TRACES_HEADERS = "Authorization=Basic%20YQ==,b=2" })
    scene:post "/order/1/count"
    assert.same({ ["service.name"] = "shop", a = "b c", ["service.instance.id"] = scene.cluster[1].name },
      scene:span "order.count".resource)
    local sent = scene.exports[1].headers
    assert.same({ "Basic YQ==", "2", "application/json" }, { sent.authorization, sent.b, sent["content-type"], sent.a })
  end)

  it("samples whole traces, by the parent or by a ratio", function()
    local function count(sampler, ratio, parent)
      local scene <close> = start(1, { OTEL_TRACES_SAMPLER = sampler, OTEL_TRACES_SAMPLER_ARG = ratio })
      scene:post("/hooks/a", { traceparent = parent }, "http://a.test")
      assert.equal(#scene.collector.spans > 0, headers.parse(scene.requests[1].headers.traceparent).is_sampled)
      return #scene.collector.spans
    end
    assert.equal(0, count(nil, nil, traceparent(nil, "00")))
    assert.equal(3, count("always_on", nil, traceparent(nil, "00")))
    assert.equal(0, count("parentbased_traceidratio", "0"))
    assert.equal(3, count("parentbased_always_off", nil, traceparent()))
    assert.equal(0, count("traceidratio", "0.66", traceparent(OTHER))) -- 0xabab... is 0.67 of the range
    assert.equal(3, count("traceidratio", "0.68", traceparent(OTHER)))
  end)

  it("is off without an endpoint, when disabled, and after a wrong setting, which is logged", function()
    for _, variables in ipairs { { OTEL_EXPORTER_OTLP_ENDPOINT = false }, { OTEL_SDK_DISABLED = "TRUE" },
      { OTEL_TRACES_EXPORTER = "none" }, { OTEL_TRACES_EXPORTER = "console" }, { OTEL_EXPORTER_OTLP_PROTOCOL = "grpc" },
      { OTEL_EXPORTER_OTLP_ENDPOINT = "confidential:4318" }, { OTEL_EXPORTER_OTLP_HEADERS = "a=confidential%0A" } } do
      local scene <close> = start(1, variables)
      assert.equal(200, scene:post("/hooks/a", { traceparent = traceparent() }, "http://a.test").status)
      assert.same({ 0 }, { #scene.exports, scene.requests[1].headers.traceparent })
      local name, value = next(variables)
      local is_wrong = name:find "OTLP" ~= nil and value ~= false or value == "console"
      assert.equal(is_wrong, scene.cluster:log():find("tracing: " .. name) ~= nil)
      assert.is_nil(scene.cluster:log():find "confidential")
    end
  end)

  it("costs only spans while the collector is slow or absent, and counts them", function()
    local scene <close> = start(1, { OTEL_BSP_MAX_QUEUE_SIZE = "10" })
    for _, answer in ipairs { { delay = 3600000 }, { unsent = true }, { status = 400 } } do
      scene.collector_answer = answer
      local began = scene.cluster:now()
      scene.cluster[1]:run(function() for _ = 1, 50 do assert(actor "order"(1):count()) end end)
      assert.is_true(scene.cluster:now() - began < 5000)
      scene.cluster:sleep(60000)
    end
    assert.same({ 0, 150 }, { scene:count "exported", scene:count "dropped" })
    assert.is_true(select(2, scene.cluster:log():gsub("spans are dropped", "")) <= 3)
    scene.collector_answer = { status = 503 }
    scene:post "/order/1/count"
    scene.collector_answer = nil
    scene.cluster:sleep(15000)
    assert.same({ 2, 2 }, { scene:count "exported", #scene.collector.spans })
  end)

  it("counts and logs what the collector rejects, and does not send that again", function()
    local scene <close> = start(1)
    for _, partial in ipairs { { errorMessage = "use gzip" }, { rejectedSpans = "1", errorMessage = "over\nquota" } } do
      scene.collector_answer = { json = { partialSuccess = partial } }
      scene:post "/order/1/count"
    end
    assert.same({ 3, 1, 2 }, { scene:count "exported", scene:count "dropped", #scene.exports })
    assert.matches("the collector warns: use gzip.*has rejected 1 of 2: over quota", scene.cluster:log())
  end)

  it("is repeated if the collector closes the connection", function()
    local scene <close> = start(1)
    scene.is_closing = true
    scene:post "/order/1/count"
    scene.is_closing = false
    scene.cluster:sleep(15000)
    assert.same({ 2, 0 }, { #scene.collector.spans, scene:count "dropped" })
  end)

  it("holds no parameter of a route, and names lists and finds by their paths", function()
    local scene <close> = start(1)
    scene.cluster[1]:run(function()
      require "phub.gateway".route("GET /reset/{token}", function() return {} end)
      require "phub.app.actor.base.registry".get "order".lists = { all = { params = "", query = function() end } }
    end)
    for _, path in ipairs { "/reset/confidential", "/reset/confidential/", "/_list/order/all" } do
      scene.cluster[1]:request { path = path, user = "ann" }
    end
    scene.cluster[1]:request { path = "/_find/order", body = "{}", backend = true }
    assert.equal(405, scene:post "/reset/confidential".status)
    assert.equal("/reset/{token}", scene:span "GET /reset/{token}".attributes["url.path"])
    assert.equal("/_list/order/all", scene:span "GET /_list/{type}/{list}".attributes["url.path"])
    assert.equal("/_find/order", scene:span "POST /_find/{type}".attributes["url.path"])
    for _, export in ipairs(scene.exports) do assert.is_nil(export.body:find "confidential") end
  end)

  it("counts and logs the spans of a batch whose export raises an error, and goes on", function()
    local scene <close> = start(1)
    scene.cluster[1]:run(function()
      local otlp = require "phub.app.trace.otlp"
      local request = otlp.request
      function otlp.request()
        otlp.request = request
        error("not enough memory", 0)
      end
    end)
    scene:post "/order/1/count"
    assert.matches("spans are dropped: not enough memory", scene.cluster:log())
    scene:post "/order/1/count"
    scene.cluster:sleep(1000)
    assert.same({ 2, 2 }, { scene:count "exported", scene:count "dropped" })
  end)

  it("is completed by a node that stops", function()
    local scene <close> = start(1, { OTEL_BSP_SCHEDULE_DELAY = "3600000" })
    scene:post "/order/1/count"
    assert.equal(0, #scene.collector.spans)
    scene.cluster[1]:stop()
    assert.equal(2, #scene.collector.spans)
    assert.is_nil(scene.cluster:log():find "tracing:")
  end)

  it("is given up by a node that stops without a collector, which is logged", function()
    local scene <close> = start(1)
    scene.collector_answer = { unsent = true }
    scene:post "/order/1/count"
    scene.cluster[1]:stop()
    assert.truthy(scene.cluster:log():find "tracing: spans are dropped: the collector has not taken the last 2 in time")
  end)
end)
