-- A rolling upgrade from a dynamic_quorum that this release refuses. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/dynamic_quorum.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local other = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local WAIT_MS = 60000

local START = [[
  assert(phub.start_link {
    hub_id = "h", child_specs = { { id = "a", start = { "spec.support.children", "start", { {} } } } },
    partition_tolerance_strategy = phub.strategy.partition_tolerance.dynamic_quorum { quorum_size = ... },
  }) ]]
local SERVES = [[ return #phub.nodes "h" == ... and not phub.is_partitioned "h" and phub.call("h", "a", "args") ]]

local c = cluster.start(0, { hub = false })

local function expect_service()
  local live = c:live()
  for _, node in ipairs(live) do
    eventually(function() return node:eval(SERVES, #live - 1) end, WAIT_MS)
  end
end

local function add(quorum_size, env)
  local node = c:add { env = env }
  node:eval(START, quorum_size)
  expect_service()
  return node
end

-- The old node's size applies, so two of four nodes are a quorum.
local old = add(25, OLD)
local first, second = add(51), add(51)
add(25, OLD):kill()
first:kill()
expect_service()
for _, name in ipairs { c[4].name, first.name } do
  eventually(function() return old:eval("return phub.node.forget(...)", name) end, WAIT_MS)
end

-- Once the old node leaves, leavers do not count, and one of two nodes is no quorum.
local third = add(51)
old:stop()
second:stop()
expect_service()
add(25, OLD):kill()
eventually(function() return third:eval [[ return phub.is_partitioned "h" ]] end, WAIT_MS)
c:stop()
print "dynamic_quorum: ok"
