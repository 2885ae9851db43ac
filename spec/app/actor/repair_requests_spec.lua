-- The requests behind `phub restore --only`, `phub each` and `phub status`, in simulated time.
local testing = require "phub.testing"

local function program()
  local actor = require "phub.actor"
  local Box = actor("box", { state = { n = 0 }, presence = {}, view = function(self) return self end })
  function Box:add()
    assert(not self.is_broken, "broken")
    self.n = self.n + 1
  end
  function Box:set(field, value) self[field] = value end
  function Box:get(field) return self[field] end
  function Box:joined(user) self.guest = user end
  function Box:left(user) self.has_left = user end
  function Box.tell(_, name) Box(name, { cast = true }):add() end
  function Box.add_later() actor.after(0, "add") end
  function Box.plan(_, how, ...) actor[how](...) end
  function Box.linger() require "phub.process".sleep(60000) end
  local Crate = actor("crate", { state_version = 2, migrate_state = function() actor.cancel "retired" end })
  function Crate:get() return self.n end
end

-- The next functions run on a node.

local function call(name, method, ...)
  local box = require "phub.actor" "box"(name)
  return box[method](box, ...)
end

local function ask(...) return require "phub.peer.ask".answer { ... } end

local function image_of(state, user)
  local core, image = require "phub.core", require "phub.app.actor.image"
  local bytes = image.part(image.STATE, "", core.state_pack(state))
  if not user then return bytes end
  return bytes .. image.part(image.RECORD, "w\0\5userss" .. user, core.state_pack { gateways = 1, has_joined = true })
end

