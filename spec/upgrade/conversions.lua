-- Beside the previous release, a durable spec for a plain child fails. After the upgrade it converts the child.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/conversions.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local WAIT_MS = 60000

local START = [[
  local migration = phub.strategy.migration.hot_swap { handover = true }
  assert(phub.start_link { hub_id = "h", storage = ..., migration_strategy = migration }) ]]

-- The reply, or the error's code.
local CALL = [[
  local durable, amount = ...
  local reply, err = phub.call("h", require "spec.support.tabs".spec("t", durable or nil), amount, 30000)
  return reply or err.code ]]

local function expect(expected, node, durable, amount)
  local result = node:eval_within(WAIT_MS, CALL, durable, amount)
  assert(result == expected, ("%s instead of %s"):format(result, expected))
end

local c = cluster.start(0, { hub = false })
local old, new = c:add { env = OLD }, c:add {}
local old_storage = folders.new() .. "/hub"
old:eval_within(WAIT_MS, START, old_storage)
new:eval_within(WAIT_MS, START, folders.new() .. "/hub")
for _, node in ipairs { old, new } do
  eventually(function() return #node:eval "return phub.nodes 'h'" == 1 end, WAIT_MS)
end

expect(5, old, false, 5)
for _, holder in ipairs { old, new } do
  holder:eval_within(WAIT_MS, "assert(phub.migrate_child('h', 't', phub.node.self()))")
  expect("not_supported", new, true, 1)
  expect(5, new, false, 0)
end

old:eval_within(WAIT_MS, "phub.stop 'h'")
old:kill()
local upgraded = c:add { name = old.name }
upgraded:eval_within(WAIT_MS, START, old_storage)
eventually(function() return #new:eval "return phub.nodes 'h'" == 1 end, WAIT_MS)
eventually(function() return upgraded:eval_within(WAIT_MS, CALL, true, 0) == 5 end, WAIT_MS)
expect(6, upgraded, true, 1)
upgraded:eval_within(WAIT_MS, "assert(phub.restart_child('h', 't'))")
expect(6, new, false, 0)

for _, node in ipairs { new, upgraded } do node:kill() end
c:stop()
folders.remove()
print("ok", "a plain child is converted once no node runs the previous release")
