-- future.async with exactly_once and in actors.
local command = require "spec.support.simulated_command"
local once = require "spec.support.once"
local phub = require "phub"
local testing = require "phub.testing"

local function lines(cluster, text) return select(2, tostring(cluster:log()):gsub(text, "")) end

describe("in a callback with exactly_once", function()
  local function code()
    package.loaded.work = { add = function(key) return phub.call("h", "b", { "add", 1 }, { key = key }) end }
    function once.code.ask(_, node, key)
      local add = package.loaded.work.add
      local future = node and phub.node.async(node, "work", "add", key) or phub.future.async(add, key)
      local value, err = future:await()
      return value or tostring(err)
    end
  end

  it("the function needs a key to call an exactly_once child, as a spawned process does", function()
    local c <close> = once.placed(code, { a = 1, b = 2 })
    for i, node in ipairs { false, c[1].name, c[2].name } do
      assert.matches("a replay would repeat this message", c:call("a", "ask", node))
      assert.equal(i, c:call("a", "ask", node, "key" .. i))
    end
  end)
end)

describe("future.async in a child", function()
  local function application()
    local Clerk = phub.actor("clerk", { sleep_after = 1000, history = 100, state = { notes = 0 } })
    function Clerk.begin(_, ms)
      phub.future.async(function()
        phub.process.sleep(ms)
        assert(Clerk("archive", { key = "note" }):note())
      end)
    end
    function Clerk:note()
      self.notes = self.notes + 1
      return true
    end
    function Clerk.ask(_, other, patience)
      local own = phub.actor.name()
      local options = { key = "ask", timeout = math.huge }
      return phub.future.async(function() return Clerk(other, options):ask_back(own) end):await(patience) or "no answer"
    end
    function Clerk.ask_back(_, other) return Clerk(other):note() and "noted" or "circular" end
    package.loaded.clerks = Clerk
    phub.actor.start()

    local site = { init = function() return {} end }
    function site.start() return phub.gen_server.start_link(site) end
    function site.handle_cast(_, other)
      phub.future.async(phub.call, "grid", other, "call back", math.huge):await()
    end
    function site.handle_call() return (phub.call("grid", "a", "limits", math.huge)) end
    package.loaded.site = site
    local specs = {}
    for i, id in ipairs { "a", "b" } do specs[i] = { id = id, start = { "site", "start" }, shutdown = 10 } end
    assert(phub.start_link { hub_id = "grid", child_specs = specs })
  end

  it("keeps it awake, and sends calls in its name", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = application }
    cluster[1]:run(function() package.loaded.clerks "ann":begin(30000) end)
    cluster:sleep(40000)
    assert.matches("clerk:ann", phub.json.encode(cluster:history "clerk:archive"))
    assert.matches("is asleep", (select(2, command(cluster[1], { "why", "clerk:ann" }))))
  end)

  it("is part of a deadlock of actors, unless the await has a timeout", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = application }
    assert.equal("circular", cluster[1]:run(function() return package.loaded.clerks "ann":ask "bob" end))
    assert.equal("no answer", cluster[1]:run(function() return package.loaded.clerks "cat":ask("dan", 3000) end))
    cluster:sleep(1000)
    assert.equal(1, #cluster:history "clerk:cat")
  end)

  it("is followed by the log, `phub why` and `phub inspect`", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = application }
    cluster[1]:run(function() phub.cast("grid", "a", "b") end)
    cluster:sleep(2000)
    assert.equal(1, lines(cluster, "wait for each other's replies: [^\n]*child b[^\n]*child a"))
    local run = command.session(cluster)
    local WAIT = "for (<.->) %(future.async at [^\n]*async_spec.lua:%d+%), which waits for the reply of child b"
    assert.matches("has waited 2.%d s " .. WAIT, (select(2, run(cluster[1], { "why", "a" }))))
    local _, text = run(cluster[1], { "inspect", "a" })
    local worker = assert(text:match("waits " .. WAIT), text)
    assert.matches("functions[^\n]*\n  " .. worker:gsub("%p", "%%%0"), text)
    _, text = run(cluster[1], { "inspect", worker })
    assert.matches("was started by <.-> %(a%), with future.async at", text)
  end)
end)
