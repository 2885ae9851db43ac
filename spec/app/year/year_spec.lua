-- extra: a random suite
-- The parts of `make year` whose mistakes would let it pass in silence.
local breakages = require "spec.app.year.breakages"
local collisions = require "spec.app.year.collisions"
local entries = require "spec.app.year.entries"
local Ledger = require "spec.app.year.checks.ledger"
local Life = require "spec.app.year.life"
local losses = require "spec.app.year.checks.losses"
local Meetings = require "spec.app.year.meetings"
local plan = require "spec.app.year.plan"
local seed = require "spec.support.seed"
local shrink = require "phub.app.testing.shrink"
local workspace = require "spec.support.workspace"

local event = { check_of = function(_, _, condition, rule, ...) assert(condition, rule:format(...)) end }

local function observe(...)
  local ledger = Ledger.new()
  for _, log in ipairs { ... } do ledger:observe(event, 1, function() return log end) end
end

local function imbalance(...)
  local ledger = Ledger.new()
  ledger.logs = { ... }
  return ledger:find_imbalance(2)
end

describe("the generator of lives", function()
  it("refuses a log that is stale, has forked, or has an entry twice", function()
    observe({ "<1>" }, { "<1>", "<2>" })
    assert.error_matches(function() observe({ "<1>", "<2>" }, { "<1>" }) end, "lacks the acknowledged <2>")
    assert.error_matches(function() observe({ "<1>" }, { "<2>" }) end, "in the place of <1>")
    assert.error_matches(function() observe({ "<1>" }, { "<1>", "<1>" }) end, "twice")
    assert.error_matches(function() observe { "<1 impossible: x>" } end, "impossible")
  end)

  it("finds lost and reordered messages, and work without an end", function()
    local sent = { "<1 to 2>", "<2 to 2>" }
    assert.is_nil(imbalance(sent, { "<1 from 1>", "<3 begun>", "<2 from 1>", "<3 ended>" }))
    assert.matches("sent 2.*got nothing", imbalance(sent, { "<1 from 1>" }))
    assert.matches("sent 1.*got 2", imbalance(sent, { "<2 from 1>", "<1 from 1>" }))
    assert.matches("begun 3", imbalance { "<3 begun>" })
  end)

  it("forgives only the account that was restored", function()
    local ledger = Ledger.new()
    ledger.restored_by[1] = 9
    ledger.logs = { { "<1 begun>" }, { "<2 to 1>", "<3 from 1>" } }
    assert.is_nil(ledger:find_imbalance(2))
    table.insert(ledger.logs[2], "<4 begun>")
    assert.matches("begun 4", ledger:find_imbalance(2))
  end)

  it("forgives only the events that an accepted loss has touched", function()
    local ledger = Ledger.new { [2] = true }
    ledger.logs = { { "<2.1 begun>", "<2.2 to 2>" } }
    assert.is_nil(ledger:find_imbalance(2))
    table.insert(ledger.logs[1], "<1 begun>")
    assert.matches("begun 1", ledger:find_imbalance(2))
  end)

  it("explains by a loss only the lost actors and the events that use them", function()
    local user = { number = 3, entry = { has_only_actors = true }, actors = { ["account:1"] = true },
      called = { ["wallet:2"] = true } }
    local function explains(id, symptom) return losses.explains({ ids = { [id] = true } }, symptom) end
    for _, id in ipairs { "account:1", "wallet:2", "order:3", "job:3.1" } do
      assert.is_true(explains(id, { event = user }), id)
    end
    for _, id in ipairs { "account:3", "wallet:3", "order:31", "_task.account:3f" } do
      assert.is_false(explains(id, { event = user }), id)
    end
    user.entry = {}
    assert.is_true(explains("_task.account:3f", { event = user }))
    assert.is_false(explains("account:1", { id = "account:2" }))
    assert.is_true(losses.explains({ ids = {}, is_total = true }, { id = "account:2" }))
  end)

  it("plans a collision for each pair of incidents in any 20 lives in a row", function()
    local meetings = Meetings.new(entries.incidents)
    for life = 1, collisions.LIVES do
      local events = {}
      for _, planned in ipairs(plan.draw(seed + life).events) do
        local at = planned.must_happen and planned.at + 60000 * planned.collision
        if at then table.insert(events, { entry = planned.entry, began = at, ended = at }) end
      end
      meetings:add(events)
    end
    assert.same({}, (meetings:missing()))
  end)

  it("has breakages that fit today's source", function()
    for _, breakage in ipairs(breakages.all) do assert(load(breakages.source_of(breakage))) end
  end)

  it("shrinks a list to the elements that a failure needs", function()
    local letters = { ("abcdefghijklmnopq"):byte(1, -1) }
    local left = shrink(letters, function(list) return string.char(table.unpack(list)):find "a.*h.*q" end)
    assert.equal("ahq", string.char(table.unpack(left)))
  end)

  it("lists the pairs that could have met", function()
    local a, b, c = { name = "a" }, { name = "b", storage = "directories" }, { name = "c", storage = "postgresql" }
    local meetings = Meetings.new { a, b, c }
    meetings:add { { entry = a, began = 0, ended = 9 }, { entry = b, began = 5, ended = 6 },
      { entry = c, began = 7, ended = 7, is_skipped = true }, { entry = c, began = 60000, ended = 60001 } }
    assert.same({ "a + c" }, (meetings:missing()))
  end)

  it("repeats a life exactly", function()
    local folder <close> = workspace.new()
    local function play()
      local drawn, ends = plan.draw(seed), {}
      drawn.events = { table.unpack(drawn.events, 1, 25) }
      local failure, events = Life.play(drawn, folder.path)
      assert.is_nil(failure)
      for i, played in ipairs(events) do ends[i] = played.ended end
      return ends
    end
    assert.same(play(), play())
  end)
end)
