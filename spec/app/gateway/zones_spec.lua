-- `phub serve -n` on three hosts, as real OS processes.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local Hosts = require "spec.app.support.hosts"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local OPTIONS = "-n 2 --cluster-size 6 --reuse-port"

-- Prints how many actors have come to the node while it was leaving.
local REPORTING_APP = [[
dofile "examples/deploy/house.lua"
local leaving, metrics = require "phub.internal.leaving", require "phub.inspect.metrics"
local run, before = leaving.run, nil
function leaving.run(stage)
  before = before or metrics.read().child_moves_total
  run(stage)
  if stage == "hubs" then print("arrivals " .. metrics.read().child_moves_total - before) end
end
]]

local function new_reporting_hosts()
  local hosts = Hosts.new()
  hosts.app = folders.new() .. "/app.lua"
  folders.write(hosts.app, REPORTING_APP)
  return hosts
end

-- The idle connection delays the gateway of one node.
local function stop_first_host(hosts)
  local idle <close> = gateway.at(hosts[1].http):connect()
  assert.equal(200, (idle:send("GET", "/_openapi"):response()))
  hosts:increment(2, function() hosts[1].process:signal "term" end)
  assert.same({ code = 143 }, hosts[1].process:wait(hosts.MS))
  for _ = 1, 2 do assert.equal("0", hosts[1].process:expect "^arrivals (%d+)") end
end

describe("phub serve with zones", function()
  after_each(os_process.finish)

  it("survives dead nodes, a deploy, and the loss of one host after another with its disks", function()
    local hosts <close> = new_reporting_hosts()
    local function start(i) hosts:start(i, OPTIONS .. " --zone z" .. i) end
    start(1)
    start(2)
    hosts:start(3, OPTIONS, { PHUB_ZONE = " Z3\n" })
    hosts:await_ready(1)
    hosts:increment(1)
    assert.matches("\nzone z3: %S+_1@%S+ %S+_2@%S+\n", (hosts:phub(1, "status")))

    stop_first_host(hosts)
    assert.equal(1, (select(2, hosts:phub(2, "ready"))))
    start(1)
    hosts:await_ready(1)
    hosts:increment(1, function() hosts:kill_nodes(2) end)
    hosts:await_ready(2)

    hosts:increment(1, function() hosts:destroy(3) end)
    start(3)
    hosts:await_ready(3)
    hosts:increment(3, function() hosts:destroy(1) end)
    hosts:increment(2)
  end)

  it("works with PostgreSQL", function()
    local hosts <close> = new_reporting_hosts()
    local postgres = servers.postgres()
    local _ <close> = setmetatable({}, { __close = function() postgres:stop() end })
    local url = postgres:create "zones"
    for i = 1, 2 do
      hosts[i].storage = url
      hosts:start(i, "-n 2 --reuse-port --zone z" .. i)
    end
    eventually(function() return #hosts:status(1).hubs[1].nodes == 4 end, hosts.MS)
    hosts:increment(1)
    stop_first_host(hosts)
    hosts:increment(2)
  end)

  it("refuses -n and --join without a zone", function()
    local hosts <close> = Hosts.new()
    hosts:start(1, OPTIONS)
    assert.same({ code = 2 }, hosts[1].process:wait(hosts.MS))
    assert.matches("-n and --join need --zone", hosts[1].process.errors, 1, true)
  end)

  it("refuses a directory under phub run -n and --join without a zone", function()
    finally(folders.remove)
    local folder = folders.new()
    folders.write(folder .. "/app.lua", [[
      local phub = require "phub"
      local storage = ... .. "/" .. os.getenv "PHUB_NODE_NUMBER"
      assert(phub.start_link { hub_id = "plain" })
      local hub, err = phub.start_link { hub_id = "stored", storage = storage }
      io.stdout:write("result: ", hub and "started" or err.message, "\n"):flush() ]])
    local function result(...)
      local args = { "run", folder .. "/app.lua", folders.new(), "-n", "2", "--name", gateway.name(), ... }
      local process = gateway.phub(args, { env = { PHUB_ZONE = false } })
      local line = process:expect("^result: (.*)", gateway.MS)
      process:signal "term"
      process:wait(gateway.MS)
      return line
    end
    local other = gateway.name() .. "@127.0.0.1"
    assert.matches("-n and --join need --zone", result("--join", other), 1, true)
    assert.equal("started", result("--join", other, "--zone", "z1"))
    assert.equal("started", result())
  end)

  it("shares a port only with --reuse-port", function()
    local hosts <close> = Hosts.new()
    hosts[2].http = hosts[1].http
    hosts:start(1, "--cluster-size 3 --reuse-port")
    eventually(function() return gateway.at(hosts[1].http):get "/_openapi" end, hosts.MS)
    hosts:start(2, "--cluster-size 3")
    assert.same({ code = 1 }, hosts[2].process:wait(hosts.MS))
    assert.matches("cannot listen", hosts[2].process.errors)
  end)

  it("refuses a malformed zone", function()
    local hosts <close> = Hosts.new()
    hosts:start(1, OPTIONS, { PHUB_ZONE = "rack 7" })
    assert.same({ code = 2 }, hosts[1].process:wait(hosts.MS))
    assert.matches("without spaces expected in PHUB_ZONE", hosts[1].process.errors)
  end)
end)
