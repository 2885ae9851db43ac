-- skip: valgrind (simulated clusters take too long)
-- What a watcher on another node sees of quick changes.
local testing = require "phub.testing"
local phub = require "phub"

local function watch(presence)
  local seen = {}
  package.loaded[presence and "watcher" or "listener"] = { seen = seen }
  phub.process.spawn(function()
    phub.topic.subscribe("calls", { presence = presence, info = false, limit = 100000 })
    while true do
      local message = phub.process.receive()
      local kind = message[1]:sub(7)
      if kind == "missed" then table.insert(seen, { kind, message[3] }) end
      if message[4] then table.insert(seen, { kind, message[4][1] }) end
    end
  end)
end

-- Changes its info so often without a pause, and exits.
local function call(changes, padding)
  for i = 1, changes do phub.topic.subscribe("calls", { info = { i, ("x"):rep(padding) } }) end
end

local function play(changes, padding)
  local cluster <close> = testing.cluster { nodes = 2, delays = { network = 5 } }
  for _, node in ipairs(cluster) do node:run(watch, true) end
  cluster[2]:run(watch, false)
  cluster:sleep(1000)
  cluster[1]:run(call, changes, padding)
  cluster:sleep(5000)
  local function seen(name) return package.loaded[name].seen end
  assert.same({}, cluster[2]:run(seen, "listener"))
  return cluster[1]:run(seen, "watcher"), cluster[2]:run(seen, "watcher")
end

describe("a watcher on another node", function()
  it("gets the same changes as a local one", function()
    local near, far = play(50, 0)
    assert.equal(100, #near)
    assert.same(near, far)
  end)

  it("is told how many changes it has missed, if they are too many to keep", function()
    local _, far = play(100, 60000)
    local changes, missed = 0, 0
    for _, event in ipairs(far) do
      if event[1] == "missed" then missed = missed + event[2] else changes = changes + 1 end
    end
    assert.is_true(missed > 0)
    assert.equal(200, changes + missed)
  end)
end)

it("an info of true is no change from the default", function()
  local cluster <close> = testing.cluster { nodes = 1 }
  assert.same({ "topic_joined" }, cluster[1]:run(function()
    phub.topic.subscribe("room", { presence = true })
    phub.process.spawn(function()
      phub.topic.subscribe "room"
      phub.topic.subscribe("room", { info = true })
      phub.process.receive()
    end)
    return { phub.process.receive()[1], (phub.process.receive(100)) }
  end))
end)
