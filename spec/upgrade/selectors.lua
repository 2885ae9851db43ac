-- Selectors work beside a node of the previous release, also on a schema that this one has created and still uses.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/selectors.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local WAIT_MS = 60000

local START_HUB = [[ assert(phub.start_link { hub_id = "h", storage = ... }) ]]

-- The children a1 to a8 of the tenant acme, of which the last four sleep, and one of another tenant.
local FILL = [[
  local sleeper = require "spec.support.sleeper"
  for i = 1, 9 do
    local spec = sleeper.spec(i < 9 and "a" .. i or "other", { after = i > 4 and 1000 or 3600000 })
    assert(phub.call("h", spec, { "add", i }, { metadata = { tag = i < 9 and "acme" or "globex" }, timeout = 30000 }))
  end ]]

local LIST = [[
  local words, options = {}, { limit = 3 }
  repeat
    local page = assert(phub.children("h", ..., options))
    for _, child in ipairs(page) do table.insert(words, child.id .. (child.waiting == "asleep" and "z" or "")) end
    options.after = page.next
  until not page.next
  return table.concat(words, " ") ]]

local RESTART = [[
  return assert(phub.restart_children("h", { tag = "acme" }, { max_down = 3, timeout = 30000 })).changed ]]
local STOP = [[
  return #assert(assert(phub.stop_children("h", { tag = "acme" }, { awaitable = true })):await():format()) ]]
local SUM = [[ return require "spec.support.sleeper".call(..., "add", 0) ]]

local server, c = servers.postgres(), cluster.start(0, { hub = false })

local function phub(node, ...)
  local env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = node.address }
  local command = os_process.script("lua/bin/phub", { args = { ... }, env = env })
  command:close_stdin()
  return command:wait(WAIT_MS).code, command.out .. command.errors
end

local function check_command(old, new)
  local code, text = phub(old, "ps", "--tag", "acme")
  assert(code == 0 and text:find "a1" and not text:find "other", text)
  code, text = phub(old, "stop", "--prefix", "other", "--yes")
  assert(code == 1 and text:find "name an upgraded node", text)
  code, text = phub(new, "restart", "--prefix", "other")
  assert(code == 0 and text:find "restarted 1 child", text)
end

local function check(storage, old, new)
  local function start_hub(node) node:eval_within(WAIT_MS, START_HUB, storage()) end
  start_hub(old)
  start_hub(new)
  for _, node in ipairs { old, new } do
    eventually(function() return #node:eval "return phub.nodes 'h'" == 1 end, WAIT_MS)
  end
  old:eval_within(WAIT_MS, FILL)
  eventually(function()
    local listed = new:eval_within(WAIT_MS, LIST, { tag = "acme" })
    return listed == "a1 a2 a3 a4 a5z a6z a7z a8z", listed
  end, WAIT_MS)
  old:eval_within(WAIT_MS, "assert(phub.migrate_child('h', 'a1', phub.node.self()))")
  assert(new:eval_within(WAIT_MS, LIST, { node = old.name }):find "^a1")
  check_command(old, new)
  assert(new:eval_within(WAIT_MS, RESTART) == 8)
  assert(old:eval_within(WAIT_MS, SUM, "a8") == 8)
  assert(new:eval_within(WAIT_MS, STOP) == 8)
  assert(new:eval_within(WAIT_MS, LIST):find "^otherz?$")
  for _, node in ipairs { old, new } do node:eval_within(WAIT_MS, "assert(phub.stop 'h')") end
end

local ok, err = pcall(function()
  local old, new = c:add { env = OLD }, c:add()
  c:settle()
  check(folders.new, old, new)
  check(function() return server.url end, old, new)
  -- The previous release starts on the new functions, and leaves them in place.
  for _, node in ipairs { old, new } do node:eval_within(WAIT_MS, START_HUB, server.url) end
  assert(old:eval_within(WAIT_MS, SUM, "other") == 9)
  assert(new:eval_within(WAIT_MS, LIST):find "^otherz?$")
  for _, node in ipairs { old, new } do node:stop(WAIT_MS) end
end)
server:stop()
os_process.finish()
folders.remove()
assert(ok, err)
print("ok", "selectors list, restart and stop children beside the previous release, with directories and PostgreSQL")
