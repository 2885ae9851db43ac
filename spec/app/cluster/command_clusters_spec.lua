-- skip: thread valgrind (real nodes and PostgreSQL)
-- A command acts only in the cluster that its user means.
local clusters = require "phub.command.base.clusters"
local dkjson = require "dkjson"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

local APP = "spec/app/support/repaired.lua"

local dir, postgres

local function on_host(...) return { "env", "-u", "PHUB_NODE", "XDG_RUNTIME_DIR=" .. dir, ... } end

local function begin(line, node)
  local words = {}
  for word in line:gsub("DIR", dir):gmatch "%S+" do table.insert(words, word) end
  return gateway.phub(words, { within = on_host(node and "PHUB_NODE=" .. node.name) })
end

local function finish(process, code)
  local result = process:wait(2 * gateway.MS)
  if code then assert.equal(code, result.code, process.out .. process.errors) end
  return process.errors, process.out
end

-- Returns standard error, and then standard output.
local function phub(code, line, node)
  local process = begin(line, node)
  process:close_stdin()
  return finish(process, code)
end

local function serve(storage, args)
  return gateway.serve(APP, { within = on_host(), storage = storage, args = args }):await_ready()
end

-- A node without actors. Returns between its two pieces of code.
local function run_node(first, second)
  local code = ('local node = require "phub".node %s io.write "up\\n":flush() %s'):format(first, second)
  folders.write(dir .. "/other.lua", code)
  begin "run DIR/other.lua --name other@127.0.0.1":expect("^up", gateway.MS)
end

local function stop(node)
  node.process:signal "term"
  node.process:wait(gateway.MS)
end

local function status(node) return dkjson.decode((select(2, phub(nil, "status --json", node)))) end

local function id_of(node) return eventually(function() return status(node).cluster end, gateway.MS) end

local function count(query, node) return tonumber((select(2, phub(0, "find customer --count " .. query, node)))) end

before_each(function() dir = folders.new() end)

after_each(function()
  if postgres then postgres:stop() end
  postgres = nil
  gateway.finish()
end)

describe("a command without --at", function()
  it("changes nothing beside a second cluster, and says which one it reads", function()
    local first, second = serve(), serve()
    for _, node in ipairs { first, second } do phub(0, "call customer:1 sign_up acme", node) end
    for _, line in ipairs { "status", "ready", "state get customer:1", "find customer", "backup DIR/file",
      "check " .. APP } do
      assert.matches("asking the cluster %x+ of gateway", (phub(0, line)))
    end
    for _, line in ipairs { "each customer --delete --yes", "call customer:1 close", "stop customer:1",
      "state set customer:1 {}", "state migrate customer", "restore DIR/file", "console --write",
      "restore DIR/file --yes --replace --only customer:1", "verify --accept-loss" } do
      local said = phub(3, line)
      for _, text in ipairs { "--at", first.name, second.name } do assert.matches(text, said, 1, true) end
    end
    assert.same({ 1, 1 }, { count("tenant=acme", first), count("tenant=acme", second) })
    second.process:signal "stop"
    assert.matches(second.name .. ", which does not answer", phub(3, "stop customer:1"), 1, true)
    second.process:signal "cont"
    stop(second)
    run_node("", 'require "socket".sleep(600)')
    assert.matches("other@127.0.0.1, which does not answer", phub(3, "stop customer:1"), 1, true)
  end)

  it("tells clusters apart whose nodes have the same name", function()
    for _, storage in ipairs { "production", "staging" } do
      begin(("serve %s --http 127.0.0.1:0 --storage DIR/%s"):format(APP, storage)):expect("Serving", gateway.MS)
    end
    local said = phub(3, "call customer:1 sign_up acme")
    local first, second = said:match "%(%-%-at (%S+)%).*%(%-%-at (%S+)%)"
    phub(3, "call customer:1 sign_up acme --at " .. said:match "%S+@%S+")
    phub(0, "call --timeout 60 customer:1 sign_up acme --at " .. first)
    assert.same({ 1, 0 }, { count "", count("--at " .. second) })
    assert.matches(first, phub(0, "find customer"), 1, true)
  end)

  it("takes neither a member, a former peer, nor a node with another cookie for a second cluster", function()
    local nodes = gateway.cluster(APP, nil, nil, on_host())
    gateway.serve(APP, { within = on_host "PHUB_COOKIE=the-cookie-of-another-cluster" })
    assert.equal("", (phub(0, "call --timeout 60 customer:1 sign_up acme")))
    assert.equal(id_of(nodes[1]), id_of(nodes[3]))
    run_node(("assert(node.connect %q)"):format(nodes[1].name), "node.disconnect(node.list()[1])")
    assert.equal("", (phub(0, "call --timeout 60 customer:1 grant 5")))
  end)
end)

