-- exactly_once as its users meet it on real nodes: the command, the status page, and the shop's HTTP front end.
local http = require "socket.http"
local ltn12 = require "ltn12"
local browser = require "spec.support.browser"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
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

  it("shows in phub why, the metrics and the page, and phub abandon frees it", function()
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
    local JOURNAL = '1. a call to wallet with {"add", 1}: 1'
    eventually(function()
      local ok, text = pcall(phub, 1, "why", "order")
      return ok and text:find(JOURNAL, 1, true), text
    end, MS)

    local page <close> = setmetatable({ browser = browser.start() }, { __close = function(o) o.browser:stop() end })
    local tab = page.browser:open(("http://127.0.0.1:%d/"):format(port))
    local function shows(of, words)
      eventually(function()
        local text = tab:run(("return document.querySelector(%q).textContent"):format(of))
        return text:find(words, 1, true), text
      end, MS)
    end
    shows("#summary", "hub h: order is suspended")
    local CLICK = "const link = document.querySelector('#summary a'); link?.click(); return !!link"
    eventually(function() return tab:run(CLICK) end, MS)
    shows("#place", JOURNAL)
    shows("#place", "a <b>bug</b>")

    assert.matches(JOURNAL, phub(0, "abandon", "order"), 1, true)
    assert.matches("neither a suspended callback nor a failing cast", phub(1, "abandon", "order"))
    phub(0, "why", "order")
    assert.equal("0", metric())

    for _ = 1, 2 do assert.equal("3\n", phub(0, "call", "--key", "k", "--value", "wallet", '["add", 2]')) end
    assert.matches("key_reused", phub(1, "call", "--key", "k", "--value", "wallet", '["add", 3]'))
  end)
end)

describe("examples/shop/server.lua", function()
  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  it("passes Idempotency-Key on, on any node", function()
    local folder, nodes, ports = folders.new(), {}, {}
    for i, name in ipairs { "one", "two", "three" } do
      nodes[i] = os_process.script("examples/shop/server.lua", { args = { name, "0", folder } })
    end
    for i = 1, 3 do ports[i] = nodes[i]:expect("^ready\t(%d+)$", MS) end

    local function request(node, method, path, key)
      return eventually(function()
        local body = {}
        local _, status = http.request { url = ("http://127.0.0.1:%d%s"):format(ports[node], path), method = method,
          headers = { ["Idempotency-Key"] = key }, sink = ltn12.sink.table(body) }
        return status ~= 503 and status .. " " .. table.concat(body):gsub("\n", ""), table.concat(body)
      end, MS)
    end

    for node = 1, 3 do assert.equal("200 balance=100", request(node, "POST", "/wallet/ann/deposit?amount=100", "d")) end
    assert.matches("^422 key_reused", request(1, "POST", "/wallet/ann/deposit?amount=5", "d"))
    assert.matches("^400 amount", request(1, "POST", "/wallet/ann/deposit?amount=-5", "e"))
    assert.matches("^404", request(1, "POST", "/wallet/ann/charge?amount=5", "e"))
    assert.matches("^405", request(1, "GET", "/order/17/pay"))
    local PLACE = "/order/17/place?customer=ann&item=tea&quantity=2"
    assert.equal("409 refused=sold_out", request(2, "POST", PLACE, "too early"))
    request(1, "POST", "/stock/tea/add?quantity=5", "a")
    assert.matches("status=held", request(2, "POST", PLACE, "place"))
    assert.matches("status=paid", request(3, "POST", "/order/17/pay", "pay"))
    assert.matches("status=paid", request(1, "POST", "/order/17/pay", "pay"))
    assert.equal("200 balance=80", request(2, "GET", "/wallet/ann"))
    eventually(function() return request(2, "GET", "/stock/tea") == "200 free=3 held=0 sold=2" end, MS)
    for _, node in ipairs(nodes) do node:kill() end
  end)
end)
