-- Counts, backups and repairs beside a member of the previous release.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/old_commands.lua OTHER_TREE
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

local folder = folders.new()
local backup = folder .. "/backup"
member:phub(0, "call", "item:i2", "run", 'select(2, ...).after(3600000, "remove")')
for number, node in ipairs { member, old } do
  node:phub(0, "backup", backup)
  assert(node:phub(1, "each", "item", "a<9", "--yes", "--delete", "--erase"):find "while a member runs phub 0.5.0")
  assert(node:phub(0, "ps"):find "item:i1100")
  node:phub(0, "each", "item", "a<9", "--yes", "--delete", "--file", folder .. "/job" .. number)
  assert(node:phub(0, "find", "item", "a<9", "--count") == "0\n")
  node:phub(0, "restore", backup, "--yes", "--only", "item:i1", "item:i2")
  assert(node:phub(0, "find", "item", "a<9", "--count") == "2\n")
  node:phub(0, "restore", backup, "--yes", "--replace", "--only", "item:i1")
  assert(node:phub(1, "restore", backup, "--yes", "--replace", "--only", "item:i2"):find "timers cannot be compared")
  node:phub(0, "restore", backup, "--yes", "--replace", "--timers", "restore", "--only", "item:i2")
end
local ERASE = "if require 'phub'.node.self() == %q then select(2, ...).delete { erase = true } end"
local refusals = member:eval([[
  local count = 0
  for i = 101, 140 do
    local _, err = Item("i" .. i):run(...)
    if err and err.reason[2].code == "old_members" then count = count + 1 end
  end
  return count
]], ERASE:format(member.name))
assert(refusals > 0 and member:count { where = { a = { from = FROM } }, timeout = 60000 } == expected)
assert(old:logged "error" == 0, old.process.errors)
c:stop()
folders.remove()
print("ok", "counts, backups and repairs work beside a member of the previous release")
