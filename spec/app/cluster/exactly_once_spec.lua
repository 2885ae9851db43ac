-- exactly_once as its users meet it on real nodes: the command and the metrics.
local http = require "socket.http"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"

local MS = 60000
local HUB = [[{ hub_id = "h", partition_tolerance_strategy =
  phub.strategy.partition_tolerance.static_quorum { quorum_size = 1 } }]]

describe("a suspended child", function()
  local c
  after_each(function() c:stop() end)

  local function phub(code, ...)
    local env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = c[1].address }
    local p = os_process.script("lua/bin/phub", { args = { ... }, env = env })
    p:close_stdin()
    assert.equal(code, p:wait().code, p.out .. p.errors)
    return p.out .. p.errors
  end

  it("shows in phub why and the metrics, and phub abandon frees it", function()
    local port = free_ports(1)[1]
    c = cluster.start(1, { hub = HUB, node = ('{ status = "127.0.0.1:%d" }'):format(port) })
    c[1]:eval [[
      local once = require "spec.support.once"
      function once.code.pay()
        once.call("wallet", "add", 1)
        error "a <b>bug</b>"
      end
      assert(once.call("order", "get"))
      once.cast("order", "pay") ]]
    local function metric()
      return http.request(("http://127.0.0.1:%d/metrics"):format(port)):match "\nphub_suspended_children (%d+)"
    end
    eventually(function() return metric() == "1" end, MS)
    local JOURNAL = '1. a call to wallet with ["add",1]: 1'
    eventually(function()
      local ok, text = pcall(phub, 1, "why", "order")
      return ok and text:find(JOURNAL, 1, true), text
    end, MS)
    assert.matches("a <b>bug</b>", phub(1, "why", "order"), 1, true)
    assert.matches("hub h: order is suspended", phub(1, "status"), 1, true)

    assert.matches(JOURNAL, phub(0, "abandon", "order"), 1, true)
    assert.matches("neither a suspended callback nor a failing cast", phub(1, "abandon", "order"))
    phub(0, "why", "order")
    assert.equal("0", metric())

    for _ = 1, 2 do assert.equal("3\n", phub(0, "call", "--key", "k", "--value", "wallet", '["add", 2]')) end
    assert.matches("key_reused", phub(1, "call", "--key", "k", "--value", "wallet", '["add", 3]'))
  end)
end)
