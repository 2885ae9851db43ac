-- A node's process is started again after the machine's wall clock was set back: those that remember the
-- former one, whose incarnation is a later one, take it in all the same.
-- timeout: 120
local cluster = require "spec.support.cluster"
local compile = require "spec.support.compile"
local eventually = require "spec.support.eventually"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"
local tally = require "spec.support.tally"

local DAY = 86400
local CHILDREN = 60
local FAST = "heartbeat_interval = 200, heartbeat_timeout = 2000"

local LATER = "this node is a later"

local START = [[
  local specs = require "spec.support.census".specs(...)
  return phub.start_children("h", specs, { awaitable = true }):await().status ]]

describe("a node that is started again with its clock set back", function()
  local c, shim, ids

  setup(function() shim = compile "clock" end)

  teardown(function() os.remove(shim) end)

  before_each(function()
    c = cluster.start(3, { node = "{ " .. FAST .. " }" })
    tally.hubs(c)
    assert.equal("ok", c[1]:eval(START, "c", CHILDREN))
    ids = tally.ids("c", CHILDREN)
  end)

  after_each(function()
    c:leave()
    os_process.finish()
  end)

  local function set_back()
    local preload = os.getenv "LD_PRELOAD"
    return { LD_PRELOAD = preload and preload .. ":" .. shim or shim, CLOCK_BACK = tostring(DAY), PHUB_LOG = "info" }
  end

  -- The next process of that name.
  local function again(old, options)
    local config = ("{ name = %q, listen = %q, join = { %s }, %s }"):format(old.name,
      options.listen or "127.0.0.1:" .. free_ports(1)[1],
      options.join and ("%q"):format(options.join.address) or "", FAST)
    local node = c:add { node = config, env = options.back and set_back() or nil }
    node.name = old.name
    return node
  end

  local function whole()
    tally.hubs(c)
    tally.settle(c, ids)
    eventually(function() return tally.registries(c) end)
    eventually(function() return tally.reached(c) end)
    for _, node in ipairs(c:live()) do assert.is_nil(node.process.errors:match "name_conflict", node.process.errors) end
  end

  it("joins, and so does the next one, with the clock set right", function()
    c[2]:kill()
    local node = again(c[2], { join = c[1], back = true })
    node.process:expect_error(LATER)
    whole()
    assert.equal("ok", node:eval(START, "d", 10))
    for i = 1, 10 do ids[#ids + 1] = "d" .. i end
    whole()
    node:kill()
    again(node, { join = c[3] })
    whole()
  end)

  it("joins long after it went down, with children that it has started alone", function()
    c[2]:kill()
    tally.settle(c, ids)
    local node = again(c[2], { back = true })
    assert.equal("ok", node:eval(START, "d", 10))
    for i = 1, 10 do ids[#ids + 1] = "d" .. i end
    assert.is_true(node:eval([[ return (phub.node.connect(...)) ]], c[3].address))
    node.process:expect_error(LATER)
    whole()
    node:stop()
    whole()
  end)

  it("joins those that remember the former one after one that never knew it", function()
    c[2]:kill()
    tally.settle(c, ids)
    local stranger = c:add { join = false }
    for _, i in ipairs { 1, 3 } do c[i]:pause() end -- or they might find the node by its name first
    local node = again(c[2], { join = stranger, back = true })
    eventually(function() return #node:sees() > 0 end)
    for _, i in ipairs { 1, 3 } do c[i]:resume() end
    assert.equal("ok", node:eval(START, "d", 10))
    for i = 1, 10 do ids[#ids + 1] = "d" .. i end
    assert.is_true(node:eval([[ return (phub.node.connect(...)) ]], c[3].address))
    whole()
    assert.is_nil(node.process.errors:match(LATER))
    assert.is_nil(node.process.errors:match "replaced", node.process.errors)
    node:stop()
    whole()
  end)

  it("is found by the others when it joins nobody itself", function()
    local old = c[1]
    old:kill()
    again(old, { listen = old.address, back = true }).process:expect_error(LATER)
    whole()
  end)

  it("is refused while the former one lives", function()
    local twin = c:add { node = ("{ name = %q }"):format(c[2].name), join = false, hub = false,
      env = set_back() }
    assert.equal("name_conflict", twin:eval([[
      local _, err = phub.node.connect(...)
      return err.code ]], c[1].address))
    assert.is_nil(twin.process.errors:match(LATER))
    twin:stop()
    whole()
  end)
end)
