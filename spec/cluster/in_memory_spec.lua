-- On a node, nothing that saves is kept only in memory unless the program says so. The nodes are real, because simulated
-- ones are exempt.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local commands = require "spec.support.commands"
local http_client = require "spec.support.http_client"
local os_process = require "spec.support.os_process"

local fixture = assert(loadfile("spec/cluster/in_memory_fixture.lua", "t", _ENV))()
local UNSET = fixture.UNSET
local REMEDIES = fixture.REMEDIES
local WAIT_MS = fixture.WAIT_MS
local PRELUDE = fixture.PRELUDE
local assert_refused = fixture.assert_refused
local run = fixture.run

local IN_MEMORY = '{ hub_id = "h", storage = false }'

local function eval(node, chunk, ...) return node:eval_within(WAIT_MS, PRELUDE .. chunk, ...) end

local function add(node, kind, id)
  return eval(node, 'local kind, id = ... return told(phub.call("h", meters[kind](id), 1))', kind, id)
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

  it("logs its first refusal, since the program may drop the error of a call", function()
    c = cluster.start(0)
    local _, log = run [[
      assert(start_node())
      local hub = assert(phub.start_link { hub_id = "h" })
      for _, id in ipairs { "a", "b" } do hub:call(meters.durable(id), 1) end ]]
    local _, count = log:gsub("hub h refuses children that save[^\n]*" .. REMEDIES:gsub("%.%*", "[^\n]*"), "")
    assert.equal(1, count, log)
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
        local got, text = http_client.at(port):get "/ready"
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

  it("gets no vote and no saving children beside a member with a storage, which outlives its crash", function()
    c = cluster.start(1, { env = UNSET, hub = ('{ hub_id = "h", storage = %q }'):format(folders.new()) })
    local function add_to_all(node, expected)
      for n = 1, 12 do
        for _, kind in ipairs { "durable", "saving" } do assert.equal(expected, add(node, kind, kind .. n)) end
      end
    end
    add_to_all(c[1], 1)
    local script = c:add { hub = '{ hub_id = "h" }' }
    c:settle()
    add_to_all(script, 2)
    for n = 1, 12 do assert.equal(1, add(c[1], "durable", "new" .. n)) end
    assert.equal("incompatible_strategies", eval(script, [[
      return select(2, phub.migrate_child("h", "durable1", phub.node.self())).code ]]))
    script:kill()
    add_to_all(c[1], 3)
  end)
end)

describe("a program", function()
  after_each(commands.finish)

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
end)
