-- A hub of the application's own, beside that of its actors.
local Run = require "phub.app.testing.simulation.run"
local support = require "spec.app.simulate.support"

local JOB = [[
local phub, job = require "phub", {}
package.loaded.job = job
function job.start() return phub.gen_server.start_link(job) end
function job.init() return { n = 0 } end
function job.handle_call(state) state.n = state.n + 1 return state.n end
local spec = { id = "j", start = { "job", "start" }, durable = true, exactly_once = true }
local tolerance = phub.strategy.partition_tolerance
]]
local CALL = 'return assert(phub.call("jobs", spec, "add"))'
local STEP = 'return actor.step("add", function() return assert(phub.call("jobs", "j", "add")) end)'
local IN_MEMORY = 'assert(phub.start_link { hub_id = "jobs", storage = false }) '
local STATIC = 'assert(phub.start_link { hub_id = "jobs", storage = false, child_specs = { spec } }) '
local ACTORS = "actor.start { storage = false } "
local NEEDS_QUORUM = "exactly_once needs a hub with a quorum"

--- The problems of two calls with a crash in between, in a program that ends with this code.
local function problems_of(code, nodes, method)
  local steps = { support.go("a", 1), { "wait", ms = 10000 }, { "crash", node = 2 }, support.go("a", 2) }
  local script = support.script(JOB .. support.box(method or CALL) .. code, nil, steps)
  script.nodes = nodes
  local run, texts = Run.play(script), {}
  for i, problem in ipairs(run.problems) do texts[i] = problem.kind .. ": " .. problem.text end
  if not texts[1] then assert.same({ 200, 200 }, { run.record.statuses[1], run.record.statuses[2] }) end
  return table.concat(texts, "\n")
end

describe("a simulated application's own hub", function()
  after_each(support.finish)

  it("needs no quorum for exactly_once in a program without a node", function()
    assert.equal("", problems_of(IN_MEMORY .. ACTORS))
    assert.equal("", problems_of(IN_MEMORY .. ACTORS, 3))
    assert.equal("", problems_of(STATIC .. ACTORS))
  end)

  it("needs one if the program starts a node, or leaves that to phub serve", function()
    assert.matches(NEEDS_QUORUM, problems_of("phub.node.start {} " .. IN_MEMORY .. ACTORS))
    assert.matches(NEEDS_QUORUM, problems_of(IN_MEMORY))
    assert.error_matches(function() problems_of(STATIC) end, NEEDS_QUORUM)
  end)

  for _, strategy in ipairs {
    "static_quorum { quorum_size = 4, startup_confirm = true }",
    "majority_quorum { initial_cluster_size = 7 }",
  } do
    it("runs on fewer nodes than its " .. strategy:match "%S+" .. " asks for", function()
      for _, storage in ipairs { "false", '"jobs"' } do
        local code = ([[assert(phub.start_link { hub_id = "jobs", storage = %s, founding_size = 7,
          partition_tolerance_strategy = tolerance.%s })]]):format(storage, strategy)
        assert.equal("", problems_of(code))
        assert.equal("", problems_of(code, 3))
      end
    end)
  end

  it("is unchecked if it may start in the part of the program that does not run", function()
    for _, code in ipairs { ACTORS .. IN_MEMORY, ("phub.run(function() %s end)"):format(IN_MEMORY .. ACTORS) } do
      for _, method in ipairs { CALL, STEP } do
        assert.matches("^effect: .*box.go: .* such as jobs, is not simulated$", problems_of(code, 1, method))
      end
    end
  end)

  it("is a mistake if the whole file has not started it, or if it has stopped", function()
    for _, code in ipairs { "", IN_MEMORY .. 'phub.stop "jobs" ' .. ACTORS } do
      assert.matches("^raised: .*hub jobs does not run", problems_of(code))
      assert.matches("^suspended: .*no such hub: jobs", problems_of(code, 1, STEP))
    end
  end)
end)
