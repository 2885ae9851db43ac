-- extra: keeps real nodes under heavy load
-- Messages between two processes: a million in order in bounded memory, a receiver that is stopped, big ones.
-- alone: big messages must not delay heartbeats beyond a short timeout
-- timeout: 300
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"
local SLOWER = require "spec.support.slower"

local MESSAGES = 1000000 // SLOWER
local GROWTH_MB = SLOWER == 1 and 64 or 400 -- a sanitizer keeps what was freed for a while
local BIG = 50 * 1024 * 1024 // SLOWER
local NODE = ("{ heartbeat_interval = 250, heartbeat_timeout = %d }"):format(1250 * SLOWER)

-- Counts rising numbers up to n, then says so.
local COUNT = [[
  local process, n = phub.process, ...
  got, wrong = 0, 0
  process.spawn(function()
    process.register "count"
    while got < n do
      local m = process.receive()
      got = got + 1
      if m ~= got then wrong = wrong + 1 end
    end
  end)
  while not process.whereis "count" do process.yield() end
]]

local SEND = [[
  local process, dest, n = phub.process, ...
  for i = 1, n do
    assert(process.send(dest, i, 60000))
    if i % 1000 == 0 then process.yield() end
  end
]]

local function status(node, field)
  local file <close> = assert(io.open("/proc/" .. node.process.pid .. "/status"))
  return tonumber(file:read("a"):match(field .. ":%s+(%d+)")) / 1024
end

-- Each node keeps the events of its monitor.
local WATCH = [[
  events = {}
  phub.node.monitor(function(event, name) events[#events + 1] = event .. " " .. name end)
]]

describe("messages from one sender to one receiver", function()
  local c

  before_each(function()
    c = cluster.start(2, { hub = false, node = NODE })
    c:settle()
    for _, node in ipairs(c) do node:eval(WATCH) end
  end)

  after_each(function()
    c:stop()
    os_process.finish()
  end)

  local function in_order(from, to)
    local before = {}
    to:eval(COUNT, MESSAGES)
    for i, node in ipairs { from, to } do before[i] = status(node, "VmRSS") end
    from:eval_within(120000, SEND, from == to and "count" or { "count", to.name }, MESSAGES)
    eventually(function() return to:eval "return got" == MESSAGES end, 60000)
    assert.equal(0, to:eval "return wrong")
    for i, node in ipairs { from, to } do
      local growth = status(node, "VmHWM") - before[i]
      assert.is_true(growth <= GROWTH_MB, ("%s grew by %.0f MB"):format(node.name, growth))
    end
    for _, node in ipairs(c) do assert.same({}, node:eval "return events") end
  end

  it("arrive in order, a million of them, on one node", function() in_order(c[1], c[1]) end)

  it("arrive in order, a million of them, between nodes", function() in_order(c[1], c[2]) end)

  it("delay no heartbeat, however big", function()
    c[2]:eval [[
      local process = phub.process
      big = {}
      process.spawn(function()
        process.register "count"
        while true do
          local m = process.receive()
          big[#big + 1] = #m
        end
      end)
      process.register("echo", phub.gen_server.start({ init = function() return {} end,
        handle_call = function(_, m) return m end }))
    ]]
    -- calls over the same link wait for the big ones before them, and are all answered
    local calls = c[1]:eval_within(60000, [[
      local name, n = ...
      local process, sent, calls = phub.process, 0, 0
      process.spawn(function()
        for _ = 1, 4 do
          assert(process.send({ "count", name }, ("x"):rep(n), 60000))
          sent = sent + 1
        end
      end)
      while sent < 4 do
        calls = calls + assert(phub.gen_server.call({ "echo", name }, 1, 60000))
      end
      return calls
    ]], c[2].name, BIG)
    assert.is_true(calls > 0)
    eventually(function() return c[2]:eval "return #big == 4 or #events > 0" end, 60000)
    for _, node in ipairs(c) do assert.same({}, node:eval "return events") end
    assert.same({ BIG, BIG, BIG, BIG }, c[2]:eval "return big")
  end)
end)

describe("a receiver whose node is stopped", function()
  it("makes the sender wait, then busy, while the sender's node serves others", function()
    local c = cluster.start(3, { hub = false })
    c:settle()
    for _, node in ipairs { c[2], c[3] } do
      node:eval [[ phub.process.register("echo", phub.gen_server.start({ init = function() return {} end,
        handle_call = function(_, m) return m end })) ]]
    end
    c[2]:eval(COUNT, math.maxinteger)
    c[2]:pause()
    c[1]:eval([[
      local process, name = phub.process, ...
      accepted = 0
      process.spawn(function()
        while not refused do
          local ok, err = process.send({ "count", name }, ("x"):rep(1000), 500)
          if ok then accepted = accepted + 1 else refused = err.code end
        end
      end)
    ]], c[2].name)
    local asked = c[1]:eval([[
      local name, asked = ..., 0
      while not refused do
        assert(phub.gen_server.call({ "echo", name }, "here", 5000) == "here")
        asked = asked + 1
      end
      return asked
    ]], c[3].name)
    assert.equal("busy", c[1]:eval "return refused")
    assert.is_true(asked > 0)
    assert.equal("there", c[3]:eval([[ return phub.gen_server.call({ "echo", ... }, "there") ]], c[3].name))
    local accepted = c[1]:eval "return accepted"
    c[2]:resume()
    eventually(function() return c[2]:eval "return got" >= accepted end, 30000)
    c:stop()
    os_process.finish()
  end)
end)
