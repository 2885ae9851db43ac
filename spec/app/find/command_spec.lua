-- `phub find`, and `phub state migrate` with a directory.
-- quick: finds
local cluster = require "spec.support.cluster"
local folders = require "spec.support.folders"
local items = require "spec.app.support.items"

describe("the command", function()
  local c

  before_each(function() c = cluster.start(0, { node = "{ max_message = 1 << 16 }" }) end)
  after_each(function()
    c:stop()
    folders.remove()
  end)

  it("phub find prints a table or JSON", function()
    local node = items.add_node(c, {})
    node:put { ann = { a = 1, b = "x\27[2J" }, bob = { a = 2.5, c = false }, cy = { a = "1" }, dee = {} }
    assert.equal("NAME  a    b         c\nbob   2.5            false\nann   1    x\\x1b[2J\n",
      node:phub(0, "find", "item", "a>=1", "a<3", "--order", "-a"))
    assert.equal('{"name":"cy","fields":{"a":"1"}}\n', node:phub(0, "find", "item", 'a="1"', "--json"))
    assert.equal('{"name":"dee","fields":{}}\n', node:phub(0, "find", "item", "--order=a", "--limit=1", "--json"))
    assert.equal("NAME  a\nbob   2.5\n", node:phub(0, "find", "item", "c=false", "--select", "a"))
    assert.equal("2\n", node:phub(0, "find", "item", "a>=1", "--count"))
    assert.equal("0\n", node:phub(0, "find", "item", "a=7", "--count", "--json"))
    assert.matches("takes no %-%-limit", node:phub(2, "find", "item", "--count", "--limit=1"))
    assert.matches("no actor type itme", node:phub(1, "find", "itme", "--count"))
    assert.matches("no actor type itme; its types: item", node:phub(1, "find", "itme"))
    assert.matches("FIELD>=VALUE", node:phub(2, "find", "item", "a>1"))
    assert.matches("a has two conditions", node:phub(2, "find", "item", "a=1", "a=2"))
    node:put { eve = { a = 7.0, hash = "\xff", login = { token = "t" } } }
    assert.equal('{"name":"eve","fields":{"a":7.0},"left_out":["hash","login"]}\n',
      node:phub(0, "find", "item", "a=7", "--json"))
    assert.matches("identifier", node:phub(2, "find", "item", "a.b=1"))
    assert.matches("need no indexes", node:phub(0, "index"))
  end)

  it("phub find says which condition may be why it finds nothing", function()
    local node = items.add_node(c, {})
    node:put { ann = { a = 1, extra = 1 } }
    local function errors_of(condition) return node:phub(0, "find", "item", condition):match "warning: .*" end
    assert.matches("a==1 compares with the text .*write a=1", node:phub(1, "find", "item", "a==1"))
    assert.matches("the type item declares no field other", errors_of "other=1")
    assert.is_nil(errors_of "extra=1")
  end)

  it("phub find --csv keeps text as text", function()
    local node = items.add_node(c, {})
    node:put { ["=A1"] = { a = "+1+cmd", b = -1, c = '\t@x, "y"\nz' }, ["é"] = { a = "007", b = true, c = "true" } }
    assert.equal('\xEF\xBB\xBFNAME,a,b,c\r\n"\'=A1","\'+1+cmd",-1,"\'\t@x, ""y""\nz"\r\n' ..
      '"é","\'007",true,"\'true"\r\n', node:phub(0, "find", "item", "--csv"))
  end)

  it("phub find prints all pages, also if full ones exceed max_message", function()
    local node, states, lines = items.add_node(c, {}), items.numbered(1100), 0
    for _, state in pairs(states) do state.b = ("x"):rep(255) end
    node:put(states)
    for number in node:phub(0, "find", "item", "--order", "a", "--csv"):gmatch '\n"i(%d+)"' do
      lines = lines + 1
      assert.equal(lines, tonumber(number))
    end
    assert.equal(1100, lines)
  end)

  it("phub state migrate converts the older states, and names one that cannot be converted", function()
    local options = { storage = folders.new() }
    local old = items.add_node(c, options)
    old:put { ann = { cost = 1 }, bob = { cost = 2 }, bad = {} }
    require "spec.support.eventually"(function() return old:asleep() == 3 end)
    old:stop()
    c = cluster.start(0)
    local node = items.add_node(c, options, 2)
    node:put { new = { price = 3 } }
    assert.matches("phub state migrate item", select(2, node:find { min_version = 2 }).message)
    assert.matches("item:bad still has an older state", node:phub(1, "state", "migrate", "item", "--timeout", "2"))
    node:phub(0, "state", "set", "item:bad", '{"state": {"cost": 0}}')
    assert.matches("no state of item is older than version 2", node:phub(0, "state", "migrate", "item"))
    assert.equal("new bob ann bad", items.names(node:find { min_version = 2, order = "-price" }))
  end)
end)
