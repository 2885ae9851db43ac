-- A cluster of another tree, an earlier release, with durable, sleeping and exactly_once children and storages, is
-- upgraded to this tree under load: node by node, and after a full stop, each with and without a quorum.
-- The rolling upgrade also turns leases off.
-- Every state stays intact, each payment takes effect once, and the history that the callers saw is linearizable.
-- `make mixed` runs it with the last release.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade.lua OTHER_TREE [PATTERN]     (only scenarios whose names match)
local uv = require "luv"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local history = require "spec.support.history"
local tally = require "spec.support.tally"

local other, only = assert(arg[1], "which other tree?"), arg[2] or ""
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local NODES, CLIENTS, COUNTERS, NEW_ID_MS, IDLE, WAIT_MS = 3, 4, 20, 200, 12, 60000

local HUB = [[{ hub_id = "h", storage = %q, partition_tolerance_strategy = %s,
  child_specs = { { id = "static", start = { "spec.support.counter", "start" }, durable = true } } }]]
local QUORUM = "phub.strategy.partition_tolerance.static_quorum { quorum_size = 2, startup_confirm = true, %s }"

local LOAD = [[
  local ledger, journals, payments, name = require "spec.support.ledger", ...
  ledger.record(journals, name)
  ledger.load(select(4, ...))
  if payments then require "spec.app.support.payments".load(payments, name) end ]]

-- Children that nobody calls during the upgrade: durable ones with timers, sleepers, plain ones that save, and stopped ones.
local PREPARE = [[
  local count, timeout = ...
  local function call(id, module, request, durable)
    local reply, err = phub.call("h", { id = id, start = { module, "start" }, durable = durable }, request, timeout)
    assert(not err, err)
    return reply
  end
  for i = 1, count do
    assert(call("alarm" .. i, "spec.support.ledger", "timer", true) == false)
    for _ = 1, i do call("keeper" .. i, "spec.support.keeper", "add") end
    call("stopped" .. i, "spec.support.counter", "add", true)
    assert(assert(phub.stop_child("h", "stopped" .. i, { awaitable = true })):await():format())
  end
  for i = 1, count do
    local sleeper = require "spec.support.purse".spec("sleeper" .. i)
    sleeper.sleep_after = 1000
    assert(phub.call("h", sleeper, i, timeout) == i)
  end
  assert(phub.call("h", "static", "add", timeout) == 1) ]]

local ASLEEP = [[ return select(4, phub.child_lookup("h", "sleeper" .. ..., { with_metadata = true })) == "asleep" ]]

-- Each check adds 1 to the children that count.
local CHECK = [[
  local count, timeout, checks = ...
  local function call(id, request)
    local reply, err = phub.call("h", id, request, timeout)
    if reply == nil then error(id .. ": " .. tostring(err)) end
    return reply
  end
  for i = 1, count do
    assert(call("alarm" .. i, "timer"), "a timer is lost")
    assert(call("keeper" .. i, "add") == i + checks, "a saved value is lost")
    assert(call("sleeper" .. i, 1) == i + checks, "the state of a sleeper is lost")
    assert(not phub.child_lookup("h", "stopped" .. i), "a stopped child is back")
  end
  assert(call("static", "add") == 1 + checks, "the state of the static child is lost") ]]

local Site = {}
Site.__index = Site

function Site:launch(i, env)
  local node = ("{ name = 'n%d@upgrade', listen = %q, join = { '%s' } }"):format(i, self.addresses[i],
    table.concat(self.addresses, "', '"))
  local quorum = self.quorum:format(self.waives_leases and env ~= OLD and "leases = false" or "")
  self[i] = self.c:launch { node = node, hub = HUB:format(self.disks .. "/" .. i, quorum), env = env }
  local name = ("n%d-%d"):format(i, self.c.count)
  self[i]:send(LOAD, self.journals, self.payments, name, CLIENTS, COUNTERS, self.began, NEW_ID_MS)
  if self.payments then self.paid[#self.paid + 1] = self.payments .. "/" .. name end
end

function Site:answered()
  return (history.count(history.read(self.journals)))
end

--- Waits until all hubs know each other, and calls are answered again.
function Site:await_work()
  tally.hubs(self.c, WAIT_MS)
  local before = self:answered()
  eventually(function() return self:answered() > before + 300, "calls are not answered" end, WAIT_MS)
end

function Site:launch_all(env)
  for i = 1, NODES do self:launch(i, env) end
  self:await_work()
end

function Site:check()
  self.checks = self.checks + 1
  self[1]:eval_within(2 * WAIT_MS, CHECK, IDLE, WAIT_MS, self.checks)
  for _, node in ipairs(self) do node:eval_within(WAIT_MS, [[ require "spec.support.ledger".stop_load() ]]) end
  for _, node in ipairs(self) do node:eval_within(WAIT_MS, [[ require "spec.app.support.payments".stop_load() ]]) end
  if self.payments then
    self[3]:eval_within(2 * WAIT_MS, [[ require "spec.app.support.payments".check(...) ]], self.paid, WAIT_MS)
  end
  local ids = history.ids(self.journals)
  self[2]:eval_within(2 * WAIT_MS, [[ require "spec.support.ledger".read_all(...) ]], ids, WAIT_MS)
  return history.check(history.read(self.journals))
end

--- A power cut: no node outlives another one.
function Site:kill_all()
  for _, node in ipairs(self) do node:pause() end
  for _, node in ipairs(self) do node:kill() end
end

local upgrades = {}

function upgrades.rolling(site)
  for i = 1, NODES do
    site[i]:stop(WAIT_MS)
    site:launch(i)
    site:await_work()
  end
end

function upgrades.stopped(site)
  for _, node in ipairs(site) do node.process:close_stdin() end
  for _, node in ipairs(site) do node:stop(WAIT_MS) end
  site:launch_all()
end

function upgrades.killed(site)
  site:kill_all()
  site:launch_all()
end

local function run(upgrade, quorum)
  local site = setmetatable({
    c = cluster.start(0), disks = folders.new(), journals = folders.new(), addresses = {}, checks = 0,
    payments = quorum and folders.new(), paid = {}, -- exactly_once needs a quorum
    waives_leases = upgrade == upgrades.rolling,
    quorum = quorum and QUORUM or "nil", began = math.tointeger(uv.hrtime() // 1000000),
  }, Site)
  for i, port in ipairs(free_ports(NODES)) do site.addresses[i] = "127.0.0.1:" .. port end
  local ok, answered, unanswered = xpcall(function()
    site:launch_all(OLD)
    site[1]:eval_within(2 * WAIT_MS, PREPARE, IDLE, WAIT_MS)
    eventually(function() return site[1]:eval(ASLEEP, IDLE), "no child sleeps" end, WAIT_MS)
    upgrade(site)
    site:check()
    upgrades.killed(site) -- what this tree has made of the storages is whole, too
    return site:check()
  end, debug.traceback)
  for _, node in ipairs(ok and {} or site.c) do io.stderr:write("--- ", node.name, "\n", node.process.errors) end
  for _, node in ipairs(site.c:live()) do node:kill() end
  site.c:stop()
  folders.remove()
  if not ok then error(answered, 0) end
  return answered, unanswered
end

for _, how in ipairs { "rolling", "stopped", "killed" } do
  for _, quorum in ipairs { false, true } do
    local name = ("upgrade, %s, %s a quorum"):format(how, quorum and "with" or "without")
    if name:find(only) then
      print("ok", ("%s: %d calls with a reply, %d without"):format(name, run(upgrades[how], quorum)))
    end
  end
end
