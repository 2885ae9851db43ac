-- Beside a node of the previous release, an exactly_once callback's call to a spec with `requires` is refused, and its
-- cast waits for the upgrade. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/required_labels.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local other = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local WAIT_MS = 60000

local c = cluster.start(0, { hub = [[{ hub_id = "h",
  partition_tolerance_strategy = phub.strategy.partition_tolerance.static_quorum { quorum_size = 1 } }]] })
local new = c:add { env = { PHUB_LABELS = "group=eu" } }
local old = c:add { hub = '{ hub_id = "h", runs_children = false }', env = OLD }
eventually(function()
  return new:eval [[
    local release = require "phub.internal.release"
    return release.has_members_before("h", release.V0_11) ]]
end, WAIT_MS)

local code = new:eval_within(WAIT_MS, [[
  local once = require "spec.support.once"
  local target = once.spec("target", { requires = { group = "eu" } })
  function once.code.send()
    local _, err = phub.call("h", target, { "add", 1 })
    assert(phub.cast("h", target, { "add", 1 }))
    return err.code
  end
  return assert(phub.call("h", once.spec "sender", { "send" }, 50000)) ]])
assert(code == "not_supported", code)
old:stop(WAIT_MS)
eventually(function() return new:eval [[ return phub.call("h", "target", { "get" }).n ]] == 1 end, WAIT_MS)
c:stop()
print("ok", "a callback's call with `requires` is refused, and its cast arrives after the upgrade")
