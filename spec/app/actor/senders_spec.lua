-- Who has sent a message, as its method's observers learn it.
local actor = require "phub.actor"
local core = require "phub.core"
local folders = require "spec.support.folders"
local gateway = require "phub.gateway"
local json = require "phub.json"
local process = require "phub.process"
local senders = require "phub.app.actor.observe.senders"
local testing = require "phub.testing"

local function sender()
  local input = core.once_instance(core.self()).run.message
  return senders.text(senders.of(input.timer and {} or core.once_unpack(input.body), input))
end

local function declare(folder)
  local Log = actor("log", { state = { lines = {} }, public = { note = "", slow_note = "" },
    allow = function() return true end })
  function Log:note() table.insert(self.lines, sender()) end
  function Log:read() return self.lines end
  function Log:slow_note()
    actor.step("wait", function() process.sleep(5000) end)
    self:note()
  end
  function Log.later() actor.after(10, "note") end

  local Boss = actor("boss", {})
  function Boss.call() return Log "l":note() end
  function Boss.cast() return Log("l", { cast = true }):note() end
  function Boss.step() actor.step("note", function(key) return Log("l", { key = key }):note() end) end
  function Boss:start() self.task = actor.task "work" end
  function Boss.tasks.work()
    Log "l":note()
    Log("l", { cast = true }):note()
  end

  gateway.route("POST /hook/{id}", function()
    Log "l":note()
    Log("l", { key = "k" }):note()
    Log("l", { cast = true }):note()
    return { status = 200 }
  end)
  actor.start { storage = folder }
end

local function start()
  local folder = folders.new()
  return testing.cluster { nodes = 1, rehearse = true, setup = function() declare(folder) end }
end

local function lines(cluster)
  cluster:sleep(10000)
  return cluster[1]:run(function() return actor "log" "l":read() end)
end

describe("the sender of a message", function()
  after_each(folders.remove)

  it("is the gateway's user, backend or route, with and without a key", function()
    local cluster <close> = start()
    for _, headers in ipairs { {}, { ["Idempotency-Key"] = "a" } } do
      cluster[1]:request { path = "/log/l/note", json = json.object(), user = "ann", headers = headers }
      cluster[1]:request { path = "/log/l/note", json = json.object(), backend = true, headers = headers }
    end
    cluster[1]:request { path = "/hook/1", body = "" }
    local route = "route POST /hook/{id}"
    assert.same({ "user ann", "backend", "user ann", "backend", route, route, route }, lines(cluster))
  end)

  it("is the program, the command, an actor, a task or a timer", function()
    local cluster <close> = start()
    cluster[1]:run(function()
      actor "log" "l":note()
      require "phub.app.actor.command".call { id = "log:l", method = "note", values = {}, options = {} }
      actor "log" "l":note()
      local boss = actor "boss" "b"
      for _, method in ipairs { "call", "cast", "step", "start" } do
        boss[method](boss)
        process.sleep(1000)
      end
      actor "log" "l":later()
    end)
    local boss, task = "actor boss:b", "task work of boss:b"
    assert.same({ "program", "command", "program", boss, boss, boss, task, task, "timer" }, lines(cluster))
  end)

  it("survives a crash with the message", function()
    local cluster <close> = start()
    cluster[1]:run(function()
      local options = { key = "k", timeout = 1000 }
      require "phub.app.actor.command".call { id = "log:l", method = "slow_note", values = {}, options = options }
    end)
    cluster[1]:kill()
    cluster[1]:start()
    assert.same({ "command" }, lines(cluster))
  end)

  it("is no part of what a key stands for", function()
    local cluster <close> = start()
    assert.is_true(cluster[1]:run(function()
      require "phub.app.actor.command".call { id = "log:l", method = "note", values = {}, options = { key = "k" } }
      return actor "log"("l", { key = "k" }):note()
    end))
    assert.same({ "command" }, lines(cluster))
  end)
end)
