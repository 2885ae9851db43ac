-- A rolling upgrade of actors from the previous release, with directories and with PostgreSQL. Keyed calls go on throughout,
-- and their methods have journals, casts and timers. Nodes are stopped and killed in turn, and the first one is rolled back
-- once, so that each release replays journals of the other. Nothing is lost or doubled. The new nodes trace, and so pass
-- spans in messages, journals and timers. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_actors.lua OTHER_TREE [directories|PostgreSQL]
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local tree, only = assert(arg[1], "which other tree?"), arg[2] or ""
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local TRACED = { OTEL_EXPORTER_OTLP_ENDPOINT = "http://collector.test", OTEL_BSP_SCHEDULE_DELAY = "50" }
local NODES, CLIENT, CALLERS, WAIT_MS = 3, 4, 8, 90000

local START = [[
  package.loaded["phub.app.http.transport"] = { send = function(request)
    has_exported = has_exported or request.url:find "/v1/traces$" ~= nil
    phub.process.sleep(10)
    return { status = 200, headers = {}, body = request.url }
  end }
  local actor, http = require "phub.actor", require "phub.http"
  Account = actor("account", { state = { paid = 0, received = 0, notified = 0, rung = 0 } })
  function Account:pay(to)
    self.paid = self.paid + 1
    local amount = math.random(1000000)
    assert(Account(to):receive(amount) == self.paid)
    local key = actor.step("send", function(key) phub.process.sleep(30) return key end)
    assert(type(key) == "string")
    local url = "https://bank.test/" .. amount
    assert(http.request { url = url, body = "" }.body == url)
    local order = { "e", "d", "c", "b", "a", "ff", "g", "h" }
    table.sort(order, function(a, b) return #a < #b end)
    Account(to):books(order)
    self.sum = (self.sum or 0) + amount
    assert(Account(to, { cast = true }):notify())
    actor.after(300, "ring", self.paid)
    if self.paid == 1 then actor.after(3600000, "ring", 0) end
    return self.paid
  end
  function Account:receive(amount)
    self.received, self.sum = self.received + 1, (self.sum or 0) + amount
    return self.received
  end
  function Account:notify() self.notified = self.notified + 1 end
  function Account:ring() self.rung = self.rung + 1 end
  function Account:books() return self end
  function Account:cancel_first_timer() return actor.cancel("ring", 0) end
  actor.start(...) ]]

local LOAD = [[
  running, counts = ...
  for i = 1, running do
    counts[i] = counts[i] or 0
    phub.process.spawn(function()
      repeat
        local n, err = Account("a" .. i, { key = "k" .. counts[i] }):pay("b" .. i)
        if n and n ~= counts[i] + 1 then wrong = ("a%d: payment %d has the result %d"):format(i, counts[i] + 1, n) end
        if err and (err.code == "exit" or err.suspended) then wrong = ("a%d: %s"):format(i, err) end
        if err then phub.process.sleep(50) end
        counts[i] = n or counts[i]
      until n and stops
      phub.process.undisturbed(function() running = running - 1 end)
    end)
  end ]]

local CHECK = [[
  assert(running == 0)
  for i, n in ipairs(counts) do
    local a, b = assert(Account("a" .. i):books()), assert(Account("b" .. i):books())
    assert(a.paid == n and a.rung == n and b.received == n and b.notified == n and a.sum == b.sum,
      phub.json.encode { n, a, b })
    assert(Account("a" .. i, { key = "k0" }):pay("b" .. i) == 1, "the first key is lost")
  end
  return true ]]

local FIRST_TIMERS = [[
  for i in ipairs(counts) do assert(Account("a" .. i):cancel_first_timer() == true, "a timer is lost") end ]]

local function upgrade(c, storage_of)
  local nodes, addresses = {}, {}
  for i, port in ipairs(free_ports(CLIENT)) do addresses[i] = "127.0.0.1:" .. port end

  local function boot(i, env)
    local node = ("{ name = 'n%d@upgrade', listen = %q, join = { %q }, heartbeat_timeout = 4000 }")
      :format(i, addresses[i], table.concat(addresses, ",", 1, NODES))
    nodes[i] = c:add { env = env or TRACED, node = node }
    nodes[i]:eval_within(WAIT_MS, START,
      { storage = storage_of(i), cluster_size = NODES, runs_children = i ~= CLIENT })
  end

  local function counts()
    local list, wrong = nodes[CLIENT]:eval "return counts, wrong"
    assert(not wrong, wrong)
    return list
  end

  local function await_progress()
    eventually(function() return #nodes[1]:eval "return phub.nodes 'actors'" == NODES - 1 end, WAIT_MS)
    local goals = counts()
    eventually(function()
      for i, n in ipairs(counts()) do
        if n < goals[i] + 5 then return nil, ("a%d makes no progress"):format(i) end
      end
      return true
    end, WAIT_MS)
  end

  local function restart(i, how, env)
    nodes[i][how](nodes[i], WAIT_MS)
    boot(i, env)
    await_progress()
  end

  local function check()
    nodes[CLIENT]:eval "stops = true"
    eventually(function() return nodes[CLIENT]:eval_within(WAIT_MS, CHECK) end, WAIT_MS)
    return counts()
  end

  for i = 1, CLIENT do boot(i, OLD) end
  nodes[CLIENT]:eval(LOAD, CALLERS, {})
  await_progress()
  restart(1, "kill")
  restart(1, "kill", OLD)
  restart(1, "stop")
  restart(2, "kill")
  restart(3, "stop")
  local before = check()
  eventually(function() return nodes[1]:eval "return has_exported" or nodes[2]:eval "return has_exported" end, WAIT_MS)

  nodes[CLIENT]:stop(WAIT_MS) -- the last node of the previous release
  boot(CLIENT)
  nodes[CLIENT]:eval(LOAD, CALLERS, before)
  await_progress()
  restart(2, "kill")
  local total = 0
  for _, n in ipairs(check()) do total = total + n end
  nodes[CLIENT]:eval_within(WAIT_MS, FIRST_TIMERS)
  return total
end

local function run(name, storage_of)
  local c = cluster.start(0, { hub = false })
  local ok, result = xpcall(upgrade, debug.traceback, c, storage_of)
  for _, node in ipairs(c:live()) do node:kill() end
  for _, node in ipairs(ok and {} or c) do io.stderr:write(node.name, ":\n", node.process.errors:sub(-2000), "\n") end
  if ok then print("ok", ("actors with %s: %d payments through a rolling upgrade, each once"):format(name, result)) end
  return ok, result
end

if ("directories"):find(only) then
  local disks = folders.new()
  local ok, err = run("directories", function(i) return i ~= CLIENT and disks .. "/" .. i or nil end)
  folders.remove()
  assert(ok, err)
end
if ("PostgreSQL"):find(only) then
  local server = servers.postgres()
  local ok, err = run("PostgreSQL", function() return server.url end)
  server:stop()
  assert(ok, err)
end
os_process.finish()
