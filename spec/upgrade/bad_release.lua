-- A release whose children hang stops at its first node, beside nodes of the previous release and with the command of
-- either one. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/bad_release.lua OTHER_TREE
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local tree = assert(arg[1], "which other tree?")
local folder = folders.new()
local NEW = { XDG_RUNTIME_DIR = folder }
local OLD = {
  XDG_RUNTIME_DIR = folder,
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local WAIT_MS = 120000

folders.write(folder .. "/app.lua", [[
local phub = require "phub"
local name, bug = ...
package.loaded.room = { start = function()
  if bug then phub.process.sleep(math.huge) end
  return phub.gen_server.start_link { init = function() return {} end }
end }
local specs = {}
for i = 1, 30 do specs[i] = { id = "room" .. i, start = { "room", "start" } } end
assert(phub.node.start { name = name, join = { "n1@127.0.0.1", "n2@127.0.0.1" } })
assert(phub.start_link { hub_id = "rooms", child_specs = specs, dsup_shutdown_timeout = 3000 })
phub.run()
]])

local nodes = {}

local function name_of(number) return ("n%d@127.0.0.1"):format(number) end

local function stop(number)
  nodes[number]:signal "term"
  nodes[number]:wait(WAIT_MS)
end

local function start(number, env, bug)
  if nodes[number] then stop(number) end
  nodes[number] = os_process.script(folder .. "/app.lua", { args = { name_of(number), bug }, env = env })
end

local function is_ready(number, env, seconds)
  local words = { "ready", "--at", name_of(number), "--wait", tostring(seconds) }
  local process = os_process.script("lua/bin/phub", { args = words, env = env })
  return process:wait(WAIT_MS).code == 0, process.out
end

for number = 1, 2 do start(number, OLD) end
for number = 1, 2 do assert(is_ready(number, NEW, 60)) end

start(1, NEW, "hang")
for _, command in ipairs { OLD, NEW } do
  local has_passed, text = is_ready(1, command, 10)
  assert(not has_passed and text:find "rejects the children of room.start", text)
end

start(1, NEW)
for _, command in ipairs { OLD, NEW } do assert(is_ready(1, command, 60)) end
for number = 1, 2 do stop(number) end
folders.remove()
print "ok: a release that hangs stops at its first node, with the command of either release"
