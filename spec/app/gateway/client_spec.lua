-- extra: needs Node
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local size = require "spec.support.size"

describe("the JavaScript client", function()
  after_each(gateway.finish)

  it("passes the tests of client.mjs", function()
    local node = gateway.serve(gateway.APP, { secret = gateway.SECRET })
    local token = gateway.jwt { sub = "ann", exp = os.time() + 3600 }
    local tests = gateway.javascript("spec/app/gateway/client.mjs", node.url, token)
    assert.same({ code = 0 }, tests:wait(gateway.MS), tests.out .. tests.errors)
  end)

  it("passes the tests of socket_client.mjs", function()
    local tests = gateway.javascript "spec/app/gateway/socket_client.mjs"
    assert.same({ code = 0 }, tests:wait(gateway.MS), tests.out .. tests.errors)
  end)

  it("passes the tests of stores.mjs", function()
    local node = gateway.serve("spec/app/support/notes.lua", { secret = gateway.SECRET })
    local tests = gateway.javascript("--expose-gc", "spec/app/gateway/stores.mjs", node.url,
      tostring(require "spec.support.seed"))
    assert.same({ code = 0 }, tests:wait(gateway.MS), tests.out .. tests.errors)
  end)

  it("keeps a store's value exactly as long as the user may see it, in random histories", function()
    local tests = gateway.javascript("spec/app/gateway/store_model.mjs", tostring(require "spec.support.seed"),
      tostring(size(10, 200)))
    assert.same({ code = 0 }, tests:wait(size(1, 20) * gateway.MS), tests.out .. tests.errors)
    assert.equal(3, select(2, tests.out:gsub("kept beside", "")), tests.out)
    assert.equal(5, select(2, tests.out:gsub("removed for", "")), tests.out)
  end)

  it("has phub's version", function()
    local package = require "dkjson".decode(folders.read "lua/phub/app/gateway/client/package.json")
    assert.equal(require "phub"._VERSION, "phub " .. package.version)
  end)
end)
