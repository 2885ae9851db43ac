-- skip: thread valgrind (real nodes)
-- quick: phub check
local dkjson = require "dkjson"
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"

describe("phub ready", function()
  after_each(gateway.finish)

  local function phub(...)
    local process = gateway.phub { ... }
    return process:wait(gateway.MS).code, process.out
  end

  it("ignores a suspended actor, and waits for a node without which the next stop would end the quorum", function()
    local nodes = gateway.cluster(gateway.APP)
    local first, last = nodes[1].name, nodes[3].name
    phub("cast", "--at", first, "probe:p", "suspend")
    eventually(function() return select(2, phub("status", "--at", first)):find "probe:p is suspended" end, gateway.MS)
    assert.same({ 0, "ready\n" }, { phub("ready", "--at", first, "--wait", "60") })

    nodes[3].process:signal "term"
    nodes[3].process:wait(gateway.MS)
    local code, text = phub("ready", "--at", first, "--json")
    assert.equal(1, code)
    assert.is_false(dkjson.decode(text).ready)
    assert.matches("has 2 of its 3 nodes", text)
    assert.equal(3, (phub("ready", "--at", last)))

    local waiting = gateway.phub { "ready", "--at", last, "--wait", "60" }
    eventually(function() return waiting.errors:find "waiting: " end, gateway.MS)
    nodes[3]:start()
    assert.equal(0, waiting:wait(gateway.MS).code, waiting.errors)
  end)

  it("ignores every kind of problem that concerns single children", function()
    local count = 0
    for _, kind in ipairs(require "phub.inspect.problem_kinds") do
      if kind.advice and kind.advice:find "phub why ID" then
        assert.is_true(kind.allows_stop, kind.name)
        count = count + 1
      end
    end
    assert.is_true(count > 0)
  end)

  it("fails after its time while the cluster is not founded", function()
    local node = gateway.serve(gateway.APP, { args = { "--cluster-size", "3" } })
    local code, text = phub("ready", "--at", node.name, "--wait", "0.3")
    assert.equal(1, code)
    assert.matches("^not ready\n.*needs 3 members", text)
    assert.equal(2, (phub("ready", "--wait", "soon")))
  end)
end)
