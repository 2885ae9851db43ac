-- `phub run`: programs as nodes.
-- quick: phub run
local http = require "socket.http"
local socket = require "socket"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local name_number = require "spec.support.name_number"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"

local HOUSE = [[
  local phub = require "phub"
  local file <close> = io.open("/proc/self/stat")
  print(phub.node.self(), file:read "n", ...)
  io.stdout:flush()
  assert(phub.start_link { hub_id = "house" })
]]

describe("phub run", function()
  local path, prefix
  local next_name = 0

  before_each(function()
    path = os.tmpname()
    next_name = next_name + 1
    prefix = ("run%d-%d-"):format(name_number, next_name)
  end)
  after_each(function()
    os.remove(path)
    os_process.finish()
  end)

  local function run(program, args)
    local file <close> = assert(io.open(path, "w"))
    file:write(program)
    file:close()
    return os_process.script("lua/bin/phub", {
      args = { "run", path, "--name", prefix, table.unpack(args or {}) }, env = { PHUB_COOKIE = cluster.cookie },
    })
  end

  local function sees(name)
    local p = os_process.script("lua/bin/phub", {
      args = { "status", "--at", name .. "@127.0.0.1" }, env = { PHUB_COOKIE = cluster.cookie },
    })
    p:wait()
    return tonumber(p.out:match "\n(%d+) nodes? in view")
  end

  local function lives(pid)
    local file <close> = io.open(("/proc/%s/stat"):format(pid))
    return file and file:read "a":match "%) (%a)" ~= "Z"
  end

  -- The nodes that have begun: their pids by name.
  local function begun(p, count)
    local pids = {}
    for _ = 1, count do
      local name, pid = p:expect "^(%S+)@127%.0%.0%.1\t(%d+)"
      pids[name] = pid
    end
    return pids
  end

  it("reports the error of a program, and does not advise it to call phub.run", function()
    local p = run 'error "no such house"'
    assert.equal(1, p:wait().code)
    assert.matches("no such house", p.errors)
    assert.not_matches("did not call", p.errors)
  end)

  it("gives a program its arguments and a node, and ends as the program does", function()
    local p = run([[
      local phub = require "phub"
      print(phub.run(function(...) return phub.node.self(), arg[0] == ..., select("#", ...) end, arg[0], ...)) ]],
      { "a b", "--", "--listen" })
    assert.same({ code = 0 }, p:wait(), p.errors)
    assert.equal(("%s@127.0.0.1\ttrue\t3\n"):format(prefix), p.out)
    p = run "error('no house', 0)"
    assert.same({ code = 1 }, p:wait())
    assert.matches("no house", p.errors)
    p = run "local x = = 1"
    assert.same({ code = 2 }, p:wait())
    assert.matches("^phub: .*:1: unexpected symbol", p.errors)
  end)

  it("serves the status of each node, with ports that follow each other", function()
    local port, follower
    repeat
      port = free_ports(1)[1]
      follower = socket.bind("127.0.0.1", port + 1)
    until follower
    follower:close()
    local p = run(HOUSE, { "-n", "2", "--status", "127.0.0.1:" .. port })
    begun(p, 2)
    for i = 0, 1 do
      eventually(function() return http.request(("http://127.0.0.1:%d/ready"):format(port + i)) == "ok\n" end)
    end
    p:signal "term"
    p:wait()
  end)

  it("refuses ports that do not do for all nodes", function()
    local p = run(HOUSE, { "-n", "2", "--listen", "127.0.0.1:65535" })
    assert.same({ code = 2 }, p:wait())
    assert.matches("^phub: %-%-listen: 127%.0%.0%.1:65535 and the ports after it expected to do for 2 nodes", p.errors)
  end)

  it("passes --heartbeat-timeout to each node, and refuses one that is no time", function()
    local p = run([[
      local file <close> = io.open "/proc/self/cmdline"
      print("given", file:read "a":match "%-%-heartbeat%-timeout\0(%d+)")
      io.stdout:flush() ]],
      { "-n", "1", "--heartbeat-timeout", "2000" })
    assert.equal("2000", p:expect "^given\t(%S+)")
    p:signal "term"
    p:wait()
    p = run(HOUSE, { "--heartbeat-timeout", "2s" })
    assert.same({ code = 2 }, p:wait())
    assert.matches("^phub: %-%-heartbeat%-timeout: a number of milliseconds expected", p.errors)
  end)

  it("goes on with a program that has only started its hubs, until it is stopped", function()
    local p = run(HOUSE)
    begun(p, 1)
    eventually(function() return sees(prefix) == 1 end)
    p:signal "term"
    assert.same({ code = 143 }, p:wait(), p.errors)
  end)

  it("runs several nodes, which find each other, and starts one again that has died", function()
    local p = run(HOUSE, { "-n", "3" })
    local pids = begun(p, 3)
    eventually(function() return sees(prefix .. "1") == 3 end)
    require "luv".kill(math.tointeger(pids[prefix .. "2"]), "sigkill")
    assert.is_truthy(begun(p, 1)[prefix .. "2"])
    eventually(function() return sees(prefix .. "2") == 3 end)
    p:signal "term"
    assert.same({ code = 143 }, p:wait(), p.errors)
    assert.is_nil(p.errors:find "without a storage, [1-9]")
    assert.matches(("node %s2@127.0.0.1 was killed by signal KILL"):format(prefix), p.errors, 1, true)
    assert.not_matches("exited with", p.errors)
    assert.matches("2@127.0.0.1 is [^\n]+ %[logged by %S+[13]@127.0.0.1%]\n", p.errors)
  end)

  it("logs no warning when one of several nodes is restarted gracefully", function()
    local p = run(HOUSE, { "-n", "2" })
    local pids = begun(p, 2)
    eventually(function() return sees(prefix .. "1") == 2 end)
    require "luv".kill(math.tointeger(pids[prefix .. "2"]), "sigterm")
    assert.is_truthy(begun(p, 1)[prefix .. "2"])
    eventually(function() return sees(prefix .. "2") == 2 end)
    p:signal "term"
    assert.same({ code = 143 }, p:wait(), p.errors)
    assert.not_matches("exited with", p.errors)
  end)

  it("leaves no node behind when it is killed", function()
    local p = run(HOUSE, { "-n2" })
    local pids = begun(p, 2)
    p:kill()
    for _, pid in pairs(pids) do
      eventually(function() return not lives(pid) end)
    end
  end)

  it("gives up a program that fails again and again", function()
    local p = run("os.exit(7)", { "-n", "2" })
    assert.same({ code = 1 }, p:wait())
    assert.matches("restart limit reached", p.errors)
    assert.matches("node %S+ exited with code 7", p.errors)
  end)

  it("starts no node for a program that is none", function()
    local p = run("local = 1", { "-n", "2" })
    assert.same({ code = 2 }, p:wait())
    assert.matches("^phub: [^\n]+:1: <name> expected near '='\n$", p.errors)
  end)
end)