describe("a repair", function()
  local cluster, node

  before_each(function()
    cluster = testing.cluster { nodes = 1, timeout = 4000000, setup = program }
    node = cluster[1]
    node:run(function() require "phub.actor".start() end)
    cluster:settle()
    assert(node:run(call, "a", "add"))
  end)
  after_each(function() local _ <close> = cluster end)

  local function send(fields) return node:run(ask, "repair_actor", "restore", "box:a", fields, 5000) end

  local function stage(...) assert(send { op = "stage", upload = 1, piece = node:run(image_of, ...) }) end

  local function commit() return send { op = "restore", upload = 1, pieces = 1, mark = 7, replaces = true } end

  local function status() return node:run(ask, "status", 1000) end

  it("is not applied again when its request is repeated", function()
    for _ = 1, 2 do
      stage { n = 10 }
      assert.equal("done", commit())
      assert(node:run(call, "a", "add"))
    end
    assert.equal(12, node:run(call, "a", "get", "n"))
  end)

  it("changes nothing if the state is unusable, or after it has waited behind a long method", function()
    stage "no table"
    assert.equal("bad_state", select(2, commit()).code)
    stage { n = 10 }
    node:run(call, "a", "linger")
    assert.equal("timeout", select(2, commit()).code)
    cluster:sleep(60000)
    assert.equal(1, node:run(call, "a", "get", "n"))
  end)

  it("keeps the outbox, whose failing casts are grouped", function()
    node:run(call, "sink", "set", "is_broken", true)
    for _, name in ipairs { "a", "b" } do node:run(call, name, "tell", "sink") end
    stage { n = 10 }
    assert.equal("done", commit())
    cluster:sleep(5000)
    assert.matches("^2 casts `box.add` keep failing.*broken %(for example from box:a%)", status().problems[1].text)
    node:run(call, "sink", "set", "is_broken", false)
    cluster:sleep(60000)
    assert.equal(2, node:run(call, "sink", "get", "n"))
  end)

  it("is not undone by a stop that has been waiting for the outbox", function()
    node:run(call, "sink", "set", "is_broken", true)
    node:run(call, "a", "tell", "sink")
    stage { n = 10 }
    node:run(function() require "phub".stop_child("actors", "box:a") end)
    cluster:sleep(100)
    assert.equal("done", commit())
    node:run(call, "sink", "set", "is_broken", false)
    cluster:sleep(60000)
    assert.equal(10, node:run(call, "a", "get", "n"))
    assert.equal(1, node:run(call, "sink", "get", "n"))
  end)

  it("does not fire a timer that has become overdue since the command has listed it", function()
    local piece = node:run(image_of, { n = 10 }) .. node:run(function()
      local core, image = require "phub.core", require "phub.app.actor.image"
      return image.part(image.TIMER, "add()", core.state_pack { 1000, 0, core.wall() + 1000 })
    end)
    cluster:sleep(2000)
    assert(send { op = "stage", upload = 1, piece = piece })
    local result, err = commit()
    assert.is_nil(result)
    assert.matches("the timer add() has become overdue", err.message, 1, true)
    assert.equal(1, node:run(call, "a", "get", "n"))
  end)

  describe("with a timer", function()
    local HOUR = 3600000

    local function restore(id, name, record, request)
      local timer = node:run(function(...)
        local image = require "phub.app.actor.image"
        return image.part(image.TIMER, ..., require "phub.core".state_pack((select(2, ...))))
      end, name, record)
      local piece = node:run(image_of, { n = 10 }) .. timer
      assert(node:run(ask, "repair_actor", "restore", id, { op = "stage", upload = 1, piece = piece }, 5000))
      local fields = { op = "restore", upload = 1, pieces = 1, mark = 7, replaces = id == "box:a", timers = request }
      local result, err = node:run(ask, "repair_actor", "restore", id, fields, 5000)
      return result or err.message
    end

    local function now() return node:run(function() return require "phub.actor".now() end) end

    for _, case in ipairs {
      { "that the actor still has", { "after", HOUR }, 0, nil, "done" },
      { "that has fired early", { "after", 0 }, 0, nil, "has fired" },
      { "that was postponed", { "after", 2 * HOUR }, 0, nil, "has changed" },
      { "that has become a schedule", { "every", HOUR }, 0, nil, "has changed" },
      { "whose interval has moved on", { "every", 1000 }, 1000, nil, "done" },
      { "whose cron schedule has moved on", { "every", { cron = "* * * * *" } }, 0, "@1 UTC * * * * *", "done" },
      { "whose cron schedule differs", { "every", { cron = "0 * * * *" } }, 0, "@1 UTC * * * * *", "has changed" },
    } do
      local title, present, interval, note, expected = table.unpack(case, 1, 5)
      it(title, function()
        local record = { 0, interval, now() + HOUR, HOUR, note }
        assert(node:run(call, "a", "plan", present[1], present[2], "add"))
        cluster:sleep(5000)
        assert.matches(expected, restore("box:a", "add()", record))
        assert.equal(expected == "done", node:run(call, "a", "get", "n") >= 10)
      end)
    end

    it("of an actor that was deleted during the confirmation", function()
      assert(node:run(call, "a", "plan", "delete"))
      assert.matches("has fired", restore("box:a", "add()", { 0, 0, now() + HOUR }))
    end)

    it("whose method is gone needs a skip, or a migration that cancels the timer", function()
      local record, REFUSAL = { 0, 1000, now() }, "retired%(%) calls a method that does not exist"
      assert.matches(REFUSAL, restore("box:new", "retired()", record))
      assert.matches(REFUSAL, restore("box:a", "retired()", record, "restore"))
      assert.equal("done", restore("box:a", "retired()", record, "skip"))
      assert.equal("done", restore("crate:new", "retired()", record))
      cluster:sleep(5000)
      assert.equal(10, node:run(call, "a", "get", "n"))
      assert.equal(10, node:run(function() return require "phub.actor" "crate" "new":get() end))
    end)
  end)

  it("lets the users of the backup leave", function()
    stage({ guest = "ann" }, "ann")
    assert.equal("done", commit())
    cluster:sleep(10000)
    assert.equal("ann", node:run(call, "a", "get", "has_left"))
  end)

  it("does not create an actor whose process runs without a state", function()
    assert(node:run(ask, "repair_actor", "restore", "box:new", { op = "stage", upload = 2, piece = "" }, 5000))
    local request = { id = "box:new", method = "add", values = {}, options = { key = "k" } }
    assert.equal("gone", node:run(ask, "repair_actor", "call", request))
    assert.is_falsy(node:run(ask, "repair_actor", "inspect", "box:new", 5000).exists)
  end)

  it("lists a suspended actor also between two attempts", function()
    node:run(call, "a", "set", "is_broken", true)
    node:run(call, "a", "add_later")
    cluster:sleep(100)
    local counts = node:run(function()
      local phub, seen = require "phub", {}
      phub.process.monitor(phub.get_pid("actors", "box:a"))
      assert(phub.process.receive(5000))
      for _ = 1, 20 do
        seen[#require "phub.app.operator.stuck".children()] = true
        phub.process.sleep(0)
      end
      return seen
    end)
    assert.same({ [1] = true }, counts)
    assert(node:run(ask, "abandon", "box:a"))
    assert.same({}, status().problems)
  end)

  it("sees the errors of the last 15 minutes, which are no problem", function()
    node:run(call, "a", "set", "is_broken", true)
    for _, expected in ipairs { 1, 2, 2 } do
      node:run(call, "a", "add")
      assert.same({ expected, {} }, { status().errors[1].count, status().problems })
      cluster:sleep(600000)
    end
    cluster:sleep(600000)
    assert.is_nil(status().errors)
  end)
end)
