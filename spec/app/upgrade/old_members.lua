-- A node of the previous release closes the gates of this one, as a member and as an observer. Once it has left and the hub
-- requires this release, it is refused. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/old_members.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local other = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local WAIT_MS = 60000
local HUB = [[{ hub_id = "h",
  partition_tolerance_strategy = phub.strategy.partition_tolerance.static_quorum { quorum_size = 1 } }]]

local GATES = [[
  local release = require "phub.internal.release"
  return release.has_members_before("h", release.V0_10), release.has_members_before("h", release.V0_10 - 1) ]]
local REQUIRE = [[ local release = require "phub.internal.release" return release.require("h", release.V0_10) ]]
local FIRST_PROBLEM = [[ return require "phub.inspect.problems".all({}, 30000)[1].text ]]
local KEYED_CALL = [[
  local spec = require "spec.support.purse".spec(...)
  spec.exactly_once, spec.key_lifetime = true, 60000
  return assert(phub.call("h", spec, 1, { timeout = 30000, key = "k" })) ]]

local c = cluster.start(0, { hub = HUB })
local new = c:add()
for i, hub in ipairs { HUB, '{ hub_id = "h", runs_children = false }' } do
  local old = c:add { hub = hub, env = OLD }
  eventually(function() return new:eval(GATES) end, WAIT_MS)
  assert(select(2, new:eval(GATES)) == false and new:eval(REQUIRE) == false)
  assert(new:eval_within(WAIT_MS, KEYED_CALL, "a" .. i) == 1, "a feature of the previous release is refused")
  assert(old:logged "error" == 0, old.process.errors)
  old:stop(WAIT_MS)
  eventually(function() return not new:eval(GATES) end, WAIT_MS)
end

eventually(function() return new:eval(REQUIRE) end, WAIT_MS)
local old = c:add { env = OLD }
eventually(function() return new:logged "is refused: it runs the previous release" == 1 end, WAIT_MS)
assert(not new:eval(GATES) and #new:eval "return phub.nodes 'h'" == 0)
assert(new:eval_within(WAIT_MS, FIRST_PROBLEM) == old.name .. " is refused: its release of phub is too old")
old:kill()
c:stop()
print("ok", "nodes of the previous release close the gates, and are refused once the hub requires this release")
