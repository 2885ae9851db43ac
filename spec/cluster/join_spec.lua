-- A cold start: static children wait until their node has met somebody, or found that nobody is there.
local uv = require "luv"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"

local COUNT = 10
local WAIT_MS = 1000 -- long enough for an answer
local HUB = ([[{ hub_id = "h", child_specs = require "spec.support.census".specs("c", %d) }]]):format(COUNT)
local NOBODY = "127.0.0.1:1"

describe("a node that is to join others", function()
  local c

  before_each(function() c = cluster.start(0, { hub = HUB, join = false }) end)

  after_each(function()
    c:stop()
    os_process.finish()
  end)

  local function options(text, ...) return { node = ("{ " .. text .. " }"):format(...) } end

  local function runs(node)
    return node:eval [[
      local n = 0
      for _ in pairs(phub.process_list("h", "local")) do n = n + 1 end
      return n ]]
  end

  it("runs nothing before it has met one that comes up later", function()
    local name = c.prefix .. "2@127.0.0.1"
    local first = c:add(options("join = { %q, %q }, join_wait = math.huge", NOBODY, name))
    first:eval [[
      phub.process.spawn(function()
        while not next(phub.process_list("h", "local")) do phub.process.sleep(1) end
        seen = phub.node.list() -- by the time of its first child
      end) ]]
    assert.equal(0, runs(first))
    local second = c:add(options("join = {}"))
    assert.equal(name, second.name)
    eventually(function() return runs(first) > 0 and runs(first) + runs(second) == COUNT end)
    assert.same({ name }, first:eval [[ return seen ]])
  end)

  it("runs all by itself once join_wait is over", function()
    local began = c:add(options("join = { %q }, join_wait = 100", NOBODY))
    eventually(function() return runs(began) == COUNT end)
    local at_once = c:add(options("join = { %q }, join_wait = 0", NOBODY))
    eventually(function() return runs(at_once) == COUNT end)
  end)

  it("does not wait for itself", function()
    local node = c:add(options("join = { %q }, join_wait = math.huge", c.prefix .. "1@127.0.0.1"))
    eventually(function() return runs(node) == COUNT end)
  end)

  it("runs nothing while another process has its name, and takes its place when that has gone", function()
    local one = c:add()
    local old = c:add(options("join = { %q }", one.address))
    eventually(function() return runs(one) + runs(old) == COUNT end)
    local new = c:add(options("name = %q, join = { %q }, join_wait = %d", old.name, one.address, WAIT_MS))
    local began = uv.hrtime()
    while uv.hrtime() - began < 2 * WAIT_MS * 1e6 do
      assert.equal("name_conflict", new:eval([[ return select(2, phub.node.connect(...)).code ]], one.address))
      assert.equal(0, runs(new))
    end
    old:kill()
    eventually(function() return runs(new) > 0 and runs(one) + runs(new) == COUNT end)
  end)

  it("runs nothing as long as a node refuses its cookie", function()
    local one = c:add()
    eventually(function() return runs(one) == COUNT end)
    local new = c:add(options("cookie = 'another', join = { %q, %q }, join_wait = %d", NOBODY, one.address, WAIT_MS))
    local began = uv.hrtime()
    while uv.hrtime() - began < 2 * WAIT_MS * 1e6 do assert.equal(0, runs(new)) end
    local said = one.address .. " has rejected the connection ("
    eventually(function() return new.process.errors:find(said, 1, true) end)
    one:kill()
    eventually(function() return runs(new) == COUNT end)
  end)
end)
