-- node:request of phub.testing.
-- quick: tests of gateways
local crypto = require "phub.crypto"
local json = require "phub.json"
local testing = require "phub.testing"

local APP = "spec/app/support/routed.lua"

describe("node:request", function()
  for _, real in ipairs { false, true } do
    it("calls routes and actors on " .. (real and "real" or "simulated") .. " nodes", function()
      local cluster <close> = testing.cluster { nodes = 1, actors = APP, real = real }
      local node = cluster[1]
      local ann = { sub = "ann", role = "admin" }
      local got = node:request { path = "/echo/a?x=1", user = ann, address = "10.0.0.1" }.json
      assert.same({ "GET", "a", "1", "admin", "10.0.0.1" },
        { got.method, got.params.a, got.query.x, got.user.role, got.address })
      assert.is_true(node:request { path = "/", backend = true }.json.backend)
      local form = { a = "1 &é", tags = { "x", "y" } }
      assert.same(form, node:request { path = "/form", form = form }.json)
      local response = node:request { path = "/run", body = "return { status = 302, headers = { Location = '/' } }" }
      assert.same({ 302, "/", "" }, { response.status, response.headers.location, response.body })
      assert.equal(5, node:request { path = "/account/a/paid", json = { amount = 5 }, user = "ann" }.json)
      assert.equal(401, node:request { path = "/account/a" }.status)
      for _, wrong in ipairs { {}, { path = "a" }, { path = "/", bdy = "" }, { path = "/", body = "", json = 1 } } do
        assert.error_matches(function() node:request(wrong) end, "bad argument #1 to 'request'")
      end
    end)
  end

  it("lets a handler's timeout pass in simulated time", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    assert.equal(504, cluster[1]:request { path = "/wait" }.status)
  end)

  it("shows that a webhook pays once, whichever node is killed between its deliveries", function()
    testing.seeds(3, function(seed)
      local cluster <close> = testing.cluster { actors = APP }
      local body = json.encode { id = 1, customer = "ann", amount = 10 }
      local headers = { ["X-Signature"] = crypto.hex(crypto.hmac("sha256", "the bank's secret", body)) }
      for i = 0, 2 do
        local node = cluster[(seed + i) % 3 + 1]
        repeat until node:request { path = "/hooks/bank", body = body, headers = headers }.status == 200
        if i == 0 then node:kill() end
      end
      assert.equal(10, cluster[(seed + 1) % 3 + 1]:request { path = "/account/ann", backend = true }.json)
    end)
  end)
end)
