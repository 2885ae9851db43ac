-- Nodes of the previous release and of this one hand states over in both directions. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/handovers.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local other = assert(arg[1], "which other tree?")
local ENVIRONMENTS = {
  new = {},
  old = {
    LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
    LUA_CPATH = other .. "/build/release/?.so;;",
  },
}
local WAIT_MS = 60000
local CHILDREN = 24

local SETUP = [[
  local migration, replicas = ...
  local tally = { refusals = {}, init_works = true }
  function tally.start(id) return phub.gen_server.start_link(tally, id) end
  function tally.init(id)
    assert(tally.init_works, "cannot start now")
    return { id = id, count = 0 }
  end
  function tally.alter_handover_state(_, given)
    local left = tally.refusals[given.id] or 0
    tally.refusals[given.id] = left - 1
    return assert(left <= 0 and given, "cannot install now")
  end
  function tally.handle_call(state)
    state.count = state.count + 1
    return state.count
  end
  package.loaded.tally = tally
  local replication = { replication_factor = replicas, replication_model = "active_passive" }
  assert(phub.start_link {
    hub_id = "h",
    migration_strategy = phub.strategy.migration[migration] { handover = true },
    redundancy_strategy = replicas and phub.strategy.redundancy.replication(replication),
  }) ]]
local INCREMENT_ALL = [[
  local children, expected = ...
  for i = 1, children do
    local count = assert(phub.call("h", { id = "t" .. i, start = { "tally", "start", { i } } }, "add", 40000))
    assert(count == expected, ("t%d has the count %d instead of %d"):format(i, count, expected))
  end ]]
local REFUSE = "for id = 1, ... do package.loaded.tally.refusals[id] = select(2, ...) end"
local SET_INIT = "package.loaded.tally.init_works = ..."
local DRAIN = "return phub.drain 'h'" -- fails until the node knows that the other one takes children

-- The states go to the second node in a join and a drain, return in a drain, and go again in the first node's stop.
local function run(migration, case)
  local c = cluster.start(0, { hub = false })
  local first = c:add { env = ENVIRONMENTS[case.from] }
  local second = c:add { env = ENVIRONMENTS[case.to] }
  first:eval(SETUP, migration, case.replicas)
  first:eval_within(WAIT_MS, INCREMENT_ALL, CHILDREN, 1)
  second:eval(SETUP, migration, case.replicas)
  eventually(function() return #first:eval "return phub.nodes 'h'" == 1 end, WAIT_MS)
  for i, node in ipairs(case.replicas and {} or { first, second }) do
    eventually(function() return node:eval_within(WAIT_MS, DRAIN) end, WAIT_MS)
    assert(not next(node:eval "return phub.process_list('h', 'local')"), "a drained node has children")
    node:eval_within(WAIT_MS, INCREMENT_ALL, CHILDREN, 1 + i)
    if node == first then node:eval "assert(phub.undrain 'h')" end
  end
  second:eval(REFUSE, CHILDREN, case.refusals or 0)
  second:eval(SET_INIT, not case.init_fails)
  first:eval_within(WAIT_MS, "phub.stop 'h'")
  second:eval(SET_INIT, true)
  second:eval_within(WAIT_MS, INCREMENT_ALL, CHILDREN, case.replicas and 2 or 4)
  for _, node in ipairs(c) do node:kill() end
  c:stop()
end

for _, migration in ipairs { "hot_swap", "cold_swap" } do
  run(migration, { from = "old", to = "new", refusals = 3 })
  run(migration, { from = "new", to = "old", refusals = 3 })
  run(migration, { from = "old", to = "new", init_fails = true })
  run(migration, { from = "new", to = "old", init_fails = true })
  run(migration, { from = "old", to = "new", replicas = 2 })
  run(migration, { from = "new", to = "old", replicas = 2 })
end
print("ok", "states move between the releases in joins, drains and stops, also after refusals")

-- Moves the child to this node, and calls it there.
local CALL_HERE = [[
  local child, request = ...
  local spec = require "spec.support.graphs".spec(table.unpack(child))
  assert(phub.call("h", spec, {}, 30000))
  assert(phub.migrate_child("h", spec.id, phub.node.self()))
  return assert(phub.call("h", spec, request, 30000)) ]]

local c = cluster.start(0, { hub = false })
local old, new = c:add { env = ENVIRONMENTS.old }, c:add {}
for _, node in ipairs(c) do node:eval(SETUP, "hot_swap") end
for _, node in ipairs(c) do
  eventually(function() return #node:eval "return phub.nodes 'h'" == 1 end, WAIT_MS)
end
for _, child in ipairs { { "durable", "whole", { durable = true } }, { "saves", "explicit" }, { "plain", "whole" } } do
  local function expect(expected, node, request)
    local text = node:eval_within(WAIT_MS, CALL_HERE, child, request)
    assert(text == expected, ("%s has %s instead of %s"):format(child[1], text, expected))
  end
  expect("{a={},b=#2,}", new, { share = true, attach = true })
  expect("{a={old=true,},b=#2,}", old, { set = "old" })
  expect("{a={old=true,},b=#2,}", new, {})
end
for _, node in ipairs(c) do node:kill() end
c:stop()
print("ok", "shared tables stay shared in both directions")
