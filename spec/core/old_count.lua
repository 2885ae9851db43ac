-- Type.count and `phub find --count` beside a member of the previous release, where repairs refuse to begin.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/core/old_count.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local folders = require "spec.support.folders"
local items = require "spec.support.items"

local other = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local ACTORS, FROM = 1100, 51 -- more than a page

local c = cluster.start(0)
local member = items.add_node(c, { cluster_size = 2, storage = folders.new() })
local old = items.add_node(c, { cluster_size = 2, storage = folders.new() }, nil, OLD)
local observer = items.add_node(c, { cluster_size = 2, runs_children = false })
member:put(items.numbered(ACTORS))

local expected = ACTORS - FROM + 1
for _, node in ipairs { member, observer, observer } do -- an observer asks each member in turn
  local count, err = node:count { where = { a = { from = FROM } }, timeout = 60000 }
  assert(count == expected, tostring(count or err))
end
for _, node in ipairs { member, old } do
  assert(node:phub(0, "find", "item", "a>=" .. FROM, "--count") == expected .. "\n")
end
assert(items.names(old:find { order = "-a", limit = 2 }) == "i1100 i1099")

local backup = folders.new() .. "/backup"
member:phub(0, "backup", backup)
for node, refusal in pairs { [member] = "still runs phub 0.4.0", [old] = "not_supported" } do
  assert(node:phub(1, "each", "item", "a=1", "--yes", "--delete"):find(refusal))
  assert(node:phub(1, "each", "item", "a=1", "--yes", "--call", "remove"):find(refusal))
  assert(node:phub(1, "restore", backup, "--yes", "--replace", "--only", "item:i1"):find(refusal))
end
assert(old:logged "error" == 0, old.process.errors)
c:stop()
folders.remove()
print("ok", "counts are right beside a member of the previous release")
