-- A node of another tree, a release without state versions, never overwrites a state that has one. `make mixed` runs
-- this with the last release.
--
--   eval "$(make env)"; lua5.4 spec/core/versions.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local other = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local WALLETS, WAIT_MS = 8, 60000

local BOOT = [[
  local version, alters = ...
  local function alter(_, saved) return saved end
  require "spec.support.releases".load(version, { alter_handover_state = alters and alter })
  assert(phub.start_link { hub_id = "h" }) ]]
local ADD = [[ return assert(require "spec.support.releases".add(...)) ]]
local WAITS = [[ return select(4, phub.child_lookup("h", ..., { with_metadata = true })) == "state" ]]

local function run(alters)
  local c = cluster.start(0)
  local function boot(version, env)
    local node = c:add { hub = false, env = env }
    node:eval(BOOT, version, alters)
    return node
  end
  local old = boot(1, OLD)
  for i = 1, WALLETS do old:eval(ADD, "w" .. i, i) end
  local new = boot(2)
  eventually(function() return #old:eval "return phub.nodes 'h'" == 1 end, WAIT_MS)
  old:eval "assert(phub.drain 'h')"
  for i = 1, WALLETS do assert(new:eval(ADD, "w" .. i, 1) == i + 1) end
  assert(#new:eval [[ return require "spec.support.releases".migrations() ]] == WALLETS)

  old:eval "assert(phub.undrain 'h')"
  new:stop(WAIT_MS)
  for i = 1, WALLETS do
    eventually(function() return old:eval(WAITS, "w" .. i), "a wallet does not wait" end, WAIT_MS)
  end

  new = boot(2)
  eventually(function() return #old:eval "return phub.nodes 'h'" == 1 end, WAIT_MS)
  old:stop(WAIT_MS)
  for i = 1, WALLETS do assert(new:eval_within(WAIT_MS, ADD, "w" .. i, 0, WAIT_MS) == i + 1, "a state is lost") end
  c:stop()
end

for _, alters in ipairs { false, true } do
  run(alters)
  print("ok", ("state versions, %s alter_handover_state"):format(alters and "with" or "without"))
end
