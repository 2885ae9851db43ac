-- A link ends a child that saves, or its callback, only if the linked process has ended for good or has crashed.
local phub = require "phub"
local testing = require "phub.testing"

local fixture = assert(loadfile("spec/handover/links_fixture.lua", "t", _ENV))()
local setup = fixture.setup
local start = fixture.start
local migrate = fixture.migrate
local stop = fixture.stop
local EVENTS = fixture.EVENTS
local play_busy = fixture.play_busy
local describe_saver = fixture.describe_saver

local function child_of(tree, id)
  for _, child in ipairs(assert(phub.supervisor.which_children(tree))) do
    if child.id == id then return child.pid end
  end
end

-- What the order is linked to. Each runs on the feed's node, and returns a pid.
local PATHS = {
  ["directly"] = function(feed) return feed end,
  ["through two processes"] = function(feed)
    for _ = 1, 2 do
      local previous = feed
      feed = phub.process.spawn(function()
        phub.process.link(previous)
        phub.process.sleep(math.huge)
      end)
    end
    return feed
  end,
  ["through a process that traps the signal and exits"] = function(feed)
    return phub.process.spawn(function()
      phub.process.trap_exit(true)
      phub.process.link(feed)
      phub.process.exit(phub.process.receive()[3])
    end)
  end,
  ["through a plain transient child"] = function(feed)
    local middle = start("middle", phub.node.self(), { restart = "transient" })
    assert(phub.gen_server.call(middle, { link = feed }))
    return middle
  end,
}

--- The order's total after the event, or the code of the error.
local function play(event, path, options)
  local cluster <close> = testing.cluster { nodes = 3, delays = { network = 1 }, setup = setup }
  local home = cluster[options.is_remote and 2 or 1].name
  local names = { spare = cluster[3].name }
  local instance = cluster[1]:run(function()
    local target = path(start("feed", phub.node.self(), event.feed or {}))
    start("order", home, options.order or { durable = true, restart = "transient" }, { saves = options.saves })
    assert(phub.call("h", "order", 100))
    assert(phub.call("h", "order", { link = target }))
    local order = phub.get_pid("h", "order")
    phub.process.sleep(100)
    event.act(names, target)
    return order
  end)
  cluster:sleep(10000)
  return cluster[3]:run(function()
    local total, err = phub.call("h", "order", 0)
    assert(phub.get_pid("h", "order") ~= instance, "the signal has not arrived")
    return total or err.code
  end)
end

describe("a durable transient child", function()
  for event_name, event in pairs(EVENTS) do
    for path_name, path in pairs(PATHS) do
      local verb = event.ends and "ends" or "keeps its state"
      it(("%s if it is linked %s to a child that %s"):format(verb, path_name, event_name), function()
        local expected = event.ends and "no_child" or 100
        assert.equal(expected, play(event, path, { is_remote = false }))
        assert.equal(expected, play(event, path, { is_remote = true }))
      end)
    end
  end

  local TREE = { start = { "server", "start_tree" }, type = "supervisor" }
  local function to_worker(tree) return child_of(tree, "worker") end

  it("keeps its state if it is linked to a worker whose supervisor moves", function()
    assert.equal(100, play({ feed = TREE, act = migrate }, to_worker, { is_remote = true }))
  end)

  it("keeps its state if it is linked to a worker that its supervisor restarts", function()
    local function crash_sibling() phub.process.kill(child_of(phub.get_pid("h", "feed"), "sibling"), "kill") end
    local function exit(_, worker) phub.gen_server.cast(worker, "shutdown") end
    assert.equal(100, play({ feed = TREE, act = crash_sibling }, to_worker, {}))
    assert.equal(100, play({ feed = TREE, act = exit }, to_worker, {}))
  end)

  it("ends with a worker whose supervisor is stopped", function()
    assert.equal("no_child", play({ feed = TREE, act = stop }, to_worker, {}))
  end)

  it("ends with a process that has outlived a move, and then finishes", function()
    local function to_survivor(feed)
      return phub.process.spawn(function()
        phub.process.trap_exit(true)
        phub.process.link(feed)
        repeat until phub.process.receive() == "finish"
        phub.process.exit "shutdown"
      end)
    end
    local function act(names, survivor)
      migrate(names)
      phub.process.send(survivor, "finish")
    end
    assert.equal("no_child", play({ act = act }, to_survivor, {}))
  end)
end)

describe("the move of a linked child", function()
  it("does not end a temporary child that is durable, also with a brutal kill", function()
    local event = { feed = { shutdown = "brutal_kill" }, act = migrate }
    assert.equal(100, play(event, PATHS.directly, { order = { durable = true, restart = "temporary" } }))
  end)

  it("does not end a transient child that uses process.save", function()
    assert.equal(100, play(EVENTS.moves, PATHS.directly, { order = { restart = "transient" }, saves = true }))
  end)

  it("ends a plain transient child, as in OTP", function()
    assert.equal("no_child", play(EVENTS.moves, PATHS.directly, { order = { restart = "transient" } }))
  end)
end)

local SAVERS = {
  ["a durable child"] = { durable = true },
  ["a child that uses process.save"] = { saves = true },
}

for name, kind in pairs(SAVERS) do
  describe_saver(name, kind)
end

describe("the running callback of a plain child", function()
  it("is cut off by the move of a linked child, as in OTP", function()
    assert.equal("exit", play_busy({ kind = {}, event = EVENTS.moves }).slow)
  end)
end)
