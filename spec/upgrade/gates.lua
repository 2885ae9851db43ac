-- A node of the previous release closes the gates of this one, as a member and as an observer. Once it has left and the hub
-- requires this release, it is refused. A directory keeps refusing still older releases after a rollback.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/gates.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"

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
  return release.has_members_before("h", release.V0_11), release.has_members_before("h", release.V0_11 - 1) ]]
local REQUIRE = [[ local release = require "phub.internal.release" return release.require("h", release.V0_11) ]]
local FIRST_PROBLEM = [[ return require "phub.inspect.problems".all({}, 30000)[1].text ]]
local ADD = [[
  return phub.call("h", { id = ..., start = { "spec.support.counter", "start" }, durable = true }, "add", 30000) ]]

local c = cluster.start(0, { hub = HUB })
local new = c:add()
for i, hub in ipairs { HUB, '{ hub_id = "h", runs_children = false }' } do
  local old = c:add { hub = hub, env = OLD }
  eventually(function() return new:eval(GATES) end, WAIT_MS)
  assert(select(2, new:eval(GATES)) == false and new:eval(REQUIRE) == false)
  assert(new:eval_within(WAIT_MS, ADD, "a" .. i) == 1, "a feature of the previous release is refused")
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

-- A hub without a quorum cannot require a release. So only its directory can have told it to.
local START = [[
  local storage, quorum_size = ...
  local quorum = phub.strategy.partition_tolerance.static_quorum { quorum_size = quorum_size, startup_confirm = true }
  assert(phub.start_link { hub_id = "h", storage = storage, partition_tolerance_strategy = quorum }) ]]
local storage = folders.new()
c = cluster.start(0, { hub = false })
new = c:add()
new:eval_within(WAIT_MS, START, storage, 1)
assert(new:eval_within(WAIT_MS, ADD, "a") == 1)
new:stop(WAIT_MS)
old = c:add { env = OLD }
old:eval_within(WAIT_MS, START, storage, 2)
assert(old:eval [[ return phub.is_partitioned "h" ]])
assert(old:eval((REQUIRE:gsub("V0_11", "V0_10"))), "the directory admits a release that is two behind")
old:kill()
c:stop()
folders.remove()
print("ok", "nodes of the previous release close the gates, and are refused once the hub requires this release")
