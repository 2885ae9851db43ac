-- The phub command with actors, on a real node.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

describe("the phub command", function()
  local c
  setup(function()
    c = cluster.start(0)
    c:add { hub = false }:eval [[
      local actor, scripts = phub.actor, require "spec.app.support.actors".scripts
      function scripts.echo(_, ...) return { ... } end
      function scripts.later() actor.after(0, "act", "pay") end
      function scripts.pay()
        actor "wallet" "bob":deposit(5)
        assert(actor "wallet" "bob":charge(9))
      end
      actor.start() ]]
  end)
  teardown(function() c:stop() end)

  local function phub(...)
    local env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = c[1].address }
    local p = os_process.script("lua/bin/phub", { args = { ... }, env = env })
    return p:wait().code .. " " .. p.out .. p.errors
  end

  it("calls methods, and creates the actor", function()
    for _ = 1, 2 do assert.equal("0 true\n", phub("call", "wallet:ann", "deposit", "100", "--key", "k")) end
    assert.equal("0 ", phub("cast", "wallet:ann", "deposit", "-1"))
    assert.equal("0 99\n", phub("call", "wallet:ann", "get"))
    assert.matches("^1 .*refused.*no_funds", phub("call", "wallet:ann", "charge", "200"))
    assert.matches("^1 .*did you mean charge", phub("call", "wallet:ann", "charg"))
    assert.matches("^2 .*walet:ann is not TYPE:NAME", phub("call", "walet:ann", "deposit", "1"))
    assert.matches("wallet:ann", phub "ps")
    assert.matches('"state":{"balance":99}', phub("state", "get", "wallet:ann"))
  end)

  it("reads arguments as JSON or text, and by the signature of a public method", function()
    assert.equal('0 [1.5,false,"007","7",{"a":1}]\n',
      phub("call", "--json", "puppet:a", "act", "echo", "1.5", "false", "007", '"7"', '{"a": 1}'))
    assert.matches("^2 ", phub("call", "puppet:a", "act", "echo", "{a: 1}"))
    assert.equal("0 string\n", phub("call", "wallet:ann", "label", "7"))
    assert.matches("^1 .*text is missing", phub("call", "wallet:ann", "label"))
  end)

  it("takes malformed JSON for text only where the signature says string", function()
    local job = folders.new() .. "/job"
    assert.equal("0 string\n", phub("call", "wallet:ann", "label", "[urgent] call me"))
    assert.matches("^2 ", phub("call", "--value", "wallet:ann", "label", "[urgent]"))
    assert.matches("^2 ", phub("call", "wallet:ann", "label", "a", "[urgent]"))
    assert.matches("^2 ", phub("each", "wallet", "--yes", "--file", job, "--call", "deposit", "{name}"))
    assert.matches("^0 1 of 1 actor called",
      phub("each", "wallet", "--yes", "--file", job, "--call", "label", "{name}"))
  end)

  it("shows a journal as methods", function()
    phub("call", "puppet:b", "act", "later")
    local why = eventually(function() return phub("why", "puppet:b"):match ".*is suspended.*" end, 30000)
    assert.matches('the timer act("pay"); 1. a call to wallet:bob with deposit(5): true; ' ..
      '2. a call to wallet:bob with charge(9): refused with "no_funds"', why, 1, true)
    assert.matches("^0 ", phub("abandon", "puppet:b"))
    assert.matches("^0 ", phub("call", "puppet:b", "get"))
  end)
end)
