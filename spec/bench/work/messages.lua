-- On a node: messages to one server, here or on another node.
local phub = require "phub"
local process = require "phub.process"
local gen_server = require "phub.gen_server"
local child = require "spec.bench.child"
local measure = require "spec.bench.measure"

local messages = {}

local BATCH = 1000
local SMALL_TABLE = { id = 1, name = "x", list = { 1, 2, 3 } }

local Echo = { init = function() return {} end, handle_call = function(_, msg) return msg end }

--- Servers for the other nodes' calls.
function messages.serve()
  assert(gen_server.start(child, "x", { name = "counter" }))
  assert(gen_server.start(Echo, nil, { name = "echo" }))
end

local function calls(server, msg, seconds, clock)
  return measure.rate(seconds, BATCH, function()
    for _ = 1, BATCH do
      local reply, err = gen_server.call(server, msg)
      if reply == nil then error(err) end
    end
  end, clock)
end

-- The call at the end of a batch waits until all its casts are handled.
local function casts(server, seconds)
  local batch = 20 * BATCH
  return measure.rate(seconds, batch, function()
    for _ = 1, batch - 1 do assert(gen_server.cast(server, 1)) end
    assert(gen_server.call(server, 1))
  end)
end

--- Local calls per second of CPU time: with a number, with a small table that the server returns, and as a `pcall` of
--- the first callback.
function messages.local_calls(seconds, turns)
  local counter, echo, state = process.whereis "counter", process.whereis "echo", child.init "x"
  local function pcalls()
    for _ = 1, BATCH do pcall(child.handle_call, state, 1) end
  end
  return measure.in_turns(turns,
    function() return calls(counter, 1, seconds / turns, measure.cpu) end,
    function() return calls(echo, SMALL_TABLE, seconds / turns, measure.cpu) end,
    function() return measure.rate(seconds / turns, BATCH, pcalls, measure.cpu) end)
end

--- Calls per second with a small table that the server returns.
function messages.table_calls(node, seconds)
  return calls({ "echo", node }, SMALL_TABLE, seconds)
end

--- Calls a second alone.
function messages.calls(node, seconds)
  return calls({ "counter", node }, 1, seconds)
end

--- Seconds that each of n calls takes, with so many ms between them.
function messages.latency(node, n, pause)
  local taken = {}
  for i = 1, n do
    if pause > 0 then process.sleep(pause) end
    taken[i] = measure.timed(gen_server.call, { "counter", node }, 1)
  end
  return { median = measure.median(taken), p99 = measure.percentile(taken, 0.99) }
end

--- Casts a second alone.
function messages.casts(node, seconds)
  return casts(node == phub.node.self() and process.whereis "counter" or { "counter", node }, seconds)
end

--- Calls a second to one of the hub's children on that node, by its id or with its spec.
---@param by "id"|"spec"
function messages.calls_to_child(node, by, seconds)
  for id, instances in pairs(phub.process_list "h") do
    if instances[node] then
      local target = by == "id" and id or phub.child_lookup("h", id)
      return measure.rate(seconds, BATCH, function()
        for _ = 1, BATCH do assert(phub.call("h", target, 1)) end
      end)
    end
  end
  error("no child on " .. node)
end

local function send_and_receive(seconds)
  local me = process.self()
  local echo = process.spawn(function()
    while true do process.send(me, process.receive()) end
  end)
  local rate = measure.rate(seconds, BATCH, function()
    for i = 1, BATCH do
      process.send(echo, i)
      process.receive()
    end
  end)
  process.kill(echo, "kill")
  return rate
end

local function spawns(seconds)
  return measure.rate(seconds, BATCH, function()
    local me = process.self()
    for i = 1, BATCH do
      process.spawn(function() if i == BATCH then process.send(me, i) end end)
    end
    process.receive()
  end)
end

local function servers(seconds)
  local pids = {}
  return measure.rate(seconds, BATCH, function()
    for i = 1, BATCH do pids[i] = gen_server.start(child, i) end
    for i = 1, BATCH do gen_server.stop(pids[i]) end
  end)
end

--- What processes of one node do besides, a second.
function messages.processes(seconds)
  return {
    send = send_and_receive(seconds), spawn = spawns(seconds), server = servers(seconds),
  }
end

return messages
