-- The checks of `make moves` find the faults that they are meant for, in journals that are written by hand.
local checks = require "spec.moves.checks"
local plans = require "spec.moves.plan"
local seed = require "spec.support.seed"

local function message(number) return { sender = "s", number = number, key = "s #" .. number } end

--- A child handles a cast, moves, and handles a timer, a publication and a call. The entries have names.
local function new_history()
  local function callback(at, instance, version, writer, handled)
    return { kind = "callback", at = at, ended = at, instance = instance, version = version, writer = writer,
      message = handled }
  end
  return {
    plan = { latency = 0, version = 1, ids = { "c" }, children = { c = { traps = true, first_ms = 1000 } } },
    old_init = { kind = "init", at = 0, instance = "old" },
    sent_cast = { kind = "sent", at = 10, ended = 10, how = "cast", message = message(1), result = true },
    cast = callback(11, "old", 0, nil, message(1)),
    terminate = { kind = "terminate", at = 20, ended = 30, exited = 30, instance = "old", version = 1 },
    new_init = { kind = "init", at = 40, instance = "new" },
    topic = callback(50, "new", 1, "old", { op = "topic", topic = "room", publisher = "n1", serial = 1 }),
    timer = callback(1000, "new", 2, "new", { op = "timer", name = "first" }),
    sent_call = { kind = "sent", at = 2000, ended = 2002, how = "call", message = message(2), result = message(2) },
    call = callback(2001, "new", 3, "new", message(2)),
    final = { kind = "final", at = 3000, infos = {}, result = { born = 0, infos = {} } },
  }
end

local IS_OF_NODE = { drain = true, leave = true, probe = true, finished = true, final_job = true, select = true }

local function broken_rules(change)
  local history, journal, rules = new_history(), {}, {}
  change(history)
  for _, entry in pairs(history) do
    entry.child = entry.kind and not IS_OF_NODE[entry.kind] and "c" or nil
    if entry.kind then table.insert(journal, entry) end
  end
  table.sort(journal, function(a, b) return a.at < b.at end)
  for i, failure in ipairs(checks.judge(history.plan, journal)) do rules[i] = failure:match "^[^:]+" end
  return table.concat(rules, " ")
end

local function add_update(history, update)
  update.kind = "update"
  update.at = 15
  update.ended = 45
  history.update = update
  history.final.spec = { start = { "module", "start", { "c" } } }
  history.final.metadata = {}
end

local CHANGED = { changed = 1, unchanged = 0 }

local FAULTS = {
  ["blank-state"] = function(h) h.topic.version = 0 end,
  ["lineage"] = function(h) h.timer.writer = "old" end,
  ["interrupted"] = function(h)
    h.cut = { kind = "callback", at = 12, instance = "old", version = 1, writer = "old", message = {} }
  end,
  ["start-hangs"] = function(h) h.hang = { kind = "hang", at = 35, ended = 130035 } end,
  ["message-twice"] = function(h) h.topic.message = message(1) end,
  ["message-order"] = function(h) h.cast.message.number = 3 end,
  ["message-lost"] = function(h) h.cast.message = {} end,
  ["message-fails"] = function(h) h.sent_call.code = "exit" end,
  ["false-reply"] = function(h) h.call.message = {} end,
  ["timer-twice"] = function(h) h.plan.children.c.first_ms = nil end,
  ["timer-early"] = function(h) h.plan.children.c.first_ms = 1100 end,
  ["timer-late"] = function(h) h.timer.message = {} end,
  ["timer-cancel"] = function(h)
    h.topic.message = { op = "cancel_timer", name = "a" }
    h.topic.was_running = true
  end,
  ["topic-lost"] = function(h) h.topic.message.serial = 2 end,
  ["topic-order"] = function(h) h.topic.message.serial = 0 end,
  ["topic-missed"] = function(h) h.topic.message.op = "topic_missed" end,
  ["presence"] = function(h) h.final.result.infos.room = 1 end,
  ["stay"] = function(h)
    h.cast.message.op = "stay"
    h.cast.message.name = "release"
    h.cast.message.ms = 5000
  end,
  ["overlap"] = function(h) h.new_init.at = 25 end,
  ["terminate-blank"] = function(h) h.terminate.version = 0 end,
  ["terminate-cut"] = function(h) h.terminate.ended = nil end,
  ["terminate-skipped"] = function(h) h.terminate = nil end,
  ["update-result"] = function(h) add_update(h, { edit = "spec", code = "busy" }) end,
  ["update-undone"] = function(h) add_update(h, { edit = "broken", code = "timeout", is_alone = true }) end,
  ["update-lost"] = function(h) add_update(h, { edit = "metadata", revision = 1, result = CHANGED }) end,
  ["select-result"] = function(h) h.select = { kind = "select", at = 15, ended = 45, code = "timeout" } end,
  ["select-list"] = function(h)
    h.plan.children.c.id = "c"
    h.plan.children.c.hub = "main"
    h.select = { kind = "select", at = 15, ended = 45, selector = { prefix = "c" }, result = {} }
  end,
  ["stop-result"] = function(h) h.stop = { kind = "stop", at = 15, ended = 31, result = true } end,
  ["restart-result"] = function(h) h.restart = { kind = "restart", at = 100, ended = 200, result = true } end,
  ["migrate-result"] = function(h)
    h.migrate = { kind = "migrate", at = 15, is_alone = true, result = true, target = "n2", after = "n2" }
    h.placed = { kind = "placed", at = 100, place = "n1" }
  end,
  ["drain-result"] = function(h)
    local counts = { moved = 1, forced = 0, kept = 0 }
    h.drain = { kind = "drain", at = 15, node = "n1", is_alone = true, result = counts, gone = 0, kept = 1 }
  end,
  ["static-spec"] = function(h)
    h.plan.children.c.static = true
    h.final.spec = { durable = true }
  end,
  ["job-again"] = function(h)
    for at = 1, 2 do h[at] = { kind = "finished", at = at, job = "j" } end
  end,
  ["job-listed"] = function(h)
    h.finished = { kind = "finished", at = 1, job = "j" }
    h.final_job = { kind = "final_job", at = 2, job = "j", is_listed = true }
  end,
  ["jobs-unfinished"] = function(h) h.final_job = { kind = "final_job", at = 2, job = "j" } end,
}

