-- Costs that grow with a number: of idle and stopped children, of remote subscribers, of sleepers in PostgreSQL, and
-- of the actors in a backup that `phub check` reads.
local checked = require "spec.app.support.checked"
local child = require "spec.bench.child"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local items = require "spec.app.support.items"
local measure = require "spec.bench.measure"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local BATCH, LIMIT_MS = 1000, 600000

local NEXT_VERSION = [[
  local Item = actor("item", { state_version = 2, view = function(self) return { price = self.price } end,
    migrate_state = function(state) return { price = state.cost } end })
  function Item:remove() actor.delete() end ]]

local function resident(b, node) return b:on(node, "memory.used").process end

local function idle_children(b, n)
  local c, runs = b:cluster(1), {}
  b:on(c[1], "bulk.fill", n)
  for i = 1, 5 do runs[i] = c[1]:eval "local began = os.clock() collectgarbage() return os.clock() - began" end
  b:row { key = "sizes_collection", nodes = 1, n = n, unit = "s", value = measure.median(runs), runs = runs,
    what = "CPU time of a collection among idle children" }
  b:close(c, n)
end

local function stopped_children(b, n)
  local c = b:cluster(1)
  local function start_and_stop(first)
    b:on(c[1], "bulk.start", child.specs(first, first + BATCH - 1))
    b:on(c[1], "bulk.stop", child.ids(first, first + BATCH - 1))
    return resident(b, c[1])
  end
  local before, after = start_and_stop(n + BATCH), nil
  for first = 1, n, BATCH do after = start_and_stop(first) end
  b:row { key = "sizes_stopped", nodes = 1, n = n, unit = "bytes", value = (after - before) / n,
    what = "memory of a child that has just stopped" }
  c:stop()
end

local function remote_subscribers(b, n)
  local c = b:cluster(2)
  local before = resident(b, c[2])
  b:on(c[1], "topics.subscribe", "many", n)
  b:on(c[1], "topics.subscribe", "last", 1) -- listing the others would take memory
  eventually(function() return c[2]:eval [[ return next(phub.topic.subscribers "last") ~= nil ]] end, LIMIT_MS)
  b:row { key = "sizes_subscriber", nodes = 2, n = n, unit = "bytes", value = (resident(b, c[2]) - before) / n,
    what = "memory of a remote subscriber" }
  c:stop()
end

local function postgres_sleepers(b, server, n, bytes)
  local database = "states_" .. bytes
  local c = b:cluster(1, { hub = ("{ hub_id = 'h', storage = %q }"):format(server:create(database)) })
  c[1]:eval_within(LIMIT_MS, [[ require "spec.support.sleeper".open_all("w", ...) ]], n, { bytes = bytes })
  c:leave()
  server:sql("vacuum full", database)
  local size = tonumber(server:sql("select pg_total_relation_size('phub.child')", database))
  b:row { key = "sizes_postgres_" .. bytes, nodes = 1, n = n, unit = "bytes", value = size / n,
    what = ("a sleeper with %d bytes in PostgreSQL"):format(bytes) }
end

local function backup_of_items(server, n)
  local c, path = cluster.start(0), folders.new() .. "/backup.phub"
  local node = items.add_node(c, { storage = server.url })
  node:eval_within(LIMIT_MS, [[
    require "spec.support.sleeper".each(..., 200, function(i)
      assert(Item(i, { timeout = 60000 }):run 'local self, actor = ... self.cost = 1 actor.after(1e9, "remove")')
    end) ]], n)
  node:phub(0, "backup", path)
  node:kill()
  return path
end

local function check_of_backup(b, server, n)
  local args = { "check", checked.program(NEXT_VERSION), "--from", backup_of_items(server, n) }
  local command = os_process.script("lua/bin/phub", { args = args })
  local began = measure.now()
  assert(command:wait(LIMIT_MS).code == 0, command.out .. command.errors)
  b:row { key = "sizes_check", nodes = 0, n = n, unit = "s", value = measure.now() - began,
    what = "phub check of migrations, views and timers" }
end

return function(b)
  idle_children(b, b.largest)
  stopped_children(b, b.largest)
  remote_subscribers(b, b.largest)
  local server = servers.postgres()
  for _, bytes in ipairs { 64, 1000 } do postgres_sleepers(b, server, b:at_most(10000), bytes) end
  check_of_backup(b, server, b.largest)
  server:stop()
end
