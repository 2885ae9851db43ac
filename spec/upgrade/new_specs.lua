-- The new spec of a restart is altered once, whichever release requests it or runs the child. A durable spec
-- converts a plain child of the other release. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/new_specs.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local WAIT_MS = 60000

local START = [[
  local hub_id, storage = ...
  ALTERED, ENDS = 0, 0
  local function alter(data)
    local args = data.spec.start[3][1]
    ALTERED = ALTERED + 1
    args.marks = args.marks + 1
    args.number = ALTERED
    return data
  end
  local hooks = {
    [phub.hook.child_data_alter] = { { id = "mark", fn = alter } },
    [phub.hook.registry_pid_removed] = { { id = "count", fn = function() ENDS = ENDS + 1 end } },
  }
  assert(phub.start_link { hub_id = hub_id, storage = storage or nil, hooks = hooks }) ]]

local PLACE = [[
  local hub_id = ...
  assert(phub.call(hub_id, require "spec.support.children".spec("a", { marks = 0 }), "args", 30000))
  assert(phub.migrate_child(hub_id, "a", phub.node.self()))
  ALTERED, ENDS = 0, 0 ]]

local RESTART = [[
  local hub_id, round = ...
  ALTERED = 0
  assert(phub.restart_child(hub_id, require "spec.support.children".spec("a", { marks = 0, round = round })))
  return phub.call(hub_id, "a", "args") ]]

local ADD = [[
  local id, durable, amount = ...
  return assert(phub.call("tabs", require "spec.support.tabs".spec(id, durable or nil), amount, 30000)) ]]

local server, c = servers.postgres(), cluster.start(0, { hub = false })

local function check(hub_id, storage, old, new)
  for _, node in ipairs { old, new } do node:eval_within(WAIT_MS, START, hub_id, storage) end
  for _, node in ipairs { old, new } do
    eventually(function() return #node:eval("return phub.nodes(...)", hub_id) == 1 end, WAIT_MS)
  end
  for round, pair in ipairs { { new, old }, { old, new }, { new, new } } do
    local requester, holder = pair[1], pair[2]
    holder:eval_within(WAIT_MS, PLACE, hub_id)
    local args = requester:eval_within(WAIT_MS, RESTART, hub_id, round)
    assert(args.round == round and args.marks == 1, ("round %d has %d marks"):format(round, args.marks))
    assert(holder:eval "return ENDS" == 1, "the child has restarted more than once")
    assert(requester:eval "return ALTERED" == 1, "the requester has not called its handler exactly once")
  end
end

local function check_conversions(old, new)
  for _, node in ipairs { old, new } do node:eval_within(WAIT_MS, "assert(phub.start_link { hub_id = 'tabs' })") end
  for _, node in ipairs { old, new } do
    eventually(function() return #node:eval "return phub.nodes 'tabs'" == 1 end, WAIT_MS)
  end
  for round, pair in ipairs { { new, old }, { old, new } } do
    local requester, holder, id = pair[1], pair[2], "t" .. round
    holder:eval_within(WAIT_MS, ADD, id, false, 0)
    holder:eval_within(WAIT_MS, "assert(phub.migrate_child('tabs', ..., phub.node.self()))", id)
    assert(holder:eval_within(WAIT_MS, ADD, id, false, 5) == 5)
    assert(requester:eval_within(WAIT_MS, ADD, id, true, 1) == 6)
    requester:eval_within(WAIT_MS, "assert(phub.restart_child('tabs', ...))", id)
    assert(holder:eval_within(WAIT_MS, ADD, id, false, 0) == 6, "the converted child has lost its state")
  end
end

local ok, err = pcall(function()
  local old, new = c:add { env = OLD }, c:add()
  c:settle()
  check("plain", false, old, new)
  check("stored", server.url, old, new)
  check_conversions(old, new)
  for _, node in ipairs { old, new } do node:stop(WAIT_MS) end
end)
server:stop()
os_process.finish()
assert(ok, err)
print("ok", "the new spec of a restart is altered once between the releases, and plain children are converted")