describe("a job of phub each", function()
  local function leave_unfinished(node)
    phub(0, "call customer:1 set is_broken true", node)
    local said = phub(1, "each customer --yes --file DIR/job --call grant 5", node)
    assert.matches(id_of(node) .. " of " .. node.name, said, 1, true)
    phub(0, "call customer:1 set is_broken false", node)
  end

  local function assert_refused(node)
    assert.matches("belongs to the cluster", (phub(1, "each --resume DIR/job --yes", node)))
    assert.equal(1, count("credit=0", node))
  end

  for _, kind in ipairs { "directories", "PostgreSQL" } do
    it("resumes after a restart under another name, but in no restored copy, with " .. kind, function()
      postgres = kind == "PostgreSQL" and servers.postgres() or nil
      local function new_storage(name) return postgres and postgres:create(name) or dir .. "/" .. name end
      local storage = new_storage "original"
      local original = serve(storage)
      leave_unfinished(original)
      phub(0, "backup DIR/file", original)
      local is_taken = { [id_of(original)] = true }
      for _, name in ipairs { "staging", "demo" } do
        local target = new_storage(name)
        finish(gateway.phub { "restore", dir .. "/file", "--storage", target }, 0)
        local copy = serve(target)
        local id = id_of(copy)
        assert.is_nil(is_taken[id])
        is_taken[id] = true
        assert_refused(copy)
      end
      stop(original)
      original = serve(storage)
      phub(0, "each --resume DIR/job --yes", original)
      assert.equal(1, count("credit=5", original))
    end)
  end

  it("does not resume in a copy of the directory", function()
    local original = serve(dir .. "/original")
    leave_unfinished(original)
    stop(original)
    assert(os.execute(("cp -a %q/original %q/copy"):format(dir, dir)))
    assert_refused(serve(dir .. "/copy"))
    original:start():await_ready()
    assert.matches("several clusters", (phub(3, "stop customer:1")))
    stop(original)
    assert(os.execute(("cd %q && mv original earlier && cp -a earlier original"):format(dir)))
    assert_refused(original:start():await_ready())
  end)

  it("resumes through a member whose disk has been replaced", function()
    local nodes = gateway.cluster(APP, nil, nil, on_host())
    local node = nodes[1]
    leave_unfinished(node)
    stop(node)
    for i, word in ipairs(node.args) do
      if word == "--storage" then node.args[i + 1] = dir .. "/new" end
    end
    phub(0, "each --resume DIR/job --yes", node:start():await_ready())
    assert.equal(1, count("credit=5", node))
  end)

  it("does not continue in a cluster that has taken the name and address of its node", function()
    local node = serve(dir .. "/data")
    phub(0, "call customer:1 sign_up acme")
    local calling = begin("each customer --timeout 1 --file DIR/job --call grant 5", node)
    calling:expect_error(id_of(node) .. "[^\n]*%[y/N%]", gateway.MS)
    stop(node)
    assert(os.rename(dir .. "/data", dir .. "/earlier"))
    node:start():await_ready()
    phub(0, "call customer:1 sign_up acme")
    calling:write "y\n"
    assert.matches("where this command has begun", (finish(calling, 1)))
    assert.equal(1, count "credit=0")
  end)

  it("goes by the names of the nodes where the expected cluster has no id", function()
    local known = { id = "1", nodes = { "a", "b" } }
    for name, verdict in pairs { b = "same", c = "other" } do
      assert.equal(verdict, clusters.compare({ nodes = { name } }, known))
    end
    assert.equal("unknown", clusters.compare(known, { nodes = { "b" } }))
  end)
end)
