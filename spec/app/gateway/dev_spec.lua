-- `phub serve --dev`.
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local SECRET = ("s"):rep(32)
local APP = [[
local actor = require "phub.actor"
local count = 0
local Counter = actor("counter", { public = { add = "", fail = "" }, view = function() error "a broken view" end })
function Counter:add()
  actor.step("wait", function() end)
  count = count + 1
  self.n = count
  return self.n
end
function Counter:fail() error "a broken method" end
require "phub.gateway".route("GET /broken", function() error "a broken route" end)
local function failures() return (select(2, actor.all { { Counter "b", "fail" } })) end
local Host = actor("host", { public = { result = "", details = "", keep = "" }, view = function(self) return self end })
function Host:result() return { nested = failures() } end
function Host:details() return nil, "incomplete", failures() end
function Host:keep() self.failures = failures() end
require "phub.gateway".route("GET /failures", function() return { json = failures() } end)
]]

describe("phub serve", function()
  local file
  before_each(function()
    file = folders.new() .. "/app.lua"
    folders.write(file, APP)
  end)
  after_each(gateway.finish)

  local function message(status, body)
    assert.equal(500, status)
    return body.error.message
  end

  -- The JSON of replies that have another method's error inside.
  local function nested_errors(node)
    local texts = {}
    for i, path in ipairs { "/host/a/result", "/host/a/details", "/failures" } do
      local _, body = node[path == "/failures" and "get" or "post"](node, path)
      texts[i] = require "phub.json".encode(body)
      assert.matches('"code":"exit"', texts[i])
    end
    return texts
  end

  it("with --dev rehearses, shows errors, refuses proxies in spite of a secret, and reloads", function()
    local node = gateway.serve(file, { secret = SECRET, args = { "--dev" } })
    assert.equal(1, (select(2, node:post "/counter/a/add")))
    node.process:expect_error("app.lua:4: a replay of counter:a add%(%) would differ.*self.n has another", gateway.MS)
    assert.matches("app.lua:10: a broken method$", message(node:post "/counter/a/fail"))
    assert.matches("app.lua:3: a broken view", message(node:get "/counter/a"))
    assert.matches("app.lua:11: a broken route", message(node:get "/broken"))
    for _, text in ipairs(nested_errors(node)) do assert.matches("a broken method", text) end
    assert.equal(401, (node:post("/counter/a/add", nil, { Authorization = false })))
    for name, value in pairs { ["X-Forwarded-For"] = "192.0.2.1", Origin = "https://shop.example" } do
      local status, body = node:post("/counter/a/add", nil, { [name] = value })
      assert.equal(403, status)
      assert.matches("--dev", body.error.message, 1, true)
    end
    folders.write(file .. ".new", APP .. "\n")
    assert(os.rename(file .. ".new", file))
    node.process:expect_error("has changed; restarting", gateway.MS)
  end)

  it("without it does none of that", function()
    local node = gateway.serve(file, { secret = SECRET })
    for n = 1, 2 do
      assert.equal(n, (select(2, node:post("/counter/a/add", nil, { ["X-Forwarded-For"] = "192.0.2.1" }))))
    end
    assert.not_matches("broken", message(node:post "/counter/a/fail"))
    for _, path in ipairs { "/counter/a", "/broken" } do assert.not_matches("broken", message(node:get(path))) end
    local texts = nested_errors(node)
    node:post "/host/a/keep"
    table.insert(texts, require "phub.json".encode((select(2, node:get "/host/a"))))
    for _, text in ipairs(texts) do
      assert.matches('"rolled_back":true', text)
      assert.not_matches("broken", text)
      assert.not_matches("traceback", text)
    end
  end)

  it("with --dev listens only on loopback, even with a secret", function()
    local _, err = require "phub.gateway".check { dev = true, secret = SECRET, listen = "0.0.0.0:8080" }
    assert.matches("only loopback", err.message)
    local process = gateway.phub({ "serve", file, "--dev", "--http", "0.0.0.0:8080" },
      { env = { PHUB_GATEWAY_SECRET = SECRET } })
    assert.same({ code = 2 }, process:wait(gateway.MS))
    assert.matches("only loopback", process.errors)
  end)
end)
