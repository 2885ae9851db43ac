-- quick: draining
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local here = require "spec.support.here"
local os_process = require "spec.support.os_process"

local COUNT = 60

local START = [[
  local from, count, module = ...
  local specs = {}
  for i = from, from + count - 1 do specs[#specs + 1] = { id = "c" .. i, start = { module, "start" } } end
  return phub.start_children("h", specs, { awaitable = true }):await().status
]]

describe("a drained node", function()
  local c
  after_each(function()
    if c then c:stop() end
    c = nil
  end)

  for _, strategy in ipairs { "hot_swap { handover = true }", "cold_swap()" } do
    it("gives its children away, and gets them again after undrain: " .. strategy, function()
      local hub = [[{ hub_id = "h", migration_strategy = phub.strategy.migration.%s,
        hooks = { drain_completed_hook = { { id = "a", fn = function(data) _G.completed = data end } } } }]]
      c = cluster.start(3, { hub = hub:format(strategy) }):settle()
      assert.equal("ok", c[1]:eval(START, 1, COUNT, "spec.support.counter"))
      local had = here(c[2])
      assert.is_true(had > 0)
      local result, running = c[2]:eval [[
        local result = assert(phub.drain "h")
        local running = 0
        for _, child in pairs(phub.process_list "h") do running = running + (next(child) and 1 or 0) end
        return result, running
      ]]
      assert.same({ moved = had, forced = 0, kept = 0 }, result)
      assert.equal(COUNT, running)
      assert.same(result, c[2]:eval [[ return _G.completed ]])
      assert.equal("ok", c[2]:eval(START, COUNT + 1, COUNT, "spec.support.counter"))
      assert.equal(0, here(c[2]))
      assert.is_true(c[2]:eval [[ return phub.undrain "h" ]])
      eventually(function() return here(c[2]) >= COUNT // 6 and here(c[1]) + here(c[2]) + here(c[3]) == 2 * COUNT end)
    end)
  end

  it("makes `phub drain` name a lost state, and exit with 1", function()
    local APPLICATION = "require 'spec.handover.application'."
    local JOIN = APPLICATION .. "start { migration = 'hot_swap', replicas = 2 }"
    c = cluster.start(2, { hub = false })
    c[1]:eval(JOIN)
    c[1]:eval(APPLICATION .. "open { 'server1' }")
    c[2]:eval(APPLICATION .. "break_callback('alter', math.huge)")
    c[2]:eval(JOIN)
    eventually(function() return c[1]:eval "return #phub.get_pids('h', 'server1')" == 2 end)
    local command = os_process.script("lua/bin/phub", {
      args = { "drain", c[1].name, "--at", c[2].address }, env = { PHUB_COOKIE = cluster.cookie },
    })
    assert.equal(1, command:wait().code)
    assert.equal("phub: hub h: child server1 has lost its state\n", command.errors)
    c[2].process:expect_error "alter is out of order"
  end)

  it("makes `phub drain` count a child that runs nowhere, and exit with 1", function()
    c = cluster.start(2):settle()
    c[1]:eval [[ package.loaded.job = require "spec.support.counter" ]]
    c[2]:eval [[ package.loaded.job = { start = function() phub.process.sleep(math.huge) end } ]]
    c[2]:eval [[ assert(phub.drain "h") ]]
    assert.equal("ok", c[1]:eval(START, 1, 1, "job"))
    c[1]:eval [[ assert(phub.migrate_child("h", "c1", phub.node.self())) ]]
    c[2]:eval [[ assert(phub.undrain "h") ]]
    c:settle()
    local command = os_process.script("lua/bin/phub", {
      args = { "drain", c[1].name, "--timeout", "0", "--at", c[2].address }, env = { PHUB_COOKIE = cluster.cookie },
    })
    assert.equal(1, command:wait().code)
    assert.equal("phub: hub h: 1 child runs nowhere; `phub ps` says which\n", command.errors)
    c[1].process:expect_error "the drain has ended, and 1 of its children run nowhere"
  end)

  it("moves children that ask to stay when its time is over, and keeps what no other node can run", function()
    c = cluster.start(2):settle()
    assert.equal("ok", c[1]:eval(START, 1, COUNT, "spec.support.stayer"))
    c[2]:eval [[ package.loaded.only_here = require "spec.support.counter" ]]
    local stay = here(c[2])
    assert.equal("ok", c[2]:eval(START, COUNT + 1, 3, "only_here"))
    local result = c[2]:eval [[ return assert(phub.drain("h", { timeout = 300 })) ]]
    assert.same({ moved = 0, forced = stay, kept = 3 }, result)
    assert.equal(3, here(c[2]))
  end)

  it("hands durable children on with their last state", function()
    c = cluster.start(3):settle()
    c[1]:eval([[
      local specs = require "spec.support.counter".specs(...)
      for _, spec in ipairs(specs) do spec.durable = true end
      assert(phub.start_children("h", specs, { awaitable = true }):await().status == "ok")
      for i = 1, ... do
        for _ = 1, i do assert(phub.call("h", "c" .. i, "add")) end
      end
    ]], 20)
    local had = here(c[2])
    assert.is_true(had > 0)
    assert.same({ moved = had, forced = 0, kept = 0 }, c[2]:eval [[ return assert(phub.drain "h") ]])
    assert.is_true(c[1]:eval([[ return phub.migrate_child("h", "c7", ...) ]], c[3].name))
    for i = 1, 20 do assert.equal(i, c[1]:eval([[ return phub.call("h", ..., "get").n ]], "c" .. i)) end
  end)

  it("is refused where nobody can take the children", function()
    c = cluster.start(2):settle()
    assert.same({ moved = 0, forced = 0, kept = 0 }, c[1]:eval [[ return assert(phub.drain "h") ]])
    assert.equal("no_target_nodes", c[2]:eval [[ return select(2, phub.drain "h").code ]])
    assert.equal("ok", c[1]:eval(START, 1, COUNT, "spec.support.counter"))
    assert.equal(COUNT, here(c[2]))
    c[2]:kill()
    eventually(function() return here(c[1]) == COUNT end)
  end)
end)
