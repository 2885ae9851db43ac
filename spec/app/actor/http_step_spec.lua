-- phub.http as a step of a method, on the nodes of phub.testing.
local phub = require "phub"
local actor = require "phub.actor"
local http = require "phub.http"
local os_process = require "spec.support.os_process"
local testing = require "phub.testing"
local process = phub.process

describe("a request in a method", function()
  local function start(handler, real)
    return testing.cluster { nodes = 1, real = real, actors = "spec/app/support/fetcher.lua", http = handler }
  end
  local function fetch(options, call) return actor "fetcher"("f", call or { timeout = 50000 }):fetch(options) end

  it("has the same key after a crash, a timeout and an error", function()
    local keys, node = {}, nil
    local cluster <close> = start(function(request)
      keys[#keys + 1] = request.headers["idempotency-key"]
      if #keys == 1 then return node:kill() end
      return { status = #keys == 3 and 502 or 200, delay = #keys == 2 and 2000 or 5, json = request.json }
    end)
    node = cluster[1]
    local options = { url = "https://bank.test", json = { 1 }, timeout = 1000, retry_for = 9000 }
    assert.error_matches(function() node:run(fetch, options, { key = "k" }) end, "has ended")
    node:start()
    assert.equal("[1]", node:run(fetch, options, { key = "k", timeout = 50000 }))
    assert.same({ keys[1], keys[1], keys[1], keys[1] }, keys)
    node:run(fetch, options)
    assert.not_equal(keys[1], keys[5])
  end)

  it("honours Retry-After, and ends with the last response", function()
    local count = 0
    local cluster <close> = start(function()
      count = count + 1
      return { status = 429, headers = { ["Retry-After"] = 4 }, body = "later" }
    end)
    assert.same({ "later", 3 }, { cluster[1]:run(fetch, { url = "https://bank.test", retry_for = 10000 }), count })
  end)

  it("keeps its secrets out of the log, the storage and phub why", function()
    local count = 0
    local cluster <close> = start(function()
      count = count + 1
      return { headers = { ["Set-Cookie"] = "biscuit" }, body = "biscuit" }
    end)
    local journal = cluster[1]:run(function()
      actor "fetcher" "f":fail_after_login()
      process.sleep(5000)
      return require "phub.app.operator.stuck".status(phub.get_pid("actors", "fetcher:f")).suspended.journal
    end)
    assert.same({ "fail_after_login()", '1. the step "GET bank.test": status 200' }, journal)
    assert.equal(1, count)
    assert.is_nil(cluster:log():match "hunter2" or cluster:log():match "biscuit")
    local _, found = os_process.sh("grep -rahoE 'hunter2|bank.test' " .. cluster.actors.folder .. " | sort -u")
    assert.equal("bank.test\n", found)
  end)

  it("is answered by the test on a real node too, and never reaches the network from a simulated one", function()
    local listener = assert(phub.socket.bind("127.0.0.1", 0))
    finally(function() listener:close() end)
    local options = { url = "http://127.0.0.1:" .. select(2, listener:getsockname()) }
    local real <close> = start(function(request) return { body = request.method } end, true)
    assert.equal("GET", real[1]:run(fetch, options))
    local simulated <close> = start()
    assert.error_matches(function() simulated[1]:run(http.request, options) end, "function http")
  end)
end)
