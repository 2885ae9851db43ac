-- A page of 50 rows among sleeping actors, with a directory and in PostgreSQL.
local uv = require "luv"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local items = require "spec.app.support.items"
local measure = require "spec.bench.measure"
local servers = require "spec.support.servers"

local BATCH, PAGES = 1000, 100

local READ_PAGES = [[
  local query = { where = { { "a", "=", "open" } }, order = "b", limit = 50, timeout = 300000 }
  for _ = 1, ... do
    local page = assert(Item.find(query))
    assert(#page == 50)
    query.after = page.next
  end ]]

-- The CPU time that these processes take for a page, in ms.
local function cost(node, pids, pages)
  local function clock()
    local sum = 0
    for _, pid in ipairs(pids) do sum = sum + measure.cpu_of(pid) end
    return sum
  end
  return measure.by(clock, node.eval_within, node, 300000, READ_PAGES, pages) / pages * 1000
end

-- Starts three nodes, which have the same names each time.
local function start_nodes(c, disks)
  local nodes, pids = {}, {}
  c.count = 0
  for i, disk in ipairs(disks) do
    nodes[i] = items.add_node(c, { cluster_size = 3, storage = disk })
    pids[i] = nodes[i].process.pid
  end
  return nodes, pids
end

local function after_restart(b, c, disks, count)
  for _, node in ipairs(c) do node:kill() end
  local nodes = start_nodes(c, disks)
  for _, which in ipairs { "first", "second", "third" } do
    local began = uv.hrtime()
    nodes[1]:eval_within(300000, READ_PAGES, 1)
    b:row { key = "find_restart_" .. which, nodes = 3, n = count, unit = "s", value = (uv.hrtime() - began) / 1e9,
      what = ("the %s find after all nodes have started again"):format(which) }
  end
  for _, node in ipairs(nodes) do node:kill() end
end

local function with_directory(b, count)
  local c, disks = cluster.start(0), { folders.new(), folders.new(), folders.new() }
  local _, pids = start_nodes(c, disks)
  for first = 1, count, BATCH do
    local states = {}
    for i = first, first + BATCH - 1 do states["i" .. i] = { a = i % 2 == 0 and "open" or "sold", b = i } end
    c[1]:put(states)
  end
  eventually(function() return c[1]:asleep() >= count end, 300000)
  b:row { key = "find_first", nodes = 3, n = count, unit = "ms", value = cost(c[1], pids, 1),
    what = "CPU time of all nodes for the first find with a directory" }
  b:row { key = "find_directory", nodes = 3, n = count, unit = "ms", value = cost(c[1], pids, PAGES),
    what = "... for each later page of 50" }
  after_restart(b, c, disks, count)
end

local function with_postgres(b, count)
  local server, c = servers.postgres(), cluster.start(0)
  local node = items.add_node(c, { storage = server.url })
  node:put { first = {} }
  node:eval_within(600000, [[
    local database <close> = require "phub.hub.connection".new "actors"
    for statement in (...):gmatch "[^;]+" do assert(database:run({ { statement } }, math.huge)) end
    require "phub.app.actor.base.registry".get "item".index = { { "a", "b" } } ]],
      items.bulk_sql(count))
  local function cost_with_server(pages)
    assert(node:find { limit = 1 })
    local backend = server:sql "select pid from pg_stat_activity where query ~ 'fields:[:]text'"
    return cost(node, { node.process.pid, assert(tonumber(backend)) }, pages)
  end
  b:row { key = "find_unindexed", nodes = 1, n = count, unit = "ms", value = cost_with_server(1),
    what = "CPU time of the node and PostgreSQL for a page of 50, without an index" }
  node:phub(0, "index")
  b:row { key = "find_indexed", nodes = 1, n = count, unit = "ms", value = cost_with_server(PAGES),
    what = "... with an index" }
  c:leave()
  server:stop()
end

return function(b)
  with_directory(b, b:at_most(10000))
  with_postgres(b, b.full and math.min(10 * b.largest, 1000000) or b.largest)
end
