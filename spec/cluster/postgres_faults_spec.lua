-- skip: address thread (mostly waits for timeouts)
-- Five real nodes and a real PostgreSQL, each on a host of its own, under load: nodes are killed one at a time and all at
-- once, the database is killed, and the network is partitioned between nodes, and between a node and the database. No
-- acknowledged write is lost or applied twice, and no stopped child returns.
--
-- Needs root, for network namespaces. PHUB_SPEC_FULL=1: 30 kills of a node, and 5 of each other fault. PHUB_SPEC_SEED=n:
-- in which order. PHUB_SPEC_QUORUM=1: with a quorum strategy.
-- timeout: 900
local uv = require "luv"
local cluster = require "spec.support.cluster"
local folders = require "spec.support.folders"
local history = require "spec.support.history"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"
local pass = require "spec.support.pass"
local servers = require "spec.support.servers"
local tally = require "spec.support.tally"
local tenants = require "spec.support.tenants"
local SLOWER = require "spec.support.slower"

local HOSTS, DATABASE = { 1, 2, 3, 4, 5 }, 6
local TIMEOUT_MS, RECOVERY_MS, TIMERS_MS = 1000 * SLOWER, 60000 * SLOWER, 60000 * SLOWER
local FULL = os.getenv "PHUB_SPEC_FULL" ~= nil
local SEED = require "spec.support.seed"
local QUORUM = os.getenv "PHUB_SPEC_QUORUM" and "phub.strategy.partition_tolerance.static_quorum { quorum_size = 3 }"

local LOAD = [[
  local tenants, uv, folder, name = require "spec.support.tenants", require "luv", ...
  local file = assert(io.open(folder .. "/" .. name, "w"))
  tenants.record(name, function(line) assert(file:write(line) and file:flush()) end,
    function() return math.tointeger(uv.hrtime() // 1000) end)
  tenants.load(3, 40) ]]

local function schedule()
  local list = {}
  for _, kind in ipairs { "kill", "kill_all", "kill_database", "partition", "cut_database" } do
    for _ = 1, not FULL and 1 or kind == "kill" and 30 or 5 do table.insert(list, math.random(#list + 1), kind) end
  end
  return list
end

local function read_all(folder)
  local texts = {}
  for name in uv.fs_scandir_next, assert(uv.fs_scandir(folder)) do
    texts[#texts + 1] = folders.read(folder .. "/" .. name):match "^.*\n" -- a kill may cut the last line off
  end
  return table.concat(texts)
end

local missing = network.missing()

describe("durable children in PostgreSQL", function()
  local net, server, c, nodes, journals

  local function launch(hosts)
    for _, host in ipairs(hosts) do
      local settings = "name = 'n%d@postgres', heartbeat_interval = %d, heartbeat_timeout = %d,"
      local options = net:host(host, HOSTS, settings:format(host, TIMEOUT_MS // 10, TIMEOUT_MS))
      options.hub = ("{ hub_id = 'h', storage = %q, partition_tolerance_strategy = %s }"):format(server.url, QUORUM)
      nodes[host] = c:launch(options)
      nodes[host]:send(LOAD, journals, ("n%d-%d"):format(host, c.count))
    end
    for _, host in ipairs(hosts) do nodes[host]:ready() end
  end

  local function kill(hosts)
    for _, host in ipairs(hosts) do
      assert(nodes[host].process:is_running(), nodes[host].process.errors)
      nodes[host]:kill()
    end
    pass(math.random(TIMEOUT_MS))
    launch(hosts)
  end

  local function split(one, other, ms)
    net:split(one, other)
    pass(ms)
    net:heal()
  end

  local faults = {}

  function faults.kill() kill { math.random(#HOSTS) } end

  function faults.kill_all() kill(HOSTS) end

  function faults.kill_database()
    server:crash()
    pass(math.random(TIMEOUT_MS))
    server:start()
  end

  function faults.partition()
    local others = { table.unpack(HOSTS) }
    local side = { table.remove(others, math.random(5)), table.remove(others, math.random(4)) }
    split(side, others, math.random(TIMEOUT_MS, (FULL and 6 or 2) * TIMEOUT_MS))
  end

  function faults.cut_database()
    split({ math.random(#HOSTS) }, { DATABASE }, math.random(TIMEOUT_MS, (FULL and 8 or 2) * TIMEOUT_MS))
  end

  after_each(function()
    for _, node in ipairs(c and c:live() or {}) do node:kill() end
    if server then server:stop() end
    if net then net:close() end
    os_process.finish()
    folders.remove()
  end)

  it("keep their promises through kills and partitions, seed " .. SEED, function()
    if missing then return pending(missing) end
    math.randomseed(SEED)
    net, c, nodes, journals = network.open(DATABASE), cluster.start(0), {}, folders.new()
    server = servers.postgres { host = net:address(DATABASE):match "[^:]+", within = net:host(DATABASE).within }
    launch(HOSTS)
    tally.hubs(c, RECOVERY_MS)

    local kinds = schedule()
    for _, kind in ipairs(kinds) do
      pass(math.random(TIMEOUT_MS // 2, (FULL and 3 or 1) * TIMEOUT_MS))
      faults[kind]()
    end

    tally.hubs(c, RECOVERY_MS)
    local stopped = {}
    for i, node in ipairs(nodes) do stopped[i] = node:send [[ require "spec.support.tenants".stop_load() ]] end
    for _, await in ipairs(stopped) do await(RECOVERY_MS) end
    local fates = tenants.fates(read_all(journals))
    nodes[1]:eval_within(RECOVERY_MS + TIMERS_MS, [[ require "spec.support.tenants".verify(...) ]], fates, TIMERS_MS)
    local answered, unanswered = history.check(history.read(journals))
    print(("# %d faults, %d calls with a reply, %d without, %d stops"):format(#kinds, answered, unanswered,
      #fates.stopped))
    assert.is_true(answered > 20 * #kinds)
    c:leave()
  end)
end)
