-- An upgrade of a hub that saves only in memory stops at its first node, until that node says so. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/in_memory.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local WAIT_MS, CHILDREN = 60000, 30

-- Adds 1 to each child, and returns how many of them run on the node of that name.
local ADD = [[
  local kind, prefix, count, expected, name = ...
  local there = 0
  for i = 1, count do
    local id = prefix .. i
    local n, err = phub.call("h", require "spec.support.meters"[kind](id), 1, 30000)
    assert(n == expected, ("%s: %s"):format(id, n or err))
    if select(2, phub.child_lookup("h", id))[name] then there = there + 1 end
  end
  return there ]]

local c = cluster.start(3, { env = OLD })
local round = 0

local function add_to_all(asker, holder)
  round = round + 1
  local there = 0
  for _, kind in ipairs { "durable", "saving" } do
    there = there + asker:eval_within(WAIT_MS, ADD, kind, kind, CHILDREN, round, holder.name)
  end
  return there
end

local function ready(node, ...)
  local process = os_process.script("lua/bin/phub",
    { args = { "ready", "--at", node.address, ... }, env = { PHUB_COOKIE = cluster.cookie } })
  return process:wait(WAIT_MS).code == 0, process.out
end

local function replace(node, options)
  node:stop()
  local new = c:add(options)
  c:settle()
  eventually(function() return add_to_all(new, new) > 0 end, WAIT_MS)
  return new
end

c:settle()
add_to_all(c[1], c[1])

local silent = replace(c[1], { env = { PHUB_IN_MEMORY = false } })
local is_ready, report = ready(silent)
assert(not is_ready and report:find "PHUB_IN_MEMORY=1", report)
assert(ready(c[2], "--wait", "30"))
assert(c[2]:eval_within(WAIT_MS, ADD, "durable", "new", CHILDREN, 1, silent.name) > 0)

local by_variable = replace(silent, { env = { PHUB_IN_MEMORY = "1" } })
assert(ready(by_variable, "--wait", "30"))
for i = 2, 3 do
  local by_option = replace(c[i], { env = { PHUB_IN_MEMORY = false }, hub = '{ hub_id = "h", storage = false }' })
  assert(ready(by_option, "--wait", "30"))
end
c:stop()
print "ok: saving children stay through an upgrade that stops at a node without a storage"
