-- Tracing with a real node, which reads its environment, and a real collector. spec/app/actor/tracing_spec.lua has the rest.
local dkjson = require "dkjson"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local new_collector = require "spec.app.support.collector"
local websocket = require "spec.app.support.websocket"

local TRACE, PARENT = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"

local RECEIVER = [[
  local gateway, bodies = require "phub.gateway", {}
  gateway.route("POST /v1/traces", function(request)
    if request.headers["x-key"] ~= "a key" then return { status = 401 } end
    table.insert(bodies, request.body)
    return { status = 200 }
  end)
  gateway.route("GET /bodies", function() return { status = 200, json = bodies } end)
]]

describe("phub serve with OTEL_EXPORTER_OTLP_ENDPOINT", function()
  teardown(gateway.finish)

  it("exports the trace of a request and of a socket's call, and names it in the log", function()
    local file = folders.new() .. "/receiver.lua"
    folders.write(file, RECEIVER)
    local receiver = gateway.serve(file, { secret = gateway.SECRET })
    local node = gateway.serve(gateway.APP, { secret = gateway.SECRET, within = { "env",
      "OTEL_EXPORTER_OTLP_ENDPOINT=" .. receiver.url, "OTEL_EXPORTER_OTLP_HEADERS=x-key=a%20key",
      "OTEL_BSP_SCHEDULE_DELAY=10" } })
    node:await_ready()
    local traceparent = ("00-%s-%s-01"):format(TRACE, PARENT)
    assert.equal(500, node:post("/probe/a/fail", "{}", { traceparent = traceparent }))
    assert(websocket.open(node, "ann"):ask { call = "probe/b/who", traceparent = traceparent }.result)
    local root = "POST /probe/{name}/fail"
    eventually(function()
      local collector = new_collector()
      for _, body in ipairs((select(2, receiver:get "/bodies"))) do collector:receive(dkjson.decode(body)) end
      assert.same({ root, root .. " > probe.fail", "probe.who" }, collector:paths(TRACE, PARENT))
      assert.equal("user", collector:named "probe.who"[1].attributes["phub.sender"])
      return true
    end, gateway.MS)
    eventually(function() return node.process.errors:find("trace_id=" .. TRACE .. " hub actors: child probe:a") end,
      gateway.MS)
  end)

  it("continues the trace of a socket's call in the calls of `allow`", function()
    local file = folders.new() .. "/doors.lua"
    folders.write(file, [[
      local actor = require "phub.actor"
      local Guard = actor("guard", {})
      function Guard.check() error "no entry" end
      local Door = actor("door", { public = { open = "" }, allow = function() return Guard "a":check() end })
      function Door.open() end
    ]])
    local receiver = gateway.serve(gateway.APP)
    local node = gateway.serve(file,
      { secret = gateway.SECRET, within = { "env", "OTEL_EXPORTER_OTLP_ENDPOINT=" .. receiver.url } })
    node:await_ready()
    local traceparent = ("00-%s-%s-01"):format(TRACE, PARENT)
    assert.equal(503, websocket.open(node, "ann"):ask { call = "door/a/open", traceparent = traceparent }.status)
    local line = eventually(function() return node.process.errors:match "[^\n]*child guard:a" end, gateway.MS)
    assert.matches("trace_id=" .. TRACE, line)
  end)
end)
