-- Counts, backups and repairs beside a member of the previous release.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/old_commands.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local folders = require "spec.support.folders"
local items = require "spec.app.support.items"
local os_process = require "spec.support.os_process"

local other = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local ACTORS, FROM = 1100, 51 -- more than a page
local WAIT_MS = 300000

local c = cluster.start(0)
local member = items.add_node(c, { cluster_size = 2, storage = folders.new() })
local old = items.add_node(c, { cluster_size = 2, storage = folders.new() }, nil, OLD)
local observer = items.add_node(c, { cluster_size = 2, runs_children = false })
member:put(items.numbered(ACTORS))

local expected = ACTORS - FROM + 1
for _, node in ipairs { member, observer, observer } do -- an observer asks each member in turn
  local count, err = node:count { where = { { "a", ">=", FROM } }, timeout = 60000 }
  assert(count == expected, tostring(count or err))
end
for _, node in ipairs { member, old } do
  assert(node:phub(0, "find", "item", "a>=" .. FROM, "--count") == expected .. "\n")
end
assert(items.names(old:find { order = "-a", limit = 2 }) == "i1100 i1099")

local folder = folders.new()
local backup = folder .. "/backup"
member:phub(0, "call", "item:i2", "run", 'select(2, ...).after(3600000, "remove")')
-- The command of each release asks the node of the other.
for number, pair in ipairs { { member, OLD }, { old, {} } } do
  local node, paths = table.unpack(pair)
  local env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = node.address }
  for name, path in pairs(paths) do env[name] = path end
  local function phub(...)
    local process = os_process.script("lua/bin/phub", { args = { ... }, env = env })
    assert(process:wait(WAIT_MS).code == 0, process.out .. process.errors)
    return process.out
  end
  phub("ready", "--wait", "60")
  phub("backup", backup)
  assert(phub "ps":find "item:i1100")
  phub("each", "item", "a<5", "--yes", "--delete", "--file", folder .. "/deletion" .. number)
  phub("each", "item", "a<" .. 10 * number, "--yes", "--delete", "--erase", "--file", folder .. "/erasure" .. number)
  assert(phub("find", "item", "a<" .. 10 * number, "--count") == "0\n")
  phub("restore", backup, "--yes", "--only", "item:i1", "item:i2")
  assert(phub("find", "item", "a<9", "--count") == "2\n")
  phub("restore", backup, "--yes", "--replace", "--only", "item:i1", "item:i2")
  phub("each", "item:i1", "item:i2", "--yes", "--file", folder .. "/calls" .. number, "--call", "run", "return 1")
  assert(not phub "ps":find "_each:") -- the note of a finished run is gone
  phub("state", "set", "item:i2", phub("state", "get", "item:i2"))
end
member:eval_within(WAIT_MS, [[
  for i = 101, 140 do assert(Item("i" .. i, { timeout = 60000 }):run "select(2, ...).delete { erase = true }") end ]])
assert(member:count { where = { { "a", ">=", FROM } }, timeout = 60000 } == expected - 40)
assert(old:logged "error" == 0, old.process.errors)
c:stop()
folders.remove()
print("ok", "counts, backups and repairs work beside a member of the previous release")
