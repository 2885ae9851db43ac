-- skip: thread (mostly waits for restarts)
-- A child whose keys are far larger than max_message survives a crash and a rolling restart on real nodes.
--
-- PHUB_SPEC_KEYS=n: so many keys, with the default max_message and heartbeats.
-- timeout: 600
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"
local SLOWER = require "spec.support.slower"

local MANY = tonumber(os.getenv "PHUB_SPEC_KEYS")
local KEYS, PADDING = MANY or 2500, MANY and 0 or 300
local PATIENCE_MS = 60000 * SLOWER + 2 * KEYS

local NODE = "{ name = 'keys%d@127.0.0.1', " ..
  (MANY and "}" or ("max_message = 16384, heartbeat_timeout = %d }"):format(2000 * SLOWER))
local QUORUM = "phub.strategy.partition_tolerance.static_quorum { quorum_size = 2, leases = false }"

local HUB = [[(function()
  local counter = {}
  function counter.start() return phub.gen_server.start_link(counter) end
  function counter.init() return { count = 0 } end
  function counter.handle_call(state, padding)
    state.count = state.count + 1
    return state.count .. (" "):rep(padding)
  end
  package.loaded.counter = counter
  function add(id, key, padding, timeout)
    local spec = { id = id, start = { "counter", "start" }, durable = true }
    return tonumber(assert(phub.call("h", spec, padding, { key = ("%%036d"):format(key), timeout = timeout })), 10)
  end
  return { hub_id = "h", %s }
end)()]]

local FILL = [[
  local keys, padding, timeout = ...
  local me, callers = phub.process.self(), math.max(keys // 200, 250)
  replies = {}
  for first = 1, callers do
    phub.process.spawn_link(function()
      for key = first, keys, callers do replies[key] = add("big", key, padding, timeout) end
      phub.process.send(me, "filled")
    end)
  end
  for _ = 1, callers do phub.process.receive(function(message) return message == "filled" end) end ]]

local NEIGHBOURS = [[
  local timeout, now = ..., require "phub.core".now
  calls, slowest = 0, 0
  for n = 1, 6 do
    phub.process.spawn(function()
      for key = 1, math.huge do
        local began = now()
        local _, reply = pcall(add, "neighbour" .. n, key, 0, timeout)
        if reply ~= key then failure = failure or tostring(reply) end
        calls, slowest = calls + 1, math.max(slowest, now() - began)
        phub.process.sleep(100)
      end
    end)
  end ]]

-- Repeats a sample of the calls, and makes a new one.
local AUDIT = [[
  local padding, timeout = ...
  for key = 1, #replies, #replies // 100 do assert(add("big", key, padding, timeout) == replies[key], key) end
  replies[#replies + 1] = add("big", #replies + 1, padding, timeout)
  assert(not failure, failure)
  local longest = slowest
  slowest = 0
  return replies[#replies] - #replies, calls, longest ]]

describe(("a child with %d keys"):format(KEYS), function()
  local c, postgres

  after_each(function()
    for _, node in ipairs(c and c:live() or {}) do node:kill() end
    if postgres then postgres:stop() end
    postgres = nil
    os_process.finish()
    folders.remove()
  end)

  local function run(options_of)
    c = cluster.start(0)
    local members = {}
    local front = c:add { hub = HUB:format("runs_children = false, " .. options_of()), node = NODE:format(0) }
    local function launch(n)
      members[n] = c:launch { hub = HUB:format(options_of(n)), node = NODE:format(n) }
      members[n]:eval_within(PATIENCE_MS, "return") -- it reads its storage first
    end
    local function audit(event, fn)
      local began = os.time()
      fn()
      local surplus, calls, slowest = front:eval_within(PATIENCE_MS, AUDIT, PADDING, PATIENCE_MS)
      assert.equal(0, surplus)
      print(("# %s: %d s; %d calls of neighbours, slowest %.0f ms"):format(event, os.time() - began, calls, slowest))
    end
    local function await_members()
      eventually(function() return front:eval "return #phub.nodes 'h'" == 3 end, PATIENCE_MS)
    end
    for n = 1, 3 do launch(n) end
    await_members()
    front:eval_within(PATIENCE_MS, FILL, KEYS, PADDING, PATIENCE_MS)
    front:eval(NEIGHBOURS, PATIENCE_MS)
    local owner = tonumber(front:eval "return phub.get_pid('h', 'big').node":match "%d")
    audit("crash", function() members[owner]:kill() end)
    audit("return", function() launch(owner) await_members() end)
    for n = 1, 3 do
      audit("stop of node " .. n, function() members[n]:stop(PATIENCE_MS) end)
      audit("start of node " .. n, function() launch(n) await_members() end)
    end
    assert.equal(KEYS + 8, front:eval [[
      local entry
      assert(require "phub.hub.states".read("h", { "big" }, 10000, function(entries) entry = entries[1] end))
      return require "phub.core".state_unpack(assert(entry.packed, entry.err)).state.count ]])
    for _, node in ipairs(c) do assert.equal(0, node:logged "phub error", node.process.errors) end
  end

  it("keeps them with directories", function()
    local disks = folders.new()
    run(function(n)
      return "partition_tolerance_strategy = " .. QUORUM .. (n and (", storage = '%s/%d'"):format(disks, n) or "")
    end)
  end)

  it("keeps them with PostgreSQL", function()
    postgres = servers.postgres()
    run(function() return ("storage = %q"):format(postgres.url) end)
  end)
end)
