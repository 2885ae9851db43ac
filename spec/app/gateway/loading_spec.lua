-- Compiling Lua is most of a node's start, so the gateway's optional parts are loaded on demand.
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local APP = [[
  local phub = require "phub"
  local Counter = phub.actor("counter", { state = { n = 0 }, public = { add = "" } })
  function Counter:add() self.n = self.n + 1 end
  phub.gateway.route("GET /loaded/{name}", function(request)
    return { json = { is_loaded = package.loaded[request.params.name] ~= nil } }
  end)
]]

local OPTIONAL = {
  "phub.app.gateway.auth.oidc.provider", "phub.app.gateway.http.lists", "phub.app.gateway.http.openapi",
  "phub.app.gateway.http.static", "phub.app.gateway.live.feed", "phub.app.gateway.route.form",
  "phub.app.gateway.websocket", "phub.app.http",
}

local function serve(...)
  local file = folders.new() .. "/app.lua"
  folders.write(file, APP)
  return gateway.serve(file, { args = { ... } }):await_ready()
end

local function is_loaded(node, name)
  local status, body = node:get("/loaded/" .. name)
  assert.equal(200, status)
  return body.is_loaded
end

describe("a gateway", function()
  after_each(gateway.finish)

  it("serves calls and routes without its optional modules", function()
    local node = serve()
    assert.equal(200, (node:post("/counter/a/add", {}, { ["Idempotency-Key"] = "first" })))
    for _, name in ipairs(OPTIONAL) do assert.is_false(is_loaded(node, name), name) end
    assert.equal(200, (node:get "/_openapi"))
    assert.is_true(is_loaded(node, "phub.app.gateway.http.openapi"))
  end)

  it("loads the module for a static directory at its start", function()
    assert.is_true(is_loaded(serve("--static", folders.new()), "phub.app.gateway.http.static"))
  end)
end)
