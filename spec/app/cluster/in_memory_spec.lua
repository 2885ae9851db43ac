-- Actors save in memory only if their program has chosen that.
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local commands = require "spec.support.commands"

local fixture = assert(loadfile("spec/cluster/in_memory_fixture.lua", "t", _ENV))()
local UNSET = fixture.UNSET
local REMEDIES = fixture.REMEDIES
local assert_refused = fixture.assert_refused
local run = fixture.run

describe("a program", function()
  after_each(commands.finish)

  local BOTH = [[
    local Counter = phub.actor("counter", { state = { n = 0 } })
    function Counter:add() self.n = self.n + 1 return self.n end
    local hub = assert(phub.start_link { hub_id = "h", storage = storage, child_specs = { meters.durable "static" } })
    phub.actor.start { storage = storage }
    print(hub:call("static", 1), hub:call(meters.durable "a", 1), hub:call(meters.saving "b", 1), Counter "a":add()) ]]

  it("saves in memory with storage = false, with PHUB_IN_MEMORY=1, and if it is no node", function()
    assert.equal("1\t1\t1\t1\n", (run("assert(start_node()) local storage = false " .. BOTH)))
    assert.equal("1\t1\t1\t1\n", (run("assert(start_node()) " .. BOTH, { PHUB_IN_MEMORY = "1" })))
    assert.equal("1\t1\t1\t1\n", (run(BOTH)))
  end)

  it("cannot begin to save by a call with a key, on a node without a storage", function()
    local out = run [[
      assert(start_node())
      assert(phub.start_link { hub_id = "h" })
      print(told(phub.call("h", meters.durable "a", 1, { key = "k" })))
      print(phub.child_lookup("h", "a") or false) ]]
    assert_refused(out)
    assert.matches("\nfalse\n$", out)
  end)

  it("cannot start actors on a node without a storage, unless it only observes", function()
    local code = [[
      assert(start_node())
      print(select(2, pcall(phub.actor.start)))
      phub.actor.start { runs_children = false } ]]
    assert.matches("actor.start: .*" .. REMEDIES, (run(code)))
    assert.matches("actor.start: .*" .. REMEDIES, (run(code, { PHUB_IN_MEMORY = "0" })))
  end)

  it("cannot become a node after it has begun to save in memory", function()
    for _, first in ipairs {
      "phub.actor.start()",
      'assert(phub.start_link { hub_id = "h", child_specs = { meters.durable "a" } })',
      'assert(phub.start_link { hub_id = "h" }):call(meters.saving "a", 1)',
    } do
      assert_refused(run(first .. " print(told(start_node()))"))
    end
    assert_refused(run [[
      local hub = assert(phub.start_link { hub_id = "h" })
      assert(start_node())
      print(told(hub:call(meters.durable "a", 1))) ]])
  end)

  it("needs cluster_size for actors with join and a directory, in either order", function()
    local other = "127.0.0.1:" .. free_ports(1)[1]
    local function try(code, options) return (run(code:format(options:format(folders.new())), UNSET, other)) end
    local node_first = "assert(start_node()) print(pcall(phub.actor.start, %s))"
    local actors_first = "phub.actor.start(%s) print(start_node())"
    for _, code in ipairs { node_first, actors_first } do
      assert.matches("cluster_size = 3", try(code, "{ storage = %q }"))
      assert.matches("cluster_size = 3", try(code, "{ storage = { path = %q } }"))
      assert.matches("^true", try(code, "{ storage = %q, cluster_size = 1 }"))
      assert.matches("^true", try(code, "{ storage = %q, founding_size = 3 }"))
      assert.matches("^true", try(code, "{ storage = false }"))
    end
  end)
end)
