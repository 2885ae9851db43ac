-- The tasks in stored samples continue with their due times.
local actor = require "phub.actor"
local checked = require "spec.app.support.checked"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local MINUTE = 60000
local DAY = 24 * 60 * MINUTE

local function assert_quiet(cluster)
  assert.is_nil(cluster:log():match " warn: [^\n]*" or cluster:log():match " error: [^\n]*")
end

-- Restarts the node with its clock set forward, so that a sleep which began again would be late.
local function restart_later(cluster, ms)
  local node = cluster[1]
  node:set_time(node:run(function() return actor.now() end) + ms)
  node:stop()
  node:start()
end

local function ended_after(cluster, ms)
  cluster:sleep(ms)
  local counts = cluster[1]:run(function() return actor "club" "chess":report().counts end)
  return { short = counts["short ended"], long = counts["long ended"], map = counts["1 4 9 16 25 36"] }
end

describe("the tasks that 0.4.0 has begun keep their due times", function()
  local SAMPLES = "spec/app/samples/stored-0.4.0/"
  local TAKEN_AT = 1764021320000 -- by the clock of the node, a few seconds after the sleeps began
  local PAUSE = "process%.sleep%(200%)"

  after_each(folders.remove)

  for title, edit in pairs {
    ["with the same code"] = { PAUSE, "%0" },
    ["without an earlier sleep"] = { PAUSE, "" },
    ["with another earlier sleep"] = { PAUSE, "%0 process.sleep(DAY)" },
    ["with a marked sleep"] = { "process%.sleep%(ms%)", 'if actor.changed "x" then process.sleep(DAY) end %0' },
    ["with another limit of their map"] = { "limit = 2", "limit = 3" },
  } do
    it(title, function()
      local file = folders.new() .. "/app.lua"
      local code, count = folders.read(SAMPLES .. "app.lua"):gsub(edit[1], edit[2], 1)
      assert.equal(1, count)
      folders.write(file, code)
      local cluster <close> =
        testing.cluster { nodes = 1, actors = file, from = SAMPLES .. "backup.phub", time = TAKEN_AT }
      restart_later(cluster, DAY - 3 * MINUTE)
      assert.same({}, ended_after(cluster, 2 * MINUTE))
      assert.same({ short = 1, map = 1 }, ended_after(cluster, MINUTE))
      assert_quiet(cluster)
    end)
  end
end)

describe("the tasks that 0.5.0 has begun", function()
  it("keep their markers and due times", function()
    local SAMPLES = "spec/app/samples/stored-0.5.0/"
    local cluster <close> =
      testing.cluster { nodes = 1, actors = SAMPLES .. "app.lua", from = SAMPLES .. "backup.phub" }
    restart_later(cluster, DAY - 3 * MINUTE)
    assert.same({}, ended_after(cluster, 2 * MINUTE))
    assert.same({ short = 1, map = 1 }, ended_after(cluster, MINUTE))
    assert_quiet(cluster)
  end)
end)

describe("the maps and calls that 0.5.0 has begun", function()
  local SAMPLES = "spec/app/samples/stored-maps-0.5.0/"
  local PRESENT = folders.read(SAMPLES .. "app.lua")
  local MOVED = PRESENT:gsub("if true then", 'if not actor.changed "late" then')
    :gsub("if false then", 'if actor.changed "late" then')
  local file, sent

  after_each(folders.remove)

  local function open(code)
    file = folders.new() .. "/app.lua"
    sent = {}
    folders.write(file, code)
    local function count(request)
      sent[request.body] = (sent[request.body] or 0) + 1
      return { body = "" }
    end
    return testing.cluster { nodes = 3, actors = file, from = SAMPLES .. "backup.phub", http = count }
  end

  local function deploy(cluster, code, pause)
    folders.write(file, code)
    for _, node in ipairs(cluster) do
      node:stop()
      node:start()
      cluster:sleep(pause)
    end
  end

  local function assert_shipped_without_charge(cluster)
    cluster:sleep(10 * MINUTE)
    assert.same({ call = 1, items = 2, nested = 4, casts = 2 }, sent)
  end

  for title, code in pairs {
    ["finish with the same code"] = PRESENT,
    ["get their task's answers"] = MOVED,
    ["get them in a coroutine"] = MOVED:gsub("if actor.changed", "if coroutine.wrap(actor.changed)"),
  } do
    it(title, function()
      local cluster <close> = open(code)
      assert_shipped_without_charge(cluster)
      assert_quiet(cluster)
    end)
  end

  it("get them during a later rolling deploy", function()
    local cluster <close> = open(PRESENT)
    deploy(cluster, MOVED, MINUTE)
    assert_shipped_without_charge(cluster)
  end)

  it("wait for a task that is suspended", function()
    local cluster <close> = open((MOVED:gsub("assert%(actor.changed", 'error "bug" %0')))
    cluster:sleep(3 * MINUTE)
    assert.same({}, sent)
    assert.matches("order:call waits for the markers of _task.order:", cluster:log(), 1, true)
    deploy(cluster, MOVED, 0)
    assert_shipped_without_charge(cluster)
  end)

  it("pass phub check", function()
    assert.equal(0, checked.report(checked.program(MOVED), SAMPLES .. "backup.phub").code)
  end)
end)

describe("a stored journal of version 4", function()
  it("keeps its sleeps, times, markers, failures and interruptions", function()
    local SAMPLES = "spec/app/samples/stored-journal-4/"
    local cluster <close> =
      testing.cluster { nodes = 1, actors = SAMPLES .. "app.lua", from = SAMPLES .. "backup.phub" }
    local function read(name) return cluster[1]:run(function() return actor "diary"(name):read() end) end
    cluster:sleep(10 * MINUTE - 1000) -- the sleep has begun before the backup
    assert.same({ is_changed = true, minutes = 10 }, read "d".trial)
    assert.same({ code = "cancelled", minutes = 5 }, read "other".booking)
    assert_quiet(cluster)
  end)
end)
