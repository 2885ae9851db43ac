-- The list of problems, and the other ways in which a node says what is wrong.
local phub = require "phub"
local testing = require "phub.testing"
local operated = require "spec.support.operated"

local serve, problems = operated.serve, operated.problems

local function why(id) return require "phub.inspect.why".text(require "phub.inspect.answers".why(id)[1]) end

local function serve_rooms() assert(phub.start_link { hub_id = "rooms" }) end

local function all_of(node, kind)
  local found = {}
  for _, problem in ipairs(select(2, problems(node))) do found[#found + 1] = problem.kind == kind and problem or nil end
  return found
end

describe("the list of problems", function()
  it("shows a hub that waits for its founders, which are needed together only once", function()
    local cluster <close> = testing.cluster { nodes = 2, timeout = 200000 }
    local options = { quorum = 2, founding_size = 3 }
    for _, node in ipairs(cluster) do assert(node:run(serve, options)) end
    cluster:sleep(60000)
    assert.matches("needs 3 members to found its cluster, and has 2$", problems(cluster[1]).founding.text)
    assert.matches("waits for 3 members", cluster[1]:run(why, "p1"))
    assert(cluster:add():run(serve, options))
    operated.await_success(cluster[3])
    cluster[3]:kill()
    operated.deposit(cluster[1], 1, 1)
  end)

  it("foresees that a child will wait to save, on the only node that is back without a storage", function()
    local cluster <close> = testing.cluster { nodes = 3, timeout = 200000 }
    for _, node in ipairs(cluster) do node:kill() end
    cluster[1]:start()
    cluster[1]:run(serve, { storage = false })
    cluster:sleep(3000)
    local problem = problems(cluster[1]).absent_members
    assert.matches(("wait for %s, %s"):format(cluster[2].name, cluster[3].name), problem.text, 1, true)
    assert.is_true(problem.allows_stop)
    cluster[2]:start()
    cluster[2]:run(serve, { storage = false })
    operated.await_success(cluster[1])
    operated.deposit(cluster[1], 1, 1)
  end)

  it("has one for each cause of crashes, with all its children", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    cluster[1]:run(serve_rooms)
    cluster[1]:run(function()
      for _, id in ipairs { "a", "b", "c", "d" } do require "spec.support.inspected".open(id) end
      for _ = 1, 3 do
        for _, id in ipairs { "c", "a", "d" } do phub.cast("rooms", id, { "fail", "no key for " .. id }) end
        phub.cast("rooms", "b", { "divide" })
        phub.process.sleep(1500)
      end
    end)
    local first, second, third = table.unpack(all_of(cluster[1], "failing_children"))
    assert.same({ { "a", "c", "d" }, { "b" } }, { first.children, second.children, third })
    assert.matches("3 children: a crashes there: .*inspected.lua:%d+: no key for a", first.text)
    assert.matches("b crashes there: .*inspected.lua:%d+: attempt to", second.text)
  end)

  it("shows the crash loops of a child's worker and of a temporary child, until they end", function()
    local cluster <close> = testing.cluster { nodes = 1, timeout = 200000 }
    local node = cluster[1]
    local function crash(action)
      local job = { id = "job", start = { "spec.support.inspected", "start" }, restart = "temporary" }
      phub.call("rooms", job, action)
      phub.gen_server.cast("porter", action[1] == "fail" and { "divide" } or action)
      phub.process.sleep(5000)
    end
    node:run(serve_rooms)
    node:run(function()
      local start = { "spec.support.inspected", "start_house", { "porter" } }
      require "spec.support.inspected".open("house", { start = start, type = "supervisor" })
    end)
    for _ = 1, 3 do node:run(crash, { "stop", "normal" }) end
    for _ = 1, 2 do node:run(crash, { "fail", "no work" }) end
    assert.same({}, all_of(node, "crash_loop"))
    node:run(crash, { "fail", "no work" })
    local of_job, of_house = table.unpack(all_of(node, "crash_loop"))
    assert.matches("job crashes there: .*inspected.lua:%d+: no work", of_job.text)
    assert.matches("the worker porter of house crashes there: .*inspected.lua:%d+: attempt to", of_house.text)
    assert.same({ "job", "house", true }, { of_job.child, of_house.child, of_job.allows_stop })
    node:run(function() assert(phub.stop_child("rooms", "house", { awaitable = true }):await():format()) end)
    cluster:sleep(1000)
    assert.equal(1, #all_of(node, "crash_loop"))
    cluster:sleep(25000)
    assert.same({}, all_of(node, "crash_loop"))
  end)

  it("keeps only some of the large errors of temporary children", function()
    local cluster <close> = testing.cluster { nodes = 1, timeout = 200000 }
    cluster[1]:run(serve_rooms)
    local crashed, with_error = cluster[1]:run(function()
      for i = 1, 40 do
        local job = { id = "job" .. i, start = { "spec.support.inspected", "start" }, restart = "temporary" }
        phub.call("rooms", job, { "fail", { ("x"):rep(1 << 20) } })
      end
      local all, kept = require "phub.core".hub_crashes("rooms", 1), 0
      for _, series in ipairs(all) do kept = kept + (series.reason and 1 or 0) end
      return #all, kept
    end)
    assert.same({ 40, 15 }, { crashed, with_error })
  end)
end)
