-- What the command `phub` does with the state of a durable child.
local cluster = require "spec.support.cluster"
local os_process = require "spec.support.os_process"

describe("the command phub", function()
  local c
  after_each(function() c:stop() end)

  local function phub(code, ...)
    local env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = c[1].address }
    local p = os_process.script("lua/bin/phub", { args = { ... }, env = env })
    p:close_stdin()
    assert.equal(code, p:wait().code, p.out .. p.errors)
    return p.out .. p.errors
  end

  it("says that a durable start has made a running plain child durable", function()
    c = cluster.start(2):settle()
    phub(0, "start", "n", "spec.support.counter", "start")
    assert.equal("1\n", phub(0, "call", "n", "add"))
    assert.matches("started already\n$", phub(1, "start", "n", "spec.support.counter", "start"))
    assert.matches("already_started: .*is now durable with its present state",
      phub(1, "start", "n", "spec.support.counter", "start", "--durable"))
    assert.matches("started already\n$", phub(1, "start", "n", "spec.support.counter", "start", "--durable"))
    phub(0, "restart", "n")
    assert.equal("2\n", phub(0, "call", "n", "add"))
  end)

  it("starts a durable child, keeps its state in a restart, and says that a stop deletes it", function()
    c = cluster.start(2):settle()
    phub(0, "start", "n", "spec.support.counter", "start", "--durable", "--restart", "transient")
    assert.equal("1\n", phub(0, "call", "n", "add"))
    assert.matches("^n runs again on %S+\n$", phub(0, "restart", "n"))
    assert.equal("2\n", phub(0, "call", "n", "add"))

    phub(0, "restart", "n", "spec.support.counter", "start", "--value", '{"n":7}')
    local start = { "spec.support.counter", "start", { { n = 7 } } }
    assert.same({ id = "n", start = start, durable = true, restart = "transient" },
      c[2]:eval [[
        local spec = phub.child_lookup("h", "n")
        return { id = spec.id, start = spec.start, durable = spec.durable, restart = spec.restart } ]])
    assert.equal("3\n", phub(0, "call", "n", "add"))

    assert.matches("a MODULE needs a FUNCTION", phub(2, "restart", "n", "spec.support.counter"))
    assert.matches("\nits saved state is deleted", phub(0, "stop", "n", "--yes"))
    assert.matches("no_child", phub(1, "restart", "n"))
  end)
end)
