-- An edit of child_specs beside nodes of the previous release, and a rollback to it. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/static_children.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"

local other = assert(arg[1], "which other tree?")
local ENVIRONMENTS = {
  new = {},
  old = {
    LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
    LUA_CPATH = other .. "/build/release/?.so;;",
  },
}
local WAIT_MS = 60000

local START = [[
  local from, storage = ...
  local specs = {}
  for id, what in pairs(from) do
    specs[#specs + 1] = { id = id, start = { "spec.support.children", "start", { { from = what } } } }
  end
  assert(phub.start_link { hub_id = "h", child_specs = specs, storage = storage }) ]]
local LISTED = [[
  local from = {}
  for id in pairs(phub.process_list "h") do from[#from + 1] = id .. "=" .. phub.call("h", id, "args").from end
  table.sort(from)
  return table.concat(from, " ") ]]

local c = cluster.start(0, { hub = false })

local function add(release, from, storage)
  local node = c:add { env = ENVIRONMENTS[release] }
  node:eval(START, from, storage)
  return node
end

local function expect(node, listed)
  eventually(function()
    local seen = node:eval(LISTED)
    return assert(seen == listed, seen)
  end, WAIT_MS)
end

-- An edit applies at once. The old node's other child stays until that node is forgotten, and a rollback is one more edit.
local old = add("old", { a = "1", b = "1" })
expect(old, "a=1 b=1")
local new = add("new", { a = "2", c = "2" })
expect(new, "a=2 b=1 c=2")
expect(old, "a=2 b=1 c=2")
old:stop()
expect(new, "a=2 b=1 c=2")
eventually(function() return new:eval("return phub.node.forget(...)", old.name) end, WAIT_MS)
expect(new, "a=2 c=2")
expect(add("old", { a = "1", b = "1" }), "a=1 b=1 c=2")
for _, node in ipairs(c:live()) do node:kill() end

-- Each release opens the directory that the other one has written.
local directory = folders.new()
local STEPS = {
  { "old", { a = "1", b = "1" }, "a=1 b=1" },
  { "new", { a = "2" }, "a=2" },
  { "old", { a = "1", b = "1" }, "a=1 b=1" },
  { "new", { a = "3" }, "a=3" },
}
for _, step in ipairs(STEPS) do
  local node = add(step[1], step[2], directory)
  expect(node, step[3])
  node:stop()
end
c:stop()
folders.remove()
print("ok", "static children follow the lists of both releases")
