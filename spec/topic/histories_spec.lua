-- Under random faults, a durable subscriber gets each message, or a `topic_missed` in its place.
-- Nodes 1 to 4 run the hub. Nodes 5 and 6 only publish.
local phub = require "phub"
local testing = require "phub.testing"

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or 12
local FIRST_SEED = tonumber(os.getenv "PHUB_SPEC_SEED") or 1
local MEMBERS, STEPS = 4, 5

-- A message is the time of its publication. `app.log` has all that this node has published and received.
local function setup()
  local app = { log = {} }
  package.loaded.app = app
  function app.start() return phub.gen_server.start_link(app) end
  function app.init()
    phub.topic.subscribe "news"
    return {}
  end
  function app.handle_call() return true end
  function app.handle_info(_, message)
    table.insert(app.log, { at = phub.process.now(), kind = message[1], key = message[3] })
  end
  function app.publish()
    local key = ("%s at %.3f"):format(phub.node.self(), phub.process.now())
    table.insert(app.log, { at = phub.process.now(), kind = "published", key = key })
    assert(phub.topic.publish("news", key))
  end
  if tonumber(phub.node.self():match "^n(%d+)") <= MEMBERS then
    assert(phub.start_link { hub_id = "h" })
  elseif phub.process.now() > 0 then
    app.publish()
  end
end

local function publish(delay)
  phub.process.spawn(function()
    phub.process.sleep(delay)
    package.loaded.app.publish()
  end)
end

local function take_log()
  local app = package.loaded.app
  local log = app.log
  app.log = {}
  return log
end

local function move_here() phub.migrate_child("h", "reader", phub.node.self()) end

local function move_here_soon(delay)
  phub.process.spawn(function()
    phub.process.sleep(delay)
    phub.migrate_child("h", "reader", phub.node.self())
  end)
end

local function host_name() return phub.call("h", "reader", "ping", 60000) and phub.get_pid("h", "reader").node end
local function pick(...) return (select(math.random(select("#", ...)), ...)) end

local History = {}
History.__index = History

function History:collect(node)
  for _, entry in ipairs(node:run(take_log)) do table.insert(self.log, entry) end
end

function History:host()
  local name = self.cluster[self.members[1]]:run(host_name)
  return tonumber(name:match "^n(%d+)")
end

--- The member stops or is killed, and is the next one to start.
function History:end_member(number, how)
  self:collect(self.cluster[number])
  self.cluster[number][how](self.cluster[number])
  for i, member in ipairs(self.members) do
    if member == number then table.remove(self.members, i) break end
  end
  table.insert(self.spares, number)
end

function History:start_spare()
  local number = table.remove(self.spares, 1)
  self.cluster[number]:start()
  table.insert(self.members, number)
  self.cluster:sleep(15000)
  return self.cluster[number]
end

function History:repair()
  if not self.crashed then return end
  self.cluster:heal()
  self.crashed:start()
  self.cluster:sleep(15000)
  self.crashed = nil
  for _, number in ipairs { 5, 6, table.unpack(self.members) } do self:collect(self.cluster[number]) end
end

local steps = {}

function steps.restart_publisher(history, publisher)
  local cluster = history.cluster
  local is_cut_off = math.random(2) == 1
  history:collect(publisher)
  publisher:stop()
  if is_cut_off then cluster:cut({ publisher.number }, { 1, 2, 3, 4, 11 - publisher.number }) end
  publisher:start()
  if not is_cut_off then return end
  cluster:sleep(pick(500, 5000))
  publisher:run(publish, 0)
  cluster:sleep(10)
  cluster:heal()
end

function steps.fail_over_during_pause(history, publisher)
  local host = history:host()
  publisher:run(publish, pick(100, 400))
  publisher:pause()
  history:end_member(host, "kill")
  history.cluster:sleep(pick(500, 1500, 4000))
  publisher:resume()
  history.cluster:sleep(5000)
  history:start_spare()
end

function steps.fail_over_slowly(history, publisher)
  local host = history:host()
  history.cluster:slow(1, 100)
  publisher:run(publish, math.random(1500))
  history:end_member(host, "kill")
  history.cluster:sleep(10000)
  history.cluster:slow(0, 0)
  history:start_spare()
end

function steps.move_in_partition(history, publisher)
  local cluster, host = history.cluster, history:host()
  cluster:cut({ publisher.number }, { 1, 2, 3, 4, 11 - publisher.number })
  publisher:run(publish, pick(0, 20000, 40000))
  cluster:sleep(15000)
  history:start_spare():run(move_here)
  cluster:sleep(15000)
  cluster:heal()
  cluster:sleep(pick(0, 1000, 30000))
  history:end_member(host, "stop")
end

--- The publisher stays down until the step is checked, because its return could cause a notice too.
function steps.crash_publisher(history, publisher)
  local cluster = history.cluster
  local is_silent = math.random(2) == 1 -- as when its machine fails
  cluster:slow(1, 100)
  if math.random(2) == 1 then cluster[pick(table.unpack(history.members))]:run(move_here_soon, math.random(300)) end
  if is_silent then cluster:cut({ publisher.number }, { 1, 2, 3, 4, 11 - publisher.number }) end
  for _ = 1, pick(1, 5) do publisher:run(publish, math.random(0, 100)) end
  cluster:sleep(pick(100, 200))
  history:collect(publisher)
  publisher:kill()
  history.crashed = publisher
end

local STEP_NAMES = {
  "restart_publisher", "crash_publisher", "fail_over_during_pause", "fail_over_slowly", "move_in_partition",
}

--- Each step has ended before the next one begins, so a notice cannot stand for the message of a later step.
local function check(log, step)
  local received, last_notice = {}, -math.huge
  for _, entry in ipairs(log) do
    if entry.kind == "topic" then received[entry.key] = true end
    if entry.kind == "topic_missed" then last_notice = math.max(last_notice, entry.at) end
  end
  for _, entry in ipairs(log) do
    local is_lost = entry.kind == "published" and not received[entry.key]
    assert(not is_lost or last_notice >= entry.at, ("%s: %s is lost without a notice"):format(step, entry.key))
  end
end

local function play(seed)
  math.randomseed(seed)
  local cluster <close> = testing.cluster { nodes = 6, seed = seed, timeout = 600000, setup = setup }
  local history = setmetatable({ cluster = cluster, members = { 1, 2, 3, 4 }, spares = {}, log = {} }, History)
  history:end_member(4, "stop")
  cluster[1]:run(function()
    assert(phub.call("h", { id = "reader", start = { "app", "start" }, durable = true }, "ping", 60000))
  end)
  for i = 5, 6 do cluster[i]:run(take_log) end
  for _ = 1, STEPS do
    local step = STEP_NAMES[math.random(#STEP_NAMES)]
    history.log = {}
    steps[step](history, cluster[math.random(5, 6)])
    cluster:sleep(40000)
    for _, number in ipairs { 5, 6, table.unpack(history.members) } do
      if cluster[number] ~= history.crashed then history:collect(cluster[number]) end
    end
    check(history.log, step)
    history:repair()
  end
end

describe("a subscriber under faults", function()
  for seed = FIRST_SEED, FIRST_SEED + SEEDS - 1 do
    it("gets each message or a notice, with seed " .. seed, function() play(seed) end)
  end
end)
