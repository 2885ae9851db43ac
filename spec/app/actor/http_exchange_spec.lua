local core = require "phub.app.core"
local exchange = require "phub.app.http.exchange"
local phub = require "phub"

describe("a transfer that times out", function()
  -- Its process may be preempted before the close, while another one advances the shared client.
  it("counts as sent if it is sent just before it is closed", function()
    local transfer = setmetatable({ is_sent = false }, { __close = function(self) self.is_sent = true end })
    local stubs = {
      stub(core, "curl_begin", function() return transfer end),
      stub(core, "curl_is_sent", function() return transfer.is_sent end),
      stub(core, "curl_has_news", true),
      stub(core, "curl_result"),
    }
    finally(function()
      for _, replaced in ipairs(stubs) do replaced:revert() end
    end)
    local outcome
    phub.run(function()
      outcome = exchange.run { url = "http://mail.test/", method = "POST", headers = {}, deadline = core.now() }
    end)
    assert.equal("timeout", outcome.code)
    assert.is_false(outcome.is_unsent)
  end)
end)
