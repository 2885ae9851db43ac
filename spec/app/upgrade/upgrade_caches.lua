-- A large actor through an upgrade and a rollback. The releases send each other standing feeds and differences, and
-- open each other's caches. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_caches.lua OTHER_TREE
local booths = require "spec.app.support.large_booths"
local cluster = require "spec.support.cluster"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local tree = assert(arg[1], "which other tree?")
local OLD = { env = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
} }

local c, nodes, round = cluster.start(0, { hub = false }), {}, 1

-- The node misses more than a delta can carry.
local function restart(i, how, options)
  nodes[i][how](nodes[i], booths.WAIT_MS)
  round = round + 1
  booths.sell(nodes[i % 3 + 1], "main", round)
  nodes[i] = booths.boot(c, nodes[i].storage, options)
  booths.sell(nodes[i], "main", round)
  nodes[i]:eval "phub.process.sleep(1500)" -- for a review of the caches
end

local ok, err = xpcall(function()
  for i = 1, 3 do nodes[i] = booths.boot(c, folders.new(), OLD) end
  booths.sell(nodes[1], "main", round)
  booths.await_cache(nodes)
  for i, how in ipairs { "stop", "kill", "stop" } do restart(i, how) end
  local holder, first = booths.await_cache(nodes), 1
  while nodes[first] ~= holder do first = first + 1 end
  restart(first, "kill", OLD)
  restart(first % 3 + 1, "stop", OLD)
  for _, node in ipairs(c) do assert(node:logged "malformed" + node:logged "damaged" == 0, node.name) end
end, debug.traceback)
for _, node in ipairs(c:live()) do node:kill() end
for _, node in ipairs(ok and {} or c) do io.stderr:write(node.name, ":\n", node.process.errors:sub(1, 2000), "\n") end
os_process.finish()
folders.remove()
assert(ok, err)
print("ok", "a large actor keeps its replies through an upgrade and a rollback")
