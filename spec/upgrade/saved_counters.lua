-- Durable counters under the default strategies give no number twice in a rolling upgrade and its rollback, and need a
-- majority of the nodes of both releases. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/saved_counters.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local WAIT_MS, COUNTERS = 60000, 12

-- Returns each counter's new number, or the first error.
local COUNT = [[
  local count, timeout = ...
  local numbers = {}
  for i = 1, count do
    local spec = { id = "c" .. i, start = { "spec.support.counter", "start" }, durable = true }
    local n, err = phub.call("h", spec, "add", timeout)
    if not n then return tostring(err) end
    numbers[i] = n
  end
  return numbers ]]

local function await_quorum(node, size)
  eventually(function() return node:eval [[ return require "phub.core".hub_stats "h".quorum ]] == size end, WAIT_MS)
end

local function upgrade_and_crash(has_storage)
  local c, nodes, disks, last = cluster.start(0), {}, {}, {}

  local function boot(i, env)
    disks[i] = disks[i] or has_storage and folders.new()
    local storage = disks[i] and ("storage = %q"):format(disks[i]) or ""
    local name = nodes[i] and nodes[i].name
    nodes[i] = c:add { env = env, hub = ("{ hub_id = 'h', %s }"):format(storage),
      node = name and ("{ name = %q }"):format(name) }
    nodes[i].name = name or nodes[i].name
    c:settle()
  end

  local function count(node)
    local numbers = node:eval_within(2 * WAIT_MS, COUNT, COUNTERS, WAIT_MS)
    assert(type(numbers) == "table", numbers)
    for i, n in ipairs(numbers) do
      assert(n > (last[i] or 0), ("counter %d has given %d again"):format(i, n))
      last[i] = n
    end
  end

  local function replace(i, env)
    nodes[i]:stop(WAIT_MS)
    count(nodes[i % 3 + 1])
    boot(i, env)
    count(nodes[i])
    await_quorum(nodes[i], 2)
  end

  for i = 1, 3 do boot(i, OLD) end
  count(nodes[1])
  for i = 1, 3 do replace(i) end
  replace(2, OLD)

  nodes[3]:stop(WAIT_MS)
  count(nodes[1])
  nodes[2]:kill()
  eventually(function()
    local outcome = nodes[1]:eval(COUNT, 1, 1000)
    assert(type(outcome) == "string", "the last node has taken a write")
    return outcome:find("children that save wait for " .. nodes[2].name, 1, true), outcome
  end, WAIT_MS)
  for i = 2, 3 do nodes[1]:eval("assert(phub.node.forget(...))", nodes[i].name) end
  await_quorum(nodes[1], 1) -- the new roster restarts the instances, which fails a call under way
  count(nodes[1])
  c:stop()
  print("ok", "an upgrade, a rollback and a crash, " .. (has_storage and "with" or "without") .. " a storage")
end

upgrade_and_crash(true)
upgrade_and_crash(false)
folders.remove()
