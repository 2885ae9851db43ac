-- A method with very many casts or tasks.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

local function setup(folder)
  local Box = actor("box", { state = { last = 0 }, reads = { "get" } })
  function Box:add(number)
    if number ~= self.last + 1 then self.mistake = self.mistake or number end
    self.last = number
  end
  function Box:get() return self end
  local Sender = actor("sender", {})
  function Sender:send(first, last, deletes)
    for number = first, last do Box(number % 2, { cast = true }):add((number + 1) // 2) end
    self.last = last
    if deletes then actor.delete() end
  end
  function Sender:send_and_tell(last, pid)
    self:send(1, last)
    phub.process.send(pid, "sent")
  end
  function Sender.start(_, count)
    for _ = 1, count do actor.task "work" end
  end
  function Sender.tasks.work() _G.ended = _G.ended + 1 end
  _G.ended = 0
  actor.start { storage = folder .. "/" .. phub.node.self() }
end

local function start()
  local folder = folders.new()
  return testing.cluster { nodes = 1, setup = function() setup(folder) end }
end

local function send(...) assert(actor "sender"("s", { timeout = 60000 }):send(...)) end

local function check_boxes(cluster, count)
  cluster:sleep(120000)
  for name = 0, 1 do
    assert.same({ last = count // 2 }, cluster[1]:run(function() return actor "box"(name):get() end))
  end
end

-- Runs on a node. Returns the most calls of owner[name] between two turns of another process, while fn runs.
local function most_at_once(module, name, fn)
  local owner, core, count, most = require(module), require "phub.core", 0, 0
  local plain = owner[name]
  owner[name] = function(...)
    if count == 0 then core.spawn_unheld(function() count = 0 end) end
    count = count + 1
    most = math.max(most, count)
    return plain(...)
  end
  fn()
  core.sleep(20000)
  return most
end

describe("the casts of a method with very many", function()
  after_each(folders.remove)

  it("arrive once and in order, between those of other methods, also if it deletes its actor", function()
    local cluster <close> = start()
    cluster[1]:run(function()
      send(1, 10)
      send(11, 1200)
      send(1201, 1210)
      send(1211, 2000, true)
    end)
    check_boxes(cluster, 2000)
  end)

  it("arrive once and in order if their sender is killed while it queues them", function()
    local cluster <close> = start()
    cluster[1]:run(function()
      local core, outbox = require "phub.core", require "phub.app.once.delivery.outbox"
      local add = outbox.add_recorded_cast
      function outbox.add_recorded_cast(self, message, number)
        if number == 700 then core.sleep(1000) end -- the first ones are delivered meanwhile
        if number == 701 then core.spawn_unheld(function() core.kill(self.pid, "kill") end) end
        _G.queued = number
        return add(self, message, number)
      end
      actor "sender"("s", { timeout = 5000, key = "k" }):send(1, 1600)
    end)
    check_boxes(cluster, 1600)
    assert.equal(1000, cluster[1]:run(function() return _G.queued end))
  end)

  it("do not keep the method's other sends behind its reply", function()
    local cluster <close> = start()
    assert.equal("sent", cluster[1]:run(function()
      local outbox = require "phub.app.once.delivery.outbox"
      local add = outbox.add_recorded_cast
      function outbox.add_recorded_cast(self, message, number)
        if number == 501 then require "phub.core".sleep(1000) end -- the commit ends meanwhile
        return add(self, message, number)
      end
      assert(actor "sender"("s"):send_and_tell(600, phub.process.self()))
      return phub.process.receive(1)
    end))
    check_boxes(cluster, 600)
  end)
end)

describe("the tasks of a method with very many", function()
  after_each(folders.remove)

  for what, step in pairs { ["become casts"] = { "phub.app.actor.tasks.jobs", "start", 256 },
    ["are sent"] = { "phub.app.once.base.shutdown", "unless_ended", 200 } } do
    it(what .. " in portions, and each runs once", function()
      local cluster <close> = start()
      local most = cluster[1]:run(function()
        return most_at_once(step[1], step[2], function() assert(actor "sender"("s"):start(600)) end)
      end)
      assert(most <= step[3], most)
      assert.equal(600, cluster[1]:run(function() return _G.ended end))
    end)
  end
end)
