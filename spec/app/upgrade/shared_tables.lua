-- The previous release reads a state with shared tables as a tree, and its writes void the record of the sharing.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/shared_tables.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local WAIT_MS = 60000
local CHILDREN = {
  { "durable", "whole", { durable = true } },
  { "once", "versioned", { durable = true, exactly_once = true } },
  { "explicit", "explicit", {} },
  { "plain", "whole", {} },
}

local START = [[
  local migration = phub.strategy.migration.hot_swap { handover = true }
  local quorum = phub.strategy.partition_tolerance.static_quorum { quorum_size = 2, startup_confirm = true }
  assert(phub.start_link {
    hub_id = "h", storage = ..., migration_strategy = migration, partition_tolerance_strategy = quorum,
  }) ]]

-- Moves the child to this node, and calls it there.
local CALL_HERE = [[
  local child, request = ...
  local spec = require "spec.support.graphs".spec(table.unpack(child))
  assert(phub.call("h", spec, {}, 30000))
  assert(phub.migrate_child("h", spec.id, phub.node.self()))
  return assert(phub.call("h", spec, request, 30000)) ]]

local c = cluster.start(0, { hub = false })
local old, new = c:add { env = OLD }, c:add {}
for _, node in ipairs { old, new } do node:eval_within(WAIT_MS, START, folders.new() .. "/hub") end
for _, node in ipairs { old, new } do
  eventually(function() return #node:eval "return phub.nodes 'h'" == 1 end, WAIT_MS)
end

local function expect(expected, node, child, request)
  local text = node:eval_within(WAIT_MS, CALL_HERE, child, request)
  assert(text == expected, ("%s has %s instead of %s"):format(child[1], text, expected))
end

for _, child in ipairs(CHILDREN) do
  expect("{a={},b=#2,}", new, child, { share = true, attach = true })
  expect("{a={old=true,},b={},}", old, child, { set = "old" })
  expect("{a={old=true,},b={},}", new, child, {})
end
for _, node in ipairs(c) do node:kill() end
c:stop()
folders.remove()
print("ok", "the previous release reads shared tables as copies, and keeps its changes to one of them")
