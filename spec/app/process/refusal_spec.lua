-- gen_server.refusing with keys, with exactly_once and at the gateway.
local once = require "spec.support.once"
local phub = require "phub"

local fixture = assert(loadfile("spec/process/refusal_fixture.lua", "t", _ENV))()
local code = fixture.code
local runs = fixture.runs
local describe_kind = fixture.describe_kind

describe_kind { name = "a durable child with a key", fields = { exactly_once = false }, key = "k" }
describe_kind { name = "an exactly_once child" }
describe_kind { name = "an exactly_once child with a key", key = "k" }

describe("an exactly_once caller that fails after a refusal", function()
  local function caller_code()
    code()
    function once.code.relay(_, ...)
      local _, err = once.call("a", ...)
      error("refused with " .. err.reason)
    end
  end

  it("is rolled back if the refusing callback has changed nothing", function()
    local c <close> = once.placed(caller_code, { a = 2, b = 1 })
    local _, err = c:call("b", "relay", "deny")
    assert.is_true(err.rolled_back)
    assert.matches("refused with no_funds", err.reason[2])
  end)

  it("is suspended otherwise, and its retries do not repeat the call", function()
    local c <close> = once.placed(caller_code, { a = 2, b = 1 })
    assert.is_true(select(2, c:call("b", "relay", "refuse", "no_funds")).suspended)
    c:sleep(20000)
    assert.equal(1, runs(c))
  end)
end)

describe("the gateway", function()
  it("does not report a forwarded error as a call that has not run", function()
    local of_call = require "phub.app.gateway.base.failure".of_call
    local _, err = phub.gen_server.call("nobody", 1)
    local proxy = { init = function() return {} end, handle_call = function() return phub.gen_server.refusing(err) end }
    local pid = assert(phub.gen_server.start(proxy))
    assert.same({ 503, 504 }, { of_call(err).status, of_call(select(2, phub.gen_server.call(pid, 1))).status })
    assert(phub.gen_server.stop(pid))
  end)
end)
