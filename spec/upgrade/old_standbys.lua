-- A standby on the previous release does not become active while the state waits for a slow start. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/old_standbys.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local other = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local WAIT_MS = 60000
local CHILDREN = 48
local OUTLASTS_EARLY_COMMIT_MS = 7000

-- The argument says what `init` does: "works", "waits" or "fails".
local SETUP = [[
  local tally = { mode = ..., starts = 0 }
  function tally.start() return phub.gen_server.start_link(tally) end
  function tally.init()
    tally.starts = tally.starts + 1
    while tally.mode == "waits" do phub.process.sleep(20) end
    assert(tally.mode ~= "fails", "cannot start here")
    return { count = 0 }
  end
  function tally.handle_call(state)
    state.count = state.count + 1
    return state.count
  end
  package.loaded.tally = tally
  local replicas = { replication_factor = 2, replication_model = "active_passive" }
  assert(phub.start_link {
    hub_id = "h",
    migration_strategy = phub.strategy.migration.cold_swap { handover = true },
    redundancy_strategy = phub.strategy.redundancy.replication(replicas),
  }) ]]
local SET_INIT = "package.loaded.tally.mode = ..."
local STARTS = "return package.loaded.tally.starts"
local INCREMENT_ALL = [[
  local sum = 0
  for i = 1, ... do
    sum = sum + assert(phub.call("h", { id = "t" .. i, start = { "tally", "start" } }, "add", 40000))
  end
  return sum ]]

local function add(c, init, env)
  local node = c:add { env = env }
  node:eval(SETUP, init)
  return node
end

local function leave(first)
  first:eval_within(WAIT_MS, "phub.process.spawn(phub.stop, 'h') phub.process.sleep(...)", OUTLASTS_EARLY_COMMIT_MS)
end

local function fail_moves(first, target)
  first:eval(SET_INIT, "waits")
  target:eval(SET_INIT, "fails")
  eventually(function() return first:logged "does not move" > 0 end, WAIT_MS)
end

for _, disturb in ipairs { leave, fail_moves } do
  local c = cluster.start(0, { hub = false })
  local first = add(c, "works")
  first:eval_within(WAIT_MS, INCREMENT_ALL, CHILDREN)
  local standby = add(c, "works")
  eventually(function() return standby:eval(STARTS) == CHILDREN end, WAIT_MS)
  local target = add(c, "waits")
  eventually(function() return target:eval(STARTS) > 0 end, WAIT_MS)
  local old = add(c, "waits", OLD)
  eventually(function() return #old:eval "return phub.nodes 'h'" == 3 end, WAIT_MS)
  local starts = old:eval(STARTS)
  standby:kill()
  eventually(function() return old:eval(STARTS) > starts end, WAIT_MS)
  disturb(first, target)
  old:eval(SET_INIT, "works")
  local sum = old:eval_within(WAIT_MS, INCREMENT_ALL, CHILDREN)
  for _, node in ipairs(c) do node:kill() end
  c:stop()
  assert(sum == 2 * CHILDREN, ("%d states are lost"):format(2 * CHILDREN - sum))
end
print("ok", "standbys on the previous release get the states that wait for slow starts")
