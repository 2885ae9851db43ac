-- Nodes started at the same moment, each of which joins all the others, form one cluster.
-- quick: the formation of a cluster
local uv = require "luv"
local cluster = require "spec.support.cluster"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"
local tally = require "spec.support.tally"
local values = require "spec.support.values"

local TIMES = 8
local NODES = 3
local MAX_APART_MS = 50
local LIMIT_MS = 10000

describe("three nodes that join each other", function()
  local c
  local seed = require "spec.support.seed"

  after_each(function()
    if c then c:stop() end
    os_process.finish()
  end)

  -- targets(i): what the i-th node is called, for the others' `join`
  local function form(round, targets)
    local ports = free_ports(NODES)
    c = cluster.start(0, { join = false })
    for i = 1, NODES do
      local join = {}
      for j = 1, NODES do
        if j ~= i then join[#join + 1] = targets(c, j, ports[j]) end
      end
      if i > 1 then uv.sleep(math.random(0, MAX_APART_MS)) end
      c:launch { node = ("{ listen = '127.0.0.1:%d', join = %s }"):format(ports[i], values.line(join)) }
    end
    for i = 1, NODES do c[i]:ready() end
    local ok, err = pcall(tally.hubs, c, LIMIT_MS)
    if not ok then error(("round %d of seed %d: %s"):format(round, seed, err), 0) end
    -- One cluster in what it does, too: what one starts, all know.
    local ids = tally.ids("c", 9)
    assert.equal("ok", c[round % NODES + 1]:eval [[
      local specs = require "spec.support.census".specs("c", 9)
      return phub.start_children("h", specs, { awaitable = true }):await().status ]])
    tally.settle(c, ids)
    for i = 1, NODES do
      assert.equal(9, c[i]:eval [[
        local n = 0
        for _ in pairs(phub.process_list "h") do n = n + 1 end
        return n ]])
    end
    c:stop()
  end

  local function many(targets)
    math.randomseed(seed)
    for round = 1, TIMES do form(round, targets) end
  end

  it("by address form one cluster, every time", function()
    many(function(_, _, port) return "127.0.0.1:" .. port end)
  end)

  it("by name form one cluster, every time", function()
    many(function(cl, i) return ("%s%d@127.0.0.1"):format(cl.prefix, i) end)
  end)
end)