local FAULTS_UNDER_STRAIN = {
  ["no-answer"] = function(h) h.final.result = nil end,
  ["write-twice"] = function(h) h.call.message, h.sent_call = message(1), nil end,
  ["write-lost"] = function(h) h.topic.version, h.topic.writer, h.timer.version, h.call.version = 0, nil, 1, 2 end,
  ["state-lost"] = function(h) h.loss = { kind = "loss", at = 35, reason = "the stop has ended" } end,
  ["timer-lost"] = function(h) h.timer.message = {} end,
  ["subscription-lost"] = function(h) h.topic.message = {} end,
  ["stop-late"] = function(h) h.leave = { kind = "leave", at = 15, ended = 64000 } end,
}

local function broken_rules_under_strain(change)
  return broken_rules(function(h)
    h.plan.pace = {}
    h.probe = { kind = "probe", at = 45 }
    h.sent_cast.how = "call"
    change(h)
  end)
end

describe("the checks of graceful moves", function()
  it("accept a move that the child does not notice", function() assert.equal("", broken_rules(function() end)) end)

  for at, rules in pairs { [45] = "", [55] = "topic-missed" } do
    it(("expect the notice of an interrupted callback before the next message: at %d ms"):format(at), function()
      assert.equal(rules, broken_rules(function(h)
        h.plan.children.c = { durable = true, first_ms = 1000 }
        h.terminate = nil
        h.restart = { kind = "restart", at = 15, ended = 41, result = true }
        h.cut = { kind = "callback", at = 12, instance = "old", version = 1, writer = "old", message = {} }
        h.notice = { kind = "callback", at = at, ended = at, instance = "new",
          message = { op = "topic_missed", topic = "room" } }
        local first, second = h.notice, h.topic
        if at > h.topic.at then first, second = second, first end
        first.version, first.writer = 1, "old"
        second.version, second.writer = 2, "new"
        h.timer.version, h.call.version = 3, 4
      end))
    end)
  end

  for rule, change in pairs(FAULTS) do
    it("report " .. rule, function() assert.equal(rule, broken_rules(change)) end)
  end

  for rule, change in pairs(FAULTS_UNDER_STRAIN) do
    it("report " .. rule .. " under strain", function() assert.equal(rule, broken_rules_under_strain(change)) end)
  end

  it("accept a logged loss after a short stop", function()
    assert.equal("", broken_rules_under_strain(function(h)
      h.plan.stop_ms = 1500
      FAULTS_UNDER_STRAIN["write-lost"](h)
      FAULTS_UNDER_STRAIN["state-lost"](h)
    end))
  end)
end)

it("a plan without a feature differs in nothing else", function()
  local plan = plans.draw(seed)
  for _, child in pairs(plan.children) do child.tick_ms = nil end
  assert.same(plan, plans.draw(seed, { ticks = true }))
end)
