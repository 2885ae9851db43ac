-- An empty child that no message reaches.
local once = require "spec.support.once"
local core = require "phub.core"
local phub = require "phub"

local function start()
  return once.cluster(function()
    require "phub.app.once".set_host(once, { is_empty = function(state) return state.n == 0 end })
  end)
end

local function prepare(c)
  return c[1]:run(function()
    local envelope = require "phub.app.once.base.values".envelope { op = "prepare", id = "message" }
    return assert(core.hub_call("h", once.spec "a", envelope, 50000)).ticket
  end)
end

local function node_of(c)
  local name = c[1]:run(function() return phub.get_pid("h", "a").node end)
  for _, node in ipairs(c) do
    if node.name == name then return node end
  end
end

describe("an empty child that was started by a `prepare`", function()
  it("ends when the ticket expires", function()
    local c <close> = start()
    prepare(c)
    c:sleep(50000)
    assert.is_not_nil(c:why "a")
    c:sleep(20000)
    assert.is_nil(c:why "a")
  end)

  it("ends after a restart has lost the ticket", function()
    local c <close> = start()
    prepare(c)
    c:sleep(1000)
    local node = node_of(c)
    node:stop()
    node:start()
    c:sleep(20000)
    assert.is_nil(c:why "a")
  end)

  it("stays if a message has given it a state", function()
    local c <close> = start()
    prepare(c)
    c:call("a", "add", 1)
    c:crash "a"
    c:sleep(100000)
    assert.equal(1, c:state "a".n)
  end)
end)
