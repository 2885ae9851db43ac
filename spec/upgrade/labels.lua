-- `requires` is refused beside nodes of the previous release, and works after the upgrade. That release then refuses the
-- directories, the database and the backups, and leaves them untouched. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/labels.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local other = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local WAIT_MS = 60000

local START = [[
  local config, statics = ...
  config.child_specs = {}
  for id, group in pairs(statics or {}) do
    local spec = { id = id, start = { "spec.support.counter", "start" }, requires = group and { group = group } or nil }
    table.insert(config.child_specs, spec)
  end
  local hub, err = phub.start_link(config)
  return hub and "ok" or err.code ]]

-- The result of each way in which a spec reaches a hub.
local WAYS_IN = [[
  local function spec(id)
    return { id = id, start = { "spec.support.counter", "start" }, durable = true, requires = { group = "eu" } }
  end
  local function code(result, err) return result and "ok" or err.code end
  local function start(id)
    local future, err = phub.start_child("h", spec(id), { awaitable = true, timeout = 50000 })
    if not future then return err.code end
    local failure = future:await().errors[1]
    return failure and failure.reason or "ok"
  end
  return table.concat({
    start "started",
    code(phub.call("h", spec "called", "add", 50000)),
    code(phub.restart_child("h", spec "plain")),
    ... and code(phub.cast("h", spec "cast", 1)) or nil,
  }, " ") ]]

local ADD = [[
  return phub.call("h", { id = ..., start = { "spec.support.counter", "start" }, durable = true }, "add", 50000) ]]

local STATICS = [[
  local parts = {}
  for _, id in ipairs { "a", "b", "c" } do
    local spec, instances = phub.child_lookup("h", id)
    if spec and next(instances) then table.insert(parts, spec.requires and id .. "@" .. next(instances) or id) end
  end
  return table.concat(parts, " ") ]]

local c

local function same(expected, seen) return assert(seen == expected, ("%s instead of %s"):format(seen, expected)) end

local function expect(expected, node, chunk, ...)
  local arguments = { ... }
  eventually(function() return same(expected, node:eval_within(WAIT_MS, chunk, table.unpack(arguments))) end, WAIT_MS)
end

--- Without a group, the node has the previous release. With `previous`, it takes the name of that stopped node.
local function add(group, config, statics, previous)
  local options = previous and ("{ name = %q }"):format(previous.name)
  local node = c:add { env = group and { PHUB_LABELS = "group=" .. group } or OLD, node = options }
  node.name = previous and previous.name or node.name
  return node, node:eval_within(WAIT_MS, START, config, statics)
end

local function command(env, node, ...)
  local variables = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = node and node.address }
  for name, value in pairs(env or {}) do variables[name] = value end
  local script = (env and other .. "/" or "") .. "lua/bin/phub"
  local process = os_process.script(script, { args = { ... }, env = variables })
  return process:wait(WAIT_MS).code, process.errors .. process.out
end

local function check_backup(node)
  local file = folders.new() .. "/backup"
  assert(command(nil, node, "backup", file) == 0)
  local code, text = command(OLD, nil, "restore", file, "--storage", folders.new() .. "/restored")
  assert(code ~= 0 and text:find "the backup has format 4", text)
end

local function upgrade(storage_of, version)
  local before, after = { a = false, b = false }, { a = false, b = "eu", c = "eu" }
  local function config(number, is_new)
    local list_version = version and version + (is_new and 1 or 0)
    return { hub_id = "h", storage = storage_of(number), child_specs_version = list_version }
  end
  c = cluster.start(0, { hub = false })
  local first, second = add(nil, config(1), before), (add(nil, config(2), before))
  local third = add(nil, config(3), before)
  expect("a b", third, STATICS)
  same(1, third:eval_within(WAIT_MS, ADD, "plain"))

  first:stop(WAIT_MS)
  first = add("eu", config(1, true), after, first)
  eventually(function() return first:logged "`requires`, which is not_supported" == 1 end, WAIT_MS)
  same("not_supported not_supported not_supported not_supported", first:eval_within(WAIT_MS, WAYS_IN, true))
  same("eu", first:eval [[ return phub.labels "h"[phub.node.self()].group ]])
  same(0, (command(nil, first, "ready", "--wait", "50")))
  second:stop(WAIT_MS)
  second = add("us", config(2, true), after, second)
  expect("a b", second, STATICS)
  same(2, second:eval_within(WAIT_MS, ADD, "plain"))
  assert(third:logged "error" == 0, third.process.errors)

  third:stop(WAIT_MS)
  third = add("us", config(3, true), after, third)
  expect(("a b@%s c@%s"):format(first.name, first.name), third, STATICS)
  same("ok ok ok ok", third:eval_within(WAIT_MS, WAYS_IN, true))
  same(3, third:eval_within(WAIT_MS, ADD, "plain"))
  same(first.name, third:eval [[ return phub.call("h", "plain", "where") ]])
  check_backup(third)
  third:stop(WAIT_MS)
  return third
end

local function finish(text)
  for _, node in ipairs(c:live()) do node:kill() end
  print("ok", text)
end

--- SQLite creates an empty log and its index even to read the version.
local function contents(folder)
  local script = "cd '%s' && find . -type f ! -empty ! -name hub.db-shm | sort | xargs sha256sum"
  return (select(2, os_process.sh(script:format(folder))))
end

-- The node that goes back has never run a child with `requires`.
for _, version in ipairs { false, 1 } do
  local directories = { folders.new(), folders.new(), folders.new() }
  local stopped = upgrade(function(number) return directories[number] end, version or nil)
  local before = contents(directories[3])
  assert(before:find "hub.db")
  same("storage_version", select(2, add(nil, { hub_id = "h", storage = directories[3] }, nil, stopped)))
  same(before, contents(directories[3]))
  finish("directories" .. (version and ", and lists with versions" or ""))
end

local server = servers.postgres()
local url = server:create "labels"
local stopped = upgrade(function() return url end)
same("storage_version", select(2, add(nil, { hub_id = "h", storage = url }, nil, stopped)))
finish "PostgreSQL"

-- The format is that of the whole database.
url = server:create "shared"
c = cluster.start(0, { hub = false })
local neighbour, node = add(nil, { hub_id = "other", storage = url }), add("eu", { hub_id = "h", storage = url })
same(1, node:eval_within(WAIT_MS, ADD, "plain"))
same("not_supported not_supported not_supported", node:eval_within(WAIT_MS, WAYS_IN))
assert(node:logged "Upgrade the nodes in the view phub.old_sessions" == 1)
same("other", server:sql("select hub from phub.old_sessions", "shared"))
neighbour:stop(WAIT_MS)
eventually(function() return server:sql("select count(*) from phub.old_sessions", "shared") == "0" end, WAIT_MS)
expect("true", node, [[ return tostring(phub.restart_child("h", {
  id = "plain", start = { "spec.support.counter", "start" }, durable = true, requires = { group = "eu" } })) ]])
same("5", server:sql("select version from phub.format", "shared"))
finish "another hub of the previous release in the database"
server:stop()
c:stop()
folders.remove()
