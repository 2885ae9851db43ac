-- A node of the previous release ignores the grace period of the others, and the child that a stalled node names.
-- It starts its share at once, and the rest waits. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/waiting_children.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local other = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local WAIT_MS, CHILDREN = 60000, 90

local SETUP = [[
  local worker = {}
  function worker.start() return phub.gen_server.start_link(worker) end
  function worker.init() return {} end
  function worker.handle_cast() require "luv".sleep(3600000) end
  function worker.handle_call() return phub.node.self() end
  package.loaded.worker = worker
  assert(phub.start_link { hub_id = "h", nodedown_grace_period = ... }) ]]
local START = [[
  local count, name = ...
  local there = {}
  for i = 1, count do
    local node = assert(phub.call("h", { id = "c" .. i, start = { "worker", "start" } }, "where", 30000))
    if node == name then table.insert(there, "c" .. i) end
  end
  return there ]]
local COUNT_PLACES = [[
  local counts = {}
  for _, id in ipairs(...) do
    local _, instances, _, waiting = phub.child_lookup("h", id, { with_metadata = true })
    local place = waiting or next(instances)
    counts[place] = (counts[place] or 0) + 1
  end
  return counts ]]

local c = cluster.start(0, { hub = false, node = "{ stall_timeout = 4000 }" })
local old, new, blocked = c:add { env = OLD }, c:add {}, c:add {}
for _, node in ipairs(c) do node:eval(SETUP, node ~= old and 3600000 or nil) end
for _, node in ipairs(c) do
  eventually(function() return #node:eval "return phub.nodes 'h'" == 2 end, WAIT_MS)
end
local ids = new:eval_within(WAIT_MS, START, CHILDREN, blocked.name)
new:eval("phub.cast('h', ..., 'block')", ids[1])
eventually(function() return new:logged("child " .. ids[1] .. " has blocked") > 0 end, WAIT_MS)
eventually(function()
  local counts = new:eval(COUNT_PLACES, ids)
  return counts[old.name] and counts.node_down and not counts.moving and not counts[blocked.name]
end, WAIT_MS)
assert(old:logged "malformed" == 0, "the old node cannot read the heartbeats")
assert(new:eval_within(WAIT_MS, "return phub.restart_child('h', ...)", ids[1]))
blocked:kill()
assert(old:eval("return phub.node.forget(...)", blocked.name))
assert(#old:eval_within(WAIT_MS, START, CHILDREN, blocked.name) == 0)
for _, node in ipairs(c:live()) do node:kill() end
c:stop()
print("ok", "an old node starts its share of a lost node's children, and the others wait")
