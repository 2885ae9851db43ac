-- On a node, nothing that saves is kept only in memory unless the program says so. The nodes are real, because simulated
-- ones are exempt.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.support.gateway"
local os_process = require "spec.support.os_process"

local UNSET = { PHUB_IN_MEMORY = false }
local IN_MEMORY = '{ hub_id = "h", storage = false }'
local REMEDIES = "storage, a directory.*storage = false.*PHUB_IN_MEMORY=1"
local WAIT_MS = 30000

local PRELUDE = [[
  local phub, meters = require "phub", require "spec.support.meters"
  local function told(result, err) return result or ("%s %s: %s"):format(err.code, err.key, err.reason or err) end
]]

local function eval(node, chunk, ...) return node:eval_within(WAIT_MS, PRELUDE .. chunk, ...) end

local function add(node, kind, id)
  return eval(node, 'local kind, id = ... return told(phub.call("h", meters[kind](id), 1))', kind, id)
end

local function assert_refused(text) assert.matches("^invalid_config storage: .*" .. REMEDIES, tostring(text)) end

--- What a program prints, and its log. `start_node()` makes it a node.
local function run(code, env, join)
  local start = ("local function start_node() return phub.node.start { name = %q, join = { %s } } end\n")
    :format(gateway.name() .. "@127.0.0.1", join and ("%q"):format(join) or "")
  local process = os_process.lua(PRELUDE .. start .. code, { env = env or UNSET })
  assert.same({ code = 0 }, process:wait(WAIT_MS), process.errors)
  return process.out, process.errors
end

describe("a hub on a node, with neither a storage nor storage = false,", function()
  local c
  after_each(function()
    c:stop()
    folders.remove()
  end)

  it("runs plain children, and refuses each way to begin saving", function()
    c = cluster.start(1, { env = UNSET })
    assert.equal(1, add(c[1], "plain", "plain"))
    for _, request in ipairs {
      'phub.start_child("h", meters.durable "a")',
      'phub.start_children("h", { meters.plain "b", meters.durable "a" })',
      'phub.call("h", meters.durable "a", 1)',
      'phub.call("h", meters.durable "plain", 1)',
      'phub.call("h", meters.durable "a", 1, { key = "k" })',
      'phub.cast("h", meters.durable "a", 1)',
      'phub.restart_child("h", meters.durable "plain")',
      'phub.start_link { hub_id = "static", child_specs = { meters.durable "a" } }',
    } do
      assert_refused(eval(c[1], ("return told(%s)"):format(request)))
    end
    assert.is_false(eval(c[1], 'return phub.child_lookup("h", "a") or phub.child_lookup("h", "b") or false'))
    assert.is_false(eval(c[1], 'return phub.is_alive "static"'))
    assert.equal(2, add(c[1], "plain", "plain"))
    assert.matches(REMEDIES, add(c[1], "saving", "saving"))
  end)

  it("logs a refusal that the program does not read", function()
    c = cluster.start(0)
    local _, log = run [[
      assert(start_node())
      local hub = assert(phub.start_link { hub_id = "h" })
      hub:cast(meters.durable "a", 1)
      hub:start_child(meters.durable "a")
      package.loaded.careless = { start = function()
        phub.process.save(1)
        return meters.start()
      end }
      hub:call({ id = "b", start = { "careless", "start" } }, 1) ]]
    for _, name in ipairs { "cast", "start_child", "save" } do assert.matches(name .. "[^\n]*storage = false", log) end
  end)

  it("refuses the durable child of an observer, which a member with storage = false takes", function()
    c = cluster.start(1, { env = UNSET })
    local observer = c:add { hub = '{ hub_id = "h", runs_children = false }' }
    assert.matches("^start_failed.*" .. REMEDIES, add(observer, "durable", "a"))
    c:add { hub = IN_MEMORY }
    c:settle()
    c[1]:stop()
    assert.equal(1, add(observer, "durable", "a"))
  end)

  it("keeps the children that already save, and is not ready while there are any", function()
    c = cluster.start(1, { env = UNSET, hub = IN_MEMORY })
    local port = free_ports(1)[1]
    local node = c:add { hub = '{ hub_id = "h" }', node = ('{ status = "127.0.0.1:%d" }'):format(port) }
    local function await_probe(status)
      return eventually(function()
        local got, text = gateway.at(port):get "/ready"
        return got == status and text, text
      end, WAIT_MS)
    end
    local function command(name, at, ...)
      local process = os_process.script("lua/bin/phub",
        { args = { name, "--at", at.address, ... }, env = { PHUB_COOKIE = cluster.cookie } })
      return process:wait(WAIT_MS).code, process.out
    end
    assert.equal(1, add(node, "plain", "plain"))
    await_probe(200)

    for _, kind in ipairs { "durable", "saving" } do
      eval(node, 'assert(phub.drain "h")') -- so that the child begins on the other node
      assert.equal(1, add(c[1], kind, kind))
      assert.matches("hub h has children that save, but neither a storage nor storage = false", await_probe(503))
      eval(node, 'assert(phub.undrain "h") assert(phub.migrate_child("h", ..., phub.node.self()))', kind)
      assert.equal(2, add(node, kind, kind))
      eval(node, 'assert(phub.restart_child("h", meters[...](...)))', kind)
      assert.equal(3, add(node, kind, kind))

      local code, out = command("ready", node)
      assert.equal(1, code, out)
      assert.matches("has children that save.*PHUB_IN_MEMORY=1", out)
      assert.matches('"no_storage"', (select(2, command("status", c[1], "--json"))))
      assert.equal(0, (command("ready", c[1], "--wait", "20")))

      eval(node, 'assert(phub.stop_child("h", ..., { awaitable = true }):await().status == "ok")', kind)
      await_probe(200)
    end
  end)
end)

describe("a program", function()
  after_each(gateway.finish)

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

  it("keeps its storage under PHUB_IN_MEMORY=1", function()
    local code = ([[
      assert(start_node())
      local hub = assert(phub.start_link { hub_id = "h", storage = %q })
      print(hub:call(meters.durable "a", 1)) ]]):format(folders.new())
    run(code, { PHUB_IN_MEMORY = "1" })
    assert.equal("2\n", (run(code)))
  end)

  it("saves in memory on the nodes of a test cluster", function()
    for _, real in ipairs { false, true } do
      assert.equal("1\n", (run(([[
        local c <close> = require "phub.testing".cluster { nodes = 1, real = %s }
        print(c[1]:run(function()
          local spec = require "spec.support.meters".durable "a"
          return assert(require "phub".start_link { hub_id = "h" }):call(spec, 1)
        end)) ]]):format(real))))
    end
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
