-- A rolling upgrade and a rollback under keyed calls, while both releases seal keys. Every key keeps its first reply,
-- also in a backup that the command of the other release restores. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_sealing.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local NEW = {}
local WAIT_MS, BOOTHS, STEP_KEYS = 60000, 6, 100

local START = [[
  tickets = require "spec.app.support.tickets"
  local ok, err = pcall(tickets.start, ...)
  return ok and "ok" or tostring(err) ]]

local LOAD = [[
  replies, running = {}, ...
  for booth = 1, running do
    replies[booth] = {}
    phub.process.spawn(function()
      repeat
        local number = #replies[booth] + 1
        local reply = tickets.sell("b" .. booth, "k" .. number)
        if reply:find "^<" then replies[booth][number] = reply end
        assert(not replies[booth][number] or reply == ("<k%d is ticket %d>"):format(number, number), reply)
        phub.process.sleep(2)
      until stops and replies[booth][number]
      phub.process.undisturbed(function() running = running - 1 end)
    end)
  end ]]

local COUNTS = [[
  local counts = {}
  for booth, list in ipairs(replies) do counts[booth] = #list end
  return counts ]]

local CHECK = [[
  for booth, count in ipairs(...) do
    for number, reply in ipairs(tickets.sell_range("b" .. booth, 1, count)) do
      assert(reply == ("<k%d is ticket %d>"):format(number, number), reply)
    end
    assert(tickets.count("b" .. booth) == count)
  end ]]

local server, c = servers.postgres(), cluster.start(0, { hub = false })

local function boot(storage, env)
  local node = c:add { env = env }
  node.storage = storage
  local result = node:eval_within(WAIT_MS, START, { cluster_size = 3, storage = storage })
  if result == "ok" then return node end
  node:kill()
  return nil, result
end

local function command(env, node, ...)
  env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = node.address, LUA_PATH = env.LUA_PATH, LUA_CPATH = env.LUA_CPATH }
  local process = os_process.script("lua/bin/phub", { args = { ... }, env = env })
  assert(process:wait(WAIT_MS).code == 0, process.errors)
end

---@param place fun(): string  a storage for a further node
---@param format_of fun(storage: string): integer
local function upgrade(place, format_of, command_env, has_directories)
  local nodes, backup = {}, folders.new() .. "/backup"
  for i = 1, 3 do nodes[i] = assert(boot(place(), OLD)) end
  local client = c:add {}
  assert(client:eval_within(WAIT_MS, START,
    { cluster_size = 3, runs_children = false, storage = not has_directories and place() or nil }) == "ok")
  local function await_progress()
    for booth, count in ipairs(client:eval(COUNTS)) do
      eventually(function() return client:eval(COUNTS)[booth] >= count + STEP_KEYS end, WAIT_MS)
    end
  end
  local function restart(i, how, env)
    nodes[i][how](nodes[i], WAIT_MS)
    nodes[i] = assert(boot(nodes[i].storage, env))
    await_progress()
  end
  client:eval(LOAD, BOOTHS)
  restart(1, "stop")
  restart(2, "kill")
  restart(1, "kill", OLD)
  restart(1, "kill")
  restart(3, "stop")
  for _, node in ipairs(nodes) do assert(format_of(node.storage) == 4) end
  client:eval "stops = true"
  eventually(function() return client:eval "return running" == 0 end, WAIT_MS)
  local counts = client:eval(COUNTS)
  client:eval_within(WAIT_MS, CHECK, counts)

  command(command_env, nodes[1], "backup", backup)
  for _, node in ipairs(c:live()) do node:kill() end
  return backup, counts
end

local function restore(backup, counts, place, command_env)
  local nodes = { assert(boot(place())), assert(boot(place())), assert(boot(place(), OLD)) }
  command(command_env, nodes[1], "restore", backup)
  nodes[2]:eval_within(WAIT_MS, CHECK, counts)
  for _, node in ipairs(c:live()) do node:kill() end
end

local function format_of_directory(path)
  local _, output = os_process.sh(("sqlite3 -readonly '%s/hub.db' 'PRAGMA user_version'"):format(path))
  return tonumber(output)
end

local function format_of_database() return tonumber(server:sql "select version from phub.format") end

-- Each backup is restored into the other kind of storage.
local ok, err = xpcall(function()
  local backup, counts = upgrade(folders.new, format_of_directory, OLD, true)
  local url = server:create "restored"
  restore(backup, counts, function() return url end, NEW)
  backup, counts = upgrade(function() return server.url end, format_of_database, NEW)
  restore(backup, counts, folders.new, OLD)
  restore(backup, counts, folders.new, NEW)
end, debug.traceback)
for _, node in ipairs(c:live()) do node:kill() end
for _, node in ipairs(ok and {} or c) do io.stderr:write(node.name, ":\n", node.process.errors:sub(1, 2000), "\n") end
server:stop()
os_process.finish()
folders.remove()
assert(ok, err)
print("ok", "keys keep their replies through an upgrade, a rollback, and the backups of both releases")
