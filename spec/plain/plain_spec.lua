-- extra: a random suite
-- skip: valgrind (a simulated node that is killed runs no finalizers, so their memory counts as lost)
-- The parts of `make plain` whose mistakes would let it pass in silence.
local codes = require "spec.plain.checks.codes"
local entries = require "spec.plain.entries"
local Ledger = require "spec.plain.checks.ledger"
local os_process = require "spec.support.os_process"
local plans = require "spec.plain.plan"
local seed = require "spec.support.seed"

local function judge(notes, changes)
  local hub = { id = "h", factor = 1, strategies = {
    partition_tolerance = { name = "divergence" },
    distribution = { name = "consistent_hashing" },
    migration = { options = { handover = true } },
  } }
  local plan = { hubs = { hub }, is_gentle = true, has_anchor = true }
  for name, value in pairs(changes or {}) do plan[name] = value end
  local ledger = Ledger.new(plan)
  for fact, detail in notes:gmatch "(%a+)(%d*)" do ledger:add(fact, "h:job1", detail) end
  ledger:add("recovered", "-", "-")
  return ledger:find_failure()
end

describe("the generator of plain programs", function()
  after_each(os_process.finish)

  it("finds a child that has disappeared, unless it was stopped, has finished, or may be forgotten", function()
    assert.matches("disappeared", judge "started listed")
    assert.matches("disappeared", judge("started listed restarting", { is_gentle = false }))
    assert.is_nil(judge "started listed remains counts1")
    assert.is_nil(judge "started listed stopping")
    assert.is_nil(judge "started listed finished")
    assert.is_nil(judge("started listed", { has_anchor = false }))
  end)

  it("finds a child that comes back from its end", function()
    assert.matches("finished child", judge "started finished remains counts1")
    assert.matches("finished child", judge "started finished finished")
    assert.matches("stopped child", judge "started stopping stopped remains counts1")
  end)

  it("finds a message that overtakes a stop, or is lost after it", function()
    assert.matches("overtaken", judge "greeting misread replaced")
    assert.matches("is lost", judge "greeting replaced")
    assert.is_nil(judge "greeting replaced greeted")
  end)

  it("finds a lost state, and a child that reads nothing", function()
    assert.matches("lost its state", judge "started counts1 counts2 remains counts1")
    assert.is_nil(judge "started counts1 restarting remains counts1")
    assert.matches("reads no messages", judge "started counts1 remains")
  end)

  it("finds a stop without the functions of before_stop", function()
    assert.matches("before_stop", judge "leaving")
    assert.is_nil(judge "leaving prepared")
  end)

  it("accepts only a function's own codes", function()
    assert.is_true(codes.may_return("phub.drain", "undrained"))
    assert.is_false(codes.may_return("phub.drain", "timeout"))
    assert.is_false(codes.may_return("phub.get_pid", "no_child"))
    assert.is_true(codes.may_return("phub.call", "invalid_child_spec", { message = "it cannot become durable" }))
    assert.is_false(codes.may_return("phub.call", "invalid_child_spec", { message = "start: a list expected" }))
  end)

  it("uses every entry within 100 seeds", function()
    local unused = {}
    for name in pairs(entries.named) do unused[name] = true end
    for number = seed, seed + 99 do
      local plan = plans.draw(number)
      for _, name in ipairs(plan.actions) do unused[name] = nil end
      for _, name in ipairs(plan.faults) do unused[name] = nil end
      for _, name in ipairs(plan.requests) do unused[name] = nil end
      for _, hub in ipairs(plan.hubs) do
        for _, chosen in pairs(hub.strategies) do unused[chosen.name] = nil end
      end
    end
    assert.same({}, unused)
  end)

  it("reports the seed and the message of a crash that has cut a line off", function()
    local folder <close> = require "spec.support.workspace".new()
    assert(io.open(folder.path .. "/player.lua", "w")):write [[
      io.write("seed 0.0 test 7\nnote 1.0 n1 sta"):flush()
      io.stderr:write "overflow\n"
      os.exit(3)
    ]]:close()
    local main = os_process.lua('arg = { [-1] = ..., [0] = select(2, ...) }; dofile "spec/plain/main.lua"', {
      args = { os_process.interpreter(), folder.path .. "/main.lua" },
      env = { PHUB_SPEC_SEED = "7", PHUB_SPEC_SEEDS = "1" },
    })
    assert.same({ code = 1 }, main:wait())
    assert.matches("FAILED seed 7: a node crashes or spins %(exit 3%).*overflow", main.out)
  end)

  it("replays a seed exactly, although it has been played after another", function()
    local function play(first)
      local folder <close> = require "spec.support.workspace".new()
      local player = os_process.script("spec/plain/player.lua", { args = { first, seed + 1, folder.path } })
      assert.same({ code = 0 }, player:wait(300000))
      local last_seed = assert(player.out:match ".*seed %S+ %S+ %d+\n(trace.*)")
      return (last_seed:gsub("0x%x+", "")) -- addresses
    end
    assert.is_true(play(seed) == play(seed + 1))
  end)
end)
