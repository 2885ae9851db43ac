-- skip: address thread (mostly waits for timeouts)
-- An acknowledged write is never lost: five real nodes with a quorum and storages, each on a host of its own, are called
-- while they are killed, paused and partitioned. The history that their callers saw has to be linearizable.
--
-- Needs root, for network namespaces. PHUB_SPEC_SECONDS=n: how long faults go on. PHUB_SPEC_SEED=n: which faults.
-- timeout: 900
local uv = require "luv"
local cluster = require "spec.support.cluster"
local folders = require "spec.support.folders"
local history = require "spec.support.history"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"
local pass = require "spec.support.pass"
local tally = require "spec.support.tally"
local SLOWER = require "spec.support.slower"

local HOSTS, CLIENTS, COUNTERS, NEW_ID_MS = { 1, 2, 3, 4, 5 }, 4, 20, 500
local TIMEOUT_MS, RECOVERY_MS = 1000 * SLOWER, 60000 * SLOWER
local SECONDS = tonumber(os.getenv "PHUB_SPEC_SECONDS") or 6
local SEED = require "spec.support.seed"

local HUB = [[{ hub_id = "h", storage = %q, partition_tolerance_strategy =
  phub.strategy.partition_tolerance.static_quorum { quorum_size = 3, startup_confirm = true } }]]
local LOAD = [[
  local ledger, journals, name = require "spec.support.ledger", ...
  ledger.record(journals, name)
  ledger.load(select(3, ...)) ]]

local function now() return math.tointeger(uv.hrtime() // 1000000) end

local function shuffled()
  local hosts = { table.unpack(HOSTS) }
  for i = #hosts, 2, -1 do
    local k = math.random(i)
    hosts[i], hosts[k] = hosts[k], hosts[i]
  end
  return hosts
end

local missing = network.missing()

describe("durable children on five hosts", function()
  local net, c, nodes, disks, journals, began

  local function launch(host)
    local settings = "name = 'n%d@linearizable', heartbeat_interval = %d, heartbeat_timeout = %d,"
    local options = net:host(host, HOSTS, settings:format(host, TIMEOUT_MS // 10, TIMEOUT_MS))
    options.hub = HUB:format(disks .. "/" .. host)
    nodes[host] = c:launch(options)
    local run = ("n%d-%d"):format(host, c.count)
    nodes[host]:send(LOAD, journals, run, CLIENTS, COUNTERS, began, NEW_ID_MS)
  end

  -- Each strikes some hosts, and returns what ends the fault.
  local faults = {}

  function faults.kill(hosts)
    for _, host in ipairs(hosts) do
      assert(nodes[host].process:is_running(), nodes[host].process.errors)
      nodes[host]:kill()
    end
    return function()
      for _, host in ipairs(hosts) do launch(host) end
    end
  end

  function faults.pause(hosts)
    for _, host in ipairs(hosts) do nodes[host]:pause() end
    return function()
      for _, host in ipairs(hosts) do nodes[host]:resume() end
    end
  end

  function faults.partition(hosts, others)
    net:split(hosts, others)
    return function() net:heal() end
  end

  function faults.one_way(hosts, others)
    for _, other in ipairs(others) do net:cut(hosts[1], other) end
    return function() net:heal() end
  end

  local KINDS = { "kill", "pause", "partition", "kill", "one_way", "pause", "partition" }

  -- A fault of one to three hosts, at times with a second fault of another host on top.
  local function strike(round)
    local hosts, size = shuffled(), ({ 1, 1, 1, 2, 2, 3 })[math.random(6)]
    local others = { table.unpack(hosts, size + 1) }
    local ends = { faults[KINDS[(round - 1) % #KINDS + 1]]({ table.unpack(hosts, 1, size) }, others) }
    pass(math.random(3 * TIMEOUT_MS))
    if math.random(3) == 1 then
      ends[2] = faults[KINDS[math.random(2)]] { others[1] }
      pass(math.random(2 * TIMEOUT_MS))
    end
    for _, finish in ipairs(ends) do
      finish()
      pass(math.random(2 * TIMEOUT_MS))
    end
  end

  after_each(function()
    for _, node in ipairs(c and c:live() or {}) do node:kill() end
    if net then net:close() end
    os_process.finish()
    folders.remove()
  end)

  it("have a linearizable history through kills, pauses and partitions, seed " .. SEED, function()
    if missing then return pending(missing) end
    math.randomseed(SEED)
    net, c, nodes, disks, journals = network.open(#HOSTS), cluster.start(0), {}, folders.new(), folders.new()
    began = now()
    for _, host in ipairs(HOSTS) do launch(host) end
    tally.hubs(c, RECOVERY_MS)
    nodes[1]:eval_within(RECOVERY_MS, [[ require "spec.support.ledger".read_all({ "counter1" }, ...) ]], RECOVERY_MS)

    local rounds, deadline = 0, now() + 1000 * SECONDS
    while now() < deadline or rounds < 3 do
      rounds = rounds + 1
      strike(rounds)
    end

    tally.hubs(c, RECOVERY_MS)
    for _, node in ipairs(nodes) do node:eval_within(RECOVERY_MS, [[ require "spec.support.ledger".stop_load() ]]) end
    local ids = history.ids(journals)
    for _, node in ipairs(nodes) do
      node:eval_within(2 * RECOVERY_MS, [[ require "spec.support.ledger".read_all(...) ]], ids, RECOVERY_MS)
    end
    local answered, unanswered = history.check(history.read(journals))
    print(("# %d rounds, %d counters, %d calls with a reply, %d without"):format(rounds, #ids, answered, unanswered))
    assert.is_true(answered > #HOSTS * #ids + COUNTERS * rounds)
    c:leave()
  end)
end)
