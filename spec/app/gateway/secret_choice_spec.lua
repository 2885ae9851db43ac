-- A gateway runs without a secret only if somebody has chosen that.
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local testing = require "phub.testing"

local REMEDIES = "PHUB_GATEWAY_SECRET .*%-%-dev or %-%-trust%-local .*trust_local.*PHUB_GATEWAY_TRUST_LOCAL=1"
local UNSET = { "env", "-u", "PHUB_GATEWAY_TRUST_LOCAL" }

describe("a gateway that has no secret", function()
  after_each(gateway.finish)

  local function serve(value, ...)
    local storage = folders.new() .. "/data"
    local args = { "serve", gateway.APP, "--http", "0", "--name", gateway.name(), "--storage", storage, ... }
    return gateway.phub(args, { env = { PHUB_GATEWAY_SECRET = false, PHUB_GATEWAY_TRUST_LOCAL = value } }), storage
  end

  it("is refused by phub serve with all remedies, before a storage is made", function()
    for _, case in ipairs { { false }, { "" }, { "0" }, { false, "-n", "2" } } do
      local process, storage = serve(table.unpack(case))
      assert.equal(2, process:wait(gateway.MS).code)
      assert.matches(REMEDIES, process.errors)
      assert.is_nil(require "phub.core".real_path(storage))
    end
  end)

  it("serves with either flag or with the variable, also on each node of -n", function()
    for _, case in ipairs { { false, "--dev" }, { "1" }, { false, "--trust-local", "-n", "2" } } do
      local port = serve(table.unpack(case)):expect("Serving.*:(%d+)$", gateway.MS)
      assert.equal(200, (gateway.at(tonumber(port)):post "/vault/a/open"))
    end
  end)

  it("is refused by gateway.start, unless an option allows it", function()
    for _, option in ipairs { "dev = true", "trust_local = true" } do
      assert.equal(200, (gateway.run { gateway = option, within = UNSET }:post "/vault/a/open"))
    end
    local handle, err = require "phub.gateway".start { listen = "127.0.0.1:0", trust_local = false }
    assert.same({ nil, "invalid_option", "secret" }, { handle, err.code, err.key })
    assert.matches(REMEDIES, err.message)
  end)

  it("needs no choice on a simulated node", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    assert.is_true(cluster[1]:run(function() return require "phub.gateway".check { trust_local = false } end))
  end)

  it("is not what --trust-local makes of one with a secret", function()
    local node = gateway.serve(gateway.APP, { secret = gateway.SECRET, args = { "--trust-local" } })
    assert.equal(401, (node:post("/vault/a/open", nil, { Authorization = false })))
  end)
end)
