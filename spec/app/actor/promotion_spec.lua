-- extra: needs a backlog of 60 MB
-- Requests for sleepers whose copies are being made in the background, on a slow network.
local actor = require "phub.actor"
local phub = require "phub"
local testing = require "phub.testing"
local folders = require "spec.support.folders"

local SEED = require "spec.support.seed"
local DOCUMENTS, EACH, MS, ROUND_TRIP_MS = 240, 4, 120000, 200

local APP = [[
  local actor = require "phub.actor"
  local Doc = actor("doc", { state = { likes = 0 }, sleep_after = 1000, reads = { "read" },
    view = function(self) return self.likes end })
  function Doc:fill() self.text = { ("x"):rep(1000):rep(250) } end
  function Doc:like() self.likes = self.likes + 1 end
  function Doc:read() return self.late or math.huge end
  function Doc:remind(time) actor.at(time, "ring", time) end
  function Doc:ring(time) self.late = actor.now() - time end
]]

local function doc(i) return actor "doc"(i, { timeout = MS }) end

local REQUESTS = {
  write = function(i) return doc(i):like() end,
  reader = function(i) return doc(i):read() end,
  export = function(i) return require "phub.hub.states".read_whole("actors", "doc:" .. i, MS, function() end) end,
  restart = function(i) return phub.restart_child("actors", "doc:" .. i, { timeout = MS }) end,
  stop = function(i) return phub.stop_child("actors", "doc:" .. i, { awaitable = true, timeout = MS }):await(MS) end,
  move = function(i) return phub.migrate_child("actors", "doc:" .. i, phub.node.self(), { timeout = MS }) end,
  find = function() return actor "doc".find { where = { { "likes", "=", 0 } }, select = { "likes" }, timeout = MS } end,
}

-- Returns the numbers of the documents that the third node holds.
local function fill(cluster, count)
  local third = cluster[3].name
  return cluster[1]:run(function()
    local numbers = {}
    for i = 1, count do
      _G.assert(doc(i):fill())
      if phub.get_pid("actors", "doc:" .. i).node == third then table.insert(numbers, i) end
    end
    return numbers
  end)
end

-- The longest wait for each kind of request, when all are made at once.
local function measure(node, kinds, numbers)
  return node:run(function()
    local began, waits, open = phub.process.now(), {}, #kinds * EACH
    for i = 1, open do
      local kind = kinds[i % #kinds + 1]
      phub.process.spawn(function()
        while not REQUESTS[kind](numbers[i]) do phub.process.sleep(50) end
        waits[kind] = phub.process.now() - began
        open = open - 1
      end)
    end
    while open > 0 do phub.process.sleep(100) end
    return waits
  end)
end

local function time_watch(cluster, number)
  local began = cluster:now()
  local watch <close> = assert(cluster[1]:watch { actor = "doc/" .. number, backend = true })
  assert.equal(0, watch:next(MS).view)
  return cluster:now() - began
end

describe("the background copying of sleepers", function()
  after_each(folders.remove)

  it("delays no stop of a sleeper that has just lost its holder", function()
    local app = folders.new() .. "/app.lua"
    folders.write(app, APP)
    local cluster <close> = testing.cluster { actors = app, seed = SEED, timeout = 600000 }
    local numbers = fill(cluster, DOCUMENTS // 3)
    cluster:sleep(5000)
    cluster:slow(ROUND_TRIP_MS / 2, ROUND_TRIP_MS / 2)
    cluster[3]:kill()
    local ms = measure(cluster[1], { "stop", "stop" }, numbers).stop
    assert.is_true(ms <= 13 * ROUND_TRIP_MS, ("%.0f ms of simulated time"):format(ms))
  end)

  for event, returns in pairs { ["has crashed"] = false, ["is back with a new disk"] = true } do
    it("delays no request or timer when a node " .. event, function()
      local app = folders.new() .. "/app.lua"
      folders.write(app, APP)
      local cluster <close> = testing.cluster { actors = app, seed = SEED, timeout = 600000 }
      local numbers = fill(cluster, DOCUMENTS)
      local timed = table.move(numbers, #numbers - EACH + 1, #numbers, 1, {})
      cluster[1]:run(function()
        for _, i in ipairs(timed) do _G.assert(doc(i):remind(actor.now() + 18000)) end
      end)
      cluster:sleep(5000)
      if returns then
        cluster[3]:kill()
        cluster[3]:erase()
      end
      cluster:sleep(10000)
      cluster:slow(ROUND_TRIP_MS / 2, ROUND_TRIP_MS / 2)
      if returns then cluster[3]:start() else cluster[3]:kill() end
      cluster:sleep(3000)

      local waits = measure(cluster[1], { "write", "reader", "export", "restart", "stop", "move" }, numbers)
      waits.watch = time_watch(cluster, numbers[#numbers - EACH])
      waits.timer = cluster[1]:run(function()
        local latest = 0
        for _, i in ipairs(timed) do latest = math.max(latest, doc(i):read()) end
        return latest
      end)
      waits.find = measure(cluster[1], { "find" }, numbers).find
      for kind, ms in pairs(waits) do
        assert.is_true(ms <= 13 * ROUND_TRIP_MS, ("%s: %.0f ms of simulated time"):format(kind, ms))
      end
    end)
  end
end)
