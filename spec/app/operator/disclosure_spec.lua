-- No argument, state, header, token or query reaches the log, the metrics, the spans or another user.
-- Each seed plants a marker in them, plays failures, and looks for it. PHUB_SPEC_SEEDS=n: the number of seeds.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local mistakes = require "spec.app.support.confided_mistakes"
local phub = require "phub"
local prometheus = require "phub.inspect.prometheus"
local simulated_command = require "spec.support.simulated_command"
local sorted_keys = require "phub.internal.sorted_keys"
local testing = require "phub.testing"
local trace_settings = require "phub.app.trace.settings"
local websocket = require "spec.app.support.websocket"

local APP = "spec/app/support/confided.lua"
local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or 12
local STEPS = 25
local COLLECTOR = "http://collector.test/v1/traces"

local function pick(list) return list[math.random(#list)] end

local function has(text, part) return text:find(part, 1, true) ~= nil end

local function assert_absent(marker, text, where)
  local at = text:find(marker, 1, true)
  assert(not at, at and ("the marker is in the %s: %s"):format(where, text:sub(math.max(at - 200, 1), at + 50)))
end

local Scene = {}
Scene.__index = Scene

function Scene:__close(err) getmetatable(self.cluster).__close(self.cluster, err) end

local function start(nodes)
  local marker = math.random(100000000000, 999999999999)
  local scene = setmetatable({ marker = marker, word = "k" .. marker, spans = {}, seen = {}, expected = {}, count = 0 },
    Scene)
  local function http(request)
    if request.url == COLLECTOR then table.insert(scene.spans, request.body) end
    if has(request.url, "upstream.test") then return { body = ('{"token" "%s"}'):format(scene.word) } end
    return request.url == COLLECTOR and {} or nil
  end
  local env = { OTEL_EXPORTER_OTLP_TRACES_ENDPOINT = COLLECTOR, OTEL_BSP_SCHEDULE_DELAY = "500" }
  scene.cluster = testing.cluster { nodes = nodes, actors = APP, http = http,
    sql = function() return nil, { sqlstate = "42501", message = "permission denied for table internal_prices" } end,
    setup = function() trace_settings.getenv = function(name) return env[name] end end }
  return scene
end

function Scene:secret()
  local word = self.word
  return pick { word, self.marker, "ann+" .. word .. "@mail.test", { word }, { user = { password = word } },
    { [word] = true } }
end

function Scene:node() return pick(self.cluster) end

function Scene:new_name()
  self.count = self.count + 1
  return "v" .. self.count
end

function Scene:expect(text) table.insert(self.expected, text) end

function Scene:mistake(group)
  local how = pick(sorted_keys(group))
  if group[how].logs then self:expect(group[how].logs) end
  return how
end

-- Sends the marker in the token, the headers and the query. What another user would get is searched too.
function Scene:request(request, is_for_others)
  local word = self.word
  request.user = request.user or { sub = "ann", email = word }
  request.headers = { Cookie = "session=" .. word, ["User-Agent"] = word, Referer = "https://site.test/?" .. word,
    ["X-Api-Key"] = word, ["Idempotency-Key"] = request.json and word .. self:new_name() or nil }
  local response = self:node():request(request)
  if is_for_others then table.insert(self.seen, response.body) end
  return response
end

function Scene:send(method, name, ...)
  self:node():run(function(...)
    local vault = actor "vault"(name, { cast = true })
    vault[method](vault, ...)
  end, ...)
end

function Scene:command(...)
  local code, text = simulated_command(self.cluster[1], { ... })
  assert(code <= 1, text)
  return text
end

local steps = {}

function steps.call(scene)
  local how = scene:mistake(mistakes.METHODS)
  local path = ("/vault/%s/try"):format(scene:new_name())
  scene:request({ path = path, json = { how = how, secret = scene:secret() } }, how ~= "refuses")
end

function steps.read(scene)
  local arguments = { how = scene:mistake(mistakes.ANYWHERE), secret = scene:secret() }
  scene:request({ path = ("/vault/%s/peek"):format(scene:new_name()), json = arguments }, true)
end

function steps.cast(scene) scene:send("try", scene:new_name(), scene:mistake(mistakes.METHODS), scene:secret()) end
function steps.timer(scene) scene:send("later", scene:new_name(), scene:mistake(mistakes.METHODS), scene:secret()) end

function steps.task(scene)
  scene:send(pick { "start", "start_map" }, scene:new_name(), scene:mistake(mistakes.WAITING), scene:secret())
end

function steps.refused_cast(scene)
  local name = scene:new_name()
  scene:send("try", name, "refuses", scene:secret())
  scene:expect(("child vault:%s has refused try(a string, a "):format(name))
end

function steps.route(scene)
  local arguments = { how = pick(sorted_keys(mistakes.WAITING)), secret = scene:secret() }
  scene:request({ path = ("/try/%s?key=%s"):format(scene.word, scene.word), json = arguments }, true)
end

function steps.wrong_response(scene)
  scene:request({ path = pick { "/headers", "/header" } }, true)
  scene:expect "has returned no valid response"
end

function steps.upstream(scene) scene:request({ path = "/upstream?q=" .. scene.word }, true) end

function steps.error_in_result(scene)
  local response = scene:request({ path = "/vault/v/report", json = { secret = scene:secret() } }, true)
  assert.equal("sql", response.json[1].code)
end

function steps.stray_url(scene)
  local path = pick { "/%s", "/try/%s", "/vault/v/%s", "/vault/v/keep/%s", "/vault/v?%s", "/_list/vault/%s", "/_ack/%s",
    "/_watch?token=%s", "/vault/v/peek?how=raises&secret=%s", "/%%ff%s" }
  scene:request { path = path:format(scene.word), method = pick { "GET", "POST", "PUT" } }
end

function steps.view(scene)
  local path = "/vault/" .. scene:new_name()
  assert.equal(200, scene:request { path = path .. "/keep", json = { secret = scene:secret() } }.status)
  local response = scene:node():request { path = path, user = "eve" }
  assert.equal(500, response.status)
  table.insert(scene.seen, response.body)
end

function steps.plain_server(scene)
  local id, how, secret = scene:new_name(), scene:mistake(mistakes.ANYWHERE), scene:secret()
  local spec = { id = id, start = { "confided_server", "start", { secret } }, restart = "temporary" }
  local send = pick { "call", "cast" }
  scene.cluster[1]:run(function()
    package.loaded.confided_server.hub()
    phub[send]("plain", spec, { how, secret })
  end)
end

function steps.wrong_start(scene)
  local spec = { id = scene:new_name(), start = { "confided_server", "misstart", { scene:secret() } } }
  scene.cluster[1]:run(function()
    package.loaded.confided_server.hub()
    phub.start_child("plain", spec)
  end)
  scene:expect "the start function at"
end

function steps.subscriber(scene)
  local how, secret = scene:mistake(mistakes.ANYWHERE), scene:secret()
  scene:node():run(function() package.loaded.confided_server.listen(how, secret) end)
end

function steps.supervisor(scene)
  local how, secret = scene:mistake(mistakes.ANYWHERE), scene:secret()
  scene:node():run(function() package.loaded.confided_server.supervise(how, secret) end)
end

function steps.hook(scene)
  local id, how, secret = scene:new_name(), scene:mistake(mistakes.ANYWHERE), scene:secret()
  scene.cluster[1]:run(function() package.loaded.confided_server.hook(id, how, secret) end)
end

function steps.failing_allow(scene)
  local user = { sub = "ann", how = pick(sorted_keys(mistakes.ANYWHERE)), secret = scene:secret() }
  local path = ("/%s/%s/echo"):format(pick { "gate", "door" }, scene:new_name())
  local status = scene:request({ path = path, user = user, json = { secret = scene:secret() } }, true).status
  assert(status == 403 or status == 503, status)
end

function steps.list(scene)
  local user = { sub = "ann", how = pick(sorted_keys(mistakes.ANYWHERE)), secret = scene:secret() }
  local path = pick { "/_list/gate/all", "/_list/gate/by?text=%s", "/_list/gate/by?text=a&after=%s" }
  assert.is_true(scene:request({ path = path:format(scene.word), user = user }, true).status >= 400)
end

function steps.find(scene)
  local query = { [pick { "where", "order", "select", "after", "limit" }] = scene:secret() }
  scene:node():request { path = "/_find/vault", backend = true, json = query }
end

-- The commands have the cookie, so they show what the log must not.
function steps.abandon(scene)
  local name, method = scene:new_name(), pick { "diverge", "cast_in_vain" }
  scene:send(method, name, scene:secret())
  scene.cluster:sleep(2500)
  local why = scene:command("why", "vault:" .. name)
  assert.matches(tostring(scene.marker), why)
  if method == "diverge" then
    assert.matches("and now is a call to witness:note with note%([^;]*" .. scene.marker, why)
    scene:expect "a number), with another argument 2"
  end
  assert.matches(tostring(scene.marker), scene:command("abandon", "vault:" .. name))
  scene:expect(("vault:%s abandons"):format(name))
end

function Scene:check()
  self.cluster:sleep(3000)
  local log, metrics = self.cluster:log(), {}
  for i, node in ipairs(self.cluster) do metrics[i] = node:run(function() return prometheus.text() end) end
  local outputs = { log = log, metrics = table.concat(metrics), spans = table.concat(self.spans, "\n"),
    responses = table.concat(self.seen) }
  for where, text in pairs(outputs) do assert_absent(self.marker, text, where) end
  for _, inner in ipairs { "internal_prices", "down.test" } do assert.is_false(has(outputs.responses, inner), inner) end
  for _, text in ipairs(self.expected) do assert(has(log, text), "the log lacks " .. text) end
  assert.matches("phub.actor.id", outputs.spans)
end

describe("a secret", function()
  after_each(gateway.finish)

  it("reaches no log, metric, span or other user, whatever fails", function()
    testing.seeds(SEEDS, function()
      local scene <close> = start(math.random(2))
      for _ = 1, STEPS do steps[pick(sorted_keys(steps))](scene) end
      scene:check()
    end, require "spec.support.seed")
  end)

  -- Simulated nodes have no sockets.
  it("reaches no log or metric from a WebSocket", function()
    local node, markers = gateway.serve(APP, { secret = gateway.SECRET }), {}
    testing.seeds(SEEDS, function()
      local marker = math.random(100000000000, 999999999999)
      local scene = setmetatable({ marker = marker, word = "k" .. marker, count = #markers * 10 }, Scene)
      table.insert(markers, tostring(marker))
      local word, how = scene.word, pick(sorted_keys(mistakes.ANYWHERE))
      local client = websocket.open(node, "ann", nil, { how = how, secret = scene:secret() })
      local function try(method)
        return { call = ("vault/%s/%s"):format(scene:new_name(), method), key = word,
          args = { how = how, secret = scene:secret() } }
      end
      client:send(try "try", { call = "vault/v/" .. word }, { call = "vault/v/try", args = scene:secret() },
        { watch = pick { "gate/g", "door/d", ("vault/v/peek?how=%s&secret=%%22%s%%22"):format(how, word) } },
        { [word] = scene:secret() })
      client:write(websocket.frame(1, ('{"call" "%s"}'):format(word)))
      for id, message in ipairs { try "try", try "peek", { call = "gate/g/echo", args = { secret = word } } } do
        message.id = id
        client:send(message)
        local answer
        repeat answer = client:next() until answer.id == id
        assert.is_true(answer.status >= 400)
      end
      client:send { token = word }
      client:close()
    end, require "spec.support.seed")
    local metrics = node:metrics()
    node.process:signal "term"
    node.process:wait(gateway.MS)
    local text = metrics .. node.process.errors
    assert.matches("has failed in try", text)
    for _, marker in ipairs(markers) do assert_absent(marker, text, "log or the metrics") end
  end)

  it("is in the log with --dev", function()
    local node = gateway.serve(APP, { args = { "--dev" } })
    node:post("/vault/v/try", { how = "encodes_function", secret = "open sesame" })
    node.process:expect_error('has failed in try%("encodes_function", "open sesame"%).*sessions%["open sesame"%]')
  end)

  it("is in no span of a single-page application, which names the file that was served", function()
    local static = folders.new()
    folders.write(static .. "/index.html", "page")
    local spans = {}
    local cluster <close> = testing.cluster { nodes = 1, actors = APP,
      http = function(request) return table.insert(spans, request.body) or {} end,
      setup = function()
        function trace_settings.getenv(name) return name == "OTEL_EXPORTER_OTLP_ENDPOINT" and "http://c.test" or nil end
      end }
    cluster.world:call(1, "allow_files")
    local status = cluster[1]:run(function()
      local settings = require "phub.app.gateway.settings"
      settings.default_secret = ("s"):rep(32)
      local config = _G.assert(settings.configure { static = static, spa = true })
      return require "phub.app.gateway.router"({ method = "GET", target = "/reset/sesame", body = "",
        address = "127.0.0.1",
        headers = { host = "localhost", accept = "text/html" }, type_label = "", method_label = "" }, config).status
    end)
    cluster:sleep(6000)
    assert.equal(200, status)
    assert.matches('"/index.html"', table.concat(spans))
    assert.not_matches("sesame", table.concat(spans))
  end)
end)
